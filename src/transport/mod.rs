//! Runs scripts on hosts and collects their output.
//!
//! A [`Connection`] is an SSH session or, in unit tests, a test double. It either
//! runs a script to completion and returns its [`Output`], or starts a long-running
//! [`HeldProcess`]. A [`Prober`] wraps a connection and offers only read-only probes.
//!
//! To open an SSH session, the [`Dialer`] connects to an [`SshTarget`] directly or through jump
//! hosts, verifies the host key against the known-hosts files, and authenticates with the
//! [`Keyring`]. No credentials are offered until the host key is trusted. An unknown key is pinned
//! only on request, and a changed key fails the connection.
//!
//! Scripts are sent on standard input, never on the command line, and run in a clean environment. A
//! truncated script does not run at all. Output is limited in size. After a failure,
//! [`TransportError::is_outcome_unknown`] reports whether the script may have run.

mod agent;
mod auth;
mod bootstrap;
mod certificate;
mod channel;
mod dial;
mod error;
mod fingerprint;
mod handshake;
mod held_process;
mod host_pattern;
pub mod identity;
pub mod known_hosts;
mod missing_privilege;
mod notes;
mod key_scan;
mod offered_key;
mod output;
mod pin;
mod pipe;
mod probe;
mod proxy_command;
mod socket;
pub mod ssh;
mod sudo;
mod sudo_password;
mod target;
#[cfg(test)]
pub(crate) mod tests;

use std::sync::Arc;
use std::time::Duration;

pub use agent::list_keys as agent_keys;
pub use dial::Dialer;
pub use error::{ChangedKey, NoRoot, TransportError, UnknownKey};
pub use held_process::HeldProcess;
pub use identity::Keyring;
pub use key_scan::{scan_host_keys, verify_host_key};
pub use missing_privilege::MissingPrivilege;
pub use offered_key::OfferedKey;
pub use output::{DataCallback, LineCallback, OUTPUT_LIMIT, Output};
pub use pin::pin_host_key;
pub use pipe::{BoxedStream, DuplexStream};
pub use probe::{ProbeOutput, ProbeScript, Prober, WriteProtection};
pub use russh::keys::PublicKey;
pub use sudo_password::SudoPassword;
pub use target::{SshTarget, expand_home};

use bootstrap::StdinMode;

/// A connection that runs scripts on one host, as root.
///
/// Dropping a future closes only the client side. A script that has started keeps running on the
/// host, but a probe is killed.
#[derive(Debug)]
pub enum Connection {
    Ssh(ssh::SshSession),
    #[cfg(test)]
    Local(tests::local::LocalConnection),
    #[cfg(test)]
    Fake(tests::fake::FakeConnection),
}

impl Connection {
    /// Connects to `target` over SSH.
    ///
    /// At worst, connecting takes 4 s for TCP, plus the time queued behind other handshakes, plus
    /// `connect_timeout` for the login. Each jump host on the route can add the same amount.
    pub async fn open(target: &SshTarget, dialer: &Dialer) -> Result<Self, TransportError> {
        ssh::SshSession::open(target, dialer).await.map(Self::Ssh)
    }

    /// Opens a new connection to the same host. A test double is returned as it is.
    pub async fn reopen(self: &Arc<Self>) -> Result<Arc<Self>, TransportError> {
        match &**self {
            Self::Ssh(session) => Ok(Arc::new(Self::Ssh(session.reopen().await?))),
            #[cfg(test)]
            Self::Local(_) | Self::Fake(_) => Ok(Arc::clone(self)),
        }
    }

    /// Runs a POSIX sh script of any size with empty standard input and `LC_ALL=C`.
    ///
    /// Each line of standard output is passed to `on_line` as it arrives. A script that arrives
    /// truncated does not run at all.
    pub async fn run(
        &self,
        script: &str,
        limit: Duration,
        on_line: Option<LineCallback<'_>>,
    ) -> Result<Output, TransportError> {
        self.execute(script, StdinMode::Empty, limit, on_line).await
    }

    /// Runs a script and returns its standard output. Any exit status but zero is an error.
    pub async fn run_checked(&self, script: &str, limit: Duration) -> Result<String, String> {
        self.run(script, limit, None).await.map_err(|error| error.to_string())?.into_result()
    }

    /// Like [`Self::run`], but passes standard output to `on_data`. Its size is unlimited.
    pub async fn stream(
        &self,
        script: &str,
        limit: Duration,
        on_data: DataCallback<'_>,
    ) -> Result<Output, TransportError> {
        match self {
            Self::Ssh(session) => session.stream(script, limit, on_data).await,
            #[cfg(test)]
            _ => self.run(script, limit, None).await.inspect(|output| on_data(&output.stdout)),
        }
    }

    /// Starts a long-running script whose standard input stays open for the caller to write to.
    pub async fn hold(&self, script: &str) -> Result<HeldProcess, TransportError> {
        match self {
            Self::Ssh(session) => session.hold(script).await,
            #[cfg(test)]
            Self::Local(local) => local.hold(script).await,
            #[cfg(test)]
            Self::Fake(fake) => fake.hold(script).await,
        }
    }

    /// Opens a TCP connection from the host to `address`.
    pub async fn forward(&self, address: std::net::SocketAddr) -> Result<BoxedStream, String> {
        match self {
            Self::Ssh(session) => session.forward(address).await,
            #[cfg(test)]
            _ => Err("a test double forwards no connections".to_owned()),
        }
    }

    pub async fn close(self) {
        match self {
            Self::Ssh(session) => session.close().await,
            #[cfg(test)]
            _ => {}
        }
    }

    async fn execute(
        &self,
        script: &str,
        stdin: StdinMode,
        limit: Duration,
        on_line: Option<LineCallback<'_>>,
    ) -> Result<Output, TransportError> {
        match self {
            Self::Ssh(session) => session.run(script, stdin, limit, on_line).await,
            #[cfg(test)]
            Self::Local(local) => local.run(script, stdin, limit, on_line).await,
            #[cfg(test)]
            Self::Fake(fake) => fake.run(script, stdin, limit, on_line).await,
        }
    }
}
