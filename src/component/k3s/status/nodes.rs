//! Reports in `status` which Kubernetes nodes are ready to run pods.

use std::collections::BTreeMap;

use crate::facts::Health;
use crate::inventory::Host;
use crate::report::section::{Cluster, Condition, Section, Tone};

/// Returns the health of each node. Kubernetes reports a dead node as ready for most of a minute,
/// so an unreachable node is at best unknown.
fn nodes(cluster: &Cluster<'_>) -> Option<BTreeMap<String, Health>> {
    let mut nodes = cluster.view.services.kubernetes.nodes.clone()?;
    for host in &cluster.view.unreachable {
        nodes.entry(host.clone()).and_modify(|health| *health = health.worse(Health::Unknown));
    }
    Some(nodes)
}

/// Returns whether Kubernetes reports the host's node as not ready.
pub(super) fn lost(cluster: &Cluster<'_>, host: &Host) -> bool {
    cluster.view.services.kubernetes.nodes.as_ref().and_then(|nodes| nodes.get(&host.name))
        == Some(&Health::Broken)
}

/// Returns the health of the host's node. A node that Kubernetes does not list is unhealthy.
pub(super) fn health(cluster: &Cluster<'_>, host: &Host) -> Health {
    nodes(cluster).map_or(Health::Unknown, |nodes| nodes.get(&host.name).copied().unwrap_or(Health::Broken))
}

/// Returns the table cell for a host that runs only an agent.
pub(super) fn word(health: Health) -> &'static str {
    match health {
        Health::Well => "agent",
        Health::Broken => "agent, DOWN",
        Health::Unknown => "not known",
    }
}

/// Adds the number of ready nodes, and a problem for each node that is not ready. Servers that are
/// down are already reported and are skipped.
pub(super) fn tell(cluster: &Cluster<'_>, section: &mut Section) {
    let k3s = &cluster.view.services.k3s;
    let servers = cluster.with("k3s").filter(|host| k3s.known(&host.name).health != Health::Broken);
    let agents = cluster.with("k3s_agent");
    let Some(nodes) = nodes(cluster) else {
        let unknown = agents.map(|host| format!("the readiness of Kubernetes node {} is unknown", host.name));
        section.condition.unknown.extend(unknown);
        return;
    };
    let count = |asked: Health| nodes.values().filter(|health| **health == asked).count();
    let (ready, unknown) = (count(Health::Well), count(Health::Unknown));
    let tone = if ready < nodes.len() { Tone::Warning } else { Tone::Calm };
    let more = if unknown > 0 { format!(", {unknown} unknown") } else { String::new() };
    section.lines.push(("K3s nodes", format!("{ready} of {} ready{more}", nodes.len()), tone));
    section.health.extend(nodes.iter().map(|(name, health)| (name.clone(), *health)));
    let away = |host: &&Host| cluster.view.unreachable.contains(&host.name);
    let servers = servers.filter(|host| !away(host) || lost(cluster, host));
    section.condition.extend(condition(&nodes, servers.chain(agents)));
    let left = |name: &&String| !cluster.hosts.iter().any(|host| host.name == **name);
    let says = |name: &String| format!("{name} is not in the inventory: run `kubectl delete node {name}`");
    section.owes.extend(nodes.keys().filter(left).map(says));
}

fn condition<'a>(nodes: &BTreeMap<String, Health>, hosts: impl Iterator<Item = &'a Host>) -> Condition {
    let mut found = Condition::default();
    for Host { name, .. } in hosts {
        match nodes.get(name) {
            None => found.wrong.push(format!("{name} has not joined Kubernetes")),
            Some(Health::Unknown) => {
                found.unknown.push(format!("the readiness of Kubernetes node {name} is unknown"));
            }
            Some(health) => found.add(*health, format!("Kubernetes node {name} is not ready")),
        }
    }
    found
}
