//! Owns what a path may be, on a host and on the control side.
//! Must not know whose path it is, nor whether it exists.

use super::characters::{only, quoted};
use super::wrong::Wrong;

/// Without `//`, `/./` and a slash at the end.
pub(super) fn normal(path: &str) -> String {
    let parts: Vec<&str> = path.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
    format!("/{}", parts.join("/"))
}

pub(super) fn local_path(text: &str) -> Result<(), Wrong> {
    only(text, |c| !"`$;|&<>*?\"'\\".contains(c), "all but ` $ ; | & < > * ? quotes and \\")
}

/// Where services keep data, each in a folder of its own.
const DATA: [&str; 10] =
    ["/var/lib", "/var/opt", "/var/local", "/var/db", "/srv", "/mnt", "/media", "/opt", "/data", "/home"];

/// All that a Debian host has at its root, but the above.
const SYSTEM: [&str; 21] = [
    "/",
    "/bin",
    "/boot",
    "/cdrom",
    "/dev",
    "/etc",
    "/lib",
    "/lib32",
    "/lib64",
    "/libx32",
    "/lost+found",
    "/nix",
    "/proc",
    "/root",
    "/run",
    "/sbin",
    "/snap",
    "/sys",
    "/tmp",
    "/usr",
    "/var",
];

/// Directories in /var that the system uses. Any other name there, such as /var/pgdata, is free.
const VAR: [&str; 10] = ["backups", "cache", "crash", "lock", "log", "mail", "run", "spool", "tmp", "www"];

/// Folders below those of [`DATA`] that belong to the system or to a package.
const OWNED: &[&str] = &[
    "/var/lib/apt",
    "/var/lib/chrony",
    "/var/lib/cloud",
    "/var/lib/cni",
    "/var/lib/containerd",
    "/var/lib/containers",
    "/var/lib/dbus",
    "/var/lib/dhcp",
    "/var/lib/dhcpcd",
    "/var/lib/docker",
    "/var/lib/dpkg",
    "/var/lib/emacsen-common",
    "/var/lib/grub",
    "/var/lib/hacluster",
    "/var/lib/initramfs-tools",
    "/var/lib/insserv",
    "/var/lib/kubelet",
    "/var/lib/logrotate",
    "/var/lib/machines",
    "/var/lib/man-db",
    "/var/lib/misc",
    "/var/lib/nfs",
    "/var/lib/NetworkManager",
    "/var/lib/os-prober",
    "/var/lib/pam",
    "/var/lib/polkit-1",
    "/var/lib/portables",
    "/var/lib/private",
    "/var/lib/python",
    "/var/lib/rancher",
    "/var/lib/redis",
    "/var/lib/sgml-base",
    "/var/lib/shells.state",
    "/var/lib/snapd",
    "/var/lib/sudo",
    "/var/lib/systemd",
    "/var/lib/ucf",
    "/var/lib/update-notifier",
    "/var/lib/usbutils",
    "/var/lib/vim",
    "/var/lib/wtmpdb",
    "/var/lib/xml-core",
    "/opt/cni",
    "/opt/containerd",
    "/srv/ftp",
    "/srv/www",
    "/srv/tftp",
];

/// Whether `path` is `folder`, or below it.
pub(super) fn within(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Why a folder is not one that a service can have for itself.
fn folder_fault(path: &str) -> Option<String> {
    if let Some(folder) = DATA.iter().find(|folder| path == **folder) {
        return Some(format!(", where other data lies too; a service needs a folder below {folder}"));
    }
    let inside = |folder: &&&str| path == **folder || (**folder != "/" && within(path, folder));
    // A folder at the root that no system has, such as /pgdata, is somebody's own.
    let in_var = path.strip_prefix("/var/").and_then(|rest| rest.split('/').next());
    let usual =
        DATA.iter().any(|folder| within(path, folder)) || in_var.is_some_and(|name| !VAR.contains(&name));
    let system = SYSTEM.iter().find(inside).filter(|_| !usual).map(|folder| (folder, "of the system itself"));
    let owned = || OWNED.iter().find(inside).map(|folder| (folder, "of the system or of another package"));
    let (folder, whose) = system.or_else(owned)?;
    let lead = if path == *folder { String::new() } else { format!(" which is inside of {folder},") };
    Some(format!(",{lead} a directory {whose}"))
}

/// A folder on a host that one service has for itself.
pub(super) fn host_path(text: &str) -> Result<(), Wrong> {
    only(
        text,
        |c| c.is_ascii_alphanumeric() || "-_.+/~@:".contains(c),
        "letters, digits and - _ . + / ~ @ :",
    )?;
    let wrong = |code, message: String| Wrong::new(code, format!("is {}{message}", quoted(text)));
    if text.split('/').any(|part| part == "..") {
        return Err(
            wrong("HAC-E034", "; a path may not go up with ..".into()).help("write the path it means")
        );
    }
    if !text.starts_with('/') {
        let fixed = normal(text.trim_start_matches("~/"));
        let problem = wrong("HAC-E034", "; a path on a host starts with /".into());
        let example = "write for example \"/var/lib/…\"".to_owned();
        return Err(problem.help(if host_path(&fixed).is_ok() {
            format!("write \"{fixed}\"")
        } else {
            example
        }));
    }
    let path = normal(text);
    if let Some(fault) = folder_fault(&path) {
        return Err(wrong("HAC-E035", fault).help("name a directory of its own, such as \"/var/lib/…\""));
    }
    // A slash at the end was always taken; it is left out when it is read.
    if text.strip_suffix('/').unwrap_or(text) != path {
        return Err(
            wrong("HAC-E034", "; a path has no // and no /./".into()).help(format!("write \"{path}\""))
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_lies_in_a_folder_of_its_own() {
        let refused = "//etc/ /etc/. /usr/bin /root/.ssh /var/lib/dpkg /var/lib/dpkg/info / // /./  \
             /mnt /mnt/ /var/lib /srv// /var /var/log/pg /var/run/pg /run/pg /dev/shm/pg  \
             /home /data /opt/./ /var/lib/systemd/x /srv//pg /srv/./pg /etcd/../etc  \
             etc ~/pg /proc/1 /boot/efi /lost+found/x /var/lib/private/x /var/lib/hacluster";
        for path in refused.split_whitespace() {
            assert!(host_path(path).is_err(), "{path}");
        }
        let fine = "/var/lib/etcd-patroni /var/lib/postgresql/17/cold /srv/pg /srv/pg/  \
             /mnt/tank/backups/postgres /data/pg /pgdata /pgdata/main /opt/pg /var/lib/dpkg2  \
             /etcd /media/disk/pg /var/opt/pg /home/pg/data /var/pgdata /var/db/pg";
        for path in fine.split_whitespace() {
            assert!(host_path(path).is_ok(), "{path}: {:?}", host_path(path));
        }
    }

    #[test]
    fn a_fix_is_never_wrong() {
        for path in ["//srv//pg/", "/srv/./pg", "srv/pg", "etc/x", "~/pg", "~/etc", "./srv/pg"] {
            let help = host_path(path).unwrap_err().help.unwrap();
            let fixed = help.split('"').nth(1).unwrap();
            assert!(host_path(fixed).is_ok() || fixed.ends_with('…'), "{path}: {help}");
        }
    }
}
