//! The types that describe a listening port and its allowed clients. `product::port_map` lists the
//! built-in ports, and playbooks declare the others.

use crate::inventory::product::tables::BuiltIn;

/// A group of clients that may connect to a port from outside its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AllowedClients {
    /// Nodes with this role.
    Role(&'static str),
    /// The networks in `firewall.ssh_from`.
    SshUsers,
    /// The networks in `firewall.admin_from`, from which operators use dashboards and APIs.
    Operators,
    /// The database clients: `postgres.allow`, and the addresses that `[[postgres.hba]]` admits.
    Clients,
    /// The LANs: `network.subnet` and the subnet of each site.
    Lan,
    /// The Kubernetes pods, whose network is `k3s.pod_cidr`.
    Pods,
    /// Every address, including the Internet.
    Anyone,
}

/// The source of the port number in a [`PortRule`].
#[derive(Debug, Clone, Copy)]
pub(crate) enum Number {
    /// A port number that the inventory cannot change.
    Fixed(u16),
    /// A fixed port that is used only if the playbook's setting has this value.
    FixedIf(u16, &'static str, &'static str),
    /// The SSH port, which can differ between nodes.
    Ssh,
    /// The port is set by this inventory key. The function returns `None` if the port is disabled.
    Key(&'static str, fn(&BuiltIn) -> Option<u16>),
    /// This inventory key sets the port of the node's first etcd member. The port of each further member is
    /// 10 higher.
    Member(&'static str, fn(&BuiltIn) -> u16),
    /// The port is set by this key in the table that a playbook declares.
    Setting(&'static str),
    /// Each application on the node has its own port.
    Application,
    /// Temporary servers take these ports, the first and the last included, on the nodes that also have this role.
    Temporary(u16, u16, &'static str),
}

/// One listening port in the port map.
#[derive(Debug, Clone)]
pub struct PortRule {
    pub name: &'static str,
    pub service: &'static str,
    /// The role of the nodes that listen on the port.
    pub on: &'static str,
    /// The protocol: `tcp`, `udp` or `vrrp`. VRRP has no ports, so its number is the IP protocol number.
    pub protocol: &'static str,
    pub(super) number: Number,
    /// The allowed clients. Empty if the service listens on 127.0.0.1 or needs no remote access.
    pub from: &'static [AllowedClients],
    pub why: &'static str,
    /// How the service authenticates its clients, if that is declared.
    pub authentication: Option<&'static str>,
    /// The HTTP path of the Prometheus metrics.
    pub metrics: Option<&'static str>,
}

/// Returns a rule that has no port number and no clients yet.
pub(crate) const fn row(
    name: &'static str,
    service: &'static str,
    on: &'static str,
    protocol: &'static str,
) -> PortRule {
    PortRule {
        name,
        service,
        on,
        protocol,
        number: Number::Fixed(0),
        from: &[],
        why: "",
        authentication: None,
        metrics: None,
    }
}

impl PortRule {
    pub(crate) const fn at(self, number: Number) -> Self {
        Self { number, ..self }
    }

    pub(crate) const fn open(self, from: &'static [AllowedClients], why: &'static str) -> Self {
        Self { from, why, ..self }
    }

    pub(crate) const fn authenticated_by(self, method: &'static str) -> Self {
        Self { authentication: Some(method), ..self }
    }

    /// Returns true if `[[firewall.restrict]]` applies to the port: it is open to whole networks, and is
    /// not the SSH port, which has its own key.
    pub(crate) fn can_be_restricted(&self) -> bool {
        let is_network =
            |who: &AllowedClients| !matches!(who, AllowedClients::Role(_) | AllowedClients::Pods);
        !matches!(self.number, Number::Ssh) && self.from.iter().any(is_network)
    }

    /// Returns whether a service listens on the port only at times.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(self.number, Number::Temporary(..))
    }

    /// Returns the inventory key that sets the port.
    pub fn key(&self) -> Option<&'static str> {
        match self.number {
            Number::Fixed(_) | Number::FixedIf(..) | Number::Application | Number::Temporary(..) => None,
            Number::Ssh => Some("ssh.port"),
            Number::Key(key, _) | Number::Member(key, _) | Number::Setting(key) => Some(key),
        }
    }
}

/// Returns the port of a node's etcd member. Members are 10 apart so that their ports do not collide.
/// Validation rejects base ports that would overflow.
pub(super) fn member_port(base: u16, at: u16) -> u16 {
    base.saturating_add(at * 10)
}
