//! Reports in `status` which Kubernetes nodes are ready to run pods.

use std::collections::BTreeMap;

use crate::base::printed_command::HACLUSTER;
use crate::facts::Health;
use crate::inventory::Host;
use crate::report::section::{HealthFindings, LineSeverity, StatusContext, StatusSection};

/// Returns the health of each node. Kubernetes reports a dead node as ready for most of a minute,
/// so an unreachable node is at best unknown.
fn health_by_node(cluster: &StatusContext<'_>) -> Option<BTreeMap<String, Health>> {
    let mut nodes = cluster.view.services.kubernetes.nodes.clone()?;
    for host in &cluster.view.unreachable {
        nodes.entry(host.clone()).and_modify(|health| *health = health.worse(Health::Unknown));
    }
    Some(nodes)
}

/// Returns whether Kubernetes reports the host's node as not ready.
pub(super) fn is_not_ready(cluster: &StatusContext<'_>, host: &Host) -> bool {
    cluster.view.services.kubernetes.nodes.as_ref().and_then(|nodes| nodes.get(&host.name))
        == Some(&Health::Unhealthy)
}

/// Returns the health of the host's node. A node that Kubernetes does not list is unhealthy.
pub(super) fn health(cluster: &StatusContext<'_>, host: &Host) -> Health {
    health_by_node(cluster)
        .map_or(Health::Unknown, |nodes| nodes.get(&host.name).copied().unwrap_or(Health::Unhealthy))
}

/// Returns the text in the `status` table for a host that runs only an agent.
pub(super) fn agent_state(health: Health) -> &'static str {
    match health {
        Health::Healthy => "agent",
        Health::Unhealthy => "agent, DOWN",
        Health::Unknown => "not known",
    }
}

/// Adds the number of ready nodes, and a problem for each node that is not ready. Servers that are
/// down are already reported and are skipped.
pub(super) fn add_to_section(cluster: &StatusContext<'_>, section: &mut StatusSection) {
    let k3s = &cluster.view.services.k3s;
    let servers = cluster
        .hosts_with_role("k3s")
        .filter(|host| k3s.member_health(&host.name).health != Health::Unhealthy);
    let agents = cluster.hosts_with_role("k3s_agent");
    let Some(nodes) = health_by_node(cluster) else {
        let unknown = agents.map(|host| format!("the readiness of Kubernetes node {} is unknown", host.name));
        section.findings.unknown.extend(unknown);
        return;
    };
    let count = |wanted: Health| nodes.values().filter(|health| **health == wanted).count();
    let (ready, unknown) = (count(Health::Healthy), count(Health::Unknown));
    let tone = if ready < nodes.len() { LineSeverity::Warning } else { LineSeverity::Normal };
    let suffix = if unknown > 0 { format!(", {unknown} unknown") } else { String::new() };
    section.lines.push(("K3s nodes", format!("{ready} of {} ready{suffix}", nodes.len()), tone));
    section.health.extend(nodes.iter().map(|(name, health)| (name.clone(), *health)));
    let is_unreachable = |host: &&Host| cluster.view.unreachable.contains(&host.name);
    let servers = servers.filter(|host| !is_unreachable(host) || is_not_ready(cluster, host));
    section.findings.extend(condition(&nodes, servers.chain(agents)));
    let is_orphaned = |name: &&String| !cluster.hosts.iter().any(|host| host.name == **name);
    let is_ready_server = |host: &&Host| host.has("k3s") && nodes.get(&host.name) == Some(&Health::Healthy);
    let server = cluster.hosts.iter().find(is_ready_server).map_or("SERVER", |host| &host.name);
    let message = |name: &String| {
        format!(
            "{name} is not in the inventory: run `{HACLUSTER} exec --on {server} -- kubectl delete node {name}`"
        )
    };
    section.pending_actions.extend(nodes.keys().filter(is_orphaned).map(message));
    let cordoned =
        cluster.view.services.kubernetes.cordoned.iter().flatten().filter(|name| !is_orphaned(name));
    section.pending_actions.extend(cordoned.map(|name| {
        format!("{name} is cordoned: if hacluster drained it, run `{HACLUSTER} node undrain {name}`")
    }));
}

fn condition<'a>(nodes: &BTreeMap<String, Health>, hosts: impl Iterator<Item = &'a Host>) -> HealthFindings {
    let mut problems = HealthFindings::default();
    for Host { name, .. } in hosts {
        match nodes.get(name) {
            None => problems.problems.push(format!("{name} has not joined Kubernetes")),
            Some(Health::Unknown) => {
                problems.unknown.push(format!("the readiness of Kubernetes node {name} is unknown"));
            }
            Some(health) => problems.add(*health, format!("Kubernetes node {name} is not ready")),
        }
    }
    problems
}
