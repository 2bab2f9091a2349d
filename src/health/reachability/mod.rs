//! Tests that each service can be reached from other nodes, at the addresses that its clients use.
//!
//! The first probe of `status` or `drift-check` lists the listening sockets of each node. `endpoint`
//! combines them with the declared ports and chooses the nodes that connect. A second probe makes the
//! connections. Only if a connection fails does a third probe read the target's rules, in which `firewall`
//! looks for the cause.
//!
//! An unreachable node and a stopped service are reported elsewhere, so no connection is made to them. One
//! successful connection outweighs a failed one, because the connecting node may be at fault.

pub(crate) mod endpoint;
pub(crate) mod firewall;

use std::collections::BTreeMap;

use crate::exec::probe_all;
use crate::facts::{Facts, Needs};
use crate::inventory::Host;
use crate::plan::ObservedState;
use crate::project::cluster::Cluster;
use crate::report::endpoint::EndpointStatus;
use crate::transport::Prober;
use endpoint::{Endpoint, LISTENERS_QUERY, endpoints};
use firewall::{Packet, blocking_firewalls};

pub(crate) const CONNECT_PROGRAM: &str = include_str!("connect.pl");

/// The time limit for a connection. TCP sends its first packet again after 1 s, so one lost packet does not
/// cause a failure.
const CONNECT_SECONDS: &str = "2.5";

/// Connects to every endpoint from other nodes, and finds the cause of each failure.
pub(crate) async fn check(
    cluster: &Cluster,
    probers: &BTreeMap<String, Prober>,
    observed: &ObservedState,
) -> Vec<EndpointStatus> {
    connect_to(&endpoints(cluster, observed), probers).await
}

pub(crate) async fn connect_to(
    endpoints: &[Endpoint<'_>],
    probers: &BTreeMap<String, Prober>,
) -> Vec<EndpointStatus> {
    let connected = probe_all(probers, &connection_needs(endpoints), &()).await.ok;
    let results = endpoints.iter().map(|endpoint| (endpoint, connection_result(endpoint, &connected)));
    let results: Vec<_> = results.collect();
    let failed = results.iter().filter(|(_, status)| status.is_blocked());
    let needs = failed.map(|(endpoint, _)| (endpoint.host.name.clone(), diagnosis_needs())).collect();
    let targets = probe_all(probers, &needs, &()).await.ok;
    let with_cause = |(endpoint, status): (&Endpoint<'_>, EndpointStatus)| match targets
        .get(&endpoint.host.name)
        .filter(|_| status.is_blocked())
    {
        Some(facts) => diagnose(endpoint, status, facts),
        None => Some(status),
    };
    results.into_iter().filter_map(with_cause).collect()
}

/// Returns one query for each connecting node, which makes all of that node's connections.
fn connection_needs(endpoints: &[Endpoint<'_>]) -> BTreeMap<String, Needs> {
    let mut targets: BTreeMap<&str, (&Host, Vec<String>)> = BTreeMap::new();
    for endpoint in endpoints {
        for &source in &endpoint.sources {
            targets.entry(&source.name).or_insert((source, Vec::new())).1.push(endpoint.target());
        }
    }
    let query = |(source, targets): (&Host, Vec<String>)| {
        let mut needs = Needs::default();
        let arguments = [vec![source.address.to_string(), CONNECT_SECONDS.to_owned()], targets].concat();
        needs.add_perl_query(CONNECT_PROGRAM, &arguments);
        (source.name.clone(), needs)
    };
    targets.into_values().map(query).collect()
}

fn connection_result(endpoint: &Endpoint<'_>, connected: &BTreeMap<String, Facts>) -> EndpointStatus {
    let prefix = format!("{} ", endpoint.target());
    let result_from = |source: &&Host| {
        let output = connected.get(&source.name)?.query_outputs.values().next()?.present()?;
        Some((source.name.clone(), output.lines().find_map(|line| line.strip_prefix(&prefix))?))
    };
    let (open, failed): (Vec<_>, Vec<_>) =
        endpoint.sources.iter().filter_map(result_from).partition(|(_, result)| *result == "open");
    let error = failed.first().filter(|_| open.is_empty()).map(|(_, error)| (*error).to_owned());
    let results = if open.is_empty() { failed } else { open };
    EndpointStatus {
        name: endpoint.port.name,
        component: endpoint.port.on,
        host: endpoint.host.name.clone(),
        address: *endpoint.address.ip(),
        port: endpoint.address.port(),
        protocol: endpoint.port.protocol,
        vip: endpoint.vip,
        reachable: (!results.is_empty()).then_some(error.is_none()),
        from: results.into_iter().map(|(source, _)| source).collect(),
        error,
        loopback_only: false,
        blocked_by: Vec::new(),
    }
}

fn diagnosis_needs() -> Needs {
    let queries = firewall::QUERIES.into_iter().chain([LISTENERS_QUERY]);
    Needs { queries: queries.map(str::to_owned).collect(), ..Needs::default() }
}

/// Adds the cause of a failed connection, from newer `facts` of its target. Returns `None` if the service
/// has stopped or the VIP has moved since the first probe.
fn diagnose(endpoint: &Endpoint<'_>, status: EndpointStatus, facts: &Facts) -> Option<EndpointStatus> {
    // Packets for the ingress VIP are forwarded to pods, so they pass no input chain and reach no socket.
    if endpoint.vip == Some(endpoint::INGRESS) {
        return Some(status);
    }
    let ip = endpoint.address.ip().to_string();
    let has_address = facts.identity.interfaces.iter().any(|interface| interface.addresses.contains(&ip));
    if endpoint.vip.is_some() && !has_address {
        return None;
    }
    if endpoint::binding(facts, endpoint.address)? == endpoint::Binding::Loopback {
        return Some(EndpointStatus { loopback_only: true, ..status });
    }
    let packet =
        Packet { source: endpoint.sources.first()?.address, port: status.port, protocol: status.protocol };
    Some(EndpointStatus { blocked_by: blocking_firewalls(facts, packet), ..status })
}
