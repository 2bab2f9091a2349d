//! The address, credentials and timeouts that are needed to connect to a host.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::identity::Keyring;
use super::known_hosts::KnownHostName;

/// The SSH connection settings of one host.
#[derive(Debug, Clone)]
pub struct SshTarget {
    /// The name used in messages. Known-hosts entries are looked up by address, not by this name.
    pub name: String,
    /// The IP address or host name.
    pub address: String,
    pub port: u16,
    pub user: String,
    /// The credentials used to log in to this host and to its jump hosts.
    pub keyring: Arc<Keyring>,
    /// The known-hosts files. All are consulted, and new pins are written to the first.
    pub known_hosts: Vec<PathBuf>,
    /// The name of the host in those files, instead of its address and port.
    pub key_alias: Option<String>,
    /// Whether to pin the key of an unknown host automatically, like ssh's `accept-new`.
    pub accept_new: bool,
    /// The timeout for the key exchange and login together, and separately for opening a channel.
    /// Each jump host has its own timeout.
    pub connect_timeout: Duration,
    /// The time for each part of a probe, if that is more than the default.
    pub probe_timeout: Duration,
    /// The jump host through which this host is reached, which may itself be behind another.
    pub via: Option<Arc<SshTarget>>,
    /// A shell command that connects its standard input and output to the host, instead of a socket.
    pub proxy_command: Option<String>,
}

impl SshTarget {
    /// Returns the chain of `user@address:port` hops that identifies a connection. Targets with the
    /// same route count as the same host.
    pub(crate) fn route(&self) -> String {
        let before = self.via.as_ref().map(|via| format!("{} > ", via.route()));
        let before =
            self.proxy_command.as_ref().map(|command| format!("{command} > ")).or(before).unwrap_or_default();
        format!("{before}{}@{}", self.user, self.peer())
    }

    pub(super) fn known_host_name(&self) -> KnownHostName {
        match &self.key_alias {
            Some(alias) => KnownHostName::new(alias, 22),
            None => KnownHostName::new(&self.address, self.port),
        }
    }

    /// Returns `address:port`, with brackets around an IPv6 address.
    pub fn peer(&self) -> String {
        if self.address.contains(':') {
            format!("[{}]:{}", self.address, self.port)
        } else {
            format!("{}:{}", self.address, self.port)
        }
    }
}

/// Replaces a leading `~` with `home`. A path that starts with `~other` is returned unchanged.
pub fn expand_home(path: &Path, home: &Path) -> PathBuf {
    path.strip_prefix("~").map_or_else(|_| path.to_owned(), |rest| home.join(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_users_own_tilde_is_expanded() {
        let expand = |path: &str| expand_home(Path::new(path), Path::new("/home/me")).display().to_string();
        assert_eq!(expand("~/.ssh/id_ed25519"), "/home/me/.ssh/id_ed25519");
        assert_eq!(expand("~other/key"), "~other/key");
        assert_eq!(expand("/etc/~/key"), "/etc/~/key");
        assert_eq!(expand("keys/id"), "keys/id");
    }

    #[test]
    fn ipv6_address_is_bracketed_in_peer_and_route() {
        let target = SshTarget {
            name: "n".into(),
            address: "fd00::1".into(),
            port: 22,
            user: "root".into(),
            keyring: Arc::default(),
            known_hosts: vec![],
            accept_new: false,
            connect_timeout: Duration::ZERO,
            probe_timeout: Duration::ZERO,
            via: None,
            proxy_command: None,
            key_alias: None,
        };
        assert_eq!(target.peer(), "[fd00::1]:22");
        let behind = SshTarget { address: "n2".into(), via: Some(Arc::new(target.clone())), ..target };
        assert_eq!(behind.route(), "root@[fd00::1]:22 > root@n2:22");
    }
}
