//! The scripts for the backup drills.

use crate::base::shell::quote;

/// Returns a script that switches the WAL segment and waits until it is archived. If archiving does
/// not work, earlier points in time can still be restored.
pub(crate) fn archive_wal_script(port: u16) -> String {
    format!("port={port}\n{}", include_str!("archive_wal.sh"))
}

/// Returns a script that restores a clone to a restore point, prints the sequence numbers of the drill's
/// test rows, and removes the clone.
pub(crate) fn rows_at_restore_point_script(point: &str, port: u16) -> String {
    let target = quote(&format!("--target={point}"));
    format!(
        "set -e
if systemctl -q is-active postgres-beside; then
    echo 'a point-in-time clone is already running on this node: stop it with `systemctl stop postgres-beside`' >&2
    exit 1
fi
/etc/pgbackrest/beside start cluster {port} --type=name {target} --target-action=promote
trap 'systemctl stop postgres-beside' EXIT
cd /
runuser -u postgres -- psql -p {port} -d postgres -XAtc 'select number from hacluster_drill'"
    )
}

/// Returns a script that verifies a stanza's backups as if a file in the newest full backup were
/// corrupt. The corrupt copy is visible only in the script's own mount namespace.
pub(crate) fn corrupt_backup_script(repository_dir: &str, stanza: &str) -> String {
    format!(
        "set -- {} {}\n{}",
        quote(&format!("{repository_dir}/backup/{stanza}")),
        quote(stanza),
        include_str!("corrupt_backup.sh")
    )
}
