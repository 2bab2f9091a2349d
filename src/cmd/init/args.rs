//! The arguments and help text of `init`.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use clap::Args;

use crate::cmd::hosts::args::{TrustArgs, fingerprint};
use crate::secrets::age::check_recipient;

/// Inspect your nodes and generate a cluster.toml.
///
/// Shows the SSH host keys and trusts those that you confirm. It then gathers facts from the nodes,
/// finds a free address for the VIP, and writes the inventory. Nothing changes on any node. Run `plan`
/// next to see what `apply` would do.
///
/// If a node has a public IPv4 address, the inventory enables the firewall.
#[derive(Debug, Default, Args)]
pub(crate) struct InitArgs {
    /// IPv4 addresses of the nodes, usually three; prompted for if omitted.
    #[arg(value_name = "ADDRESS")]
    pub(crate) machines: Vec<Ipv4Addr>,
    /// Add a witness, a node that votes but stores no data.
    ///
    /// A cluster of two servers needs a witness for automatic failover.
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) witness: Option<Ipv4Addr>,
    /// Add a NAS that runs Debian as an additional member.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "witness")]
    pub(crate) nas: Option<Ipv4Addr>,
    /// Set the cluster name [default: the name of the directory].
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Log in as this user: root, or a user with sudo.
    #[arg(long, default_value = "root")]
    pub(crate) user: String,
    /// Connect with this OpenSSH configuration, such as ~/.ssh/config.
    #[arg(long, value_name = "FILE")]
    pub(crate) ssh_config: Option<PathBuf>,
    /// Accept the host key with this fingerprint; repeat for each node.
    #[arg(long, value_name = "SHA256:...", value_parser = fingerprint)]
    pub(crate) fingerprint: Vec<String>,
    /// Accept unknown host keys without a prompt (trust on first use).
    ///
    /// A changed key is never accepted.
    #[arg(long)]
    pub(crate) accept_new: bool,
    /// Use this public key for recovery instead of creating a recovery key.
    ///
    /// The secrets are encrypted to this key in addition to yours.
    #[arg(long, value_name = "PUBLIC_KEY", value_parser = recipient)]
    pub(crate) recovery_recipient: Option<String>,
}

fn recipient(text: &str) -> Result<String, String> {
    let checked =
        check_recipient(text).map_err(|wrong| format!("the recipient is {}; {}", wrong.why, wrong.fix));
    checked.map(|()| text.trim().to_owned())
}

impl InitArgs {
    pub(crate) fn trust(&self) -> TrustArgs {
        TrustArgs { nodes: Vec::new(), fingerprint: self.fingerprint.clone(), accept_new: self.accept_new }
    }
}
