//! The health of the cluster, from the facts of all nodes and the connections between them.
//!
//! This layer uses only read-only connections (probers), so it cannot change a node.

mod certificates;
pub(crate) mod disks;
pub(crate) mod new_client;
pub(crate) mod outages;
pub(crate) mod reachability;
pub(crate) mod services;
pub(crate) mod stores;
pub(crate) mod takeover;
mod units;

use std::collections::BTreeMap;

use crate::component::registry::sections::SECTIONS;
use crate::connection::connect;
use crate::exec::{EventSink, HostResults};
use crate::facts::{Facts, Health, Needs, View};
use crate::health::disks::nearly_full_warnings;
use crate::inventory::Host;
use crate::pipeline::preflight::data_dirs::missing_mounts;
use crate::pipeline::snapshot::reachability_exit;
use crate::plan::ObservedState;
use crate::playbook::expand::{Resource, needs};
use crate::playbook::resource::{ActualState, Kind, PendingAction, Unit};
use crate::report::endpoint::EndpointStatus;
use crate::report::error::{Exit, Failure};
use crate::report::section::{HealthFindings, StatusContext};
use crate::report::status::{ClusterStatus, HostStatus, ServiceStatus};
use crate::transport::Prober;
use crate::workspace::Workspace;

/// Probes the hosts and tests their ports. Also returns the exit status for unreachable hosts.
pub(crate) async fn observe_status(
    workspace: &Workspace,
    reached: &HostResults<Prober>,
    needs: &BTreeMap<String, Needs>,
    sink: &dyn EventSink,
) -> Result<(ClusterStatus, Exit), Failure> {
    let observed = connect::observe(workspace, reached, needs, sink).await?;
    let endpoints = reachability::check(workspace, &reached.ok, &observed).await;
    Ok((complete_status(workspace, &observed, endpoints), reachability_exit(&observed)))
}

/// Runs `observe` for `needs`, and once more for whatever timed out. On a small node, the probe's own processes can
/// delay a check beyond its limit.
pub(crate) async fn observe_with_retry(
    needs: &BTreeMap<String, Needs>,
    mut observe: impl AsyncFnMut(&BTreeMap<String, Needs>) -> Result<ObservedState, Failure>,
) -> Result<ObservedState, Failure> {
    let mut observed = observe(needs).await?;
    let is_incomplete = |facts: &Facts| facts.has_timed_out || facts.checks_without_result().next().is_some();
    if observed.facts.values().any(is_incomplete) || !observed.view.services.timed_out_members().is_empty() {
        let to_repeat = |(host, needs): (&String, &Needs)| {
            let facts = observed.facts.get(host);
            (host.clone(), facts.map_or_else(|| needs.clone(), |facts| needs.to_repeat(facts)))
        };
        let repeated = observe(&needs.iter().map(to_repeat).collect()).await?;
        observed.unreachable.retain(|host, _| !repeated.facts.contains_key(host));
        observed.update(repeated.facts, repeated.view.now);
    }
    Ok(observed)
}

/// Returns the status from the hosts' own facts and from the connections between the hosts.
pub(crate) fn complete_status(
    workspace: &Workspace,
    observed: &ObservedState,
    endpoints: Vec<EndpointStatus>,
) -> ClusterStatus {
    let mut status = ClusterStatus {
        endpoints,
        run_in_progress: run_in_progress(observed),
        ..build_status(workspace, observed)
    };
    // A stalled service stops accepting connections once its listen queue is full.
    let slow_hosts: Vec<String> =
        timed_out_checks(observed, &status).map(|(host, _)| host.to_owned()).collect();
    for endpoint in status.endpoints.iter_mut().filter(|endpoint| slow_hosts.contains(&endpoint.host)) {
        if endpoint.has_unexplained_timeout() {
            endpoint.reachable = None;
        }
    }
    let outages = outages::outages(workspace, observed, &status);
    status.outages.extend(outages);
    status.add_endpoint_findings();
    status
}

/// Returns the facts to probe on each host for group health and pending restarts. Every probe also
/// includes the host's identity and ledger.
pub(crate) fn group_needs(workspace: &Workspace) -> BTreeMap<String, Needs> {
    let group = |(host, all): (String, Needs)| {
        let mut needs = all.only_group_health();
        packaged_services(&workspace.resources, &host)
            .for_each(|server| server.kind.manage().add_needs(&mut needs));
        // A restart after an update depends on neither the effective settings nor the times of files.
        needs.queries.clear();
        needs.change_times.clear();
        services::add_status_needs(workspace, &host, &mut needs, &|_| true);
        (host, needs)
    };
    needs(&workspace.resources).into_iter().map(group).collect()
}

/// Returns the resources on `host` that need a restart after their package is updated.
fn packaged_services<'a>(resources: &'a [Resource], host: &'a str) -> impl Iterator<Item = &'a Resource> {
    let here = resources.iter().filter(move |resource| resource.host() == Some(host));
    here.filter(|resource| !resource.kind.manage().packages().is_empty())
}

/// Returns the restarts that are pending after a package update, each as the host, the service and
/// a description.
fn restarts_after_updates(resources: &[Resource], observed: &ObservedState) -> Vec<(String, String, String)> {
    let of_host = |(host, facts): (&String, &Facts)| {
        let pending_restart = |server: &Resource| {
            let ActualState::Fields(have) = server.kind.manage().actual_state(facts, &observed.view) else {
                return None;
            };
            let pending = PendingAction::from_field(have.get(Unit::CONFIGURATION)?)
                .filter(|one| one.reason.is_some())?;
            let name = match &server.kind {
                Kind::Unit(unit) => unit.full_name(),
                _ => "PostgreSQL".to_owned(),
            };
            Some((host.clone(), name, pending.to_string()))
        };
        packaged_services(resources, host).filter_map(pending_restart).collect::<Vec<_>>()
    };
    observed.facts.iter().flat_map(of_host).collect()
}

/// Returns the status according to the facts that each host reports.
pub(crate) fn build_status(workspace: &Workspace, observed: &ObservedState) -> ClusterStatus {
    let mut view = observed.view.clone();
    view.services.forget_timed_out();
    let (view, unreachable_hosts) = (&view, &observed.unreachable);
    let pending_restarts = observed.facts.iter().flat_map(|(host, facts)| {
        facts.pending_restarts.iter().map(|(unit, action)| (host.clone(), unit.clone(), action.clone()))
    });
    let was_probed =
        |host: &&Host| observed.facts.contains_key(&host.name) || unreachable_hosts.contains_key(&host.name);
    let member = |host: &Host| HostStatus {
        host: host.name.clone(),
        answers: observed.facts.contains_key(&host.name),
        health: Health::Healthy,
        ..HostStatus::default()
    };
    let mut status = ClusterStatus {
        cluster: workspace.name().to_owned(),
        members: workspace.hosts.iter().filter(was_probed).map(member).collect(),
        services: services::services(workspace, observed),
        debts: pending_restarts.chain(restarts_after_updates(&workspace.resources, observed)).collect(),
        problems: view.services.split_brain_messages(),
        unreachable: unreachable_hosts.iter().map(|(host, away)| (host.clone(), away.why.clone())).collect(),
        absence: unreachable_hosts.iter().map(|(host, away)| (host.clone(), away.kind)).collect(),
        ..ClusterStatus::default()
    };
    let routers = workspace.virtual_routers();
    let (inventory, hosts, facts) = (&workspace.inventory, &workspace.hosts, &observed.facts);
    let cluster = StatusContext { inventory, hosts, routers: &routers, view, facts };
    // Causes come before the problems that follow from them.
    status.problems.extend(facts.iter().flat_map(|(host, facts)| missing_mounts(workspace, host, facts)));
    status.add(certificates::section(&workspace.resources, observed));
    for section in SECTIONS {
        status.add(section(&cluster));
    }
    status.add(new_client::section(&cluster));
    status.add(takeover::section(&cluster));
    status.problems.extend(units::problems(&workspace.resources, observed, &status.services));
    status.add(stores::section(&workspace.stores, facts, view.now));
    add_node_findings(&mut status, view, facts);
    status
}

/// Adds the problems of the nodes' services and disks, and the checks that timed out.
fn add_node_findings(status: &mut ClusterStatus, view: &View, facts: &BTreeMap<String, Facts>) {
    // An unreachable host is reported once. Its services are skipped, because their state is
    // unknown.
    let mut found = HealthFindings::default();
    for ServiceStatus { component, host, unit, health, state, .. } in &status.services {
        if !view.unreachable.contains(host) {
            let cause = facts
                .get(host)
                .filter(|_| *health == Health::Unhealthy)
                .and_then(|facts| units::explanation(host, component, unit, facts));
            found.add(*health, format!("{unit} on {host} {state}{}", cause.unwrap_or_default()));
        }
    }
    status.problems.extend(found.problems);
    status.problems.extend(nearly_full_warnings(facts));
    status.unknown.extend(found.unknown);
    let slow = view.services.timed_out_members().into_iter();
    status
        .unknown
        .extend(slow.map(|(host, group)| format!("the health check of {group} on {host} timed out")));
}

/// Returns the host and the name of each group member and unit whose health check timed out.
pub(crate) fn timed_out_checks<'a>(
    observed: &'a ObservedState,
    status: &'a ClusterStatus,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let units = status.services.iter().filter(|service| service.has_timed_out);
    let units = units.map(|service| (service.host.as_str(), service.unit.as_str()));
    observed.view.services.timed_out_members().into_iter().chain(units)
}

/// Describes the first host on which a run holds the lock or has left a step running.
pub(crate) fn run_in_progress(observed: &ObservedState) -> Option<String> {
    observed.facts.iter().find_map(|(host, facts)| match (&facts.identity.holder, &facts.identity.running) {
        (Some(holder), _) => Some(format!("{host} ({holder})")),
        (None, Some(running)) => {
            Some(format!("{host} (run {} was interrupted and left {running} running)", running.run))
        }
        (None, None) => None,
    })
}
