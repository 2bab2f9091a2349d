//! Gives each configurable directory one owner. `workspace::checks::stores` covers the stores that a restore
//! replaces, such as volumes.

use crate::base::problem::Problem;
use crate::inventory::product::destinations::built_in_tables;
use crate::inventory::value::path::{normal, within};
use crate::inventory::{Host, Inventory};

struct Directory<'h> {
    key: &'static str,
    path: String,
    nodes: Vec<&'h Host>,
}

/// Returns true if another rule rejects the directory of the key `inner` inside that of `outer`.
fn is_rejected_elsewhere(inventory: &Inventory, inner: &str, outer: &str) -> bool {
    let nas = &inventory.truenas;
    match (inner, outer) {
        ("etcd.data" | "backup.path", "postgres.data") | ("postgres.data", "etcd.data") => true,
        ("etcd.data", "backup.path") => nas.runs_on.is_some() && nas.snapshot_retention_days.0 > 0,
        _ => false,
    }
}

/// Returns the directories, starting with those that are hardest to move.
fn directories<'h>(inventory: &Inventory, hosts: &'h [Host]) -> Vec<Directory<'h>> {
    let with_role = |role: &str| hosts.iter().filter(|host| host.has(role)).collect::<Vec<_>>();
    let table = |name: &str| built_in_tables(inventory, name).pop();
    let backup = table("backup").filter(|backup| backup.text("repository") != "s3");
    let is_repository = |host: &&Host| backup.as_ref().is_some_and(|backup| backup.text("host") == host.name);
    let docker = table("docker").and_then(|docker| docker.values["daemon"]["data-root"].as_str());
    let all = [
        ("postgres.data", inventory.postgres.data.as_deref(), with_role("postgres")),
        ("etcd.data", Some(&*inventory.etcd.data), with_role("etcd")),
        (
            "backup.path",
            backup.as_ref().map(|backup| backup.text("path")),
            hosts.iter().filter(is_repository).collect(),
        ),
        ("docker.daemon.data-root", docker, with_role("docker")),
        ("dumps.path", table("dumps").map(|dumps| dumps.text("path")), with_role("dumps")),
    ];
    let directory = |(key, path, nodes): (&'static str, Option<&str>, Vec<&'h Host>)| {
        Some(Directory { key, path: normal(path.filter(|path| path.starts_with('/'))?), nodes })
    };
    all.into_iter().filter_map(directory).collect()
}

/// Warns about two directories of one node that are equal or nested. Each service sets the owner and mode of
/// its directory, and may delete what it finds there.
pub(crate) fn overlapping(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let all = directories(inventory, &hosts);
    let problem = |first: &Directory<'_>, second: &Directory<'_>| {
        let mut nested = [(first, second), (second, first)].to_vec();
        nested.retain(|(inner, outer)| within(&inner.path, &outer.path));
        let is_rejected =
            nested.iter().any(|(inner, outer)| is_rejected_elsewhere(inventory, inner.key, outer.key));
        if nested.is_empty() || is_rejected {
            return None;
        }
        let node =
            first.nodes.iter().find(|node| second.nodes.iter().any(|other| other.name == node.name))?;
        let (blamed, kept) = if inventory.is_written(second.key) { (second, first) } else { (first, second) };
        let message = format!(
            "`{}` {} and `{}` {} overlap on {}",
            blamed.key, blamed.path, kept.key, kept.path, node.name
        );
        let help = format!("use a directory that neither contains {} nor is inside it", kept.path);
        Some(inventory.problem("HAC-W419", blamed.key, message).warning().help(help))
    };
    let with_earlier = |(index, second): (usize, &Directory<'_>)| {
        all[..index].iter().find_map(|first| problem(first, second))
    };
    all.iter().enumerate().filter_map(with_earlier).collect()
}
