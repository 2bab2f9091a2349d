//! The arguments and help text of `patch`.

use clap::Args;

use crate::base::duration::SECONDS;

/// Install package updates and reboot, one node at a time.
///
/// Before a node is updated, its Kubernetes pods are evicted and its leader roles move to other nodes.
/// The next node starts only when the cluster is healthy again. If the command is interrupted, run it
/// again.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each field is a flag")]
pub(crate) struct PatchArgs {
    /// Only list the updates, and exit with 2 if a node needs patching.
    ///
    /// This refreshes apt's package lists on the nodes.
    #[arg(long)]
    pub(crate) check: bool,
    /// Patch only these nodes: a name, a pattern, or @ROLE.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub(crate) on: Vec<String>,
    /// Also reboot nodes that are up to date.
    #[arg(long)]
    pub(crate) reboot: bool,
    /// Reboot a node even if the cluster is too small to run without it.
    #[arg(long)]
    pub(crate) allow_downtime: bool,
    /// Wait this long for each drain, reboot and health check.
    ///
    /// A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "15m")]
    #[arg(value_parser = |text: &str| SECONDS.parse_flag(text, 1..=86_400))]
    pub(crate) timeout: u32,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long, conflicts_with = "check")]
    pub(crate) auto_approve: bool,
}
