//! Preflight check that each data directory is on persistent storage that is mounted.
//!
//! This module builds the probe script and assesses its output; the caller runs the probe.

use std::path::Path;

use crate::base::printed_command::HACLUSTER;
use crate::base::shell::{quote, words};
use crate::facts::{Fact, Facts};
use crate::plan::ObservedState;
use crate::playbook::resource::{Directory, Kind};
use crate::workspace::Workspace;

/// A script that prints the type of the file system that would hold each directory.
const MOUNT_PROBE: &str = include_str!("data_dirs.sh");

/// A data directory that does not hold any data yet.
#[derive(Debug)]
pub(crate) struct NewDataDir<'a> {
    path: &'a str,
    /// Whether PostgreSQL initializes its data directly in this directory, which must then be
    /// empty.
    must_be_empty: bool,
    /// Whether the directory contains `lost+found`, which marks the root of a file system.
    has_lost_and_found: bool,
}

/// Returns the data directories of `host` that do not hold any data yet.
pub(crate) fn new_data_dirs<'a>(
    workspace: &'a Workspace,
    observed: &ObservedState,
    host: &str,
) -> Vec<NewDataDir<'a>> {
    let Some(facts) = observed.facts.get(host) else { return Vec::new() };
    let host_resources = workspace.resources.iter().filter(|resource| resource.host() == Some(host));
    let data = |kind: &'a Kind| match kind {
        Kind::Directory(directory) if directory.data => Some(&**directory),
        _ => None,
    };
    let data_dirs: Vec<&Directory> = host_resources.filter_map(|resource| data(&resource.kind)).collect();
    let contains_path =
        |path: &str, other: &str| other.strip_prefix(path).is_some_and(|rest| rest.starts_with('/'));
    let is_unused = |directory: &&&Directory| !directory.may_hold_data(facts);
    // Patroni's data directory is a special case, because the Patroni playbook checks it.
    let patroni_data = workspace.inventory.postgres.data.as_deref();
    let describe = |directory: &&'a Directory| {
        let listing = facts.entries.get(&directory.path).and_then(Fact::present);
        NewDataDir {
            path: &directory.path,
            must_be_empty: directory.owner == "postgres"
                && patroni_data != Some(&directory.path)
                && !data_dirs.iter().any(|other| contains_path(&directory.path, &other.path)),
            has_lost_and_found: listing.is_some_and(|names| names.contains("lost+found")),
        }
    };
    data_dirs.iter().filter(is_unused).map(describe).collect()
}

/// Returns a message for each file system of `host` that should hold data and is not mounted.
pub(crate) fn missing_mounts(workspace: &Workspace, host: &str, facts: &Facts) -> Vec<String> {
    let directories = workspace.resources.iter().filter_map(|resource| match &resource.kind {
        Kind::Directory(directory) if directory.data && resource.host() == Some(host) => {
            Some(&directory.path)
        }
        _ => None,
    });
    let paths = directories
        .chain(workspace.stores.iter().filter(|store| store.node == host).flat_map(|store| &store.paths));
    let describe = |point: &String| {
        let path = paths.clone().find(|path| Path::new(path).starts_with(point))?;
        Some(format!(
            "{point} on {host} is listed in /etc/fstab but is not mounted, so {path} would be on the wrong disk; run `{HACLUSTER} exec --on {host} -- mount {}`",
            quote(point)
        ))
    };
    facts.identity.unmounted.iter().filter_map(describe).collect()
}

/// Returns the probe script for `dirs`, or `None` if there are none.
pub(crate) fn probe_script(dirs: &[NewDataDir<'_>]) -> Option<String> {
    let paths = words(dirs.iter().map(|dir| dir.path));
    (!dirs.is_empty()).then(|| format!("set -- {paths}\n{MOUNT_PROBE}"))
}

/// Returns a message for each directory that would lose its data or cannot be initialized.
pub(crate) fn find_problems(host: &str, dirs: &[NewDataDir<'_>], facts: &Facts) -> Vec<String> {
    let output = probe_script(dirs).and_then(|query| facts.query_outputs.get(&query)?.present());
    let mut problems = Vec::new();
    for (fs_type, NewDataDir { path, .. }) in output.map_or("", String::as_str).lines().zip(dirs) {
        if ["tmpfs", "ramfs"].contains(&fs_type) {
            problems.push(format!(
                "{host}: {path} would be in memory ({fs_type}) and lose its data on reboot: mount a disk there, or choose another directory"
            ));
        }
    }
    for NewDataDir { path, .. } in dirs.iter().filter(|dir| dir.must_be_empty && dir.has_lost_and_found) {
        problems.push(format!(
            "{host}: {path} is a mount point, but PostgreSQL requires an empty directory: use a subdirectory, such as {path}/data"
        ));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsuitable_data_directories_are_reported() {
        let dir =
            |path, must_be_empty, has_lost_and_found| NewDataDir { path, must_be_empty, has_lost_and_found };
        let dirs =
            [dir("/srv/pg", true, true), dir("/mnt/etcd", false, true), dir("/mnt/a/b c", true, false)];
        let output = "ext2/ext3\ntmpfs\nbtrfs\n";
        let answer = Fact::Present(output.to_owned());
        let facts =
            Facts { query_outputs: [(probe_script(&dirs).unwrap(), answer)].into(), ..Facts::default() };
        insta::assert_snapshot!(find_problems("n1", &dirs, &facts).join("\n"), @"
        n1: /mnt/etcd would be in memory (tmpfs) and lose its data on reboot: mount a disk there, or choose another directory
        n1: /srv/pg is a mount point, but PostgreSQL requires an empty directory: use a subdirectory, such as /srv/pg/data
        ");
        assert_eq!(find_problems("n1", &[], &facts), Vec::<String>::new());
    }

    /// Runs the probe script with the local shell. The test uses `/proc`, which has its own file system type
    /// and is always mounted.
    #[test]
    fn missing_directory_reports_the_file_system_of_its_parent() {
        let script = probe_script(&[NewDataDir {
            path: "/proc/no/such",
            must_be_empty: false,
            has_lost_and_found: false,
        }]);
        let out = std::process::Command::new("sh").arg("-c").arg(script.unwrap()).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&out.stdout), "proc\n");
    }
}
