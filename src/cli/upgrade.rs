//! Arguments of `upgrade`.

use clap::Args;

/// Upgrade PostgreSQL to the major version set in cluster.toml.
///
/// Installs the new version alongside the old one and checks that the data is compatible, while the
/// cluster keeps serving. After confirmation, it stops all members, upgrades a copy of the primary's
/// data, and runs `apply` to start the new version. The old data is kept on every node.
#[derive(Debug, Args)]
pub struct UpgradeArgs {
    /// Install the new version and check compatibility, without downtime.
    #[arg(long)]
    pub check: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "NAME", conflicts_with = "check")]
    pub confirm: Option<String>,
}
