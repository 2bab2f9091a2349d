//! The overlay network of an inventory, and the endpoints at which its nodes reach each other.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use serde::Serialize;
use serde_json::{Value, json};

use crate::inventory::cluster::Node;
use crate::inventory::tables::Tables;
use crate::inventory::value::address::Cidr;

/// The entry of `wireguard.endpoints` for a node that accepts no connections from other sites.
pub(crate) const NO_ENDPOINT: &str = "none";

/// The file that a node has once it has reached all other nodes. The playbooks create it.
pub(crate) const JOINED_MARKER: &str = "/etc/hacluster-overlay/joined";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) struct Overlay {
    /// The name of the table, the playbook and the role.
    pub(crate) name: &'static str,
    pub(crate) interface: &'static str,
}

pub(crate) const WIREGUARD: Overlay = Overlay { name: "wireguard", interface: "wg-hacluster" };
pub(crate) const TAILSCALE: Overlay = Overlay { name: "tailscale", interface: "tailscale0" };

impl Overlay {
    /// Returns the overlay that carries the cluster's traffic.
    pub(crate) fn of(tables: &Tables) -> Option<Self> {
        Self::declared(tables).filter(|_| ManagementOverlay::of(tables).is_none())
    }

    /// Returns the overlay of the inventory, even if only operators use it.
    pub(crate) fn declared(tables: &Tables) -> Option<Self> {
        [WIREGUARD, TAILSCALE].into_iter().find(|overlay| tables.has_built_in(overlay.name))
    }

    /// Returns the path of the key that reserves the overlay for operators.
    pub(crate) fn management_key(self) -> String {
        format!("{}.management_subnet", self.name)
    }

    /// Returns the template variable `computed.overlay`.
    pub(crate) fn variables(self, tables: &Tables) -> Value {
        let endpoints_from = |node: &Node| -> Value {
            tables.node.iter().map(|peer| (&*peer.name, json!(endpoint(tables, node, peer)))).collect()
        };
        let mut variables = json!(self);
        variables["management_subnet"] = json!(ManagementOverlay::of(tables).map(|overlay| overlay.subnet));
        if self == WIREGUARD {
            variables["endpoints"] =
                tables.node.iter().map(|node| (&*node.name, endpoints_from(node))).collect();
        }
        variables
    }
}

/// An overlay through which operators reach the nodes, while the cluster stays on its LAN.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ManagementOverlay {
    pub(crate) overlay: Overlay,
    pub(crate) subnet: Cidr,
}

impl ManagementOverlay {
    pub(crate) fn of(tables: &Tables) -> Option<Self> {
        let overlay = Overlay::declared(tables)?;
        let subnet = Cidr::parse(tables.setting(&overlay.management_key())?.as_str()?).ok()?;
        Some(Self { overlay, subnet })
    }

    /// Returns a node's address in a `WireGuard` overlay. It ends like the node's LAN address, so it does not
    /// change if other nodes are added or removed.
    pub(crate) fn address_of(self, lan_address: Ipv4Addr) -> Ipv4Addr {
        let network = u32::from(self.subnet.network());
        Ipv4Addr::from(network | (u32::from(lan_address) & (u32::from(self.subnet.broadcast()) - network)))
    }
}

pub(crate) fn declared_endpoint<'t>(tables: &'t Tables, node: &Node) -> Option<&'t str> {
    tables.setting("wireguard.endpoints")?[&*node.name].as_str()
}

/// Parses an IP address with an optional port.
pub(crate) fn parse_endpoint(tables: &Tables, text: &str) -> Option<SocketAddr> {
    let port = u16::try_from(tables.setting("wireguard.port")?.as_u64()?).ok()?;
    let endpoint =
        text.parse().or_else(|_| text.parse::<IpAddr>().map(|address| SocketAddr::new(address, port)));
    endpoint.ok().filter(|endpoint| endpoint.port() != 0)
}

/// Returns the endpoint to which `node` sends packets for `peer`.
///
/// Within a site, a private address takes precedence, because many routers do not forward a port for
/// their own LAN.
pub(crate) fn endpoint(tables: &Tables, node: &Node, peer: &Node) -> Option<SocketAddr> {
    let container =
        peer.container.as_ref().and_then(|container| container.address).map(|own| own.to_string());
    let is_on_same_lan = |address: &&str| {
        node.site.is_some()
            && node.site == peer.site
            && address.parse::<Ipv4Addr>().is_ok_and(|own| own.is_private())
    };
    let ssh_host = peer.ssh_host.as_deref();
    let local = container.as_deref().or(ssh_host).filter(is_on_same_lan);
    parse_endpoint(tables, local.or(declared_endpoint(tables, peer)).or(ssh_host)?)
}
