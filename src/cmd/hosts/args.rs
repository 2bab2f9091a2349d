//! The arguments and help text of `hosts`.

use clap::{Args, Subcommand};

/// Manage trusted SSH host keys.
#[derive(Debug, Subcommand)]
pub(crate) enum HostsCommand {
    Trust(TrustArgs),
}

/// Trust the SSH host keys of new or reinstalled nodes.
///
/// Shows the current and the previously pinned fingerprints, asks for confirmation, and updates the
/// `known_hosts` file configured in [ssh]. Other lines of the file are preserved.
///
/// Compare each fingerprint with the output of `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` on the
/// node's console. Otherwise this is trust on first use, which does not detect a man-in-the-middle
/// attack.
///
/// Without a terminal, use --fingerprint. No flag accepts a changed key without its fingerprint.
#[derive(Debug, Default, Args)]
pub(crate) struct TrustArgs {
    /// Names of nodes in the inventory.
    #[arg(required = true, value_name = "NODE")]
    pub(crate) nodes: Vec<String>,
    /// Accept the key with this fingerprint; repeat for each node.
    #[arg(long, value_name = "SHA256:...", value_parser = fingerprint)]
    pub(crate) fingerprint: Vec<String>,
    /// Accept unknown host keys without a prompt (trust on first use).
    ///
    /// A changed key is never accepted.
    #[arg(long)]
    pub(crate) accept_new: bool,
}

/// Parses a fingerprint in the format of `ssh-keygen -l`.
pub(crate) fn fingerprint(text: &str) -> Result<String, String> {
    match text.strip_prefix("SHA256:").map(|hash| hash.trim_end_matches('=')) {
        Some(hash) if hash.len() == 43 => Ok(format!("SHA256:{hash}")),
        _ => Err("expected `SHA256:` and 43 characters, as printed by `ssh-keygen -lf KEY.pub`".to_owned()),
    }
}
