//! Runs playbook guards for `drift-check`.
//!
//! A guard is a shell command that tests whether a step has to run. It can contain any code, so most guards
//! run in a sandbox in which they cannot change the node.

use std::collections::{BTreeMap, BTreeSet};

use crate::connection::connect;
use crate::exec::{EventSink, HostResults};
use crate::facts::Needs;
use crate::facts::group_member::GroupMember;
use crate::health::{observe_with_retry, services};
use crate::plan::ObservedState;
use crate::playbook::expand::{Resource, needs};
use crate::playbook::resource::{Kind, LiveQuery};
use crate::report::error::Failure;
use crate::transport::Prober;
use crate::workspace::Workspace;
use crate::workspace::checks::overrides::original_resources;

/// The commands that may run outside the sandbox.
struct TrustedCommands {
    /// Whether the user has passed `--trust-guards`.
    includes_all: bool,
    /// The commands of the built-in versions of copied or patched playbooks.
    built_in: BTreeSet<String>,
}

impl TrustedCommands {
    fn of(workspace: &Workspace, includes_all: bool) -> Self {
        let mut built_in = BTreeSet::new();
        for original in original_resources(workspace) {
            built_in.extend(service_commands(&original.kind));
            built_in.extend(original.group_member().map(GroupMember::probe_script));
        }
        Self { includes_all, built_in }
    }

    fn contains(&self, resource: &Resource, command: &str) -> bool {
        self.includes_all || resource.location.source.is_built_in || self.built_in.contains(command)
    }
}

/// Returns the commands of a step that cannot run in the sandbox, because they query a service.
fn service_commands(kind: &Kind) -> Vec<String> {
    match (kind, kind.manage().guard()) {
        (Kind::Unit(unit), _) => unit
            .live
            .iter()
            .map(LiveQuery::script)
            .chain(unit.healthy.as_deref().map(str::to_owned))
            .collect(),
        (_, Some((guard, Some(false)))) => vec![guard.to_string()],
        _ => Vec::new(),
    }
}

/// Probes the nodes for the plan and for the health checks. Unless `trusts_all` is set, guards run only on
/// nodes where write protection works.
pub(crate) async fn observe(
    workspace: &Workspace,
    reached: &HostResults<Prober>,
    trusts_all: bool,
    sink: &dyn EventSink,
) -> Result<ObservedState, Failure> {
    let observe = async |needs: &_| connect::observe(workspace, reached, needs, sink).await;
    observe_with_retry(&safe_needs(workspace, trusts_all), observe).await
}

pub(crate) fn safe_needs(workspace: &Workspace, trusts_all: bool) -> BTreeMap<String, Needs> {
    let (mut all, trusted) = (needs(&workspace.resources), TrustedCommands::of(workspace, trusts_all));
    for (host, needs) in &mut all {
        let resources = workspace.resources.iter().filter(|resource| resource.hosts.contains(host));
        needs.clear_checks();
        resources.clone().for_each(|resource| remove_untrusted_queries(resource, &trusted, needs));
        services::add_status_needs(workspace, host, needs, &|resource| {
            let Kind::Unit(unit) = &resource.kind else { return trusts_all };
            unit.healthy.iter().all(|check| trusted.contains(resource, check))
        });
        resources.for_each(|resource| add_guard(resource, &trusted, needs));
    }
    all
}

/// Removes the commands with which custom playbooks query running services. These commands are not trusted to
/// be read-only, and in the sandbox they could not reach their service.
fn remove_untrusted_queries(resource: &Resource, trusted: &TrustedCommands, needs: &mut Needs) {
    let Kind::Unit(unit) = &resource.kind else { return };
    for script in unit.live.iter().map(LiveQuery::script).filter(|script| !trusted.contains(resource, script))
    {
        needs.queries.remove(&script);
    }
    if let Some(member) =
        unit.member.as_ref().filter(|member| !trusted.contains(resource, &member.probe_script()))
    {
        needs.services.declared.remove(member.group);
    }
}

/// A guard that opts out of the sandbox is skipped unless it is trusted.
fn add_guard(resource: &Resource, trusted: &TrustedCommands, needs: &mut Needs) {
    let Some((check, sandboxed)) = resource.kind.manage().guard() else { return };
    if trusted.includes_all || check.is_passive() {
        return needs.add_check(check);
    }
    if sandboxed != Some(false) {
        *needs.confined.entry(check.to_string()).or_default() |= sandboxed == Some(true);
    } else if trusted.contains(resource, check) {
        needs.add_check(check);
    }
    needs.protected_checks.insert(check.to_string());
}
