//! Checks references to nodes and roles, and the dependencies between roles and between components.

use super::components;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::component::{component_of, is_enabled};
use crate::inventory::suggest::nearest;
use crate::inventory::{Host, Inventory};

pub(crate) fn unknown_nodes(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    if hosts.iter().any(|host| host.name.is_empty()) {
        // A node's name is missing or invalid and has been reported already. References to that node would
        // only cause follow-on errors.
        return Vec::new();
    }
    let mut named: Vec<(String, &str)> = Vec::new();
    for component in inventory.enabled_components() {
        let hosts = components::hosts(inventory, component).filter(|(_, entry)| !entry.starts_with('@'));
        named.extend(hosts.chain(components::single_host_settings(inventory, component)));
    }
    for (rule_index, rule) in inventory.firewall.allow.iter().enumerate() {
        let open_on = rule.hosts.iter().enumerate();
        named.extend(
            open_on.map(|(index, host)| (format!("firewall.allow[{rule_index}].hosts[{index}]"), &**host)),
        );
    }
    let unknown = named
        .into_iter()
        .filter(|(path, name)| inventory.is_written(path) && !hosts.iter().any(|host| host.name == *name));
    let problem = |(path, name): (String, &str)| {
        let help = unknown_node_hint(&hosts, &path, name);
        let message = format!("`{path}` is \"{name}\", which is not a node in the inventory");
        inventory.problem("HAC-E043", &path, message).help(help)
    };
    unknown.map(problem).collect()
}

fn unknown_node_hint(hosts: &[Host], path: &str, name: &str) -> Hint {
    let known = || hosts.iter().map(|host| host.name.as_str());
    let is_list = path.contains(".hosts[");
    if name == "all" && is_list {
        return Hint::set("write", "hosts", format!("{:?}", known().collect::<Vec<_>>()));
    }
    let selector = format!("@{name}");
    if is_list && !path.starts_with("firewall.") && hosts.iter().any(|host| host.is_selected_by(&selector)) {
        return Hint::replace("write", format!("{selector:?}")).then(" for the nodes with this role or tag");
    }
    nearest(name, known()).map_or_else(
        || format!("nodes in the inventory: {}", known().take(8).collect::<Vec<_>>().join(", ")).into(),
        |near| Hint::replace("did you mean", format!("\"{near}\"")).then("?"),
    )
}

/// The names that other tools give to a role. The first entry whose component is enabled applies.
const ROLE_SYNONYMS: &[(&[&str], &str)] = &[
    (&["worker", "agent", "node"], "k3s_agent"),
    (
        &["master", "server", "control-plane", "control_plane", "controlplane", "controller", "kubernetes"],
        "k3s",
    ),
    (&["worker", "app", "web"], "docker"),
    (&["db", "database", "postgresql"], "postgres"),
    (&["lb", "loadbalancer", "load-balancer", "proxy"], "edge"),
    (&["prometheus"], "monitoring"),
    (&["witness", "arbiter", "tiebreaker"], "etcd"),
];

fn unknown_role_hint(inventory: &Inventory, change: &str) -> Hint {
    let (sign, role) = change.strip_prefix('-').map_or(("", change), |role| ("-", role));
    let all = || inventory.catalog.roles();
    let mut synonyms = ROLE_SYNONYMS.iter().filter(|(words, _)| words.contains(&role)).map(|(_, role)| *role);
    let is_foreign = synonyms.clone().next().is_some();
    let misspelled = || nearest(role, all()).filter(|_| !is_foreign);
    match synonyms.find(|role| is_enabled(inventory, role)).or_else(misspelled) {
        Some(near) => Hint::replace("did you mean", format!("\"{sign}{near}\"")).then("?"),
        None if ["primary", "master", "leader", "replica", "standby"].contains(&role) => {
            "remove the role: Patroni elects the primary, and prefers the highest `failover_priority`".into()
        }
        None => {
            let roles = all().collect::<Vec<_>>().join(", ");
            format!("move a name of your own to `tags`; available roles: {roles}").into()
        }
    }
}

pub(crate) fn unknown_roles(inventory: &Inventory) -> Vec<Problem> {
    let nodes =
        inventory.node.iter().enumerate().map(|(index, node)| (format!("node[{index}]"), &node.roles));
    let nas = inventory.truenas.enabled.on().then(|| ("truenas".to_owned(), &inventory.truenas.roles));
    let mut problems = Vec::new();
    for (host, changes) in nodes.chain(nas) {
        for (index, change) in changes.iter().enumerate() {
            let path = format!("{host}.roles[{index}]");
            let role = change.strip_prefix('-').unwrap_or(change);
            if !inventory.catalog.roles().any(|known| known == role) {
                let help = unknown_role_hint(inventory, change);
                let message = format!("\"{role}\" is not a role");
                problems.push(inventory.problem("HAC-E043", &path, message).help(help));
            } else if !change.starts_with('-') && !is_enabled(inventory, role) {
                let message = format!("the role \"{role}\" is assigned, but its component is not enabled");
                let help = format!(
                    "add the table [{}], or remove the role",
                    component_of(inventory.catalog.role_owner(role))
                );
                problems.push(inventory.problem("HAC-E043", &path, message).help(help));
            }
        }
    }
    problems
}

/// The dependencies between roles. Each entry is a role, a role that it requires on the same node, and the
/// reason.
const ROLE_DEPENDENCIES: &[(&str, &str, &str)] = &[
    ("etcd", "pki", "the role pki provides its certificates"),
    ("postgres", "pki", "the role pki provides its certificates"),
    ("patroni", "postgres", "Patroni manages the PostgreSQL server"),
    ("postgres", "patroni", "only Patroni starts PostgreSQL"),
    ("keepalived", "patroni", "the VIP follows the Patroni leader"),
];

pub(crate) fn missing_roles(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for host in inventory.hosts() {
        let holds_api_vip = host.has("k3s") && inventory.vip.kubernetes.is_some();
        let lacks = |(dependent, required, _): &&(&str, &str, &str)| {
            host.has(dependent) && !host.has(required) && !(*dependent == "keepalived" && holds_api_vip)
        };
        let Some((dependent, required, reason)) = ROLE_DEPENDENCIES.iter().find(lacks) else { continue };
        let message = format!("{} has the role \"{dependent}\" without \"{required}\": {reason}", host.name);
        let problem = inventory.problem("HAC-E046", &format!("{}.roles", host.path), message);
        problems.push(problem.help(format!("remove \"-{required}\" from the list, or add \"-{dependent}\"")));
    }
    problems
}

/// The dependencies between components. Each entry is a component, a component that it requires, and the
/// reason.
const COMPONENT_DEPENDENCIES: &[(&str, &str, &str)] = &[
    ("postgres", "etcd", "Patroni stores its leader lock in etcd"),
    ("etcd", "postgres", "only Patroni uses this etcd cluster"),
    ("metallb", "k3s", "it runs in Kubernetes"),
    ("ingress", "k3s", "it runs in Kubernetes"),
    ("ingress", "metallb", "its VIP is announced by MetalLB"),
    ("cloudflare", "k3s", "the tunnel runs in Kubernetes"),
    ("cloudflare", "ingress", "the tunnel forwards to the ingress"),
];

pub(crate) fn missing_components(inventory: &Inventory) -> Vec<Problem> {
    let missing = COMPONENT_DEPENDENCIES.iter().filter(|(dependent, required, _)| {
        is_enabled(inventory, dependent) && !is_enabled(inventory, required)
    });
    let problem = |(dependent, required, reason): &(&str, &str, &str)| {
        let message = format!("[{dependent}] requires [{required}]: {reason}");
        let switch = format!("{required}.enabled");
        if inventory.is_written(&switch) {
            let message = format!("`{switch}` is false, but [{dependent}] requires it: {reason}");
            let problem = inventory.problem("HAC-E046", &switch, message);
            return problem
                .help(Hint::remove_line().then(format!(", or write enabled = false in [{dependent}] too")));
        }
        inventory
            .problem("HAC-E046", dependent, message)
            .help(format!("add the table [{required}], or remove [{dependent}]"))
    };
    let mut problems: Vec<Problem> = missing.map(problem).collect();
    if is_enabled(inventory, "ingress")
        && inventory.vip.ingress.is_none()
        && !inventory.is_written("vip.ingress")
    {
        let message = "[ingress] requires `vip.ingress`, the address on which it serves HTTPS";
        problems
            .push(inventory.problem("HAC-E046", "ingress", message).help("add ingress = \"...\" to [vip]"));
    }
    problems
}
