//! Warnings about disks that are nearly full.

use std::collections::BTreeMap;

use crate::facts::{Disk, Facts};

/// A disk is nearly full if its free space is below both this size and 5% of its capacity. A
/// database stops when its disk is full.
const MIN_FREE_MIB: u64 = 5 << 10;

/// Returns a warning for each nearly full disk, ordered by host name.
pub(crate) fn nearly_full_warnings(hosts: &BTreeMap<String, Facts>) -> Vec<String> {
    let on_host = |(host, facts): (&String, &Facts)| {
        // Deduplicate by mount point, because several probed directories can be on the same disk.
        let disks = facts.identity.disks.iter().map(|disk| (disk.mount.as_str(), disk));
        let disks: BTreeMap<&str, &Disk> = disks.collect();
        let full = disks.into_values().filter(|disk| is_nearly_full(disk));
        full.map(|disk| format_warning(host, disk)).collect::<Vec<_>>()
    };
    hosts.iter().flat_map(on_host).collect()
}

fn is_nearly_full(disk: &Disk) -> bool {
    disk.free_mib < MIN_FREE_MIB && disk.free_mib * 20 < disk.total_mib
}

fn format_warning(host: &str, Disk { mount, free_mib, total_mib: mib, .. }: &Disk) -> String {
    format!("{mount} on {host} is nearly full: {free_mib} of {mib} MiB free (see `df -h {mount}`)")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::HostIdentity;

    #[test]
    fn nearly_full_disk_is_reported_once() {
        let disk = |path: &str, mount: &str, free_mib, mib| Disk {
            path: path.to_owned(),
            mount: mount.to_owned(),
            free_mib,
            total_mib: mib,
            ..Disk::default()
        };
        let disks = vec![
            disk("/", "/", 900, 20_000),
            disk("/etc", "/", 900, 20_000),
            disk("/run", "/run", 300, 400),
            disk("/var/lib/postgresql", "/var/lib/postgresql", 6_000, 2_000_000),
        ];
        let facts = Facts { identity: HostIdentity { disks, ..HostIdentity::default() }, ..Facts::default() };
        let warnings = nearly_full_warnings(&[("node2".to_owned(), facts)].into());
        assert_eq!(warnings, ["/ on node2 is nearly full: 900 of 20000 MiB free (see `df -h /`)"]);
    }
}
