//! The arguments and help text of `node`.

use std::net::Ipv4Addr;

use clap::{Args, Subcommand};

use crate::base::duration::SECONDS;
use crate::cmd::hosts::args::TrustArgs;

/// Add, drain or remove a node.
#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    Add(AddArgs),
    Remove(RemoveArgs),
    Drain(DrainArgs),
    /// Return a drained node to service.
    ///
    /// Kubernetes and Nomad can then schedule work on the node again. A node that you cordoned or drained
    /// with their own commands stays so. The leader roles do not move back.
    Undrain {
        /// The name of the node.
        #[arg(value_name = "NODE")]
        name: String,
    },
}

/// Move all work off a node before a reboot or shutdown.
///
/// Waits for running backups, moves the node's leader roles to other nodes, and evicts its Kubernetes pods
/// and Nomad allocations. No service is stopped. Fails if the cluster cannot currently tolerate the loss of
/// the node. Run `node undrain` afterwards.
#[derive(Debug, Args)]
pub(crate) struct DrainArgs {
    /// The name of the node.
    #[arg(value_name = "NODE")]
    pub(crate) name: String,
    /// Drain the node even if the cluster cannot run without it.
    #[arg(long)]
    pub(crate) allow_downtime: bool,
    /// Wait this long for each backup, handover and drain.
    ///
    /// A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = parse_timeout)]
    pub(crate) timeout: u32,
}

fn parse_timeout(text: &str) -> Result<u32, String> {
    SECONDS.parse_flag(text, 1..=86_400)
}

/// Add a node to the inventory and trust its SSH host key.
///
/// Appends a [[node]] table after the last one, and preserves comments and the rest of the file. Nothing
/// is written if the result would be invalid. Run `apply` afterwards to join the node to the cluster.
#[derive(Debug, Args)]
pub(crate) struct AddArgs {
    /// The name of the node.
    pub(crate) name: String,
    /// The node's IPv4 address on the LAN.
    pub(crate) address: Ipv4Addr,
    /// The host name or IP address for SSH, if it differs from ADDRESS.
    #[arg(long, value_name = "HOST")]
    pub(crate) ssh_host: Option<String>,
    /// Add a role, or omit one with a leading `-`.
    ///
    /// For example, `--role=-etcd` adds a node without an etcd vote.
    #[arg(long, value_name = "ROLE", allow_hyphen_values = true)]
    pub(crate) role: Vec<String>,
    /// Accept the host key with this fingerprint without a prompt.
    #[arg(long, value_name = "SHA256:...", value_parser = crate::cmd::hosts::args::fingerprint)]
    pub(crate) fingerprint: Option<String>,
    /// Accept an unknown host key without a prompt (trust on first use).
    ///
    /// A changed key is never accepted.
    #[arg(long)]
    pub(crate) accept_new: bool,
}

impl AddArgs {
    pub(crate) fn trust(&self) -> TrustArgs {
        TrustArgs {
            nodes: vec![self.name.clone()],
            fingerprint: self.fingerprint.clone().into_iter().collect(),
            accept_new: self.accept_new,
        }
    }
}

/// Decommission a node and remove it from the inventory.
///
/// If the node is reachable, it is drained as by `node drain`, and its database, Redis, voting members and VIP
/// are stopped and disabled. Its data stays on its disk. The [[node]] table is removed unless you already removed it, and `apply` then
/// shows and makes the remaining changes on the other nodes. This also works for a dead node.
///
/// Removing a node often leaves an invalid number of votes. In that case, edit the inventory yourself to
/// remove the node and, in the same edit, add a replacement or remove another vote. Then run this
/// command again.
#[derive(Debug, Args)]
pub(crate) struct RemoveArgs {
    /// The name of the node.
    #[arg(value_name = "NODE")]
    pub(crate) name: String,
    /// The `ssh_host` of a node that is no longer in the inventory.
    #[arg(long, value_name = "HOST")]
    pub(crate) ssh_host: Option<String>,
    /// Wait this long for each backup, handover and drain.
    ///
    /// A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = parse_timeout)]
    pub(crate) timeout: u32,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long)]
    pub(crate) auto_approve: bool,
    /// Remove the node even if it has the only copy of a volume or another store.
    #[arg(long)]
    pub(crate) allow_destroy: bool,
}
