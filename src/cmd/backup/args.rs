//! The arguments and help text of `backup`.

use clap::Subcommand;

/// List, create, verify and expire PostgreSQL backups.
#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    /// List the backups and the recoverable ranges by timeline.
    List,
    /// Take a backup now.
    ///
    /// After Ctrl-C the backup continues, and `backup list` shows its progress.
    Now {
        /// Take a full backup, which is slower, and then verify all backups.
        #[arg(long)]
        full: bool,
    },
    /// Verify all backups and list corrupt files.
    Verify,
    /// Delete corrupt backups and those past their retention.
    ///
    /// The newest intact full backup and all WAL since then are always kept.
    Expire,
}
