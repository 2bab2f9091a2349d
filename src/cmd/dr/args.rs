//! The arguments and help text of `dr`.

use clap::{Args, Subcommand};

/// Show or change which region is the primary.
#[derive(Debug, Subcommand)]
pub(crate) enum DrCommand {
    /// Show the role and replication lag of every region.
    ///
    /// Exits with 2 unless one region is the primary and all others stream, and with 4 if the role of
    /// a region is unknown.
    Status,
    Promote(PromoteArgs),
    Demote(DemoteArgs),
}

/// Make this inventory's region the primary.
///
/// If the primary region is reachable, it hands over without losing a commit and becomes a standby.
/// Otherwise the commits that this region has not received are lost.
#[derive(Debug, Default, Args)]
pub(crate) struct PromoteArgs {
    /// Confirm that these regions are powered off or cut off from all clients.
    ///
    /// Give the cluster name of every region whose role is unknown.
    #[arg(long, value_name = "REGIONS", value_delimiter = ',')]
    pub(crate) fenced: Vec<String>,
    /// Proceed even if another reachable region has newer data.
    #[arg(long)]
    pub(crate) accept_data_loss: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
}

/// Make this inventory's region a standby.
///
/// The region stops accepting writes, and follows the primary region. If no other region is the primary,
/// the region stays fenced: it is read-only and keeps its data.
#[derive(Debug, Default, Args)]
pub(crate) struct DemoteArgs {
    /// Discard the commits that the primary region does not have.
    #[arg(long, conflicts_with = "reinit")]
    pub(crate) accept_data_loss: bool,
    /// Set the data directories aside, and copy the primary region again.
    #[arg(long)]
    pub(crate) reinit: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
}
