//! Describes the effects of a plan on the cluster as a whole.

use std::collections::BTreeMap;

use super::{Assessment, Plan, leaving, updates};
use crate::component::foresight;
use crate::expand::Resource;
use crate::facts::View;
use crate::group::{Formation, GroupId};
use crate::resource::{Change, Kind, owed};

/// Returns sentences that describe the plan's effects, such as groups that are formed, restarted or
/// lose members, package updates, and reloads.
pub fn effects(plan: &Plan, resources: &[Resource], view: &View) -> Vec<String> {
    let mut by_group: BTreeMap<GroupId, Vec<&Assessment>> = BTreeMap::new();
    let mut reloads = 0;
    for assessment in plan.changes() {
        let resource = &resources[assessment.index];
        let reload = || assessment.debt().is_some_and(|field| owed(&field.from) == Some("reload"));
        if matches!(assessment.kind, Kind::Unit(_)) && reload() {
            reloads += 1;
        }
        let starts =
            assessment.change.to("state").is_some() || matches!(assessment.change, Change::Create(_));
        let member = resource.rolling && resource.makes_member();
        if let Some(group) = resource.group.filter(|_| member && (starts || assessment.restarts())) {
            by_group.entry(group).or_default().push(assessment);
        }
    }
    let mut said: Vec<String> = Vec::new();
    for (group, steps) in by_group {
        let (restart, start): (Vec<_>, Vec<_>) =
            steps.into_iter().partition(|a| group.serves() && a.restarts() && group.formed(view));
        said.extend((!start.is_empty()).then(|| sentence(group, &start, resources, view)));
        said.extend(foresight::members(&restart, resources, view));
    }
    said.extend(foresight::sentences(plan, resources, view));
    said.extend(leaving::sentences(plan, resources, view));
    said.extend(updates::sentences(plan, resources, view));
    if reloads > 0 {
        said.push(format!("units that reload their configuration without a restart: {reloads}"));
    }
    said
}

/// Describes how the members of `group` are started or restarted. `assessed` has one entry per
/// step, so a host may appear more than once.
fn sentence(group: GroupId, assessed: &[&Assessment], resources: &[Resource], view: &View) -> String {
    let name = group.word();
    let count = assessed.len();
    let steps = if count == 1 { "step" } else { "steps" };
    // Restarting a member that is already down does not lose another vote.
    let costs = isize::from(assessed.iter().any(|a| group.member_healthy(&a.host, None, view)));
    if !group.formed(view) {
        let how = match group.formation() {
            Formation::Together => "together, followed by one health check",
            Formation::Seeded => "with the preferred member, followed by the others",
            Formation::InTurn => "one at a time",
        };
        return format!("{name} is bootstrapped: its members start {how}");
    }
    if !group.healthy(view) && assessed.iter().all(|a| a.change.to("state") == Some("active")) {
        return format!("{name}: its members are stopped and will be started together");
    }
    let restarts = || assessed.iter().copied().filter(|a| a.restarts());
    let member = |a: &Assessment| resources[a.index].item.clone();
    let last = restarts().find_map(|a| group.hands_over(&a.host, Some(&member(a)?), view).ok()?);
    let why = updates::cause(restarts());
    let last = last.map(|h| format!(", {} last, after a {} to {}", h.from, h.word, h.to)).unwrap_or_default();
    match group.tally(view) {
        Some(votes) => format!(
            "{name}: {count} {steps}{why}, one at a time with a health check after each{last}; member failures tolerated: {} before, {} during",
            votes.spare(0),
            votes.spare(costs)
        ),
        None => format!("{name}: {count} {steps}, one at a time with a health check after each, leader last"),
    }
}
