//! The arguments and help text of `failover`.

use clap::Args;

/// Promote a node when automatic failover is impossible.
///
/// Use this if the primary of two servers has failed, if etcd has lost its quorum permanently, or if
/// Patroni finds no eligible replica. Commits that have not reached the promoted node are lost. To move a
/// working primary, use `switchover`.
#[derive(Debug, Args)]
pub(crate) struct FailoverArgs {
    /// The new primary [default: the reachable node with the newest data].
    #[arg(value_name = "NODE")]
    pub(crate) to: Option<String>,
    /// Confirm that these unreachable nodes are powered off.
    ///
    /// Name every unreachable node that runs PostgreSQL or etcd. If such a node is still running, the
    /// cluster can end up with two primaries.
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    pub(crate) powered_off: Vec<String>,
    /// Proceed even if another reachable node has newer or diverged data.
    #[arg(long)]
    pub(crate) accept_data_loss: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
}
