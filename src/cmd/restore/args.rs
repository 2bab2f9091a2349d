//! The arguments and help text of `restore`.

use clap::{ArgGroup, Args};

use crate::component::pgbackrest::{Target, TargetTime};

/// Restore PostgreSQL to an earlier point in time.
///
/// One node recovers the data into a new directory while the cluster keeps serving. When recovery
/// has reached the target, the members stop briefly and switch to the recovered data. The replaced
/// data directory is kept until you discard it.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("action").required(true).args(["to", "undo", "discard"])))]
pub(crate) struct RestoreArgs {
    /// The recovery target.
    ///
    /// One of "latest", a time such as 2026-12-20T09:08:43+01:00 or "10 minutes ago", a backup label, an
    /// LSN such as 0/B0412B0, a transaction such as xid:748, or the name of a restore point.
    ///
    /// A time without a zone is in cluster.timezone, or in UTC if that is not set.
    #[arg(value_name = "TARGET")]
    pub(crate) to: Option<Target>,
    /// Follow this timeline if the target exists on several.
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["undo", "discard"])]
    pub(crate) timeline: Option<u32>,
    /// Read the repository as it was at this time, before it was deleted or overwritten.
    ///
    /// Requires a bucket with versioning, and pgBackRest 2.54 or later.
    #[arg(long, value_name = "TIME", conflicts_with_all = ["undo", "discard"])]
    pub(crate) repository_time: Option<TargetTime>,
    /// Restore a component, such as timescaledb, instead of the cluster.
    #[arg(long, value_name = "COMPONENT")]
    pub(crate) component: Option<String>,
    /// Restore into a temporary instance, leaving the cluster unchanged.
    #[arg(long = "clone", conflicts_with_all = ["confirm", "undo", "discard"])]
    pub(crate) as_clone: bool,
    /// Recover on this node. The default is the primary, or a replica with --clone.
    #[arg(long, value_name = "NODE", conflicts_with_all = ["undo", "discard"])]
    pub(crate) on: Option<String>,
    /// Port of the temporary instance. The default is the usual port plus 10.
    #[arg(long, requires = "as_clone", value_parser = clap::value_parser!(u16).range(1024..))]
    pub(crate) port: Option<u16>,
    /// Switch back to the data directory that the last restore replaced.
    #[arg(long)]
    pub(crate) undo: bool,
    /// Delete the data directories that restores have kept.
    #[arg(long)]
    pub(crate) discard: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
}
