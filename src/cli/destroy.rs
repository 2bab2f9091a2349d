//! Arguments of `destroy`.

use clap::Args;

/// Uninstall the cluster from all nodes, keeping data and backups.
///
/// Stops the services and removes the configuration and packages that hacluster installed. Anything that
/// existed before hacluster is kept. A later `apply` sets the cluster up again with its data.
#[derive(Debug, Args)]
pub struct DestroyArgs {
    /// Also delete the data. This cannot be undone.
    #[arg(long)]
    pub data: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "NAME")]
    pub confirm: Option<String>,
}
