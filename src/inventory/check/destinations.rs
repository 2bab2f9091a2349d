//! Finds the servers on the cluster's own nodes that their clients cannot reach.

use std::collections::{BTreeMap, BTreeSet};

use super::access::{admitted_sources, anyone, is_admitted, quoted_list, source_per_table};
use super::ports::{NODE_PORTS, format_nodes, has_service_load_balancer};
use crate::base::problem::{MAX_PROBLEMS, Problem};
use crate::inventory::ports::{ports, reach};
use crate::inventory::product::destinations::{self, Destination, Origin};
use crate::inventory::product::port_map::is_loopback_only;
use crate::inventory::{Cidr, Host, Inventory, PortRule};

const CODE: &str = "HAC-W410";

type Reach<'r> = BTreeMap<&'r str, Vec<String>>;

pub(crate) fn unreachable(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let reach = std::cell::LazyCell::new(|| reach(inventory, &hosts));
    let problem = |destination: &Destination<'_>| {
        let servers = destination.nodes(inventory, &hosts);
        let listeners: Vec<_> = servers
            .into_iter()
            .map(|server| (server, listener(inventory, server, destination.port)))
            .collect();
        loopback_warning(inventory, destination, &listeners).or_else(|| {
            let is_filtered = listeners.iter().any(|(server, _)| server.has("firewall"));
            is_filtered.then(|| firewall_warning(inventory, destination, &listeners, &reach))?
        })
    };
    destinations::all(inventory, &hosts).iter().filter_map(problem).take(MAX_PROBLEMS).collect()
}

/// A server, with the rule of the managed service that listens on the destination's port.
type Listener<'h> = (&'h Host, Option<ManagedService>);

struct ManagedService {
    name: String,
    rule: &'static PortRule,
}

fn listener(inventory: &Inventory, server: &Host, number: u16) -> Option<ManagedService> {
    let port =
        ports(inventory, server).into_iter().find(|port| (port.number, port.protocol) == (number, "tcp"))?;
    Some(ManagedService { rule: inventory.port_rule(port.name, "tcp")?, name: port.service })
}

fn loopback_warning(
    inventory: &Inventory,
    destination: &Destination<'_>,
    listeners: &[Listener<'_>],
) -> Option<Problem> {
    let (server, service) = listeners.iter().find_map(|(server, service)| {
        Some((server, service.as_ref().filter(|service| is_loopback_only(service.rule))?))
    })?;
    let message = format!(
        "{} cannot connect to port {} of {}, because {} listens only on 127.0.0.1",
        destination.client, destination.port, server.name, service.name
    );
    let help = "use the port of a server that listens on the node's address";
    Some(inventory.problem(CODE, &destination.path, message).warning().help(help))
}

fn firewall_warning(
    inventory: &Inventory,
    destination: &Destination<'_>,
    listeners: &[Listener<'_>],
    reach: &Reach<'_>,
) -> Option<Problem> {
    let (port, mut closed, mut sources) = (destination.port, Vec::new(), BTreeSet::new());
    let is_covered =
        |service: &Option<ManagedService>| service.is_some() || inventory.firewall.drop_other_ports;
    let filtered = listeners
        .iter()
        .filter(|(server, service)| is_covered(service) && is_filtered(inventory, server, port));
    for (server, service) in filtered {
        let managed = service.as_ref().and_then(|service| reach.get(service.rule.name));
        let admitted =
            admitted_sources(inventory, managed.map_or(&[], Vec::as_slice), (port, "tcp"), &[*server]);
        let rejected = rejected_sources(&destination.origin, server, &admitted);
        closed.extend((!rejected.is_empty()).then(|| server.name.clone()));
        sources.extend(rejected);
    }
    let from = source_per_table("from", &sources).map(|text| format!(" and {text}"))?;
    let from = if sources.contains(&anyone()) { "" } else { &from };
    let message = format!(
        "the firewall keeps {} from connecting to port {port} of {}",
        destination.client,
        format_nodes(&closed)
    );
    let help = format!(
        "add a [[firewall.allow]] table with port = {port}, hosts = [{}]{from}",
        quoted_list(&closed)
    );
    Some(inventory.problem(CODE, &destination.path, message).warning().help(help))
}

/// Returns false if the node has no firewall, or Kubernetes may forward the port past it.
fn is_filtered(inventory: &Inventory, server: &Host, port: u16) -> bool {
    let is_forwarded = NODE_PORTS.contains(&port) || has_service_load_balancer(inventory);
    server.has("firewall") && !(server.has("k3s_node") && is_forwarded)
}

/// Returns the sources that `admitted` lacks. The firewall does not filter a node's connections to itself.
fn rejected_sources(origin: &Origin<'_>, server: &Host, admitted: &[Cidr]) -> Vec<Cidr> {
    let mut sources = match origin {
        Origin::Nodes(nodes) => {
            let others = nodes.iter().filter(|node| node.name != server.name);
            others.map(|node| Cidr::new(node.address, 32)).collect()
        }
        Origin::Unknown if !admitted.is_empty() => Vec::new(),
        Origin::Unknown | Origin::Internet => vec![anyone()],
    };
    sources.retain(|source| !is_admitted(admitted, *source));
    sources
}
