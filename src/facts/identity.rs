//! The general facts about a host that every probe collects. Templates read them as `host.facts.*`.

use std::net::IpAddr;

use serde::Serialize;

use super::hardware::Hardware;
use super::holder::{LockHolder, RunningBatch};

/// The operating system, hardware, network interfaces and lock state of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "each bool is a separate fact that templates read by name")]
pub struct HostIdentity {
    pub hostname: String,
    /// The distribution, such as `debian` or `ubuntu`.
    pub os: String,
    /// The release number, such as `13` or `24.04`.
    pub os_version: String,
    /// The release name that package repositories use, such as `trixie` or `noble`.
    pub codename: String,
    pub arch: String,
    pub cpus: u32,
    pub memory_mib: u64,
    pub hardware: Hardware,
    pub machine_id: String,
    pub boot_id: String,
    /// The current Unix time by the host's clock.
    pub time: u64,
    /// Whether the host is a container. Its kernel is shared, so it cannot set the clock or any
    /// sysctl outside `net.*`.
    pub container: bool,
    pub can_set_clock: bool,
    pub systemd: bool,
    pub watchdog: bool,
    pub interfaces: Vec<Interface>,
    /// The type and the Base64 text of each public host key of the SSH server.
    #[serde(skip)]
    pub ssh_keys: Vec<String>,
    /// The file systems that hacluster writes to.
    #[serde(skip)]
    pub disks: Vec<Disk>,
    /// The mount points in `/etc/fstab` on which nothing is mounted.
    #[serde(skip)]
    pub unmounted: Vec<String>,
    /// The holder of the host's lock, if a run is in progress.
    #[serde(skip)]
    pub holder: Option<LockHolder>,
    /// The batch that is running on the host, which may have outlived the lock holder.
    #[serde(skip)]
    pub running: Option<RunningBatch>,
    /// The fencing counter, which is incremented each time the lock is acquired.
    #[serde(skip)]
    pub fence: u64,
    /// The Unix time of the boot, by the host's present clock. An earlier start time of a service was recorded
    /// before the clock was corrected.
    #[serde(skip)]
    pub booted_at: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Interface {
    pub name: String,
    pub addresses: Vec<String>,
}

/// The file system that contains a directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Disk {
    pub path: String,
    /// The mount point.
    pub mount: String,
    pub free_mib: u64,
    /// The total size of the file system.
    pub total_mib: u64,
    /// The number of free inodes, or `None` if the file system does not count them (btrfs).
    pub free_inodes: Option<u64>,
    pub read_only: bool,
}

impl HostIdentity {
    /// Returns the operating system as playbooks name it, such as `debian12` or `ubuntu2404`.
    pub fn os_id(&self) -> String {
        format!("{}{}", self.os, self.os_version.replace('.', ""))
    }

    /// Returns the operating system for display, such as `Debian 12`.
    pub fn os_display_name(&self) -> String {
        let mut letters = self.os.chars();
        let first: String = letters.next().into_iter().flat_map(char::to_uppercase).collect();
        format!("{first}{} {}", letters.as_str(), self.os_version).trim_end().to_owned()
    }

    /// Returns the name of the interface that has `address`.
    pub fn interface_of(&self, address: &str) -> Option<&str> {
        self.interfaces.iter().find(|i| i.addresses.iter().any(|a| a == address)).map(|i| i.name.as_str())
    }

    /// Adds a disk from a `stat -f` row of the form `PATH FREE_BLOCKS BLOCK_SIZE INODES FREE_INODES
    /// BLOCKS`.
    pub(super) fn add_disk(&mut self, row: &str) {
        let mut columns = row.split(' ');
        let path = columns.next().unwrap_or_default().to_owned();
        let numbers: Vec<u64> = columns.filter_map(|column| column.parse().ok()).collect();
        let [free, size, inodes, free_inodes, blocks] = numbers[..] else { return };
        let [free_mib, mib] = [free, blocks].map(|blocks| blocks.saturating_mul(size) >> 20);
        let free_inodes = (inodes > 0).then_some(free_inodes);
        self.disks.push(Disk { path, free_mib, total_mib: mib, free_inodes, ..Disk::default() });
    }

    /// Applies a `POINT OPTIONS` row from `/proc/mounts` to the disks under that mount point. A
    /// deeper or later mount overrides an earlier one.
    pub(super) fn add_mount(&mut self, row: &str) {
        let Some((point, options)) = row.split_once(' ') else { return };
        // After an error, ext4 remains `rw`. Linux 6.15 and later add one of the other two options.
        let read_only = options.split(',').any(|option| matches!(option, "ro" | "emergency_ro" | "shutdown"));
        let is_under_mount = |path: &str| {
            point == "/"
                || path.strip_prefix(point).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        for disk in
            self.disks.iter_mut().filter(|disk| is_under_mount(&disk.path) && disk.mount.len() <= point.len())
        {
            point.clone_into(&mut disk.mount);
            disk.read_only = read_only;
        }
    }

    /// Sets `hardware` from the host's totals and the rows of `hardware.pl`.
    pub(super) fn set_hardware(&mut self, rows: &[(String, String)]) {
        self.hardware = Hardware { memory_mib: self.memory_mib, cpus: self.cpus.into(), volumes: Vec::new() };
        for (key, value) in rows {
            self.hardware.apply_row(key, value);
        }
        // A file system without a block device, such as ZFS, has a known size only if it is among `disks`.
        for volume in self.hardware.volumes.iter_mut().filter(|volume| volume.size_mib == 0) {
            let disk = self.disks.iter().find(|disk| disk.mount == volume.mount);
            volume.size_mib = disk.map_or(0, |disk| disk.total_mib);
        }
    }

    /// Adds an address from a `NAME ADDRESS` row, normalized to the short form that `ip` prints.
    pub(super) fn add_address(&mut self, row: &str) {
        let Some((name, address)) = row.split_once(' ') else { return };
        let address = address.split('/').next().unwrap_or(address);
        let address =
            address.parse::<IpAddr>().map_or_else(|_| address.to_owned(), |short| short.to_string());
        self.interface_mut(name.split('@').next().unwrap_or(name)).addresses.push(address);
    }

    /// Returns the interface called `name`, adding it without addresses if it is new.
    pub(super) fn interface_mut(&mut self, name: &str) -> &mut Interface {
        let at = self.interfaces.iter().position(|i| i.name == name).unwrap_or_else(|| {
            self.interfaces.push(Interface { name: name.to_owned(), addresses: Vec::new() });
            self.interfaces.len() - 1
        });
        &mut self.interfaces[at]
    }
}
