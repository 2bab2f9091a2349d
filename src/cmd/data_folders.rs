//! Preflight check that each new data directory is on persistent storage that is mounted.
//!
//! This module builds the probe script and assesses its output; the caller runs the probe.

use super::world::World;
use crate::facts::{Fact, Facts};
use crate::plan::Observed;
use crate::resource::{Directory, Kind};
use crate::shell::words;

/// A script that prints one line for each directory: the type of the file system that would hold
/// it, its path, and the mount point above it in /etc/fstab if that is not mounted.
const ASK: &str = r#"for folder; do
    there=$folder
    while [ ! -d "$there" ]; do there=${there%/*} there=${there:-/}; done
    point=$(awk -v folder="$folder/" '$1 !~ /^#/ && $2 != "/" && index(folder, $2 "/") == 1 && length($2) > length(point) { point = $2 } END { print point }' /etc/fstab)
    if [ -n "$point" ] && mountpoint -q "$point"; then point=; fi
    printf '%s %s %s\n' "$(stat -f -c %T -- "$there")" "$folder" "$point"
done"#;

/// A data directory that does not hold any data yet.
#[derive(Debug)]
pub(super) struct New<'a> {
    path: &'a str,
    /// Whether PostgreSQL initializes its data directly in this directory, which must then be
    /// empty.
    bare: bool,
    /// Whether the directory contains `lost+found`, which marks the root of a file system.
    lost_and_found: bool,
}

/// Returns the data directories of `host` that do not hold any data yet.
pub(super) fn new<'a>(world: &'a World, observed: &Observed, host: &str) -> Vec<New<'a>> {
    let Some(facts) = observed.facts.get(host) else { return Vec::new() };
    let here = world.resources.iter().filter(|resource| resource.host() == Some(host));
    let data = |kind: &'a Kind| match kind {
        Kind::Directory(directory) if directory.data => Some(&**directory),
        _ => None,
    };
    let all: Vec<&Directory> = here.filter_map(|resource| data(&resource.kind)).collect();
    let within = |path: &str, other: &str| other.strip_prefix(path).is_some_and(|rest| rest.starts_with('/'));
    let made = |directory: &&&Directory| !directory.may_hold_data(facts);
    // The Patroni playbook checks the cluster's own data directory.
    let patroni_data = world.inventory.postgres.data.as_deref();
    let new = |directory: &&'a Directory| {
        let named = facts.entries.get(&directory.path).and_then(Fact::present);
        New {
            path: &directory.path,
            bare: directory.owner == "postgres"
                && patroni_data != Some(&directory.path)
                && !all.iter().any(|other| within(&directory.path, &other.path)),
            lost_and_found: named.is_some_and(|names| names.contains("lost+found")),
        }
    };
    all.iter().filter(made).map(new).collect()
}

/// Returns the probe script for `dirs`, or `None` if there are none.
pub(super) fn question(folders: &[New<'_>]) -> Option<String> {
    let paths = words(folders.iter().map(|folder| folder.path));
    (!folders.is_empty()).then(|| format!("set -- {paths}\n{ASK}"))
}

/// Returns a message for each directory that would lose its data or cannot be initialized.
pub(super) fn against(host: &str, folders: &[New<'_>], facts: &Facts) -> Vec<String> {
    let said = question(folders).and_then(|question| facts.asks.get(&question)?.present());
    let mut against = Vec::new();
    for line in said.map_or("", String::as_str).lines() {
        let mut words = line.split(' ');
        let (kind, path) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
        let point = words.next().unwrap_or_default();
        if !point.is_empty() {
            against.push(format!(
                "{host}: {path} would be on the wrong disk: {point} is listed in /etc/fstab but is not mounted (run `mount {point}`)"
            ));
        } else if ["tmpfs", "ramfs"].contains(&kind) {
            against.push(format!(
                "{host}: {path} would be in memory ({kind}) and lose its data on reboot: mount a disk there, or choose another directory"
            ));
        }
    }
    for New { path, .. } in folders.iter().filter(|folder| folder.bare && folder.lost_and_found) {
        against.push(format!(
            "{host}: {path} is a mount point, but PostgreSQL requires an empty directory: use a subdirectory, such as {path}/data"
        ));
    }
    against
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_lies_where_it_lasts() {
        let folder = |path, bare, lost_and_found| New { path, bare, lost_and_found };
        let folders = [
            folder("/srv/pg", true, true),
            folder("/mnt/etcd", false, true),
            folder("/mnt/a/b", true, false),
        ];
        let said = "ext2/ext3 /srv/pg \ntmpfs /mnt/etcd \nbtrfs /mnt/a/b /mnt/a\n";
        let answer = Fact::Present(said.to_owned());
        let facts = Facts { asks: [(question(&folders).unwrap(), answer)].into(), ..Facts::default() };
        insta::assert_snapshot!(against("n1", &folders, &facts).join("\n"), @"
        n1: /mnt/etcd would be in memory (tmpfs) and lose its data on reboot: mount a disk there, or choose another directory
        n1: /mnt/a/b would be on the wrong disk: /mnt/a is listed in /etc/fstab but is not mounted (run `mount /mnt/a`)
        n1: /srv/pg is a mount point, but PostgreSQL requires an empty directory: use a subdirectory, such as /srv/pg/data
        ");
        assert_eq!(against("n1", &[], &facts), Vec::<String>::new());
    }

    /// Runs the script with the local shell. /proc has its own file system type and is never an
    /// unmounted fstab entry.
    #[test]
    fn a_folder_that_is_not_there_yet_lies_where_its_parent_does() {
        let question = question(&[New { path: "/proc/no/such", bare: false, lost_and_found: false }]);
        let out = std::process::Command::new("sh").arg("-c").arg(question.unwrap()).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&out.stdout), "proc /proc/no/such \n");
    }
}
