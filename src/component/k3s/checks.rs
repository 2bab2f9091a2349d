//! Inventory rules for the K3s servers, their roles and their networks.

use std::net::Ipv4Addr;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::check::networks::free_network;
use crate::inventory::component::is_enabled;
use crate::inventory::role::IN_KUBERNETES;
use crate::inventory::{Host, Inventory, nearest};

/// The names that K3s lists for `--disable`.
const PACKAGED_COMPONENTS: [&str; 6] =
    ["coredns", "servicelb", "traefik", "local-storage", "metrics-server", "runtimes"];

/// Warns about an entry of `k3s.disable` that is not a packaged component, because K3s ignores it.
pub(crate) fn unknown_disabled_components(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (index, name) in inventory.k3s.disable.iter().enumerate().filter(|_| inventory.k3s.enabled.on()) {
        let name: &str = name;
        // K3s also accepts the manifest of its cloud controller, without listing it.
        if PACKAGED_COMPONENTS.contains(&name) || name == "ccm" {
            continue;
        }
        let help = match nearest(name, PACKAGED_COMPONENTS.into_iter()) {
            Some(near) => Hint::replace("did you mean", format!("\"{near}\"")).then("?"),
            None => format!("remove the name, or use one of: {}", PACKAGED_COMPONENTS.join(", ")).into(),
        };
        let message = format!("K3s has no packaged component \"{name}\" to disable");
        problems.push(
            inventory.problem("HAC-W401", &format!("k3s.disable[{index}]"), message).warning().help(help),
        );
    }
    problems
}

pub(crate) fn even_k3s_servers(inventory: &Inventory) -> Vec<Problem> {
    let servers = inventory.hosts().iter().filter(|host| host.has("k3s")).count();
    if !servers.is_multiple_of(2) || servers == 0 {
        return Vec::new();
    }
    let message = format!("{servers} K3s servers tolerate no more failures than {}", servers - 1);
    let help = "use an odd number, or write roles = [\"k3s_agent\"] for one node";
    vec![inventory.problem("HAC-W044", "k3s", message).warning().help(help)]
}

pub(crate) fn agents_without_server(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let has_no_server = inventory.k3s.enabled.on() && !hosts.iter().any(|host| host.has("k3s"));
    let problem = |agent: &Host| {
        let message = format!("{} is a K3s agent, but no node is a K3s server", agent.name);
        let problem = inventory.problem("HAC-E046", &format!("{}.roles", agent.path), message);
        problem.help("remove \"k3s_agent\" from one node; a server runs pods too")
    };
    hosts.iter().find(|host| has_no_server && host.has("k3s_agent")).map(problem).into_iter().collect()
}

pub(crate) fn duplicate_registries(inventory: &Inventory) -> Vec<Problem> {
    let registries = &inventory.k3s.registry;
    let path = |index: usize| format!("k3s.registry[{index}].host");
    let mut problems = Vec::new();
    for (index, registry) in registries.iter().enumerate() {
        let Some(first) = registries[..index].iter().position(|one| one.host == registry.host) else {
            continue;
        };
        let message = format!("registry {} is listed twice", registry.host);
        let problem = inventory.problem("HAC-E032", &path(index), message);
        let problem = problem.also(inventory.span(&path(first)), "the first entry");
        problems.push(problem.help("keep one entry, with an account that can pull all of your images"));
    }
    problems
}

pub(crate) fn overlapping_k3s_networks(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.k3s.enabled.on() {
        return Vec::new();
    }
    let origin = |path: &str| if inventory.is_written(path) { "" } else { " (the default)" };
    let lans = inventory.lans().map(|lan| (format!("{}.subnet", lan.path), "the subnet", lan.subnet));
    let own = [
        ("k3s.pod_cidr".to_owned(), "the pod network", inventory.k3s.pod_cidr),
        ("k3s.service_cidr".to_owned(), "the service network", inventory.k3s.service_cidr),
    ];
    let networks: Vec<_> = lans.chain(own).collect();
    let mut problems = Vec::new();
    // An overlap between two LANs is skipped here, because `sites::overlapping_subnets` reports it.
    for (index, (path, description, cidr)) in networks.iter().enumerate() {
        for (other_path, other, earlier) in &networks[..index] {
            if !path.starts_with("k3s.") || cidr.range().overlap(earlier.range()).is_none() {
                continue;
            }
            let message = format!(
                "{description} {cidr}{} overlaps {other} {earlier}{}",
                origin(path),
                origin(other_path)
            );
            let problem = inventory.problem("HAC-E028", path, message);
            let key = path.trim_start_matches("k3s.");
            let free = free_network(inventory, path);
            let problem = problem.also(inventory.span(other_path), other.to_owned());
            problems.push(
                problem.help(
                    Hint::set("write", key, format!("\"{free}\""))
                        .in_table("k3s")
                        .then(", or another private network"),
                ),
            );
        }
    }
    problems
}

/// Reports K3s nodes that opt out of a role whose pods can be scheduled on any node.
pub(crate) fn missing_kubernetes_roles(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let missing_role = |host: &Host| {
        IN_KUBERNETES
            .into_iter()
            .find(|role| is_enabled(inventory, role) && host.has("k3s") && !host.has(role))
    };
    let problem = |host: &Host| {
        let role = missing_role(host)?;
        let message = format!("{} lacks the role {role}, but Kubernetes may run its pods there", host.name);
        let problem = inventory.problem("HAC-E047", &format!("{}.roles", host.path), message);
        Some(problem.help(format!("remove \"-{role}\"; to exclude the node from Kubernetes, use \"-k3s\"")))
    };
    hosts.iter().filter_map(problem).collect()
}

/// Refuses the values with which K3s would not start, or would leave nodes or pods without a network.
pub(crate) fn unworkable_values(inventory: &Inventory) -> Vec<Problem> {
    let k3s = &inventory.k3s;
    let nodes = inventory.hosts().iter().filter(|host| host.has("k3s_node")).count();
    let subnets = 24_u8.checked_sub(k3s.pod_cidr.prefix()).map_or(0, |bits| 1_usize << bits);
    let is_local = |address: &Ipv4Addr| address.is_loopback() || address.is_unspecified();
    let rules = [
        ("pod_cidr", subnets < nodes, "has no /24 for each node", "use a larger network, such as a /16"),
        (
            "service_cidr",
            k3s.service_cidr.prefix() > 28,
            "lacks the tenth address, which DNS takes",
            "use a /16",
        ),
        (
            "nameservers",
            k3s.nameservers.iter().any(is_local),
            "has an address that leads a pod to itself",
            "name a server on the network",
        ),
        (
            "snapshot_retention",
            k3s.snapshot_retention == 0,
            "is 0, with which K3s deletes no snapshot",
            "write 1 or more",
        ),
        ("port", k3s.port == u16::MAX, "leaves no next port for the API server", "use a lower port"),
    ];
    let problem = |(key, _, message, help): (&str, bool, &str, &str)| {
        inventory.problem("HAC-E098", &format!("k3s.{key}"), format!("`k3s.{key}` {message}")).help(help)
    };
    rules.into_iter().filter(|(_, is_wrong, ..)| *is_wrong && k3s.enabled.on()).map(problem).collect()
}
