//! Finds the components that no client can use, from their ports and units. Components with a quorum or a
//! VIP also report outages in their own sections.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;

use super::reachability::endpoint::{binding, remote_ports};
use crate::facts::Health;
use crate::inventory::{AllowedClients, Host, Port, PortRule};
use crate::plan::ObservedState;
use crate::project::cluster::Cluster;
use crate::report::endpoint::EndpointStatus;
use crate::report::status::ClusterStatus;

/// Returns the components with a client port that is unavailable on every node, or at the one address that
/// clients use.
pub(crate) fn outages(
    cluster: &Cluster,
    observed: &ObservedState,
    status: &ClusterStatus,
) -> BTreeSet<&'static str> {
    let mut is_down = BTreeMap::new();
    for host in &cluster.hosts {
        let ports = remote_ports(&cluster.inventory, host).into_iter();
        for (port, _) in ports.filter(|(_, rule)| cluster.inventory.declares(rule.on) && serves_clients(rule))
        {
            *is_down.entry((port.on, port.name)).or_insert(true) &=
                is_unavailable(host, &port, observed, status);
        }
    }
    let primaries = observed.view.services.patroni.primary_hosts();
    let is_only_address = |endpoint: &&EndpointStatus| {
        endpoint.vip.is_some() || (endpoint.name == "postgres" && primaries.contains(&endpoint.host.as_str()))
    };
    let blocked = status.endpoints.iter().filter(|endpoint| endpoint.is_blocked()).filter(is_only_address);
    let everywhere = is_down.into_iter().filter_map(|((component, _), is_down)| is_down.then_some(component));
    everywhere.chain(blocked.map(|endpoint| endpoint.component)).collect()
}

/// Returns whether applications use a port, as opposed to cluster members or Prometheus.
fn serves_clients(rule: &PortRule) -> bool {
    rule.metrics.is_none() && rule.from.iter().any(|who| !matches!(who, AllowedClients::Role(_)))
}

/// Returns whether `port` is known to be unavailable on `host`.
fn is_unavailable(host: &Host, port: &Port, observed: &ObservedState, status: &ClusterStatus) -> bool {
    let Some(facts) = observed.facts.get(&host.name) else {
        // A node that is unreachable over SSH may still serve clients, so it counts as down only if the
        // other nodes report it as unhealthy.
        return status
            .members
            .iter()
            .any(|member| member.host == host.name && member.health == Health::Unhealthy);
    };
    let is_blocked = |endpoint: &EndpointStatus| {
        endpoint.is_blocked() && endpoint.host == host.name && endpoint.name == port.name
    };
    let units = status.services.iter().filter(|unit| unit.component == port.on && unit.host == host.name);
    let failed = units.clone().filter(|unit| unit.health == Health::Unhealthy).count();
    // One failed unit is not an outage while the port is still open, because a component may have units
    // that clients do not need, such as a metrics exporter.
    let is_listening = binding(facts, SocketAddrV4::new(host.address, port.number)).is_some();
    status.endpoints.iter().any(is_blocked) || (failed > 0 && (failed == units.count() || !is_listening))
}
