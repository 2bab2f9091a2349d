//! Derives the addresses to test, and the nodes that connect to them, from the declared ports.

use std::net::{Ipv4Addr, SocketAddrV4};

use crate::facts::{Facts, Needs};
use crate::inventory::Inventory;
use crate::inventory::product::vip_provider::edge_router;
use crate::inventory::{AllowedClients, Host, Port, PortRule, Tables, VirtualRouter, ports};
use crate::plan::ObservedState;
use crate::project::cluster::Cluster;

/// The command that lists a node's listening TCP sockets.
pub(crate) const LISTENERS_QUERY: &str = "ss -Hltn";

/// The name of the ingress component, and of its VIP.
pub(super) const INGRESS: &str = "ingress";

/// The number of nodes that connect to an endpoint. A single node could itself be cut off.
const SOURCES: usize = 2;

/// An address at which a running service must be reachable.
#[derive(Debug)]
pub(crate) struct Endpoint<'a> {
    pub(crate) host: &'a Host,
    pub(crate) port: Port,
    pub(crate) address: SocketAddrV4,
    /// The key in `[vip]`, if the address is a VIP.
    pub(crate) vip: Option<&'static str>,
    /// The nodes that connect, of which there is at least one.
    pub(crate) sources: Vec<&'a Host>,
}

impl Endpoint<'_> {
    /// Returns the name of the endpoint in the arguments and the output of `connect.pl`.
    pub(crate) fn target(&self) -> String {
        let is_floating = self.vip.is_some() && !self.host.subnet.contains(*self.address.ip());
        let suffix = if is_floating {
            "/public"
        } else if self.port.protocol == "udp" {
            "/udp"
        } else {
            ""
        };
        format!("{}{suffix}", self.address)
    }
}

/// The addresses on which a service listens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Binding {
    /// The address in question, or all addresses.
    External,
    Loopback,
}

/// Returns the ports of `host` that are open to other machines, each with its declaration. SSH is left
/// out, because hacluster's own connection tests it. DNS is the only UDP service that can be queried, and
/// its TCP socket shows where it listens.
pub(crate) fn remote_ports(tables: &Tables, host: &Host) -> Vec<(Port, &'static PortRule)> {
    let with_rule = |port: Port| {
        let rule = tables.port_rule(port.name, port.protocol)?;
        let can_test = (port.protocol == "tcp" && port.name != "ssh") || port.name == "dns";
        (can_test && !rule.from.is_empty() && !rule.is_temporary()).then_some((port, rule))
    };
    ports(tables, host).into_iter().filter_map(with_rule).collect()
}

pub(crate) fn add_needs(tables: &Tables, host: &Host, needs: &mut Needs) {
    if !remote_ports(tables, host).is_empty() {
        needs.queries.insert(LISTENERS_QUERY.to_owned());
    }
}

/// Returns how a node listens on the port of `address`, or `None` if it does not or its sockets are unknown.
pub(crate) fn binding(facts: &Facts, address: SocketAddrV4) -> Option<Binding> {
    let (sockets, suffix) =
        (facts.query_outputs.get(LISTENERS_QUERY)?.present()?, format!(":{}", address.port()));
    let local = sockets.lines().filter_map(|line| line.split_whitespace().nth(3)?.strip_suffix(&suffix));
    // An IPv6 socket shows an IPv4 address as `[::ffff:A.B.C.D]`, and `%NAME` names a network interface.
    let bare = local.filter_map(|ip| ip.trim_start_matches("[::ffff:").split([']', '%']).next());
    let bound: Vec<&str> = bare.collect();
    if ["*", "0.0.0.0", &address.ip().to_string()].iter().any(|ip| bound.contains(ip)) {
        return Some(Binding::External);
    }
    bound.contains(&"127.0.0.1").then_some(Binding::Loopback)
}

/// Returns the endpoints of the running services that another node is allowed to connect to.
pub(crate) fn endpoints<'a>(cluster: &'a Cluster, observed: &ObservedState) -> Vec<Endpoint<'a>> {
    // A node without a ledger runs none of the services, and the firewalls do not admit it yet.
    let applied_facts = |host: &Host| {
        let facts = observed.facts.get(&host.name).filter(|facts| facts.ledger.is_some());
        facts.filter(|_| !observed.unreachable.contains_key(&host.name))
    };
    let nodes: Vec<(&Host, &Facts)> =
        cluster.hosts.iter().filter_map(|host| Some((host, applied_facts(host)?))).collect();
    let (mut routers, mut endpoints) = (cluster.virtual_routers(), Vec::new());
    routers.extend(edge_router(&cluster.inventory));
    for (index, &(host, facts)) in nodes.iter().enumerate() {
        let is_held = |router: &&VirtualRouter| {
            let holders = observed.view.addresses.get(&router.address.to_string());
            holders.is_some_and(|holders| *holders == [host.name.as_str()])
        };
        for (port, rule) in remote_ports(&cluster.inventory, host) {
            // Starting at the next node spreads the connections evenly.
            let others = nodes[index + 1..].iter().chain(&nodes[..index]).map(|(other, _)| *other);
            let admitted = others.filter(|other| is_admitted(&cluster.inventory, rule, other, host));
            let sources: Vec<&Host> = admitted.take(SOURCES).collect();
            let held =
                routers.iter().filter(is_held).filter(|router| is_behind_vip(&cluster.hosts, rule, router));
            let shared = held.map(|router| (router.address, Some(router.name)));
            for (ip, vip) in [(host.address, None)].into_iter().chain(shared) {
                let address = SocketAddrV4::new(ip, port.number);
                if !sources.is_empty() && binding(facts, address).is_some() {
                    let (port, sources) = (port.clone(), sources.clone());
                    endpoints.push(Endpoint { host, port, address, vip, sources });
                }
            }
        }
    }
    endpoints.extend(ingress_endpoint(&cluster.inventory, observed, &nodes));
    endpoints
}

/// Returns the HTTPS port of the ingress VIP, if one node announces the VIP.
///
/// Only nodes outside Kubernetes connect, because kube-proxy sends a Kubernetes node's own connections
/// directly to the pods.
fn ingress_endpoint<'a>(
    inventory: &Inventory,
    observed: &ObservedState,
    nodes: &[(&'a Host, &Facts)],
) -> Option<Endpoint<'a>> {
    let vip = inventory.vip.ingress.filter(|_| inventory.ingress.enabled.on())?;
    let announcers: Vec<&String> = observed.view.services.kubernetes.announcers.iter().flatten().collect();
    let hosts = nodes.iter().map(|(host, _)| *host);
    let host = hosts.clone().find(|host| announcers == [&host.name])?;
    let outside = hosts.filter(|other| !other.has("k3s_node") && other.subnet == host.subnet);
    let sources: Vec<&Host> = outside.take(SOURCES).collect();
    let port = Port {
        name: INGRESS,
        number: 443,
        protocol: "tcp",
        service: INGRESS.to_owned(),
        path: INGRESS.to_owned(),
        on: INGRESS,
        settable: false,
    };
    let address = SocketAddrV4::new(vip, port.number);
    (!sources.is_empty()).then_some(Endpoint { host, port, address, vip: Some(INGRESS), sources })
}

/// Returns whether `source` must be able to connect to a port of `target`.
///
/// A node stands in for other clients only on its own LAN, because a router between two sites may admit
/// nothing but the traffic between members.
fn is_admitted(tables: &Tables, rule: &PortRule, source: &Host, target: &Host) -> bool {
    if let Some(restriction) = tables.restriction(rule) {
        let is_listed = restriction.networks.iter().any(|network| network.contains(source.address));
        return source.subnet == target.subnet && (is_listed || restriction.admits_node(rule, source));
    }
    let contains = |who: AllowedClients, address: Ipv4Addr| {
        who.networks(tables).iter().any(|network| network.contains(address))
    };
    rule.from.iter().any(|&who| match who {
        AllowedClients::Role(name) => source.has(name),
        _ => source.subnet == target.subnet && contains(who, source.address),
    })
}

/// Returns whether clients use a port through the VIP of `router`. That requires the service to run on every
/// node that can hold the VIP.
fn is_behind_vip(hosts: &[Host], rule: &PortRule, router: &VirtualRouter) -> bool {
    if router.name == "edge" {
        return rule.name == "edge-https";
    }
    let clients = if router.name == "database" { AllowedClients::Clients } else { AllowedClients::Operators };
    let mut holders = hosts.iter().filter(|host| host.has("keepalived") && host.has(router.on));
    // Load balancers query Patroni's REST API at the address of each member.
    rule.name != "patroni" && rule.from.contains(&clients) && holders.all(|host| host.has(rule.on))
}
