//! Rules for the data directories of PostgreSQL and etcd.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::value::path::{normal, within};

/// The home directories that packages create. Each entry holds the path, the service, and the
/// inventory key that may point into the directory.
const PACKAGE_HOMES: [(&str, &str, &str); 2] =
    [("/var/lib/postgresql", "PostgreSQL", "postgres.data"), ("/var/lib/etcd", "etcd", "etcd.data")];

/// Returns the key and normalized path of each data directory that hacluster creates.
fn data_dirs(inventory: &Inventory) -> Vec<(&'static str, String)> {
    let mut data_dirs: Vec<(&str, &str)> = Vec::new();
    if inventory.postgres.enabled.on() {
        data_dirs.push(("etcd.data", &inventory.etcd.data));
        data_dirs.extend(inventory.postgres.data.as_deref().map(|data| ("postgres.data", data)));
    }
    data_dirs.into_iter().map(|(key, path)| (key, normal(path))).collect()
}

/// Reports data directories that are equal or nested.
pub(crate) fn overlapping(inventory: &Inventory) -> Vec<Problem> {
    let data_dirs = data_dirs(inventory);
    let mut problems = Vec::new();
    for (index, (key, path)) in data_dirs.iter().enumerate() {
        for (other_key, other) in &data_dirs[..index] {
            if within(path, other) || within(other, path) {
                let message = format!("`{key}` {path} and `{other_key}` {other} overlap");
                let problem = inventory
                    .problem("HAC-E035", key, message)
                    .also(inventory.span(other_key), "the other directory");
                problems.push(problem.help("use a separate directory for each service"));
            }
        }
    }
    problems
}

/// Reports data directories inside another package's home directory, or equal to the home directory of
/// PostgreSQL.
pub(crate) fn package_homes(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (key, path) in data_dirs(inventory) {
        for (home, service, own_key) in PACKAGE_HOMES {
            let is_allowed =
                if key == own_key && own_key == "postgres.data" { path != home } else { key == own_key };
            if within(&path, home) && !is_allowed {
                let message = format!("`{key}` is {path}, but {home} is the home directory of {service}");
                let problem = inventory.problem("HAC-E035", key, message);
                let table = key.split('.').next().unwrap_or(key);
                let example =
                    if key == own_key { format!("{home}/data") } else { format!("/var/lib/{table}-data") };
                problems.push(problem.help(Hint::replace("write for example", format!("\"{example}\""))));
            }
        }
    }
    problems
}

/// Reports a data directory that the ZFS snapshots on TrueNAS would omit.
pub(crate) fn outside_snapshots(inventory: &Inventory) -> Vec<Problem> {
    const DATASET_PATH: &str = "/var/lib/postgresql";
    let nas = &inventory.truenas;
    let has_snapshots = nas.runs_on.is_some() && nas.snapshot_retention_days.0 > 0;
    if !has_snapshots || !inventory.hosts().iter().any(|host| host.is_nas && host.has("postgres")) {
        return Vec::new();
    }
    let is_outside = |(key, path): &(&str, String)| *key == "postgres.data" && !within(path, DATASET_PATH);
    let problem = |(key, path): (&str, String)| {
        let message = format!("`{key}` is {path}, but the snapshots on TrueNAS contain only {DATASET_PATH}");
        inventory
            .problem("HAC-E035", key, message)
            .also(inventory.span("truenas.snapshot_retention_days"), "snapshots are enabled here")
            .help("remove `snapshot_retention_days`, or remove `data` if the cluster is new")
    };
    data_dirs(inventory).into_iter().filter(is_outside).map(problem).collect()
}

/// Reports a data directory directly below `/home`, because it may be a user's home directory.
pub(crate) fn user_homes(inventory: &Inventory) -> Vec<Problem> {
    let is_home =
        |(_, path): &(&str, String)| path.strip_prefix("/home/").is_some_and(|name| !name.contains('/'));
    let warning = |(key, path): (&str, String)| {
        let message =
            format!("`{key}` is {path}; if that is a user's home directory, its owner and mode will change");
        let help = "for a new cluster, use a subdirectory; do not change the path of an existing cluster";
        inventory.problem("HAC-W116", key, message).warning().help(help)
    };
    data_dirs(inventory).into_iter().filter(is_home).map(warning).collect()
}
