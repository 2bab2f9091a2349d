//! The script that upgrades a server's data to another major version with `pg_upgrade`.

use crate::base::shell::words;

const UPGRADE: &str = include_str!("upgrade.sh");

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UpgradeMode {
    /// Only checks whether the upgrade is possible. The old server may be running.
    Check,
    Upgrade,
}

/// Returns the script for the host with the newest data. It writes a copy for PostgreSQL `version`
/// to the directory `data`.
pub(crate) fn upgrade_script(mode: UpgradeMode, data: &str, version: u32) -> String {
    let mode = if mode == UpgradeMode::Upgrade { "go" } else { "check" };
    let bin_dir = format!("/usr/lib/postgresql/{version}/bin");
    format!("{UPGRADE}\nset -u\nupgrade {}", words([mode, data, &bin_dir]))
}
