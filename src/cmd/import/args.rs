//! The arguments and help text of `import`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::component::pgbackrest::Target;

/// Import a database from another PostgreSQL server.
///
/// The cluster's primary connects to the source, which needs neither SSH access nor a superuser. The
/// source's data is never changed. The database appears in the cluster only after its row counts and
/// checksums have been compared with the source.
#[derive(Debug, Subcommand)]
pub(crate) enum ImportCommand {
    /// Copy a database once, with a dump and a restore.
    ///
    /// Stop the applications first, because writes after the start of the dump are not copied.
    Dump(ImportSourceArgs),
    /// Copy a database, and replicate its changes until the cutover.
    ///
    /// The applications keep using the source. This command creates a publication and a replication
    /// slot there, which `import cutover` and `import abort` remove.
    Replicate(ImportSourceArgs),
    /// Replace a database with a masked copy from another cluster's backups.
    ///
    /// A node of the other cluster recovers the backup into a temporary instance, and applies the rules in
    /// `mask` of this inventory's database. Only masked values leave that node.
    Backup(ImportBackupArgs),
    /// Show unfinished imports and their replication lag.
    ///
    /// Exits with 2 if an import needs attention.
    Status,
    /// Close the source database and open its copy in the cluster.
    ///
    /// Compares all tables while the applications keep running. Then disconnects the source's clients,
    /// applies the last changes and copies the sequences. If that fails, the source is reopened.
    Cutover {
        /// The name of the database in the cluster.
        database: String,
        /// Only run the checks and compare the tables.
        #[arg(long)]
        check: bool,
        /// Confirm with the cluster's name instead of a prompt.
        #[arg(long, value_name = "CLUSTER", conflicts_with = "check")]
        confirm: Option<String>,
    },
    /// Remove an unfinished import from the cluster and the source.
    Abort {
        /// The name of the database in the cluster.
        database: String,
        /// Continue if the source is unreachable, and leave its slot in place.
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation.
        #[arg(short = 'y', long)]
        auto_approve: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ImportSourceArgs {
    /// The source, as `postgresql://USER@HOST:PORT/DATABASE`.
    ///
    /// The password is read from PGPASSWORD, or from a prompt if that variable is not set.
    pub(crate) url: String,
    /// Name of the database in the cluster [default: the source's name].
    ///
    /// The database must be empty if it exists.
    #[arg(long, value_name = "DATABASE")]
    pub(crate) into: Option<String>,
    /// Leave out this schema. Can be repeated.
    #[arg(long, value_name = "SCHEMA")]
    pub(crate) exclude_schema: Vec<String>,
    /// Leave out this extension. Can be repeated.
    #[arg(long, value_name = "EXTENSION")]
    pub(crate) exclude_extension: Vec<String>,
    /// Only run the checks, which change nothing.
    #[arg(long)]
    pub(crate) check: bool,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long, conflicts_with = "check")]
    pub(crate) auto_approve: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ImportBackupArgs {
    /// The inventory of the cluster whose backups are read.
    pub(crate) inventory: PathBuf,
    /// The name of the database in that cluster.
    pub(crate) database: String,
    /// The recovery target, as for `hacluster restore`.
    #[arg(long, value_name = "TARGET", default_value = "latest")]
    pub(crate) at: Target,
    /// Name of the database to replace [default: the source's name].
    #[arg(long, value_name = "DATABASE")]
    pub(crate) into: Option<String>,
    /// Only check the rules against the backup, and list the columns that look personal.
    #[arg(long)]
    pub(crate) check: bool,
    /// Confirm with this cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER", conflicts_with = "check")]
    pub(crate) confirm: Option<String>,
}
