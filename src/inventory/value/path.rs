//! Validation of paths on nodes and on the control machine. The file system is not accessed.

use super::characters::{only, quoted};
use super::invalid::{Confidence, InvalidValue};

/// Removes `//`, `/./` and a trailing slash, and makes the path absolute.
pub(crate) fn normal(path: &str) -> String {
    let parts: Vec<&str> = path.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
    format!("/{}", parts.join("/"))
}

pub(crate) fn local_path(text: &str) -> Result<(), InvalidValue> {
    if let Some(rest) = text.strip_prefix("$HOME/").or_else(|| text.strip_prefix("${HOME}/")) {
        let message = format!("is {}; variables are not expanded in a path", quoted(text));
        return Err(InvalidValue::new("HAC-E030", message).correct(&format!("~/{rest}")));
    }
    only(text, |c| !"`$;|&<>*?\"'\\".contains(c), "all characters except ` $ ; | & < > * ? quotes and \\")
}

/// Directories under which services keep their data, each in its own subdirectory.
const DATA_ROOTS: [&str; 10] =
    ["/var/lib", "/var/opt", "/var/local", "/var/db", "/srv", "/mnt", "/media", "/opt", "/data", "/home"];

/// The root directory and its entries on a Debian system, except those in [`DATA_ROOTS`].
const SYSTEM_DIRS: [&str; 21] = [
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

/// The directories in /var that the system uses. A service may use any other name there, such as /var/pgdata.
const SYSTEM_VAR_DIRS: [&str; 10] =
    ["backups", "cache", "crash", "lock", "log", "mail", "run", "spool", "tmp", "www"];

/// Directories under [`DATA_ROOTS`] that belong to the system or to a package.
const PACKAGE_DIRS: &[&str] = &[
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

/// Returns true if `path` is `dir` or is inside it.
pub(crate) fn within(path: &str, dir: &str) -> bool {
    path.strip_prefix(dir).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Returns the reason why a service cannot use `path` as its own directory, as the end of a message.
fn rejection_reason(path: &str) -> Option<String> {
    if let Some(dir) = DATA_ROOTS.iter().find(|dir| path == **dir) {
        return Some(format!(", which also holds other data; a service needs its own directory under {dir}"));
    }
    let inside = |dir: &&&str| path == **dir || (**dir != "/" && within(path, dir));
    // A non-standard top-level directory, such as `/pgdata`, was created by the user and is allowed.
    let in_var = path.strip_prefix("/var/").and_then(|rest| rest.split('/').next());
    let is_data_dir = DATA_ROOTS.iter().any(|dir| within(path, dir))
        || in_var.is_some_and(|name| !SYSTEM_VAR_DIRS.contains(&name));
    let system = SYSTEM_DIRS.iter().find(inside).filter(|_| !is_data_dir).map(|dir| (dir, "the system"));
    let packaged = || PACKAGE_DIRS.iter().find(inside).map(|dir| (dir, "the system or another package"));
    let (dir, owner) = system.or_else(packaged)?;
    let location = if path == *dir { String::new() } else { format!(" which is inside {dir},") };
    Some(format!(",{location} a directory that belongs to {owner}"))
}

/// Checks the path of a directory on a node that one service uses exclusively.
pub(crate) fn host_path(text: &str) -> Result<(), InvalidValue> {
    check_path(text, rejection_reason)
}

/// Checks the path of a file on a node that hacluster only reads.
pub(crate) fn file_path(text: &str) -> Result<(), InvalidValue> {
    check_path(text, |_| None)
}

fn check_path(text: &str, rejection_reason: fn(&str) -> Option<String>) -> Result<(), InvalidValue> {
    only(
        text,
        |c| c.is_ascii_alphanumeric() || "-_.+/~@:".contains(c),
        "letters, digits and - _ . + / ~ @ :",
    )?;
    let invalid = |code, message: String| InvalidValue::new(code, format!("is {}{message}", quoted(text)));
    if text.split('/').any(|part| part == "..") {
        return Err(
            invalid("HAC-E034", "; a path must not contain ..".into()).help("write the full path without ..")
        );
    }
    if let Some(path) = text.strip_suffix(":ro").or_else(|| text.strip_suffix(":rw")) {
        return Err(invalid("HAC-E034", "; this key takes a path without mount options".into()).guess(path));
    }
    if !text.starts_with('/') {
        let fixed = normal(text.trim_start_matches("~/"));
        let problem = invalid("HAC-E034", "; a path on a node must start with /".into());
        return Err(match rejection_reason(&fixed) {
            None => problem.propose(Confidence::Guess, &fixed, "write VALUE"),
            Some(_) => problem.help("use a dedicated directory, such as \"/var/lib/…\""),
        });
    }
    let path = normal(text);
    if let Some(reason) = rejection_reason(&path) {
        return Err(invalid("HAC-E035", reason).help("use a dedicated directory, such as \"/var/lib/…\""));
    }
    // A trailing slash is accepted, and is removed when the value is read.
    if text.strip_suffix('/').unwrap_or(text) != path {
        return Err(invalid("HAC-E034", "; a path must not contain // or /./".into()).correct(&path));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_requires_a_dedicated_directory() {
        let refused = "//etc/ /etc/. /usr/bin /root/.ssh /var/lib/dpkg /var/lib/dpkg/info / // /./  \
             /mnt /mnt/ /var/lib /srv// /var /var/log/pg /var/run/pg /run/pg /dev/shm/pg  \
             /home /data /opt/./ /var/lib/systemd/x /srv//pg /srv/./pg /etcd/../etc  \
             etc ~/pg /proc/1 /boot/efi /lost+found/x /var/lib/private/x /var/lib/hacluster";
        for path in refused.split_whitespace() {
            assert!(host_path(path).is_err(), "{path}");
        }
        let accepted = "/var/lib/etcd-patroni /var/lib/postgresql/17/cold /srv/pg /srv/pg/  \
             /mnt/tank/backups/postgres /data/pg /pgdata /pgdata/main /opt/pg /var/lib/dpkg2  \
             /etcd /media/disk/pg /var/opt/pg /home/pg/data /var/pgdata /var/db/pg";
        for path in accepted.split_whitespace() {
            assert!(host_path(path).is_ok(), "{path}: {:?}", host_path(path));
        }
    }

    #[test]
    fn suggested_paths_are_valid() {
        for path in ["//srv//pg/", "/srv/./pg", "srv/pg", "etc/x", "~/pg", "~/etc", "./srv/pg"] {
            let help = host_path(path).unwrap_err().help.unwrap();
            let fixed = help.split('"').nth(1).unwrap();
            assert!(host_path(fixed).is_ok() || fixed.ends_with('…'), "{path}: {help}");
        }
    }
}
