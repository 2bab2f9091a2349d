//! Rules for overlay networks.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use data_encoding::BASE64;
use serde_json::Value;

use crate::base::fix::Fix;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::component::postgres::checks::parameters::problem_at_key;
use crate::inventory::check::networks::container_networks;
use crate::inventory::product::overlay::{
    ManagementOverlay, NO_ENDPOINT, Overlay, TAILSCALE, WIREGUARD, declared_endpoint, endpoint,
    parse_endpoint,
};
use crate::inventory::{Cidr, Host, Inventory, Node, nearest};

const CODE: &str = "HAC-E310";

/// Rejects the settings that would make SSH depend on the overlay.
pub(crate) fn ssh_through_overlay(inventory: &Inventory) -> Vec<Problem> {
    let Some(overlay) = Overlay::of(inventory) else { return Vec::new() };
    // An inventory that still describes a LAN would also fail here for every node.
    if !incompatible_settings(inventory).is_empty() {
        return Vec::new();
    }
    let subnet = inventory.network.subnet;
    let is_inside = |name: &str| {
        name.parse().is_ok_and(|address| subnet.contains(address))
            || (overlay == TAILSCALE && name.to_lowercase().contains(".ts.net"))
    };
    let depends_on_overlay =
        |host: &&Host| is_inside(&host.ssh_host) || host.ssh_jump.iter().any(|jump| is_inside(&jump.host));
    let problem = |host: &Host| {
        let message = format!(
            "the `ssh_host` or `jump` of {} is in the overlay, so an overlay fault would lock you out",
            host.name
        );
        let help = format!(
            "set `ssh_host` to the node's LAN or public address; it and any jump host must be outside {subnet}"
        );
        inventory.problem(CODE, &format!("{}.ssh_host", host.path), message).help(help)
    };
    let mut problems: Vec<_> = inventory.hosts().iter().filter(depends_on_overlay).map(problem).collect();
    if admits_ssh_only_from(inventory, subnet) {
        let message = "`firewall.ssh_from` admits only the overlay, which hacluster does not use for SSH";
        let help = Hint::set("write for example", "ssh_from", "[\"203.0.113.0/24\"]")
            .then(", the network from which you connect");
        problems.push(inventory.problem(CODE, "firewall.ssh_from", message).help(help));
    }
    problems
}

fn admits_ssh_only_from(inventory: &Inventory, subnet: Cidr) -> bool {
    let firewall = &inventory.firewall;
    let mut sources = firewall.ssh_from.iter().chain(&firewall.trust);
    firewall.enabled.on() && sources.all(|source| subnet.includes(*source))
}

/// Rejects the settings with which an overlay for operators would not work, or would be the only access.
pub(crate) fn management_settings(inventory: &Inventory) -> Vec<Problem> {
    let Some(management) = ManagementOverlay::of(inventory) else { return Vec::new() };
    let mut problems = Vec::new();
    if let Some((message, help)) = unusable_subnet(inventory, management) {
        problems.push(inventory.problem(CODE, &management.overlay.management_key(), message).help(help));
    }
    if management.overlay == WIREGUARD && inventory.has_built_in(TAILSCALE.name) {
        let message = "`tailscale` cannot be combined with [wireguard]";
        problems.push(inventory.problem(CODE, TAILSCALE.name, message).help("remove one of the two tables"));
    }
    if let Some((name, _)) = entries(inventory, "wireguard.endpoints").next() {
        let message = "`wireguard.endpoints` has no effect, because the nodes connect through the LAN";
        let help = "remove `endpoints`, and set each node's endpoint on the operators' machines";
        problems.push(inventory.problem(CODE, &format!("wireguard.endpoints.{name}"), message).help(help));
    }
    if admits_ssh_only_from(inventory, management.subnet) {
        let message = "`firewall.ssh_from` admits only the overlay, so an overlay fault would lock you out";
        let help = format!(
            "list a network outside the overlay, such as \"{}\"; the overlay is always admitted",
            inventory.network.subnet
        );
        problems.push(inventory.problem(CODE, "firewall.ssh_from", message).help(help));
    }
    problems
}

/// Returns the message and the hint for a management subnet that cannot hold the nodes.
fn unusable_subnet(inventory: &Inventory, management: ManagementOverlay) -> Option<(String, Hint)> {
    let subnet = management.subnet;
    let containers = container_networks(inventory).into_iter().map(|(_, name, network)| (name, network));
    let mut networks = inventory.lans().map(|lan| ("the LAN", lan.subnet)).chain(containers);
    if let Some((name, network)) = networks.find(|(_, other)| other.range().overlap(subnet.range()).is_some())
    {
        let message = format!("the management subnet {subnet} overlaps {name} {network}");
        return Some((message, "choose a network that neither the nodes nor the operators use".into()));
    }
    if management.overlay == TAILSCALE {
        let help = Hint::set("write", "management_subnet", "\"100.64.0.0/10\"");
        return (!tailnet().includes(subnet))
            .then(|| (format!("Tailscale assigns no addresses in {subnet}"), help));
    }
    let mut taken = BTreeSet::from([subnet.network(), subnet.broadcast()]);
    let mut nodes = inventory.hosts().into_iter().filter(|host| host.has(WIREGUARD.name));
    let host = nodes.find(|host| !taken.insert(management.address_of(host.address)))?;
    let address = management.address_of(host.address);
    let message =
        format!("{} would get the overlay address {address}, which is reserved or taken", host.name);
    Some((message, "choose a larger subnet; a node's overlay address ends like its LAN address".into()))
}

/// Returns the network from which Tailscale assigns addresses.
fn tailnet() -> Cidr {
    Cidr::new(Ipv4Addr::new(100, 64, 0, 0), 10)
}

/// Rejects the settings that require a LAN, or that leave a node out of the overlay.
pub(crate) fn incompatible_settings(inventory: &Inventory) -> Vec<Problem> {
    let Some(overlay) = Overlay::of(inventory) else { return Vec::new() };
    let mut problems = Vec::new();
    let mut reject = |path: &str, help: Hint| {
        if inventory.is_written(path) {
            let message = format!("`{path}` cannot be combined with [{}]", overlay.name);
            problems.push(inventory.problem(CODE, path, message).help(help));
        }
    };
    for path in ["vip.database", "vip.ingress", "vip.edge", "vip.kubernetes", "metallb.pool"] {
        reject(
            path,
            Hint::remove_line().then(", because a VIP requires ARP; [haproxy] routes to the primary without one. An overlay with `management_subnet` allows VIPs"),
        );
    }
    reject(
        "site[0].subnet",
        "remove [[site]] and set `site` on each node; all nodes share the overlay's subnet".into(),
    );
    if inventory.truenas.enabled.on() {
        reject("truenas.address", "declare the machine as a [[node]]".into());
    }
    if overlay == WIREGUARD && inventory.has_built_in(TAILSCALE.name) {
        reject(TAILSCALE.name, "remove one of the two tables".into());
    }
    reject(
        "network.gateway",
        Hint::remove_line().then("; [network] describes the overlay, which has no gateway"),
    );
    reject(&format!("{}.hosts", overlay.name), Hint::remove_line().then("; every node joins the overlay"));
    let interface_help = Hint::remove_line().then(format!("; the services use {}", overlay.interface));
    reject("network.interface", interface_help.clone());
    for host in inventory.hosts() {
        reject(&format!("{}.interface", host.path), interface_help.clone());
        if !host.has(overlay.name) {
            let help = Hint::remove_line().then(" or the overlay's entry; every node joins the overlay");
            reject(&format!("{}.roles", host.path), help);
        }
    }
    problems
}

pub(crate) fn tailscale_subnet(inventory: &Inventory) -> Vec<Problem> {
    let (subnet, tailnet) = (inventory.network.subnet, tailnet());
    if Overlay::of(inventory) != Some(TAILSCALE) || tailnet.contains(subnet.network()) {
        return Vec::new();
    }
    let problem =
        inventory.problem(CODE, "network.subnet", format!("Tailscale assigns no addresses in {subnet}"));
    vec![problem.help(format!("use the subnet {tailnet}, and move each node's LAN address to `ssh_host`; an overlay beside the LAN needs `tailscale.management_subnet`"))]
}

/// Returns the entries of a table of strings in `[wireguard]`.
fn entries<'i>(inventory: &'i Inventory, path: &str) -> impl Iterator<Item = (&'i str, &'i str)> {
    let table = inventory.setting(path).filter(|_| Overlay::declared(inventory) == Some(WIREGUARD));
    let entries = table.and_then(Value::as_object).into_iter().flatten();
    entries.map(|(key, value)| (key.as_str(), value.as_str().unwrap_or_default()))
}

fn unknown_endpoint_node(inventory: &Inventory, name: &str) -> Problem {
    let path = format!("wireguard.endpoints.{name}");
    let problem = problem_at_key(inventory, CODE, &path, name, format!("there is no node {name:?}"));
    let nodes: Vec<&str> = inventory.node.iter().map(|node| &*node.name).collect();
    let span = problem.location().span;
    let is_at_key = problem.source.text.get(span.clone()) == Some(name);
    let has_entry = |node: &str| entries(inventory, "wireguard.endpoints").any(|(key, _)| key == node);
    match nearest(name, nodes.iter().copied().filter(|node| !has_entry(node))).filter(|_| is_at_key) {
        Some(near) => problem.help(format!("did you mean `{near}`?")).fix(Fix::suggested(span, near)),
        None => problem.help(format!("use the name of a node as the key: {}", nodes.join(", "))),
    }
}

pub(crate) fn wireguard_endpoints(inventory: &Inventory) -> Vec<Problem> {
    if Overlay::of(inventory) != Some(WIREGUARD) {
        return Vec::new();
    }
    let is_outside = |endpoint: SocketAddr| !matches!(endpoint.ip(), IpAddr::V4(own) if inventory.network.subnet.contains(own));
    let invalid = |(name, text): (&str, &str)| {
        if !inventory.node.iter().any(|node| *node.name == *name) {
            return Some(unknown_endpoint_node(inventory, name));
        }
        if text == NO_ENDPOINT || parse_endpoint(inventory, text).is_some_and(is_outside) {
            return None;
        }
        let message = format!("the endpoint of {name} is not an IP address outside the overlay");
        let help =
            "map the name of a node to an address such as 203.0.113.7 or 203.0.113.7:51821, or to \"none\"";
        Some(inventory.problem(CODE, &format!("wireguard.endpoints.{name}"), message).help(help))
    };
    let problems: Vec<_> = entries(inventory, "wireguard.endpoints").filter_map(invalid).collect();
    let are_nodes_valid = problems.is_empty() && inventory.node.iter().all(|node| node.ssh_host.is_some());
    if !are_nodes_valid {
        return problems;
    }
    let unconnected = |(index, node): (usize, &Node)| {
        let message = endpoint_conflict(inventory, node, &inventory.node[..index])?;
        let help = format!(
            "add endpoints.{} = \"ADDRESS:PORT\" to [wireguard], with a UDP port that leads to this node",
            node.name
        );
        Some(inventory.problem(CODE, &format!("node[{index}].ssh_host"), message).help(help))
    };
    inventory.node.iter().enumerate().filter_map(unconnected).collect()
}

/// Describes why `node` could not connect with one of the `earlier` nodes.
fn endpoint_conflict(inventory: &Inventory, node: &Node, earlier: &[Node]) -> Option<String> {
    let public = |node: &Node| {
        parse_endpoint(inventory, declared_endpoint(inventory, node).or(node.ssh_host.as_deref())?)
    };
    let name = &node.name;
    if public(node).is_none() && declared_endpoint(inventory, node).is_none() {
        return Some(format!(
            "{name} has no WireGuard endpoint, because its `ssh_host` is not an IP address"
        ));
    }
    earlier.iter().find_map(|other| {
        if let Some(shared) = public(node).filter(|own| Some(*own) == public(other)) {
            return Some(format!("{name} and {} have the same WireGuard endpoint {shared}", other.name));
        }
        let route = endpoint(inventory, node, other).or(endpoint(inventory, other, node));
        route.is_none().then(|| {
            format!(
                "{name} and {} cannot connect, because neither has an endpoint or a usable `ssh_host`",
                other.name
            )
        })
    })
}

pub(crate) fn wireguard_clients(inventory: &Inventory) -> Vec<Problem> {
    let management = ManagementOverlay::of(inventory);
    let subnet = management.map_or(inventory.network.subnet, |management| management.subnet);
    let nodes = inventory.hosts().into_iter().filter(|host| host.has(WIREGUARD.name));
    let taken: Vec<Ipv4Addr> = nodes
        .map(|host| management.map_or(host.address, |overlay| overlay.address_of(host.address)))
        .collect();
    let is_free = |address| subnet.contains(address) && !taken.contains(&address);
    let mut keys = BTreeSet::new();
    let invalid = |(address, key): (&str, &str)| {
        let message = if !address.parse().is_ok_and(is_free) {
            format!("{address:?} in `clients` is not a free address in {subnet}")
        } else if !BASE64.decode(key.as_bytes()).is_ok_and(|bytes| bytes.len() == 32) {
            format!("the value for {address} in `clients` is not a WireGuard public key")
        } else if !keys.insert(key.to_owned()) {
            format!("the client {address} has the public key of another client")
        } else {
            return None;
        };
        let help = "map a free overlay address to the output of `wg pubkey` on that client";
        Some(inventory.problem(CODE, "wireguard.clients", message).help(help))
    };
    entries(inventory, "wireguard.clients").filter_map(invalid).collect()
}
