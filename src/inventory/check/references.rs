//! Owns the rules about names that stand for something else in the file:
//! hosts, roles, components. Must not know what those do.

use super::components;
use crate::inventory::Inventory;
use crate::inventory::component::{component_of, wants};
use crate::inventory::suggest::nearest;
use crate::problem::Problem;

pub(super) fn hosts(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    if hosts.iter().any(|host| host.name.is_empty()) {
        // A host's name is missing or wrong, and already reported.
        return Vec::new();
    }
    let mut named: Vec<(String, &str)> = Vec::new();
    for component in inventory.wanted() {
        let hosts = components::hosts(inventory, component).filter(|(_, word)| !word.starts_with('@'));
        named.extend(hosts.chain(components::single(inventory, component)));
    }
    for (at, rule) in inventory.firewall.allow.iter().enumerate() {
        let open_on = rule.hosts.iter().enumerate();
        named.extend(open_on.map(|(index, host)| (format!("firewall.allow[{at}].hosts[{index}]"), &**host)));
    }
    let unknown = named
        .into_iter()
        .filter(|(path, name)| inventory.is_written(path) && !hosts.iter().any(|host| host.name == *name));
    let problem = |(path, name): (String, &str)| {
        let known = || hosts.iter().map(|host| host.name.as_str());
        let help = nearest(name, known()).map_or_else(
            || format!("hosts of this file: {}", known().take(8).collect::<Vec<_>>().join(", ")),
            |near| format!("did you mean \"{near}\"?"),
        );
        let message = format!("`{path}` is \"{name}\", which is no host of this file");
        inventory.problem("HAC-E043", &path, message).help(help)
    };
    unknown.map(problem).collect()
}

pub(super) fn roles(inventory: &Inventory) -> Vec<Problem> {
    let nodes =
        inventory.node.iter().enumerate().map(|(index, node)| (format!("node[{index}]"), &node.roles));
    let nas = inventory.truenas.enabled.on().then(|| ("truenas".to_owned(), &inventory.truenas.roles));
    let mut problems = Vec::new();
    for (host, changes) in nodes.chain(nas) {
        for (index, change) in changes.iter().enumerate() {
            let path = format!("{host}.roles[{index}]");
            let role = change.strip_prefix('-').unwrap_or(change);
            let all = || inventory.catalog.roles();
            if !all().any(|known| known == role) {
                let help = match nearest(role, all()) {
                    Some(near) => format!("did you mean \"{near}\"?"),
                    None => format!("roles: {}", all().collect::<Vec<_>>().join(", ")),
                };
                let message = format!("\"{role}\" is no role");
                problems.push(inventory.problem("HAC-E043", &path, message).help(help));
            } else if !change.starts_with('-') && !wants(inventory, role) {
                let message = format!("the role \"{role}\" is given, and the file does not ask for {role}");
                let help = format!("add the table [{}], or remove the role", component_of(role));
                problems.push(inventory.problem("HAC-E043", &path, message).help(help));
            }
        }
    }
    problems
}

/// What a role needs on the same host: the playbooks of one build upon the other's.
const BESIDE: &[(&str, &str, &str)] = &[
    ("etcd", "pki", "its certificates come from there"),
    ("postgres", "pki", "its certificates come from there"),
    ("patroni", "postgres", "it runs that server"),
    ("postgres", "patroni", "nothing else starts it"),
    ("keepalived", "patroni", "the address follows its leader"),
];

pub(super) fn roles_of_a_host(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for host in inventory.hosts() {
        let carries_another = host.has("k3s") && inventory.vip.kubernetes.is_some();
        let lacks = |(one, other, _): &&(&str, &str, &str)| {
            host.has(one) && !host.has(other) && !(*one == "keepalived" && carries_another)
        };
        let Some((one, other, why)) = BESIDE.iter().find(lacks) else { continue };
        let message = format!("{} has the role \"{one}\" without \"{other}\": {why}", host.name);
        let problem = inventory.problem("HAC-E046", &format!("{}.roles", host.path), message);
        problems.push(problem.help(format!("remove \"-{other}\" from the list, or add \"-{one}\"")));
    }
    problems
}

/// What needs what, and why.
const NEEDS: &[(&str, &str, &str)] = &[
    ("postgres", "etcd", "Patroni keeps the leader's lock there"),
    ("etcd", "postgres", "Patroni is the only one who uses this etcd"),
    ("metallb", "k3s", "it runs in Kubernetes"),
    ("ingress", "k3s", "it runs in Kubernetes"),
    ("ingress", "metallb", "its VIP is announced by MetalLB"),
    ("cloudflare", "k3s", "the tunnel runs in Kubernetes"),
    ("cloudflare", "ingress", "the tunnel ends there"),
];

pub(super) fn components(inventory: &Inventory) -> Vec<Problem> {
    let missing = NEEDS.iter().filter(|(one, other, _)| wants(inventory, one) && !wants(inventory, other));
    let problem = |(one, other, why): &(&str, &str, &str)| {
        let message = format!("[{one}] needs [{other}]: {why}");
        let switch = format!("{other}.enabled");
        if inventory.is_written(&switch) {
            let message = format!("`{switch}` is false, and [{one}] needs it: {why}");
            let problem = inventory.problem("HAC-E046", &switch, message);
            return problem.help(format!("remove the line, or write enabled = false in [{one}] too"));
        }
        inventory
            .problem("HAC-E046", one, message)
            .help(format!("add the table [{other}], or remove [{one}]"))
    };
    let mut problems: Vec<Problem> = missing.map(problem).collect();
    if wants(inventory, "ingress") && inventory.vip.ingress.is_none() && !inventory.is_written("vip.ingress")
    {
        let message = "[ingress] needs `vip.ingress`, the address HTTPS is served at";
        problems
            .push(inventory.problem("HAC-E046", "ingress", message).help("add ingress = \"...\" to [vip]"));
    }
    problems
}
