//! The arguments and help text of `adopt`.

use clap::Args;

/// Take over an existing Patroni cluster or PostgreSQL server.
///
/// Run `init` first to describe the installation in cluster.toml. This command then sets up a new etcd
/// cluster and a Patroni that hacluster manages. In a Patroni cluster, PostgreSQL keeps running and
/// connections stay open. A standalone Debian server restarts once and becomes the primary. If the
/// command is interrupted, run it again.
#[derive(Debug, Args)]
pub(crate) struct AdoptArgs {
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
}
