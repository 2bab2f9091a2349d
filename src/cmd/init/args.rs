//! The arguments and help text of `init`.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use clap::Args;

use crate::cmd::hosts::args::{TrustArgs, fingerprint};
use crate::inventory::COMPONENTS;
use crate::secrets::age::check_recipient;

/// Inspect your nodes and generate a cluster.toml.
///
/// Shows the SSH host keys and trusts those that you confirm. It then gathers facts from the nodes,
/// finds free addresses for the VIPs, and writes an inventory with backups, a pooler and the firewall.
/// Nodes in different subnets get an overlay network. Nothing changes on any node. Run `plan` next to
/// see what `apply` would do.
#[derive(Debug, Default, Args)]
pub(crate) struct InitArgs {
    /// The nodes, usually three, as addresses or as any other names that `ssh` accepts; prompted for if omitted.
    #[arg(value_name = "ADDRESS")]
    pub(crate) machines: Vec<String>,
    /// Add a witness, a node that votes but stores no data.
    ///
    /// A cluster of two servers needs a witness for automatic failover.
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) witness: Option<String>,
    /// Add a NAS that runs Debian as an additional member.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "witness")]
    pub(crate) nas: Option<String>,
    /// Add a member that hacluster creates on this TrueNAS SCALE system.
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["witness", "nas"])]
    pub(crate) truenas: Option<Ipv4Addr>,
    /// Add these components, and those that they need.
    #[arg(long, value_name = "COMPONENT,...", value_delimiter = ',', value_parser = COMPONENTS)]
    pub(crate) with: Vec<String>,
    /// Serve an example application at this host name.
    #[arg(long, value_name = "NAME")]
    pub(crate) hostname: Option<String>,
    /// Add monitoring, with alerts to this email address or URL; prompted for if omitted.
    ///
    /// The URL is that of an ntfy topic, a Slack webhook or another webhook. It is stored with the
    /// secrets. An empty value means no monitoring.
    #[arg(long, value_name = "ADDRESS|URL")]
    pub(crate) alerts: Option<String>,
    /// Send alerts through this mail server.
    ///
    /// With a user, the password is prompted for, or read from standard input.
    #[arg(long, value_name = "[USER@]HOST[:PORT]", requires = "alerts")]
    pub(crate) smtp: Option<String>,
    /// Set the cluster name [default: the name of the directory].
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Log in as this user: root, or a user with sudo [default: that of the OpenSSH configuration, or root].
    #[arg(long)]
    pub(crate) user: Option<String>,
    /// Connect with this OpenSSH configuration [default: ~/.ssh/config, if it applies to the nodes].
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
