//! Rules for the ports that services listen on.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::access::quoted_list;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::component::is_enabled;
use crate::inventory::ports::{Port, ports};
use crate::inventory::{Inventory, PortRule};

/// Pairs of services that use the same port, with the nodes that run both.
type Clashes = BTreeMap<(&'static str, &'static str, u16), (Port, Port, Vec<String>)>;

pub(crate) fn conflicts(inventory: &Inventory) -> Vec<Problem> {
    let mut clashes = Clashes::new();
    for host in inventory.hosts() {
        let mut seen: BTreeMap<(u16, &str), Port> = BTreeMap::new();
        // Any number of keepalived processes can use VRRP.
        for port in ports(inventory, &host).into_iter().filter(|port| port.protocol != "vrrp") {
            let key = (port.number, port.protocol);
            let Some(first) = seen.get(&key) else {
                seen.insert(key, port);
                continue;
            };
            // A service's fixed TCP and UDP ports have one remedy, so they are one conflict.
            let (one, other) =
                if first.settable || port.settable { (first.name, port.name) } else { (first.on, port.on) };
            let pair = (one, other, port.number);
            let clash = clashes.entry(pair).or_insert_with(|| (first.clone(), port.clone(), Vec::new()));
            if clash.2.last() != Some(&host.name) {
                clash.2.push(host.name.clone());
            }
        }
    }
    clashes.into_values().filter_map(|(one, other, hosts)| problem(inventory, one, other, &hosts)).collect()
}

fn problem(inventory: &Inventory, one: Port, other: Port, hosts: &[String]) -> Option<Problem> {
    // Report the port conflict at the key that the inventory sets, or at the later key if it sets both.
    let rank =
        |port: &Port| (port.settable, inventory.is_written(&port.path), inventory.span(&port.path).start);
    let (blamed, kept) = if rank(&one) > rank(&other) { (one, other) } else { (other, one) };
    if blamed.number < FIRST_UNPRIVILEGED_PORT
        && inventory.catalog.ports().any(|row| row.name == blamed.name && is_unprivileged(row))
    {
        // The `below_1024` rule already rejects this privileged port, so the conflict is not reported too.
        return None;
    }
    let Port { number, service, path, .. } = &blamed;
    let message =
        format!("port {number} ({service}) is already used by {} on {}", kept.service, format_nodes(hosts));
    let fixed = if kept.settable { "" } else { " (fixed port)" };
    let help = if blamed.settable {
        let key = path.rsplit('.').next().unwrap_or(path);
        Hint::set("write", key, suggest_port(inventory, *number, path))
    } else {
        separation_hint(inventory, &blamed, &kept)
    };
    let problem = inventory.problem("HAC-E049", path, message).help(help);
    Some(match inventory.location_of(&kept.path) {
        Some(location) => problem.also(location.span, format!("{}{fixed}", kept.service)),
        None => problem,
    })
}

/// Returns the hint for two fixed ports, whose services can only run on different nodes.
fn separation_hint(inventory: &Inventory, blamed: &Port, kept: &Port) -> Hint {
    let hosts = inventory.hosts();
    let count = hosts.iter().filter(|host| host.has(blamed.on)).count();
    let free = hosts.iter().filter(|host| host.has("base") && !host.has(kept.on));
    let free = quoted_list(free.take(count).map(|host| &host.name));
    if free.is_empty() || !inventory.declares(blamed.on) {
        format!(
            "run {} and {} on different nodes, because neither port can be changed",
            blamed.service, kept.service
        )
        .into()
    } else {
        Hint::set("write", "hosts", format!("[{free}]"))
            .in_table(blamed.on)
            .then(", because neither port can be changed")
    }
}

/// Returns true if the load balancer of K3s forwards the ports of `LoadBalancer` services on every node.
pub(super) fn has_service_load_balancer(inventory: &Inventory) -> bool {
    inventory.k3s.enabled.on() && !inventory.k3s.disable.iter().any(|name| &**name == "servicelb")
}

/// Warns if the Traefik of K3s captures the HTTP and HTTPS traffic of another service.
pub(crate) fn captured_by_k3s(inventory: &Inventory) -> Vec<Problem> {
    let disabled = || inventory.k3s.disable.iter().map(|name| &**name);
    // With MetalLB, another rule rejects the load balancer of K3s.
    let has_traefik = !inventory.metallb.enabled.on() && !disabled().any(|name| name == "traefik");
    if !has_traefik || !has_service_load_balancer(inventory) {
        return Vec::new();
    }
    let problem = inventory.hosts().iter().filter(|host| host.has("k3s_node")).find_map(|host| {
        let mut all = ports(inventory, host).into_iter();
        let port = all.find(|port| port.protocol == "tcp" && [80, 443].contains(&port.number))?;
        let message = format!(
            "the Traefik of K3s takes the traffic to port {} ({}) on {}",
            port.number, port.service, host.name
        );
        let help =
            Hint::set("write", "disable", format!("[{}]", quoted_list(disabled().chain(["servicelb"]))))
                .in_table("k3s");
        let problem = inventory.problem("HAC-W414", "k3s.disable", message).warning().help(help);
        Some(problem.also(inventory.span(&port.path), port.service))
    });
    problem.into_iter().collect()
}

/// Formats node names for a message: the first three by name, and the rest as a count.
pub(super) fn format_nodes(hosts: &[String]) -> String {
    let shown = hosts.iter().take(3).map(String::as_str).collect::<Vec<_>>().join(", ");
    match hosts.len().saturating_sub(3) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// The `NodePort` range. Kubernetes can assign any of these ports to a service, and then captures the
/// traffic to that port.
pub(crate) const NODE_PORTS: RangeInclusive<u16> = 30_000..=32_767;

pub(crate) fn in_node_port_range(inventory: &Inventory) -> Vec<Problem> {
    let mut taken: BTreeMap<String, (Port, Vec<String>)> = BTreeMap::new();
    for host in inventory.hosts().iter().filter(|host| host.has("k3s_node")) {
        for port in ports(inventory, host).into_iter().filter(|port| NODE_PORTS.contains(&port.number)) {
            let hosts = &mut taken.entry(port.path.clone()).or_insert_with(|| (port, Vec::new())).1;
            hosts.push(host.name.clone());
        }
    }
    let problem = |(path, (port, hosts)): (String, (Port, Vec<String>))| {
        let Port { number, service, .. } = port;
        let hosts = format_nodes(&hosts);
        let message = format!("port {number} ({service}) on {hosts} is in the Kubernetes NodePort range");
        let (key, free) = (path.rsplit('.').next().unwrap_or(&path), suggest_port(inventory, number, &path));
        inventory.problem("HAC-E049", &path, message).help(Hint::set("write", key, free))
    };
    taken.into_iter().map(problem).collect()
}

/// Suggests a port that no node uses: the key's default, or else `number` plus a multiple of 100.
fn suggest_port(inventory: &Inventory, number: u16, path: &str) -> u16 {
    let taken: Vec<u16> = inventory
        .hosts()
        .iter()
        .flat_map(|host| ports(inventory, host))
        .filter(|port| port.path != path)
        .map(|port| port.number)
        .collect();
    // The second etcd member on the NAS listens 10 ports higher.
    let is_free =
        |port: &u16| !NODE_PORTS.contains(port) && !taken.contains(port) && !taken.contains(&(port + 10));
    let offset =
        |step| number.checked_add(step * 100).filter(|port| (FIRST_UNPRIVILEGED_PORT..65_000).contains(port));
    default_port(inventory, path)
        .filter(|port| *port >= FIRST_UNPRIVILEGED_PORT)
        .into_iter()
        .chain((1u16..100).filter_map(offset))
        .find(is_free)
        .unwrap_or(number)
}

/// Roles whose services run as non-root users without `CAP_NET_BIND_SERVICE`.
const UNPRIVILEGED: [&str; 3] = ["etcd", "postgres", "patroni"];

/// Only root can bind ports below this number.
const FIRST_UNPRIVILEGED_PORT: u16 = 1024;

fn is_unprivileged(row: &PortRule) -> bool {
    UNPRIVILEGED.contains(&row.on)
}

/// Returns the default of the port key at `path`.
fn default_port(inventory: &Inventory, path: &str) -> Option<u16> {
    inventory.catalog.schema().default_of(path)?.parse().ok()
}

pub(crate) fn below_1024(inventory: &Inventory) -> Vec<Problem> {
    let rows = inventory.catalog.ports().filter(|row| is_unprivileged(row) && is_enabled(inventory, row.on));
    let problem = |row: &PortRule| {
        let (number, path) =
            (inventory.number(row).filter(|number| *number < FIRST_UNPRIVILEGED_PORT)?, row.key()?);
        let default = default_port(inventory, path)?;
        let message = format!(
            "`{path}` is {number}; ports below 1024 require root, and {} runs as another user",
            row.service
        );
        let key = path.rsplit('.').next().unwrap_or(path);
        Some(inventory.problem("HAC-E066", path, message).help(Hint::set("write", key, default)))
    };
    rows.filter_map(problem).collect()
}

/// Reports etcd ports that would exceed 65535 on a node with several members, whose ports are 10 apart.
pub(crate) fn etcd_port_overflow(inventory: &Inventory) -> Vec<Problem> {
    let members = inventory.hosts().iter().map(|host| host.etcd_members.len()).max().unwrap_or(0);
    let offset = u16::try_from(members.saturating_sub(1) * 10).unwrap_or(u16::MAX);
    let etcd = &inventory.etcd;
    let keys = [
        ("etcd.client_port", etcd.client_port),
        ("etcd.peer_port", etcd.peer_port),
        ("etcd.metrics_port", etcd.metrics_port),
    ];
    let over = keys.into_iter().filter(|(_, port)| port.checked_add(offset).is_none());
    let problem = |(path, port): (&str, u16)| {
        let message =
            format!("`{path}` is {port}; {members} members on one node, 10 ports apart, exceed port 65535");
        inventory.problem("HAC-E049", path, message).help("use a port below 65000")
    };
    over.map(problem).collect()
}
