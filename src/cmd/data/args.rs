//! The arguments and help text of `data`.

use clap::{Args, Subcommand};

/// Back up and restore volumes, Redis and other files.
///
/// Requires `[data_backup]`. `hacluster explain data` lists the stores. For PostgreSQL, see `backup`
/// and `restore`.
#[derive(Debug, Subcommand)]
pub(crate) enum DataCommand {
    /// List the backups of each store.
    ///
    /// Exits with 2 if a store has no backup.
    List(StoreSelection),
    /// Take a backup now.
    Backup(StoreSelection),
    /// Restore the latest backup to a temporary directory and verify it.
    Test(StoreSelection),
    Restore(DataRestoreArgs),
    Accept(DataAcceptArgs),
}

#[derive(Debug, Args)]
pub(crate) struct StoreSelection {
    /// The store. Defaults to all stores that have backups.
    #[arg(value_name = "STORE")]
    pub(crate) store: Option<String>,
    /// Use only this node of the store.
    #[arg(long, value_name = "NODE")]
    pub(crate) on: Option<String>,
}

/// Replace the data of a store with a backup.
///
/// The backup is downloaded and verified before the service stops, and the previous data is kept on
/// the node. A replicated store is restored on all its nodes. If the restore is interrupted, the
/// service does not start until you repeat the command.
#[derive(Debug, Args)]
pub(crate) struct DataRestoreArgs {
    #[command(flatten)]
    pub(crate) target: DataAcceptArgs,
    /// The ID of the backup, as shown by `data list`.
    #[arg(long, value_name = "ID", default_value = "latest")]
    pub(crate) backup: String,
    /// Restore the backup's path OLD to the store's path NEW. Repeatable.
    ///
    /// Required for each path that the store no longer has. An empty NEW skips that path.
    #[arg(long, value_name = "OLD=NEW", value_parser = parse_mapping)]
    pub(crate) map: Vec<String>,
}

fn parse_mapping(text: &str) -> Result<String, &'static str> {
    text.contains('=').then(|| text.to_owned()).ok_or("expected two paths, such as /srv/uploads=/srv/files")
}

/// Let a store start without the data of its backup.
///
/// The store continues with whatever the node has, which may be nothing. Its earlier backups expire
/// as new ones are taken.
#[derive(Debug, Args)]
pub(crate) struct DataAcceptArgs {
    /// The store.
    #[arg(value_name = "STORE")]
    pub(crate) store: String,
    /// The node, if the store has separate data on several nodes.
    #[arg(long, value_name = "NODE")]
    pub(crate) on: Option<String>,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
}
