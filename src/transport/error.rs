//! Errors that occur while connecting to a host or running a script on it.

use std::path::PathBuf;
use std::time::Duration;

use super::known_hosts::KnownHostsLocation;
use super::missing_privilege::MissingPrivilege;
use super::target::SshTarget;
use crate::base::printed_command::HACLUSTER;

/// A failure between the control machine and a host. Each message names the host and the cause and,
/// where possible, the next action.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// No SSH session could be established. Nothing was run.
    #[error("{node}: cannot reach {peer}: {why}\n{fix}")]
    Unreachable { node: String, peer: String, why: String, fix: String },

    /// The control machine has no route to the host, so the state of the host is unknown.
    #[error(
        "{node}: this machine has no route to {peer}\n\
         connect this machine to the cluster's network (check with `ip route`), or configure a jump host"
    )]
    NoRoute { node: String, peer: String },

    /// A jump host on the route to the host cannot be used. Nothing was run.
    #[error("{node}: cannot connect through jump host {jump}\n{why}")]
    Jump { node: String, jump: String, why: Box<TransportError> },

    /// The known-hosts files have no entry for the address. Nothing was run and no key was offered.
    #[error(transparent)]
    HostKeyUnknown(Box<UnknownKey>),

    /// The host presented a key that differs from the pinned key. Nothing was run.
    #[error(transparent)]
    HostKeyChanged(Box<ChangedKey>),

    /// The host presented a key that is marked `@revoked`. Nothing was run.
    #[error(
        "{node}: the host key of {peer} is revoked by {location}: {shown}\n\
         generate a new host key (delete the old key, then run `ssh-keygen -A`) and pin it"
    )]
    HostKeyRevoked { node: String, peer: String, location: KnownHostsLocation, shown: String },

    /// The host key is trusted, but the host rejected every login key.
    #[error(
        "{node}: SSH authentication failed for {user}@{peer}; keys tried: {}\n\
         add one of the public keys to ~{user}/.ssh/authorized_keys on the host, or set the correct key in the inventory",
        tried.join(", ")
    )]
    AuthFailed { node: String, peer: String, user: String, tried: Vec<String> },

    /// The operation timed out. The script may still be running, so the host must be probed again.
    #[error(
        "{node}: timed out after {} s waiting for {what}; it may still be running on the host",
        after.as_secs_f32()
    )]
    Timeout { node: String, what: String, after: Duration },

    /// The connection ended before the exit status arrived.
    #[error("{node}: the connection was lost {}", if *sent { "while a script was running: its outcome is unknown, so check the state of the host" } else { "before the script was sent: nothing was run" })]
    Disconnected {
        node: String,
        /// Whether the script may have been sent. It is `false` only if it is certain that nothing
        /// was run.
        sent: bool,
    },

    /// The script exceeded the output limit and was cut off. Its outcome is unknown.
    #[error(
        "{node}: a script wrote more than {limit} bytes to {stream} and was cut off; its outcome is unknown"
    )]
    TooMuchOutput { node: String, stream: &'static str, limit: usize },

    /// The host refused a request, or a local operation failed. Nothing was run.
    #[error("{node}: cannot {what}: {why}")]
    Io { node: String, what: String, why: String },

    /// The user is not root and `sudo -n` failed. Nothing was run.
    #[error(transparent)]
    NoRoot(Box<NoRoot>),
}

/// The details of [`TransportError::NoRoot`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{node}: {user} cannot become root: {}\n\
     as root on {node}: {}; or log in as root (`user` in cluster.toml)",
    lack.why(),
    lack.fix(user)
)]
pub struct NoRoot {
    pub node: String,
    pub user: String,
    pub lack: MissingPrivilege,
}

/// The details of [`TransportError::HostKeyUnknown`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{node}: the host key of {peer} is unknown: the host presented {shown}, and {file} has no entry for it{note}\n\
     verify the fingerprint on the node's console with `ssh-keygen -lf {key_file}`, then run `{HACLUSTER} hosts trust {node}`",
    file = file.display()
)]
pub struct UnknownKey {
    pub node: String,
    pub peer: String,
    /// The type and SHA-256 fingerprint of the key that the host presented.
    pub shown: String,
    pub file: PathBuf,
    /// The path, on the host, of the public key file for the presented key.
    pub key_file: String,
    /// A remark about an unusable entry or certificate for this host, or an empty string.
    pub note: String,
}

/// The details of [`TransportError::HostKeyChanged`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{node}: the host key of {peer} has changed: {location} pins {pinned}, but the host presented {shown}\n\
     either the host was reinstalled or this is a man-in-the-middle attack; if it was reinstalled, \
     verify the new fingerprint on the node's console with `ssh-keygen -lf {key_file}`, then run `{HACLUSTER} hosts trust {node}`"
)]
pub struct ChangedKey {
    pub node: String,
    pub peer: String,
    pub location: KnownHostsLocation,
    pub pinned: String,
    pub shown: String,
    /// The path, on the host, of the public key file for the presented key.
    pub key_file: String,
}

impl TransportError {
    /// Returns whether a script may have run with an unknown outcome.
    pub fn is_outcome_unknown(&self) -> bool {
        matches!(
            self,
            Self::Timeout { .. } | Self::TooMuchOutput { .. } | Self::Disconnected { sent: true, .. }
        )
    }

    /// Returns whether the host or one of its jump hosts responded with a host key that is not
    /// trusted.
    pub fn is_untrusted(&self) -> bool {
        match self {
            Self::Jump { why, .. } => why.is_untrusted(),
            _ => {
                matches!(
                    self,
                    Self::HostKeyUnknown(_) | Self::HostKeyChanged(_) | Self::HostKeyRevoked { .. }
                )
            }
        }
    }

    /// Returns whether the host counts as unreachable, in which case the run continues without it.
    pub fn is_unreachable(&self) -> bool {
        use TransportError::{Disconnected, Jump, NoRoute, Timeout, Unreachable};
        matches!(
            self,
            Unreachable { .. } | NoRoute { .. } | Jump { .. } | Disconnected { .. } | Timeout { .. }
        )
    }
}

/// Builds an `Unreachable` error with a hint chosen from the text of `why`.
pub(super) fn unreachable_error(target: &SshTarget, why: &str) -> TransportError {
    let fix = if why.contains("forbids") {
        "on the jump host, set `AllowTcpForwarding local` and include this host in any PermitOpen list".into()
    } else if why.contains("refused") {
        format!("check that sshd is running and listening on port {}", target.port)
    } else if why.contains("reset") || why.contains("closed") {
        "sshd closed the connection; possible causes: sshd is starting up, MaxStartups, a firewall, or too \
         many aborted connections (PerSourcePenalties, which expires within a minute)"
            .into()
    } else if why.contains("login timed out") {
        "the host accepts connections, but is slow or hangs; if it is slow, raise `connect_timeout` in [ssh]"
            .into()
    } else if why.contains("common") {
        "sshd and hacluster have no algorithm in common: update OpenSSH on the host".into()
    } else {
        "check that the host is up, the address is correct and no firewall blocks the connection".into()
    };
    TransportError::Unreachable { node: target.name.clone(), peer: target.peer(), why: why.into(), fix }
}

#[cfg(test)]
#[path = "error_tests.rs"]
mod tests;
