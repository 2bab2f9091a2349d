//! The K3s section of `status`: servers, votes and problems.

mod certificates;
mod nodes;

use serde_json::{Value, json};

use crate::component::etcd::status::{EtcdVotes, cluster_condition, member_state};
use crate::component::k3s::group::K3S;
use crate::facts::services::k3s::kubernetes::NODES;
use crate::facts::{Health, Needs, ObservedHealth};
use crate::inventory::{Host, Inventory};
use crate::report::section::{HealthFindings, LineSeverity, StatusContext, StatusSection};

/// Adds the Kubernetes query for nodes, and the certificate files, which `status`
/// needs but the playbook steps do not request.
pub(crate) fn add_needs(_: &Inventory, host: &Host, needs: &mut Needs) {
    certificates::add_needs(host, needs);
    if let Some(k3s) = &mut needs.services.k3s {
        k3s.extra_paths.push(NODES);
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let k3s = &cluster.view.services.k3s;
    let planned = cluster.hosts_with_role("k3s").count();
    if planned == 0 {
        return StatusSection::default();
    }
    let mut section = StatusSection { columns: &[("K3S", "k3s")], ..StatusSection::default() };
    for host in cluster.hosts {
        let (known, cell) = if host.has("k3s") {
            (k3s.member_health(&host.name), member_state(k3s, &host.name))
        } else if host.has("k3s_agent") {
            let health = nodes::health(cluster, host);
            (ObservedHealth { health, reported_by: None }, nodes::agent_state(health))
        } else {
            (ObservedHealth { health: Health::Healthy, reported_by: None }, "")
        };
        section.add_member(&host.name, &known);
        section.cells.insert(host.name.clone(), vec![Value::from(cell)]);
    }
    let votes = EtcdVotes::new(planned, k3s);
    let tone = if votes.margin <= 0 { LineSeverity::Warning } else { LineSeverity::Normal };
    section.lines.push(("K3s servers", votes.summary(), tone));
    section.values = [("k3s_votes", json!(votes))].into();
    section.findings = condition(cluster);
    let has_lost_quorum = votes.margin + votes.unknown.cast_signed() < 0;
    // If there is no etcd member list and a server is unreachable, the vote count is incomplete, so the
    // loss of quorum is not certain.
    let is_certain = !k3s.members.is_empty() || !cluster.has_unreachable_host("k3s");
    if has_lost_quorum && is_certain && !section.findings.problems.is_empty() {
        section.outages.push("k3s");
    }
    if k3s.is_formed {
        nodes::add_to_section(cluster, &mut section);
    }
    certificates::add_to_section(cluster, &mut section);
    section
}

fn condition(cluster: &StatusContext<'_>) -> HealthFindings {
    let k3s = &cluster.view.services.k3s;
    let address = |host: &Host| format!("https://{}:2380", host.address);
    let named = cluster.hosts_with_role("k3s").map(|host| (host.name.as_str(), address(host)));
    let mut problems = cluster_condition(cluster, &K3S, &named.collect::<Vec<_>>());
    if !k3s.is_formed {
        return problems;
    }
    for host in cluster.hosts_with_role("k3s") {
        let (name, health) = (&host.name, k3s.member_health(&host.name).health);
        match health {
            _ if !k3s.members.is_empty() && !k3s.members.iter().any(|row| row.name == *name) => {
                problems.problems.push(format!("K3s on {name} has not joined"));
            }
            // Skip this server, because `status` already reports its Kubernetes node as not ready.
            Health::Unknown if nodes::is_not_ready(cluster, host) => {}
            Health::Unknown => problems.unknown.push(format!("the health of K3s on {name} is unknown")),
            _ => problems.add(health, format!("K3s on {name} is not ready")),
        }
    }
    problems
}
