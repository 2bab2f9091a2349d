//! Owns the rule that what services keep lies apart. Must not know what lies there.

use crate::inventory::Inventory;
use crate::inventory::path::{normal, within};
use crate::problem::Problem;

/// Homes that packages make, whose they are, and the key whose data may lie below.
const HOMES: [(&str, &str, &str); 2] =
    [("/var/lib/postgresql", "PostgreSQL", "postgres.data"), ("/var/lib/etcd", "etcd", "etcd.data")];

/// Every key that names a folder which is made, with what it names.
fn folders(inventory: &Inventory) -> Vec<(&'static str, String)> {
    let mut folders: Vec<(&str, &str)> = Vec::new();
    if inventory.postgres.enabled.on() {
        folders.push(("etcd.data", &inventory.etcd.data));
        folders.extend(inventory.postgres.data.as_deref().map(|data| ("postgres.data", data)));
    }
    folders.into_iter().map(|(key, path)| (key, normal(path))).collect()
}

/// Folders that two services must not share.
pub(super) fn apart(inventory: &Inventory) -> Vec<Problem> {
    let folders = folders(inventory);
    let mut problems = Vec::new();
    for (at, (key, path)) in folders.iter().enumerate() {
        for (other_key, other) in &folders[..at] {
            if within(path, other) || within(other, path) {
                let message = format!("`{key}` {path} and `{other_key}` {other} are not apart");
                let problem =
                    inventory.problem("HAC-E035", key, message).also(inventory.span(other_key), "the other");
                problems.push(problem.help("give each a directory of its own"));
            }
        }
    }
    problems
}

/// A folder that another component's package made.
pub(super) fn homes(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (key, path) in folders(inventory) {
        for (home, whose, own) in HOMES {
            let fits = if key == own && own == "postgres.data" { path != home } else { key == own };
            if within(&path, home) && !fits {
                let message = format!("`{key}` is {path}, and {home} is the home of {whose}");
                let problem = inventory.problem("HAC-E035", key, message);
                let word = key.split('.').next().unwrap_or(key);
                let free = if key == own { format!("{home}/data") } else { format!("/var/lib/{word}-data") };
                problems.push(problem.help(format!("write for example \"{free}\"")));
            }
        }
    }
    problems
}

/// A data directory directly below /home may be a user's home directory.
pub(super) fn user_homes(inventory: &Inventory) -> Vec<Problem> {
    let is_home =
        |(_, path): &(&str, String)| path.strip_prefix("/home/").is_some_and(|name| !name.contains('/'));
    let warning = |(key, path): (&str, String)| {
        let message =
            format!("`{key}` is {path}; if that is a user's home directory, its owner and mode will change");
        let help = "for a new cluster, use a subdirectory; do not change the path of an existing cluster";
        inventory.problem("HAC-W116", key, message).warning().help(help)
    };
    folders(inventory).into_iter().filter(is_home).map(warning).collect()
}
