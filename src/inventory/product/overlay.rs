//! The overlay network of an inventory, and the endpoints at which its nodes reach each other.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use serde::Serialize;
use serde_json::{Value, json};

use crate::inventory::cluster::Node;
use crate::inventory::tables::Tables;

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
    pub(crate) fn of(tables: &Tables) -> Option<Self> {
        [WIREGUARD, TAILSCALE].into_iter().find(|overlay| tables.has_built_in(overlay.name))
    }

    /// Returns the template variable `computed.overlay`.
    pub(crate) fn variables(self, tables: &Tables) -> Value {
        let endpoints_from = |node: &Node| -> Value {
            tables.node.iter().map(|peer| (&*peer.name, json!(endpoint(tables, node, peer)))).collect()
        };
        let mut variables = json!(self);
        if self == WIREGUARD {
            variables["endpoints"] =
                tables.node.iter().map(|node| (&*node.name, endpoints_from(node))).collect();
        }
        variables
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
