//! Checks, immediately before a disruptive step, that every group can tolerate a brief outage of
//! the host.

use std::time::{Duration, Instant};

use super::disturb::FIT_SECONDS;
use super::event::{Event, Outcome};
use super::look::pause;
use super::serial::disrupts;
use super::work::Worker;
use crate::expand::Resource;
use crate::facts::View;
use crate::group::{GroupId, Reason, Refusal};
use crate::resource::Kind;

impl Worker<'_> {
    /// Returns failures for the steps that may take down the host's members, if a group cannot
    /// spare them.
    ///
    /// Rolling steps are exempt, because their own group checks them. Changes with a revert timer
    /// may proceed even if a group has no member to spare: open connections survive them, and a new
    /// host may need them in order to join.
    pub(super) async fn over_budget(
        &self,
        host: &str,
        steps: &[(usize, Vec<usize>)],
    ) -> Vec<(usize, Outcome)> {
        let risky = |index: &usize| {
            let resource = &self.planner.resources[*index];
            !resource.rolling && self.assessment(*index).is_some_and(|a| disrupts(resource, &a))
        };
        let risky: Vec<usize> = steps.iter().map(|(index, _)| *index).filter(risky).collect();
        if risky.is_empty() {
            return Vec::new();
        }
        let confirmed = risky.iter().all(|index| self.planner.resources[*index].confirm);
        match self.spare(host, confirmed).await {
            Ok(()) => Vec::new(),
            Err(why) => {
                risky.into_iter().map(|index| (index, Outcome::Failed { why: why.clone() })).collect()
            }
        }
    }

    /// Polls until every group can spare `host` and no member elsewhere has become unhealthy during
    /// the run. With `has_revert_timer`, only the second condition applies.
    async fn spare(&self, host: &str, confirmed: bool) -> Result<(), String> {
        let formed = |group: &GroupId| group.formed(&self.view());
        if !GroupId::ALL.iter().any(formed) {
            return Ok(());
        }
        let deadline = Instant::now() + Duration::from_secs(FIT_SECONDS);
        loop {
            let look = Instant::now();
            self.look().await;
            let view = self.view();
            let needed =
                |group: &GroupId| group.misses(host, &view).filter(|_| !confirmed).map(|why| (*group, why));
            let misses = GroupId::ALL.iter().filter(|g| formed(g)).find_map(needed);
            let Some((group, why)) = misses.or_else(|| self.anybody_fell(host, &view)) else {
                return Ok(());
            };
            if Instant::now() > deadline {
                return Err(why.says);
            }
            self.sink.event(Event::refused(format!("{host} {}", group.word()), why));
            pause(look).await;
        }
    }

    /// Returns a refusal that names the group's unhealthy members, if there are any. Ignores
    /// `except`, which is a host and a member name, and members that this run has yet to start.
    pub(super) fn absent(
        &self,
        group: GroupId,
        but: Option<(&str, Option<&str>)>,
        view: &View,
    ) -> Option<Refusal> {
        let member = |(index, r): (usize, &Resource)| {
            let ours = r.group == Some(group) && r.rolling && r.makes_member();
            let host = r.host().filter(|_| ours && matches!(r.kind, Kind::Unit(_)))?;
            let made = self.assessment(index).is_some_and(|a| a.change.to("state").is_some());
            let other = but.is_none_or(|but| but != (host, r.item.as_deref()));
            let down = other && !made && !group.member_healthy(host, r.item.as_deref(), view);
            down.then(|| r.item.clone().unwrap_or_else(|| host.to_owned()))
        };
        let down: Vec<String> = self.planner.resources.iter().enumerate().filter_map(member).collect();
        let says = || format!("unhealthy {}", name_members(group, &down));
        (!down.is_empty()).then(|| Refusal::new(Reason::Missing, says()))
    }

    /// Applies `check_newly_unhealthy` to every formed group, because a partly failed host is a
    /// risk to all of them.
    pub(super) fn anybody_fell(&self, host: &str, view: &View) -> Option<(GroupId, Refusal)> {
        let mut formed = GroupId::ALL.into_iter().filter(|group| group.formed(view));
        formed.find_map(|group| Some((group, self.fell(group, host, view)?)))
    }

    /// Returns a refusal that names the members on other hosts that were healthy when the run began
    /// and are unhealthy now. Members that were already unhealthy, or are being removed, are
    /// ignored.
    pub(super) fn fell(&self, group: GroupId, host: &str, view: &View) -> Option<Refusal> {
        let leaves = |other: &str| {
            let gone = |r: &&crate::expand::Resource| {
                r.group == Some(group) && matches!(r.kind, Kind::Gone(_)) && r.host() == Some(other)
            };
            self.planner.resources.iter().any(|r| gone(&r))
        };
        let fell = group.fell(&self.began, view).into_iter();
        let names: Vec<String> =
            fell.filter(|(other, _)| other != host && !leaves(other)).map(|(_, member)| member).collect();
        (!names.is_empty()).then(|| {
            let says = format!("{} became unhealthy during this run", name_members(group, &names));
            Refusal::new(Reason::Missing, says)
        })
    }
}

/// Formats a list of members, as in `etcd members node1, node2`.
fn name_members(group: GroupId, names: &[String]) -> String {
    let noun = if names.len() == 1 { "member" } else { "members" };
    format!("{} {noun} {}", group.word(), names.join(", "))
}
