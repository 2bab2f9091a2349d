//! The changes that can take down members of a group, and those that an unreachable host rules out.
//!
//! The executor waits with such a change until the group can tolerate it. A group that lacks an unreachable member
//! never will, so the plan refuses the change before a run has begun.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{Graph, NEEDS};
use super::{Assessment, ObservedState};
use crate::facts::View;
use crate::playbook::expand::Resource;
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Change, Kind};

/// Returns whether the change must run on one host at a time. A `serial` step is exempt if it
/// changes a unit's state, for example by starting the unit.
pub(crate) fn is_serial_change(step: &Resource, assessment: &Assessment) -> bool {
    step.confirm || (step.serial && assessment.change.new_value("state").is_none())
}

/// Returns whether the change may take down the services of its host. This applies to serial
/// changes and to package updates, which may be faulty.
pub(crate) fn is_disruptive_change(step: &Resource, assessment: &Assessment) -> bool {
    let update = matches!((&assessment.kind, &assessment.change), (Kind::Package(_), Change::Update(_)));
    update || is_serial_change(step, assessment)
}

/// Returns the running groups that must tolerate an outage of the host before a change that is not rolling.
pub(crate) fn disrupted_groups(step: &Resource, assessment: &Assessment, view: &View) -> Vec<GroupId> {
    if step.rolling || !is_disruptive_change(step, assessment) {
        return Vec::new();
    }
    let only_reloads = matches!(assessment.kind, Kind::Unit(_))
        && !assessment.kind.manage().is_disrupted_by(&assessment.change);
    let is_at_risk = |group: &GroupId| {
        step.disrupts
            .as_ref()
            .is_none_or(|listed| !only_reloads && listed.iter().any(|one| one.name() == group.service_name()))
    };
    GroupId::all(view).into_iter().filter(|group| group.is_formed(view) && is_at_risk(group)).collect()
}

/// Returns whether the change interrupts the resource's member, so that it cannot act as leader in the meantime.
pub(crate) fn interrupts_member(step: &Resource, assessment: &Assessment) -> bool {
    !step.guest && assessment.kind.manage().is_disrupted_by(&assessment.change)
}

/// Returns the host of the member that the resource runs, if it belongs to `group`.
pub(crate) fn member_host(step: &Resource, group: GroupId) -> Option<&str> {
    let is_member = step.group == Some(group) && step.rolling && step.makes_member();
    step.host().filter(|_| is_member && matches!(step.kind, Kind::Unit(_)))
}

/// Returns whether one of the changes makes the leader of `group` hand over.
pub(crate) fn moves_leader(
    group: GroupId,
    resources: &[Resource],
    changes: &[&Assessment],
    view: &View,
) -> bool {
    changes.iter().any(|change| {
        let step = &resources[change.index];
        step.rolling
            && step.group == Some(group)
            && interrupts_member(step, change)
            && matches!(group.plan_handover(&change.host, step.item.as_deref(), view), Ok(Some(_)))
    })
}

/// Returns the reasons why a run would stop at some of the changes because of an unreachable host.
pub(crate) fn refusals(
    resources: &[Resource],
    changes: &[&Assessment],
    observed: &ObservedState,
) -> Vec<String> {
    let view = &observed.view;
    let mut refused: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for group in GroupId::all(view).into_iter().filter(|group| group.is_formed(view)) {
        let members = resources.iter().filter_map(|step| member_host(step, group));
        let absent: BTreeSet<&str> = members
            .filter(|host| {
                observed.unreachable.contains_key(*host) && !group.is_member_healthy(host, None, view)
            })
            .collect();
        if absent.is_empty() {
            continue;
        }
        let absent = Vec::from_iter(absent).join(", ");
        // A member that the run starts can restore the quorum in time.
        let gains_member = changes.iter().any(|change| {
            member_host(&resources[change.index], group).is_some()
                && change.change.new_value("state") == Some("active")
        });
        for change in changes {
            let step = &resources[change.index];
            if let Some(why) = refusal(step, change, group, observed, gains_member) {
                let steps = refused.entry(format!("without {absent}, {why}")).or_default();
                steps.insert(format!("{}/{}", step.playbook, step.step));
            }
        }
    }
    for change in changes {
        let step = &resources[change.index];
        if let Some(why) = last_instance_refusal(step, change, resources, observed) {
            refused.entry(why).or_default().insert(format!("{}/{}", step.playbook, step.step));
        }
    }
    let describe = |(why, steps): (String, BTreeSet<String>)| {
        format!("{why} (`--exclude {}` applies the rest)", Vec::from_iter(steps).join(","))
    };
    refused.into_iter().map(describe).collect()
}

/// Returns the reasons why a run would stop between a change on some hosts and the run-once step that completes it,
/// because that step `needs` the change on an unreachable host too.
pub(crate) fn unfinished_changes(
    graph: &Graph,
    resources: &[Resource],
    changes: &[&Assessment],
    observed: &ObservedState,
) -> Vec<String> {
    let is_changed = |index: &usize| changes.iter().any(|change| change.index == *index);
    let mut reasons = BTreeMap::new();
    for node in graph.order.iter().filter(|_| !observed.unreachable.is_empty()) {
        let once = graph.dag[*node].resource_index().filter(|index| resources[*index].once.is_some());
        let Some(step) = once.filter(is_changed).map(|index| &resources[index]) else { continue };
        let needed = graph.predecessors(*node).filter(|(_, edge)| edge.why == NEEDS);
        let needed: Vec<usize> = needed.filter_map(|(from, _)| graph.dag[from].resource_index()).collect();
        let mut hosts = needed.iter().filter_map(|index| resources[*index].host());
        if let Some(absent) = hosts.find(|host| observed.unreachable.contains_key(*host))
            && needed.iter().any(is_changed)
        {
            let Resource { playbook, step, .. } = step;
            reasons.entry(playbook).or_insert_with(|| {
                format!(
                    "{playbook}/{step} needs the changes of {playbook} on {absent} too \
                     (to apply the rest, undo the edit of the inventory or the secrets file)"
                )
            });
        }
    }
    reasons.into_values().collect()
}

fn refusal(
    step: &Resource,
    change: &Assessment,
    group: GroupId,
    observed: &ObservedState,
    gains_member: bool,
) -> Option<String> {
    let (host, member, view) = (change.host.as_str(), step.item.as_deref(), &observed.view);
    if !step.rolling || step.group != Some(group) {
        let is_checked =
            !step.confirm && !gains_member && disrupted_groups(step, change, view).contains(&group);
        group.blocks_host_outage(host, view).filter(|_| is_checked).map(|refusal| refusal.message)
    } else if interrupts_member(step, change) && group.is_member_healthy(host, member, view) {
        Some(format!("{} members restart only while all others are healthy", group.name()))
    } else {
        let is_checked =
            !gains_member && (!step.guest || change.kind.manage().is_disrupted_by(&change.change));
        group.blocks_disruption(host, member, view).filter(|_| is_checked).map(|refusal| refusal.message)
    }
}

/// A serial restart relies on the step's other hosts to serve the clients in the meantime.
fn last_instance_refusal(
    step: &Resource,
    change: &Assessment,
    resources: &[Resource],
    observed: &ObservedState,
) -> Option<String> {
    let Kind::Unit(unit) = &change.kind else { return None };
    if observed.unreachable.is_empty()
        || step.rolling
        || !is_serial_change(step, change)
        || !interrupts_member(step, change)
    {
        return None;
    }
    let is_same_step = |other: &&Resource| {
        (&other.playbook, &other.step, &other.item) == (&step.playbook, &step.step, &step.item)
    };
    let hosts = resources.iter().filter(is_same_step).filter_map(Resource::host);
    let others: Vec<&str> = hosts.filter(|host| *host != change.host).collect();
    let is_last = !others.is_empty() && others.iter().all(|host| observed.unreachable.contains_key(*host));
    is_last.then(|| {
        format!(
            "without {}, a restart of {} on {} would interrupt its clients",
            others.join(", "),
            unit.name,
            change.host
        )
    })
}
