//! The health and placement of components that playbooks declare, for `status` and `explain faults`.

use std::collections::BTreeMap;

use super::reachability::endpoint;
use super::{certificates, new_client, stores, units};
use crate::base::printed_command::HACLUSTER;
use crate::component::k3s::manifest::Manifest;
use crate::component::registry::sections;
use crate::facts::reading::is_timeout;
use crate::facts::{Fact, Facts, Health, Needs};
use crate::plan::ObservedState;
use crate::playbook::expand::{Resource, Store};
use crate::playbook::resource::{Kind, ResourceKind as _, Unit};
use crate::report::faults::ServicePlacement;
use crate::report::status::{KUBERNETES, ServiceStatus};
use crate::workspace::Workspace;

/// Returns each unit that must be running, with its component and node.
fn units(workspace: &Workspace) -> impl Iterator<Item = (&str, &str, &Unit)> {
    unit_resources(workspace).map(|(resource, host, unit)| (component_of(resource, unit), host, unit))
}

/// Returns the component that a unit belongs to. Each application on Docker nodes is a component of its own,
/// which is named like its unit.
fn component_of<'r>(resource: &'r Resource, unit: &'r Unit) -> &'r str {
    if is_application(resource) { unit.name.trim_end_matches(".service") } else { &resource.playbook }
}

fn is_application(resource: &Resource) -> bool {
    resource.is_step("app-docker", "service")
}

fn unit_resources(workspace: &Workspace) -> impl Iterator<Item = (&Resource, &str, &Unit)> {
    units::started_units(&workspace.resources)
        .filter(|(resource, ..)| workspace.inventory.declares(&resource.playbook) || is_application(resource))
}

/// Returns each Kubernetes manifest, with its component and the nodes that can query it.
fn manifests(resources: &[Resource]) -> impl Iterator<Item = (&str, &[String], &Manifest)> {
    resources.iter().filter_map(|resource| {
        let manifest = resource.kind.downcast::<Manifest>()?;
        Some((resource.playbook.as_str(), resource.hosts.as_slice(), manifest))
    })
}

/// Returns each component with the nodes that run it and the effect of losing one of those nodes.
pub(crate) fn placements(workspace: &Workspace) -> Vec<ServicePlacement> {
    let pods = manifests(&workspace.resources).map(|(component, ..)| (component, KUBERNETES));
    let mut placements = BTreeMap::<_, Vec<_>>::new();
    for (component, host) in units(workspace).map(|(component, host, _)| (component, host)).chain(pods) {
        let hosts = placements.entry(component).or_default();
        if !hosts.contains(&host) {
            hosts.push(host);
        }
    }
    let outcomes = sections::single_loss_outcomes(&workspace.inventory);
    let describe_placement = |(component, hosts): (&str, Vec<&str>)| {
        let then = match &*hosts {
            [KUBERNETES] => "starts on another node",
            [_] => "unavailable until the node returns",
            _ => "the other instances keep serving",
        };
        let specific = outcomes.iter().find(|outcome| outcome.component == component);
        let then = specific.map_or_else(|| then.to_owned(), |outcome| outcome.description.clone());
        let is_in_pods = hosts == [KUBERNETES];
        let own = if is_in_pods { Vec::new() } else { hosts.iter().map(|host| (*host).to_owned()).collect() };
        ServicePlacement { component: component.to_owned(), hosts: own, is_in_pods, outcome: then }
    };
    placements.into_iter().map(describe_placement).collect()
}

/// Adds the probes for the services on `host`: unit states, listening sockets, manifests, and the health
/// checks of `trusted` resources.
pub(crate) fn add_status_needs(
    workspace: &Workspace,
    host: &str,
    needs: &mut Needs,
    trusted: &dyn Fn(&Resource) -> bool,
) {
    units::add_needs(&workspace.resources, host, needs);
    certificates::add_needs(&workspace.resources, host, needs);
    for resource in workspace.resources.iter().filter(|resource| resource.host() == Some(host)) {
        if let Kind::File(file) = &resource.kind {
            file.add_launcher(needs);
        }
    }
    for (resource, _, unit) in unit_resources(workspace).filter(|(_, on, _)| *on == host) {
        if let Some(check) = unit.healthy.as_ref().filter(|check| check.is_passive() || trusted(resource)) {
            needs.add_check(check);
        }
        needs.queries.extend(stopped_parts_query(&resource.playbook, unit).filter(|_| trusted(resource)));
    }
    for (.., manifest) in
        manifests(&workspace.resources).filter(|(_, hosts, _)| hosts.iter().any(|one| one == host))
    {
        manifest.add_needs(needs);
    }
    let is_trusted =
        |store: &Store| workspace.resources.iter().filter(|r| r.playbook == store.playbook).all(trusted);
    stores::add_needs(&workspace.stores, host, is_trusted, needs);
    if let Some(host) = workspace.hosts.iter().find(|known| known.name == host) {
        sections::add_status_needs(&workspace.inventory, host, needs);
        new_client::add_needs(&workspace.inventory, host, needs);
        endpoint::add_needs(&workspace.inventory, host, needs);
    }
}

pub(crate) fn services(workspace: &Workspace, observed: &ObservedState) -> Vec<ServiceStatus> {
    let service = |(component, host, unit): (&str, &str, &Unit)| {
        let (health, state) = observed.facts.get(host).map_or_else(unknown, |facts| {
            stopped_parts(component, unit, facts).unwrap_or_else(|| state(unit, facts))
        });
        let check =
            observed.facts.get(host).and_then(|facts| facts.checks.get(unit.healthy.as_deref()?)?.present());
        let has_timed_out = health == Health::Unknown && check.is_some_and(|status| is_timeout(*status));
        let (component, host) = (component.to_owned(), host.to_owned());
        ServiceStatus { component, host, unit: unit.full_name(), health, state, has_timed_out }
    };
    let objects = |(component, hosts, manifest): (&str, &[String], &Manifest)| {
        let results = hosts.iter().filter_map(|host| Some(manifest.health(observed.facts.get(host)?)));
        let known = results.clone().find(|(health, _)| *health != Health::Unknown);
        let (health, state) = known.unwrap_or_else(unknown);
        let (component, unit) = (component.to_owned(), manifest.name.clone());
        ServiceStatus { component, host: KUBERNETES.to_owned(), unit, health, state, has_timed_out: false }
    };
    let expected =
        unit_resources(workspace).filter(|found| !is_pending_addition(workspace, observed, *found));
    let units = expected.map(|(resource, host, unit)| service((component_of(resource, unit), host, unit)));
    units.chain(manifests(&workspace.resources).map(objects)).collect()
}

/// Returns whether the next `apply` adds `unit` to a component that already runs on `host`, as it may after an upgrade
/// of hacluster. Until then, the missing unit is no fault.
fn is_pending_addition(
    workspace: &Workspace,
    observed: &ObservedState,
    (resource, host, unit): (&Resource, &str, &Unit),
) -> bool {
    let fact = observed.facts.get(host).and_then(|facts| facts.units.get(&unit.full_name())?.present());
    let is_applied = |resource: &Resource| observed.is_applied(host, &resource.id);
    let is_applied_sibling = |(other, on, its_unit): (&Resource, &str, &Unit)| {
        on == host && component_of(other, its_unit) == component_of(resource, unit) && is_applied(other)
    };
    fact.is_some_and(|fact| fact.load == "not-found")
        && !is_applied(resource)
        && unit_resources(workspace).any(is_applied_sibling)
}

/// Returns the command that names the stopped services of a Compose project.
fn stopped_parts_query(component: &str, unit: &Unit) -> Option<String> {
    unit.live.first().filter(|_| component == "compose").map(|live| live.command.clone())
}

fn stopped_parts(component: &str, unit: &Unit, facts: &Facts) -> Option<(Health, String)> {
    let output = facts.query_outputs.get(&stopped_parts_query(component, unit)?)?.present()?.trim();
    let is_active = facts.units.get(&unit.full_name())?.present()?.active == "active";
    (is_active && !output.is_empty())
        .then(|| (Health::Unhealthy, format!("needs `{HACLUSTER} apply`: {}", output.replace('\n', "; "))))
}

fn unknown() -> (Health, String) {
    (Health::Unknown, "could not be checked".to_owned())
}

/// Returns the health of `unit`, and a description to print after its name.
fn state(unit: &Unit, facts: &Facts) -> (Health, String) {
    let check = unit.healthy.as_deref().map(|check| facts.checks.get(check));
    let (health, state) = match (facts.units.get(&unit.full_name()), check) {
        (Some(Fact::Present(fact)), _) if fact.active != "active" => {
            return (Health::Unhealthy, format!("is {}", fact.active));
        }
        (Some(Fact::Present(_)), None | Some(Some(Fact::Present(0)))) => (Health::Healthy, "runs"),
        (Some(Fact::Present(_)), Some(Some(Fact::Present(status)))) if is_timeout(*status) => {
            (Health::Unknown, "is running, but its health check timed out")
        }
        (Some(Fact::Present(_)), Some(Some(Fact::Present(_) | Fact::Absent))) => {
            (Health::Unhealthy, "is running but fails its health check")
        }
        (Some(Fact::Absent), _) => (Health::Unhealthy, "is not installed"),
        _ => return unknown(),
    };
    (health, state.to_owned())
}
