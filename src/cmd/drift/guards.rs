//! Runs playbook guards for `drift-check`.
//!
//! A guard is a shell command that tests whether a step has to run. It can contain any code, so most guards
//! run in a sandbox in which they cannot change the node.

use std::collections::{BTreeMap, BTreeSet};

use crate::cmd::status::services;
use crate::exec::{EventSink, HostResults, now, probe_all};
use crate::facts::Needs;
use crate::plan::ObservedState;
use crate::playbook::expand::{Resource, needs};
use crate::playbook::resource::Kind;
use crate::report::error::Failure;
use crate::transport::Prober;
use crate::workspace::Workspace;
use crate::workspace::connection::connect;
use crate::workspace::overrides::original_resources;

/// The commands that the built-in versions of copied or patched playbooks run outside the sandbox.
struct BuiltInCommands(BTreeSet<String>);

impl BuiltInCommands {
    fn of(workspace: &Workspace) -> Self {
        let mut commands = BTreeSet::new();
        for original in original_resources(workspace) {
            if let Some((guard, Some(false))) = original.kind.manage().guard() {
                commands.insert(guard.to_owned());
            }
            if let Kind::Unit(unit) = &original.kind {
                commands.extend(unit.healthy.clone());
                commands.extend(unit.member.as_ref().map(|member| member.probe_script()));
                commands.extend(unit.live.iter().map(|live| String::from(&*live.command)));
            }
        }
        Self(commands)
    }

    /// Returns whether a command of `resource` is built in, or is an unchanged copy of a built-in command.
    fn contains(&self, resource: &Resource, command: &str) -> bool {
        resource.location.source.is_built_in || self.0.contains(command)
    }
}

/// Probes the nodes, and then runs the guards. Unless `trusted` is set, guards run only on nodes where
/// the first probe confirmed that write protection works.
pub(crate) async fn observe(
    workspace: &Workspace,
    reached: &HostResults<Prober>,
    trusted: bool,
    sink: &dyn EventSink,
) -> Result<ObservedState, Failure> {
    let mut first = needs(&workspace.resources);
    let built_in = BuiltInCommands::of(workspace);
    let untrusted = custom_queries(&workspace.resources, &built_in);
    for (host, needs) in &mut first {
        needs.checks.clear();
        needs.queries.retain(|ask| trusted || !untrusted.contains(&ask.as_str()));
        for resource in
            workspace.resources.iter().filter(|resource| !trusted && resource.host() == Some(host))
        {
            if let Some(member) = resource.group_member()
                && !built_in.contains(resource, &member.probe_script())
            {
                needs.services.declared.remove(member.group);
            }
        }
        services::add_status_needs(workspace, host, needs, &|resource| {
            let Kind::Unit(unit) = &resource.kind else { return trusted };
            trusted || unit.healthy.iter().all(|check| built_in.contains(resource, check))
        });
    }
    let mut observed = connect::observe(workspace, reached, &first, sink).await?;
    let mut guards = guards(&workspace.resources, &built_in, trusted);
    guards.retain(|host, _| observed.facts.get(host).is_some_and(|facts| trusted || facts.is_protected));
    let guard_results = probe_all(&reached.ok, &guards, sink).await;
    observed.unreachable.extend(guard_results.failed);
    observed.update(guard_results.ok, now());
    Ok(observed)
}

/// Returns the commands with which custom playbooks query running services. These commands are not trusted to
/// be read-only, and in the sandbox they could not reach their service.
fn custom_queries<'a>(resources: &'a [Resource], built_in: &BuiltInCommands) -> BTreeSet<&'a str> {
    let mut queries = BTreeSet::new();
    for resource in resources {
        if let Kind::Unit(unit) = &resource.kind {
            let commands = unit.live.iter().map(|live| &*live.command);
            queries.extend(commands.filter(|command| !built_in.contains(resource, command)));
        }
    }
    queries
}

/// Returns the sandboxed and unsandboxed guards of each node. A guard that opts out of the sandbox is
/// skipped unless it is built-in or `trusted` is set.
fn guards(resources: &[Resource], built_in: &BuiltInCommands, trusted: bool) -> BTreeMap<String, Needs> {
    let mut guards: BTreeMap<String, Needs> = BTreeMap::new();
    for resource in resources {
        let Some((text, confined)) = resource.kind.manage().guard() else { continue };
        let is_unsandboxed = trusted || (confined == Some(false) && built_in.contains(resource, text));
        for host in &resource.hosts {
            let needs = guards.entry(host.clone()).or_default();
            if is_unsandboxed {
                needs.checks.insert(text.to_owned());
            } else if confined != Some(false) {
                let counts = needs.confined.entry(text.to_owned()).or_default();
                *counts |= confined == Some(true);
            }
        }
    }
    guards
}
