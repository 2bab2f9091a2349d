//! Warnings about disks that are nearly full.

use std::collections::BTreeMap;

use crate::facts::{Disk, Facts};

/// A disk is nearly full if its free space is below both this size and 5% of its capacity. A
/// database stops when its disk is full.
const LEAST_MIB: u64 = 5 << 10;

/// Returns a warning for each nearly full disk, ordered by host name.
pub(super) fn nearly_full(hosts: &BTreeMap<String, Facts>) -> Vec<String> {
    let on_host = |(host, facts): (&String, &Facts)| {
        // Several directories can be on the same disk.
        let disks = facts.identity.disks.iter().map(|disk| (disk.mount.as_str(), disk));
        let disks: BTreeMap<&str, &Disk> = disks.collect();
        let full = disks.into_values().filter(|disk| is_nearly_full(disk));
        full.map(|disk| told(host, disk)).collect::<Vec<_>>()
    };
    hosts.iter().flat_map(on_host).collect()
}

fn is_nearly_full(disk: &Disk) -> bool {
    disk.free_mib < LEAST_MIB && disk.free_mib * 20 < disk.mib
}

fn told(host: &str, Disk { mount, free_mib, mib, .. }: &Disk) -> String {
    format!("{mount} on {host} is nearly full: {free_mib} of {mib} MiB free (see `df -h {mount}`)")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Identity;

    #[test]
    fn a_disk_that_is_nearly_full_is_told_of_once() {
        let disk = |path: &str, mount: &str, free_mib, mib| Disk {
            path: path.to_owned(),
            mount: mount.to_owned(),
            free_mib,
            mib,
            ..Disk::default()
        };
        let disks = vec![
            disk("/", "/", 900, 20_000),
            disk("/etc", "/", 900, 20_000),
            disk("/run", "/run", 300, 400),
            disk("/var/lib/postgresql", "/var/lib/postgresql", 6_000, 2_000_000),
        ];
        let facts = Facts { identity: Identity { disks, ..Identity::default() }, ..Facts::default() };
        let said = nearly_full(&[("node2".to_owned(), facts)].into());
        assert_eq!(said, ["/ on node2 is nearly full: 900 of 20000 MiB free (see `df -h /`)"]);
    }
}
