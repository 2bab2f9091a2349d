//! Owns the words of `init`. Must not know how machines are looked at.

use std::net::Ipv4Addr;

use clap::Args;

use super::hosts::{TrustArgs, fingerprint};
use crate::age::check_recipient;

/// Look at your machines, and write a first cluster.toml for them.
///
/// Shows their host keys and trusts those that you confirm. Then it reads what the
/// machines are, looks for a free address, and writes the file. It changes nothing on
/// any machine. `plan` then shows what `apply` would do.
#[derive(Debug, Default, Args)]
pub struct InitArgs {
    /// IPv4 addresses of the machines; three are usual. Asked for where none is given.
    #[arg(value_name = "ADDRESS")]
    pub machines: Vec<Ipv4Addr>,
    /// A small machine that has a vote and no data: two servers need one.
    #[arg(long, value_name = "ADDRESS")]
    pub witness: Option<Ipv4Addr>,
    /// A NAS that runs Debian, as a further member.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "witness")]
    pub nas: Option<Ipv4Addr>,
    /// The cluster's name [default: that of the folder].
    #[arg(long)]
    pub name: Option<String>,
    /// Account to log in as: root, or one with sudo.
    #[arg(long, default_value = "root")]
    pub user: String,
    /// Take the host key with this fingerprint without asking; give one for each machine.
    #[arg(long, value_name = "SHA256:...", value_parser = fingerprint)]
    pub fingerprint: Vec<String>,
    /// Take host keys without asking (trust on first use). Never takes a changed one.
    #[arg(long)]
    pub accept_new: bool,
    /// Encrypt the secrets to this public key too, instead of creating a recovery key.
    #[arg(long, value_name = "PUBLIC_KEY", value_parser = recipient)]
    pub recovery_recipient: Option<String>,
}

fn recipient(text: &str) -> Result<String, String> {
    let checked = check_recipient(text).map_err(|wrong| format!("it is {}; {}", wrong.why, wrong.fix));
    checked.map(|()| text.trim().to_owned())
}

impl InitArgs {
    pub fn trust(&self) -> TrustArgs {
        TrustArgs { nodes: Vec::new(), fingerprint: self.fingerprint.clone(), accept_new: self.accept_new }
    }
}
