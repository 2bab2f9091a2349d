//! Checks, immediately before a disruptive step, that every group can tolerate a brief outage of
//! the host.

use std::time::{Duration, Instant};

use super::Worker;
use super::health_poll::pause_after_poll;
use super::rolling_restart::SAFETY_WAIT_SECONDS;
use crate::exec::event::{Event, Outcome};
use crate::exec::schedule::serial::is_disruptive_change;
use crate::expand::Resource;
use crate::facts::View;
use crate::group::{GroupId, Refusal, RefusalReason};
use crate::resource::Kind;

impl Worker<'_> {
    /// Returns failures for the steps that may take down the host's members, if a group cannot
    /// spare them.
    ///
    /// Rolling steps are exempt, because their own group checks them. Changes with a revert timer
    /// may proceed even if a group has no member to spare: open connections survive them, and a new
    /// host may need them in order to join.
    pub(crate) async fn enforce_disruption_budget(
        &self,
        host: &str,
        steps: &[(usize, Vec<usize>)],
    ) -> Vec<(usize, Outcome)> {
        let risky = |index: &usize| {
            let resource = &self.planner.resources[*index];
            !resource.rolling && self.assessment(*index).is_some_and(|a| is_disruptive_change(resource, &a))
        };
        let risky: Vec<usize> = steps.iter().map(|(index, _)| *index).filter(risky).collect();
        if risky.is_empty() {
            return Vec::new();
        }
        let has_revert_timer = risky.iter().all(|index| self.planner.resources[*index].confirm);
        match self.wait_until_host_can_be_spared(host, has_revert_timer).await {
            Ok(()) => Vec::new(),
            Err(why) => {
                risky.into_iter().map(|index| (index, Outcome::Failed { why: why.clone() })).collect()
            }
        }
    }

    /// Polls until every group can spare `host` and no member elsewhere has become unhealthy during
    /// the run. With `has_revert_timer`, only the second condition applies.
    async fn wait_until_host_can_be_spared(&self, host: &str, has_revert_timer: bool) -> Result<(), String> {
        let formed = |group: &GroupId| group.is_formed(&self.view());
        if !GroupId::ALL.iter().any(formed) {
            return Ok(());
        }
        let deadline = Instant::now() + Duration::from_secs(SAFETY_WAIT_SECONDS);
        loop {
            let poll_started = Instant::now();
            self.poll_groups().await;
            let view = self.view();
            let needed = |group: &GroupId| {
                group.blocks_host_outage(host, &view).filter(|_| !has_revert_timer).map(|why| (*group, why))
            };
            let blocking = GroupId::ALL.iter().filter(|g| formed(g)).find_map(needed);
            let Some((group, why)) = blocking.or_else(|| self.check_all_newly_unhealthy(host, &view)) else {
                return Ok(());
            };
            if Instant::now() > deadline {
                return Err(why.message);
            }
            self.sink.event(Event::refused(format!("{host} {}", group.name()), why));
            pause_after_poll(poll_started).await;
        }
    }

    /// Returns a refusal that names the group's unhealthy members, if there are any. Ignores
    /// `except`, which is a host and a member name, and members that this run has yet to start.
    pub(crate) fn check_unhealthy_members(
        &self,
        group: GroupId,
        except: Option<(&str, Option<&str>)>,
        view: &View,
    ) -> Option<Refusal> {
        let member = |(index, r): (usize, &Resource)| {
            let is_member = r.group == Some(group) && r.rolling && r.makes_member();
            let host = r.host().filter(|_| is_member && matches!(r.kind, Kind::Unit(_)))?;
            let will_start = self.assessment(index).is_some_and(|a| a.change.new_value("state").is_some());
            let other = except.is_none_or(|but| but != (host, r.item.as_deref()));
            let down = other && !will_start && !group.is_member_healthy(host, r.item.as_deref(), view);
            down.then(|| r.item.clone().unwrap_or_else(|| host.to_owned()))
        };
        let down: Vec<String> = self.planner.resources.iter().enumerate().filter_map(member).collect();
        let message = || format!("unhealthy {}", name_members(group, &down));
        (!down.is_empty()).then(|| Refusal::new(RefusalReason::Missing, message()))
    }

    /// Applies `check_newly_unhealthy` to every formed group, because a partly failed host is a
    /// risk to all of them.
    pub(crate) fn check_all_newly_unhealthy(&self, host: &str, view: &View) -> Option<(GroupId, Refusal)> {
        let mut formed = GroupId::ALL.into_iter().filter(|group| group.is_formed(view));
        formed.find_map(|group| Some((group, self.check_newly_unhealthy(group, host, view)?)))
    }

    /// Returns a refusal that names the members on other hosts that were healthy when the run began
    /// and are unhealthy now. Members that were already unhealthy, or are being removed, are
    /// ignored.
    pub(crate) fn check_newly_unhealthy(&self, group: GroupId, host: &str, view: &View) -> Option<Refusal> {
        let is_leaving = |other: &str| {
            let is_orphaned_member = |r: &&crate::expand::Resource| {
                r.group == Some(group) && matches!(r.kind, Kind::Gone(_)) && r.host() == Some(other)
            };
            self.planner.resources.iter().any(|r| is_orphaned_member(&r))
        };
        let newly_unhealthy = group.newly_unhealthy(&self.initial_view, view).into_iter();
        let names: Vec<String> = newly_unhealthy
            .filter(|(other, _)| other != host && !is_leaving(other))
            .map(|(_, member)| member)
            .collect();
        (!names.is_empty()).then(|| {
            let message = format!("{} became unhealthy during this run", name_members(group, &names));
            Refusal::new(RefusalReason::Missing, message)
        })
    }
}

/// Formats a list of members, as in `etcd members node1, node2`.
fn name_members(group: GroupId, names: &[String]) -> String {
    let noun = if names.len() == 1 { "member" } else { "members" };
    format!("{} {noun} {}", group.name(), names.join(", "))
}
