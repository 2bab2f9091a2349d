//! Arguments of `k3s-snapshot`.

use clap::{Args, Subcommand};

/// List and restore the etcd snapshots of Kubernetes.
#[derive(Debug, Subcommand)]
pub enum K3sSnapshotCommand {
    /// List the snapshots on the K3s servers, oldest first.
    ///
    /// K3s does not have to be running. Snapshots that are only in S3 are not listed.
    List,
    Restore(K3sRestoreArgs),
}

/// Replace all Kubernetes objects with those of a snapshot.
///
/// Verifies the snapshot, stops all K3s servers, restores the snapshot on its server, and joins the
/// other servers again. Each server keeps its previous data. If the command is interrupted, run it
/// again.
#[derive(Debug, Args)]
pub struct K3sRestoreArgs {
    /// The snapshot's name, as `k3s-snapshot list` prints it.
    #[arg(value_name = "SNAPSHOT")]
    pub name: String,
    /// Use the copy on this server, if several servers have the snapshot.
    #[arg(long, value_name = "NODE")]
    pub on: Option<String>,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "NAME")]
    pub confirm: Option<String>,
}
