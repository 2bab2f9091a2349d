//! The work that depends on the state of a group: late steps (which are assessed only after earlier
//! changes), the start of members, gates and rolling changes.
//!
//! To change a member of a formed group, the worker waits until the group can tolerate the change,
//! moves leadership elsewhere, applies the change and waits until the member is healthy again.
//! Before any other disruptive step, it checks that the groups at risk can tolerate a brief outage of the
//! host. Each decision is based on a probe made immediately before it.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::health_poll::{POLL_INTERVAL, VERIFY_SECONDS, pause_after_poll};
use super::{Worker, describe_difference};
use crate::base::quorum::majority;
use crate::exec::announce::announce_handover;
use crate::exec::batch::BatchStep;
use crate::exec::batch::step_result::failure_message;
use crate::exec::event::{Event, Outcome};
use crate::exec::journal;
use crate::exec::journal::JournalRecord;
use crate::exec::mutex::lock;
use crate::exec::summary::{STOPPED, now};
use crate::facts::View;
use crate::plan::Assessment;
use crate::plan::disruption::{disrupted_groups, interrupts_member, member_host};
use crate::playbook::expand::Resource;
use crate::playbook::group::{Formation, GroupId, Handover, Refusal, RefusalReason};
use crate::playbook::resource::{Change, Kind, Script};

/// The time that a newly started service has to respond before it is considered faulty.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 3 } else { 60 });

/// The number of seconds to wait until a group can tolerate the loss of a member.
pub(crate) const SAFETY_WAIT_SECONDS: u64 = if cfg!(test) { 3 } else { 60 };

impl Worker<'_> {
    /// Assesses and applies steps whose facts depend on changes made earlier in the run.
    pub(crate) async fn run_late_steps(&self, host: &str, indices: &[usize]) -> Vec<(usize, Outcome)> {
        // Reuse the latest health poll of the groups, which a preceding health check has usually just made.
        if let Err(why) = self.reprobe_after(host, indices, self.freshness.reuse_cutoff()).await {
            return indices.iter().map(|index| (*index, Outcome::Failed { why: why.clone() })).collect();
        }
        let mut outcomes = Vec::new();
        // The steps are independent of each other, so each host needs only one batch.
        let mut by_host: BTreeMap<String, Vec<(usize, Vec<usize>)>> = BTreeMap::new();
        for index in indices {
            match self.prepare_late_step(host, *index).await {
                Ok(host) => match self.deliver(&host, *index).await {
                    Ok(()) => by_host.entry(host).or_default().push((*index, Vec::new())),
                    Err(why) => outcomes.push((*index, Outcome::Failed { why })),
                },
                Err(outcome) => outcomes.push((*index, outcome)),
            }
        }
        for (host, steps) in by_host {
            outcomes.extend(self.run_batch(&host, &steps).await);
        }
        outcomes
    }

    /// Returns the host on which to run a step whose facts depend on earlier changes. Returns the
    /// step's final outcome instead if the step has nothing to do or cannot run.
    async fn prepare_late_step(&self, host: &str, index: usize) -> Result<String, Outcome> {
        let (chosen, assessment) = self.assess_late_step(host, index).await?;
        match assessment.change.clone() {
            Change::None => Err(Outcome::Unchanged),
            Change::Refused(why) => Err(Outcome::Failed { why }),
            Change::Late(why) | Change::Unreadable(why) => {
                let why = format!(
                    "the resource's state is still unknown after its dependencies were applied: {why}"
                );
                Err(Outcome::Failed { why })
            }
            _ => match self.precheck_change(&assessment).await {
                Ok(()) => Ok(chosen),
                Err(why) => Err(Outcome::Failed { why }),
            },
        }
    }

    /// Assesses a step whose facts depend on earlier changes, and returns its host and assessment.
    /// Retries for up to `RESPONSE_TIMEOUT`, because a service that has just started may not
    /// respond yet.
    async fn assess_late_step(&self, host: &str, index: usize) -> Result<(String, Assessment), Outcome> {
        let resource = &self.planner.resources[index];
        let (began, mut probed_host) = (Instant::now(), Some(host.to_owned()));
        loop {
            let poll_started = Instant::now();
            // A run-once step follows the current leader.
            let chosen = resource.once.and_then(|_| self.planner.host_of(resource, &lock(&self.observed)));
            let chosen = chosen.unwrap_or_else(|| host.to_owned());
            if let Some(because) = self.selection.exclusion_reason(resource, &chosen) {
                return Err(Outcome::Deferred { because });
            }
            if probed_host.take().as_ref() != Some(&chosen) {
                self.reprobe(&chosen, &[index]).await.map_err(|why| Outcome::Failed { why })?;
            }
            let assessment = self.reassess(index, &chosen).map_err(|why| Outcome::Failed { why })?;
            let unknown = matches!(assessment.change, Change::Unreadable(_))
                || self.has_become_unhealthy(resource.group);
            if !unknown || began.elapsed() > RESPONSE_TIMEOUT {
                return Ok((chosen, assessment));
            }
            pause_after_poll(poll_started).await;
        }
    }

    /// Returns whether the group was healthy when the run began and is unhealthy now. Its members'
    /// responses may then be incomplete.
    fn has_become_unhealthy(&self, group: Option<GroupId>) -> bool {
        group.is_some_and(|group| group.is_healthy(&self.initial_view) && !group.is_healthy(&self.view()))
    }

    /// Starts the members of a new or stopped group, in the order that the group requires.
    pub(crate) async fn form_group(&self, group: GroupId, indices: &[usize]) -> Vec<(usize, Outcome)> {
        if let Some(because) = self.no_quorum_reason(group, indices.len()) {
            return indices
                .iter()
                .map(|index| (*index, Outcome::Skipped { because: because.clone() }))
                .collect();
        }
        let mut by_host: Vec<(String, Vec<usize>)> = Vec::new();
        for index in indices {
            let Some(host) = self.assessment(*index).map(|a| a.host.to_string()) else { continue };
            match by_host.iter_mut().find(|(h, _)| *h == host) {
                Some((_, found)) => found.push(*index),
                None => by_host.push((host, vec![*index])),
            }
        }
        // Sort the hosts into inventory order, so that the first node bootstraps the group and the NAS
        // comes last.
        by_host.sort_by_key(|(_, indices)| indices.iter().min().copied());
        let mut outcomes: Vec<(usize, Outcome)> = Vec::new();
        let formation = if group.is_formed(&self.view()) { Formation::Together } else { group.formation() };
        for turn in formation.start_batches(by_host) {
            let first = outcomes.iter().find(|(_, outcome)| *outcome != Outcome::Changed);
            let first = first.map(|(first, _)| self.planner.resources[*first].id.to_string());
            if let Some(because) =
                first.or_else(|| self.should_stop_waiting(group).then(|| STOPPED.to_owned()))
            {
                let skipped = |index: &usize| (*index, Outcome::Skipped { because: because.clone() });
                outcomes
                    .extend(turn.iter().flat_map(|(_, rest)| rest.iter().map(skipped)).collect::<Vec<_>>());
                continue;
            }
            let started =
                join_all(turn.iter().map(|(host, indices)| self.apply_member_steps(group, host, indices)))
                    .await;
            outcomes.extend(started.into_iter().flatten());
        }
        outcomes
    }

    /// Returns a reason not to form the group if fewer than a majority of its members are ready. A
    /// minority would create data without reaching quorum. It could not serve requests, and other
    /// members could not join it later.
    fn no_quorum_reason(&self, group: GroupId, ready: usize) -> Option<String> {
        let planned = self.planner.resources.iter().filter_map(|r| member_host(r, group)).count();
        let is_too_few = group.formation() == Formation::Together && ready < majority(planned);
        is_too_few.then(|| {
            format!(
                "only {ready} of {planned} {} members are ready to start, but bootstrapping requires a quorum",
                group.name()
            )
        })
    }

    /// Applies member steps on one host and waits until the members are healthy.
    pub(crate) async fn apply_member_steps(
        &self,
        group: GroupId,
        host: &str,
        indices: &[usize],
    ) -> Vec<(usize, Outcome)> {
        let steps: Vec<(usize, Vec<usize>)> = indices.iter().map(|index| (*index, Vec::new())).collect();
        let outcomes = self.run_batch(host, &steps).await.into_iter();
        join_all(outcomes.map(|(index, outcome)| async move {
            (
                index,
                if outcome == Outcome::Changed {
                    self.outcome_after_wait(group, host, index).await
                } else {
                    outcome
                },
            )
        }))
        .await
    }

    /// Waits for the member that a step has changed, and returns the step's final outcome.
    async fn outcome_after_wait(&self, group: GroupId, host: &str, index: usize) -> Outcome {
        let resource = &self.planner.resources[index];
        let was_removed = matches!(resource.kind, Kind::Gone(_));
        match self.await_member(group, host, resource.item.as_deref(), was_removed).await {
            Ok(()) => Outcome::Changed,
            Err(why) if why == STOPPED => {
                let text =
                    format!("{} was applied, but the run stopped before the health check", resource.id);
                self.sink.event(Event::Note { text });
                Outcome::Changed
            }
            Err(why) => Outcome::Failed { why },
        }
    }

    /// Waits until the group is healthy, which requires a quorum but not every member.
    pub(crate) async fn run_gate(&self, group: GroupId) -> Vec<(usize, Outcome)> {
        let what = format!("{} cluster", group.name());
        if self.freshness.is_stable(group, POLL_INTERVAL) {
            self.sink.event(Event::Healthy { what, millis: 0 });
            return vec![(0, Outcome::Unchanged)];
        }
        match self.wait_until_healthy(&what, group, |worker| group.is_healthy(&worker.view())).await {
            Ok(()) => vec![(0, Outcome::Unchanged)],
            Err(why) => {
                self.sink.event(Event::Note { text: why.clone() });
                vec![(0, Outcome::Failed { why })]
            }
        }
    }

    /// Waits until the member is healthy or, if it was removed, until the group is healthy without
    /// it.
    async fn await_member(
        &self,
        group: GroupId,
        host: &str,
        member: Option<&str>,
        was_removed: bool,
    ) -> Result<(), String> {
        if was_removed {
            let what = format!("{} without {}", group.name(), member.unwrap_or(host));
            return self.wait_until_healthy(&what, group, |worker| group.is_healthy(&worker.view())).await;
        }
        let what = format!("{} on {host}", member.unwrap_or(group.name()));
        self.wait_until_healthy(&what, group, |worker| {
            let view = worker.view();
            group.is_member_healthy(host, member, &view) || group.is_waiting_for_peers(host, &view)
        })
        .await
    }

    /// Returns whether the run has been stopped and the group has no new cluster-wide setting that must
    /// first be verified or rolled back.
    pub(crate) fn should_stop_waiting(&self, group: GroupId) -> bool {
        self.is_stopped.load(Relaxed) && !self.has_unverified_change(group)
    }

    /// Applies a rolling step to one member of an already bootstrapped group. Returns no outcome if the
    /// step must be requeued.
    pub(crate) async fn roll_member(&self, group: GroupId, index: usize) -> Vec<(usize, Outcome)> {
        let Some(host) = self.assessment(index).map(|a| a.host) else { return Vec::new() };
        let mut outcomes = match self.change_member(group, index, &host).await {
            Ok(outcomes) => outcomes,
            Err(because) if because == STOPPED => vec![(index, Outcome::Skipped { because })],
            Err(why) => vec![(index, Outcome::Failed { why })],
        };
        self.roll_back_after_failure(group, &mut outcomes).await;
        outcomes
    }

    async fn change_member(
        &self,
        group: GroupId,
        index: usize,
        host: &str,
    ) -> Result<Vec<(usize, Outcome)>, String> {
        if self.wait_until_safe_to_change(group, index, host).await?.change.is_none() {
            return Ok(vec![(index, Outcome::Unchanged)]);
        }
        if group.waits_for_leader(host, &self.view()) {
            // The scheduler chose this step from facts that are now outdated, so the step is
            // requeued once.
            if lock(&self.requeued).insert(index) {
                return Ok(Vec::new());
            }
            let because = "the primary must restart first, and has not restarted".to_owned();
            return Ok(vec![(index, Outcome::Deferred { because })]);
        }
        let handed_over = self.hand_over_leadership(group, index, host).await?;
        // The handover may have restarted this member as a replica, which already applies the
        // change.
        if handed_over && self.wait_until_safe_to_change(group, index, host).await?.change.is_none() {
            return Ok(vec![(index, Outcome::Changed)]);
        }
        let outcomes = self.apply_member_steps(group, host, &[index]).await;
        self.mark_failed_units(host, &outcomes);
        // If the rest of the change depends on the leader's restart, the step is requeued.
        let must_requeue = group.waits_for_leader(host, &self.view());
        Ok(if must_requeue { Vec::new() } else { outcomes })
    }

    /// Polls until the member can safely be interrupted or has nothing to change, and returns its
    /// current assessment.
    async fn wait_until_safe_to_change(
        &self,
        group: GroupId,
        index: usize,
        host: &str,
    ) -> Result<Assessment, String> {
        let step = &self.planner.resources[index];
        let member = step.item.as_deref();
        let seconds = if self.has_unverified_change(group) { VERIFY_SECONDS } else { SAFETY_WAIT_SECONDS };
        let mut deadline = Instant::now() + Duration::from_secs(seconds);
        loop {
            let poll_started = Instant::now();
            self.reprobe(host, &[index]).await?;
            if self.resolve_inherited_change(group).await {
                deadline += poll_started.elapsed();
                continue;
            }
            let assessment = self.reassess(index, host)?;
            let (view, interrupts) = (self.view(), interrupts_member(step, &assessment));
            let no_successor = || group.plan_handover(host, member, &view).err().filter(|_| interrupts);
            let newly_unhealthy = || self.check_failures_before_change(group, &assessment, &view);
            let is_healthy = group.is_member_healthy(host, member, &view);
            let unhealthy_peer = || {
                self.check_unhealthy_members(group, Some((host, member)), &view)
                    .filter(|_| interrupts && is_healthy)
            };
            let refusal =
                group.blocks_disruption(host, member, &view).or_else(newly_unhealthy).or_else(unhealthy_peer);
            let why = match refusal.or_else(no_successor) {
                Some(why) if !assessment.change.is_none() => why,
                None if assessment.change.blocked_reason().is_some() => {
                    return Err(describe_difference(&assessment));
                }
                _ => return Ok(assessment),
            };
            if self.should_stop_waiting(group) {
                return Err(STOPPED.to_owned());
            }
            if Instant::now() > deadline {
                return Err(why.message);
            }
            self.sink.event(Event::refused(format!("{host} {}", group.name()), why));
            pause_after_poll(poll_started).await;
        }
    }

    /// Hands leadership to another member if the change requires it. Returns whether a handover
    /// took place.
    async fn hand_over_leadership(&self, group: GroupId, index: usize, host: &str) -> Result<bool, String> {
        let member = self.planner.resources[index].item.as_deref();
        if !self.assessment(index).is_some_and(|a| interrupts_member(&self.planner.resources[index], &a)) {
            return Ok(false);
        }
        let planned = group.plan_handover(host, member, &self.view()).map_err(|why| why.message)?;
        let Some(handover) = planned else { return Ok(false) };
        let script = self.hand_over_script(index, host, &handover)?;
        let Handover { operation: word, from, to, .. } = &handover;
        let id = format!("cluster/{word}:{from} to {to}");
        self.sink.event(Event::Note { text: format!("{word}: transferring leadership from {from} to {to}") });
        let step = BatchStep::new(id.clone(), script);
        for text in announce_handover(&self.connections.all(), group, host).await? {
            self.sink.event(Event::Note { text });
        }
        let results = self.send_batch(host, &[step]).await?;
        let status = results.first().and_then(|result| result.status);
        let outcome = match (status, results.first()) {
            (Some(0), _) => Outcome::Changed,
            (status, result) => Outcome::Failed { why: failure_message(result, status) },
        };
        let outcome_name = journal::outcome_name(&outcome).to_owned();
        self.record(&JournalRecord::StepEnded { id, outcome: outcome_name, time: now() });
        if let Outcome::Failed { why } = outcome {
            return Err(format!("the {word} from {from} to {to} failed: {why}"));
        }
        let what = format!("new {} leader {to}", group.name());
        // The candidate can decline, and leave the role to another member.
        let has_new_leader =
            |view: &crate::facts::View| group.leader(view).is_some_and(|leader| leader != *from);
        self.wait_until_healthy(&what, group, |worker| {
            let view = worker.view();
            has_new_leader(&view) && group.is_healthy(&view) && group.is_member_healthy(host, member, &view)
        })
        .await?;
        Ok(true)
    }

    /// Returns the handover script from the first resource of the same member that provides one.
    pub(crate) fn hand_over_script(
        &self,
        index: usize,
        host: &str,
        handover: &Handover,
    ) -> Result<Script, String> {
        let target = &self.planner.resources[index];
        let is_same_member = |r: &crate::playbook::expand::Resource| {
            r.group == target.group && r.item == target.item && r.host() == Some(host)
        };
        let script_of = |other: usize| {
            let assessment = self.planner.assess(other, host, &lock(&self.observed)).ok()?;
            assessment.kind.manage().leader_transfer_script(&handover.from, &handover.to_id)
        };
        let mut others = self.planner.resources.iter().enumerate().filter(|(_, r)| is_same_member(r));
        let script = others.find_map(|(other, _)| script_of(other));
        script.ok_or_else(|| format!("no step on {host} can perform the {}", handover.operation))
    }

    /// Returns a failure for each step that may take down the host's members, if a group cannot
    /// tolerate that outage.
    ///
    /// Rolling steps are exempt, because their own group checks them. Changes with a revert timer
    /// may proceed even if a group cannot lose a member: open connections survive such changes, and
    /// a new host may need them in order to join.
    pub(crate) async fn enforce_disruption_budget(
        &self,
        host: &str,
        steps: &[(usize, Vec<usize>)],
    ) -> Vec<(usize, Outcome)> {
        let view = self.view();
        let at_risk = |index: usize| {
            let groups = disrupted_groups(&self.planner.resources[index], &self.assessment(index)?, &view);
            (!groups.is_empty()).then_some((index, groups))
        };
        let (risky, groups): (Vec<usize>, Vec<Vec<GroupId>>) =
            steps.iter().filter_map(|(index, _)| at_risk(*index)).unzip();
        if risky.is_empty() {
            return Vec::new();
        }
        let has_revert_timer = risky.iter().all(|index| self.planner.resources[*index].confirm);
        match self.wait_until_host_can_be_spared(host, &groups.concat(), has_revert_timer).await {
            Ok(()) => Vec::new(),
            Err(why) => {
                risky.into_iter().map(|index| (index, Outcome::Failed { why: why.clone() })).collect()
            }
        }
    }

    /// Polls until the groups can tolerate an outage of `host` and none of their members elsewhere has
    /// become unhealthy during the run. With `has_revert_timer`, only the second condition applies.
    async fn wait_until_host_can_be_spared(
        &self,
        host: &str,
        groups: &[GroupId],
        has_revert_timer: bool,
    ) -> Result<(), String> {
        let deadline = Instant::now() + Duration::from_secs(SAFETY_WAIT_SECONDS);
        loop {
            let poll_started = Instant::now();
            self.poll_groups().await;
            let view = self.view();
            let needed = |group: &GroupId| {
                group.blocks_host_outage(host, &view).filter(|_| !has_revert_timer).map(|why| (*group, why))
            };
            let has_failed =
                |group: &GroupId| Some((*group, self.check_newly_unhealthy(*group, host, &view)?));
            let blocking = groups.iter().find_map(needed);
            let Some((group, why)) = blocking.or_else(|| groups.iter().find_map(has_failed)) else {
                return Ok(());
            };
            if Instant::now() > deadline {
                return Err(why.message);
            }
            self.sink.event(Event::refused(format!("{host} {}", group.name()), why));
            pause_after_poll(poll_started).await;
        }
    }

    /// Returns a refusal that names the group's unhealthy members, if there are any. The member in
    /// `except`, given as host and member name, is ignored. So are members that this run has yet to
    /// start.
    pub(crate) fn check_unhealthy_members(
        &self,
        group: GroupId,
        except: Option<(&str, Option<&str>)>,
        view: &View,
    ) -> Option<Refusal> {
        let member = |(index, r): (usize, &Resource)| {
            let host = member_host(r, group)?;
            let will_start = self.assessment(index).is_some_and(|a| a.change.new_value("state").is_some());
            let other = except.is_none_or(|but| but != (host, r.item.as_deref()));
            let down = other && !will_start && !group.is_member_healthy(host, r.item.as_deref(), view);
            down.then(|| r.item.clone().unwrap_or_else(|| host.to_owned()))
        };
        let down: Vec<String> = self.planner.resources.iter().enumerate().filter_map(member).collect();
        let message = || format!("unhealthy {}", name_members(group, &down));
        (!down.is_empty()).then(|| Refusal::new(RefusalReason::Missing, message()))
    }

    /// Refuses a change to a member if others have become unhealthy during the run. A stopped member of an
    /// unhealthy group may always start, because the others may have failed for lack of its vote.
    pub(crate) fn check_failures_before_change(
        &self,
        group: GroupId,
        assessment: &Assessment,
        view: &View,
    ) -> Option<Refusal> {
        if assessment.change.new_value("state") == Some("active") && !group.is_healthy(view) {
            return None;
        }
        self.check_all_newly_unhealthy(&assessment.host, view).map(|(_, why)| why)
    }

    /// Applies `check_newly_unhealthy` to every formed group, because a partly failed host is a
    /// risk to all of them.
    pub(crate) fn check_all_newly_unhealthy(&self, host: &str, view: &View) -> Option<(GroupId, Refusal)> {
        let mut formed = GroupId::all(view).into_iter().filter(|group| group.is_formed(view));
        formed.find_map(|group| Some((group, self.check_newly_unhealthy(group, host, view)?)))
    }

    /// Returns a refusal that names the members on other hosts that were healthy when the run began
    /// and are unhealthy now. Members that were already unhealthy, or are being removed, are
    /// ignored.
    pub(crate) fn check_newly_unhealthy(&self, group: GroupId, host: &str, view: &View) -> Option<Refusal> {
        let is_leaving = |other: &str| {
            let is_orphaned_member = |r: &&crate::playbook::expand::Resource| {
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
