//! The scripts that restore a point-in-time clone next to the live data, using a program that
//! `[backup]` installs on the hosts.

use crate::base::shell::words;

/// Returns a script that switches the WAL segment and waits until it is archived. If archiving does
/// not work, earlier points in time can still be restored.
pub(crate) fn archive_wal_script(port: u16) -> String {
    format!("port={port}\n{}", include_str!("archive_wal.sh"))
}

/// Returns the command that starts a clone on `port`. `component` is "cluster" or a component's
/// name, and `target` holds pgBackRest's target options.
pub(super) fn start_command(component: &str, port: u16, target: &[String]) -> String {
    let port = port.to_string();
    let arguments = [component, &port].into_iter().chain(target.iter().map(String::as_str));
    format!("/etc/pgbackrest/beside start {}", words(arguments))
}
