//! Checks the published ports against the cluster's services and the other projects.

use std::net::{IpAddr, SocketAddrV4};

use super::problems::{as_warning, error};
use super::service::PublishedPort;
use super::table::LoadedProject;
use crate::base::problem::Problem;
use crate::inventory::product::edge::Route;
use crate::inventory::{Catalog, Host, Inventory, Port, ports};
use crate::playbook::LocalListener;

/// The playbook `coolify` declares the ports of this file.
const COOLIFY_FILE: &str = "coolify/compose.yaml.j2";

/// Another user of a port.
struct Conflict {
    number: u16,
    user: String,
    /// Whether the two cannot run together, whatever address the other listens on.
    is_certain: bool,
}

/// Returns the conflicts of `own` with the inventory, with itself, and with the `earlier` projects.
pub(super) fn conflicts(
    inventory: &Inventory,
    own: &LoadedProject<'_>,
    earlier: &[LoadedProject<'_>],
) -> Vec<Problem> {
    let (published, hosts) = (published_ports(own), inventory.hosts());
    let nodes: Vec<&Host> = own
        .table
        .nodes()
        .into_iter()
        .filter_map(|node| hosts.iter().find(|host| host.name == node))
        .collect();
    let mut problems = Vec::new();
    for (index, (service, port)) in published.iter().enumerate() {
        // Compose merges the identical entries of a service.
        let mut siblings = published[..index]
            .iter()
            .filter(|(other, theirs)| other != service || theirs.target != port.target);
        let sibling = siblings.find_map(|(other, theirs)| Some((other, shared_number(port, theirs)?)));
        let found = nodes.iter().find_map(|host| {
            let conflict = sibling
                .map(|(other, number)| Conflict {
                    number,
                    user: format!("the service {other}"),
                    is_certain: true,
                })
                .or_else(|| conflict_with_inventory(&ports(inventory, host), own, port))
                .or_else(|| {
                    earlier.iter().find_map(|other| conflict_with_project(other, &host.name, port))
                })?;
            Some((host.name.as_str(), conflict))
        });
        let Some((node, Conflict { number, user, is_certain })) = found else { continue };
        let is_standby = node != own.table.host();
        let role = if is_standby { "the standby " } else { "" };
        let message =
            format!("port {number} of the service {service} is already used by {user} on {role}{node}");
        let problem = error(&port.at, "HAC-E442", message)
            .help("publish another port, or remove the entry: the services of a project reach each other without `ports`");
        problems.push(if is_certain && !is_standby { problem } else { as_warning(problem) });
    }
    problems
}

/// Warns about each route that a move has left behind.
pub(super) fn routes_to_standby(inventory: &Inventory, loaded: &LoadedProject<'_>) -> Vec<Problem> {
    let (hosts, published) = (inventory.hosts(), published_ports(loaded));
    let [node, standby] = loaded.table.nodes()[..] else { return Vec::new() };
    let is_on_standby = |upstream: &String| {
        upstream.parse::<SocketAddrV4>().is_ok_and(|to| {
            hosts.iter().any(|host| host.name == standby && host.address == *to.ip())
                && published.iter().any(|(_, port)| port.numbers.contains(&to.port()))
        })
    };
    let warning = |route: Route<'_>| {
        let key = if route.table.texts("hosts").is_empty() { "upstreams" } else { "hosts" };
        let message =
            format!("this route leads to {standby}, but the project {} runs on {node}", loaded.table.name());
        inventory
            .problem("HAC-W447", &route.table.path_of(key), message)
            .warning()
            .help(format!("point the route at {node}"))
    };
    let routes = Route::all(inventory, &hosts).into_iter();
    routes
        .filter(|route| !route.upstreams.is_empty() && route.upstreams.iter().all(is_on_standby))
        .map(warning)
        .collect()
}

/// Returns the ports that the project publishes on its node, or on its standby after a move.
pub(super) fn listeners(loaded: &LoadedProject<'_>) -> Vec<LocalListener> {
    let on_nodes = |(service, port): (&str, &PublishedPort)| -> Vec<LocalListener> {
        let on_node = |node: &str| LocalListener {
            node: node.to_owned(),
            service: format!("{service} of the project {}", loaded.table.name()),
            numbers: port.numbers.clone(),
            protocol: port.protocol.clone(),
            is_loopback: port.address.is_some_and(|address| address.is_loopback()),
        };
        loaded.table.nodes().into_iter().map(on_node).collect()
    };
    published_ports(loaded).into_iter().flat_map(on_nodes).collect()
}

/// Returns each range of published ports as `FIRST-LAST`. With the node's network, the project can use any port.
pub(super) fn ranges(loaded: &LoadedProject<'_>) -> Vec<String> {
    let any =
        loaded.project.services.iter().any(|(_, service)| service.uses_host_network).then_some(1..=u16::MAX);
    let published = published_ports(loaded).into_iter().map(|(_, port)| port.numbers.clone());
    published.chain(any).map(|numbers| format!("{}-{}", numbers.start(), numbers.end())).collect()
}

fn published_ports<'p>(loaded: &'p LoadedProject<'_>) -> Vec<(&'p str, &'p PublishedPort)> {
    let services = loaded.project.services.iter().filter(|(_, service)| !service.uses_host_network);
    services.flat_map(|(name, service)| service.ports.iter().map(move |port| (name.as_str(), port))).collect()
}

fn conflict_with_inventory(
    taken: &[Port],
    own: &LoadedProject<'_>,
    port: &PublishedPort,
) -> Option<Conflict> {
    let is_own = |other: &Port| {
        other.on == "coolify" && own.template.as_ref().is_some_and(|one| one.name == COOLIFY_FILE)
    };
    let other = taken.iter().find(|other| {
        other.protocol == port.protocol && port.numbers.contains(&other.number) && !is_own(other)
    })?;
    // A user's playbook may declare the project's own port, in order to open it in the firewall.
    let is_built_in = Catalog::built_in().ports().any(|rule| rule.name == other.name);
    let is_certain = is_built_in && port.address.is_none_or(|address| address.is_unspecified());
    port.address.is_none_or(|address| address.is_ipv4()).then(|| Conflict {
        number: other.number,
        user: other.service.clone(),
        is_certain,
    })
}

fn conflict_with_project(other: &LoadedProject<'_>, node: &str, port: &PublishedPort) -> Option<Conflict> {
    let published = other.table.nodes().contains(&node).then(|| published_ports(other))?;
    let number = published.iter().find_map(|(_, theirs)| shared_number(port, theirs))?;
    let is_certain = other.table.host() == node;
    let user =
        format!("the {}project {}", if is_certain { "" } else { "standby of the " }, other.table.name());
    Some(Conflict { number, user, is_certain })
}

fn shared_number(one: &PublishedPort, other: &PublishedPort) -> Option<u16> {
    let overlap = |(one, other): (IpAddr, IpAddr)| {
        one == other || (one.is_ipv4() == other.is_ipv4() && (one.is_unspecified() || other.is_unspecified()))
    };
    let first = *one.numbers.start().max(other.numbers.start());
    let is_shared = one.numbers.contains(&first) && other.numbers.contains(&first);
    (is_shared && one.protocol == other.protocol && one.address.zip(other.address).is_none_or(overlap))
        .then_some(first)
}
