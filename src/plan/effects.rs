//! Describes the effects of a plan on the cluster as a whole.

use std::collections::BTreeMap;

use super::{Assessment, Plan, member_removal, package_updates};
use crate::facts::View;
use crate::plan::RESTART_PREDICTOR;
use crate::playbook::expand::Resource;
use crate::playbook::group::{Formation, GroupId};
use crate::playbook::resource::{Change, Kind, ServiceAction};

/// Returns sentences that describe the plan's effects, such as groups that are formed, restarted or
/// lose members, package updates, and reloads.
pub fn describe_effects(plan: &Plan, resources: &[Resource], view: &View) -> Vec<String> {
    let mut by_group: BTreeMap<GroupId, Vec<&Assessment>> = BTreeMap::new();
    let mut reloads = 0;
    for assessment in plan.changes() {
        let resource = &resources[assessment.index];
        let has_pending_reload =
            || assessment.pending_action().is_some_and(|pending| pending.action == ServiceAction::Reload);
        if matches!(assessment.kind, Kind::Unit(_)) && has_pending_reload() {
            reloads += 1;
        }
        let starts =
            assessment.change.new_value("state").is_some() || matches!(assessment.change, Change::Create(_));
        let is_member = resource.rolling && resource.makes_member();
        if let Some(group) =
            resource.group.filter(|_| is_member && (starts || assessment.has_pending_restart()))
        {
            by_group.entry(group).or_default().push(assessment);
        }
    }
    let mut messages: Vec<String> = Vec::new();
    for (group, steps) in by_group {
        let (restart, start): (Vec<_>, Vec<_>) = steps
            .into_iter()
            .partition(|a| group.is_client_facing() && a.has_pending_restart() && group.is_formed(view));
        messages.extend((!start.is_empty()).then(|| describe_group_steps(group, &start, resources, view)));
        messages.extend(RESTART_PREDICTOR.describe_unit_restarts(&restart, resources, view));
    }
    messages.extend(RESTART_PREDICTOR.describe_setting_restarts(plan, resources, view));
    messages.extend(member_removal::describe_removals(plan, resources, view));
    messages.extend(package_updates::describe_package_updates(plan));
    messages.extend(package_updates::describe_guest_restarts(plan, resources, view));
    messages.extend(describe_client_impact(plan, resources));
    if reloads > 0 {
        messages.push(format!("units that reload their configuration without a restart: {reloads}"));
    }
    messages
}

/// Describes each restart or reload of a unit that declares an effect on clients.
fn describe_client_impact(plan: &Plan, resources: &[Resource]) -> Vec<String> {
    let mut hosts: BTreeMap<(String, &str, &str, bool), Vec<&str>> = BTreeMap::new();
    for assessment in plan.changes() {
        let Kind::Unit(unit) = &assessment.kind else { continue };
        // Skip a unit that is not running, because no clients are affected.
        if assessment.change.new_value("state").is_some() {
            continue;
        }
        let (verb, impact) = match assessment.pending_action().map(|pending| pending.action) {
            Some(ServiceAction::Restart) => ("restarts", &unit.restart_impact),
            Some(ServiceAction::Reload) => ("reloads", &unit.reload_impact),
            None => continue,
        };
        if let Some(impact) = impact {
            let key = (unit.full_name(), verb, impact.as_str(), resources[assessment.index].serial);
            hosts.entry(key).or_default().push(&assessment.host);
        }
    }
    let describe = |((unit, verb, impact, is_serial), mut hosts): ((String, &str, &str, bool), Vec<&str>)| {
        hosts.sort_unstable();
        let order = if is_serial && hosts.len() > 1 { ", one node at a time" } else { "" };
        format!("{unit} {verb} on {}{order}: {impact}", hosts.join(", "))
    };
    hosts.into_iter().map(describe).collect()
}

/// Describes how the members of `group` are started or restarted. `assessed` has one entry per
/// step, so a host may appear more than once.
fn describe_group_steps(
    group: GroupId,
    assessed: &[&Assessment],
    resources: &[Resource],
    view: &View,
) -> String {
    let name = group.name();
    let count = assessed.len();
    let steps = if count == 1 { "step" } else { "steps" };
    // The restart reduces the number of healthy voters only if it affects a member that is healthy now.
    let lost_votes = isize::from(assessed.iter().any(|a| group.is_member_healthy(&a.host, None, view)));
    if !group.is_formed(view) {
        let how = match group.formation() {
            Formation::Together => "together, followed by one health check",
            Formation::SeedFirst => "in order: the preferred member first, then the others",
            Formation::Sequential => "one at a time",
        };
        return format!("{name} is bootstrapped: its members start {how}");
    }
    if !group.is_healthy(view) && assessed.iter().all(|a| a.change.new_value("state") == Some("active")) {
        return format!("{name}: its members are stopped and will be started together");
    }
    let restarts = || assessed.iter().copied().filter(|a| a.has_pending_restart());
    let member = |a: &Assessment| resources[a.index].item.clone();
    let last = restarts().find_map(|a| group.plan_handover(&a.host, member(a).as_deref(), view).ok()?);
    let why = package_updates::restart_cause_suffix(restarts());
    let last =
        last.map_or_default(|h| format!(", {} last, after a {} to another member", h.from, h.operation));
    match group.tally(view) {
        Some(votes) => format!(
            "{name}: {count} {steps}{why}, one at a time with a health check after each{last}; member failures tolerated: {} before, {} during",
            votes.describe_margin(0),
            votes.describe_margin(lost_votes)
        ),
        None => format!("{name}: {count} {steps}, one at a time with a health check after each, leader last"),
    }
}
