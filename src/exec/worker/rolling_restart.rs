//! Changes one member of a formed group.
//!
//! The worker waits until the group can tolerate the change, moves leadership elsewhere, applies
//! the change and waits until the member is healthy again. Each decision is based on a probe made
//! immediately before it.

use std::time::{Duration, Instant};

use super::Worker;
use super::health_poll::{VERIFY_SECONDS, pause_after_poll};
use super::verify::describe_difference;
use crate::exec::announce::announce_handover;
use crate::exec::batch::BatchStep;
use crate::exec::batch::step_result::failure_message;
use crate::exec::event::{Event, Outcome};
use crate::exec::journal;
use crate::exec::journal::JournalRecord;
use crate::exec::mutex::lock;
use crate::exec::summary::{STOPPED, now};
use crate::group::{GroupId, Handover};
use crate::plan::Assessment;
use crate::resource::Script;

/// The number of seconds to wait for a group to be able to spare a member.
pub(crate) const SAFETY_WAIT_SECONDS: u64 = if cfg!(test) { 3 } else { 60 };

impl Worker<'_> {
    /// Applies a rolling step to one member of a formed group. Returns no outcome if the step must
    /// be requeued.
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
            // The step was scheduled from older facts, so it is requeued once.
            if lock(&self.requeued).insert(index) {
                return Ok(Vec::new());
            }
            let because = "the primary must restart first, and has not restarted".to_owned();
            return Ok(vec![(index, Outcome::Deferred { because })]);
        }
        let handed_over = self.hand_over_leadership(group, index, host).await?;
        // Restarting as a replica during the handover may already have applied the change.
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
        let member = self.planner.resources[index].item.as_deref();
        let seconds = if self.has_unverified_change(group) { VERIFY_SECONDS } else { SAFETY_WAIT_SECONDS };
        let deadline = Instant::now() + Duration::from_secs(seconds);
        loop {
            let poll_started = Instant::now();
            self.reprobe(host, &[index]).await?;
            let assessment = self.reassess(index, host)?;
            let (view, interrupts) = (self.view(), self.interrupts_member(index, &assessment));
            let no_successor = || group.plan_handover(host, member, &view).err().filter(|_| interrupts);
            let newly_unhealthy = || self.check_all_newly_unhealthy(host, &view).map(|(_, why)| why);
            let is_healthy = group.is_member_healthy(host, member, &view);
            let unhealthy_peer = || {
                self.check_unhealthy_members(group, Some((host, member)), &view)
                    .filter(|_| interrupts && is_healthy)
            };
            let refusal =
                group.blocks_disruption(host, member, &view).or_else(newly_unhealthy).or_else(unhealthy_peer);
            let why = match refusal.or_else(no_successor) {
                _ if assessment.change.is_none() => return Ok(assessment),
                Some(why) => why,
                None if assessment.change.blocked_reason().is_some() => {
                    return Err(describe_difference(&assessment));
                }
                None => return Ok(assessment),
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

    /// Returns whether the change interrupts the member, so that it cannot act as leader in the
    /// meantime.
    fn interrupts_member(&self, index: usize, assessment: &Assessment) -> bool {
        !self.planner.resources[index].guest && assessment.kind.manage().is_disrupted_by(&assessment.change)
    }

    /// Hands leadership to another member if the change requires it. Returns whether a handover
    /// took place.
    async fn hand_over_leadership(&self, group: GroupId, index: usize, host: &str) -> Result<bool, String> {
        let member = self.planner.resources[index].item.as_deref();
        let interrupts = self.assessment(index).is_some_and(|a| self.interrupts_member(index, &a));
        let Some(handover) = group
            .plan_handover(host, member, &self.view())
            .map_err(|why| why.message)?
            .filter(|_| interrupts)
        else {
            return Ok(false);
        };
        let script = self.hand_over_script(index, host, &handover)?;
        let Handover { operation: word, from, to, .. } = &handover;
        let id = format!("cluster/{word}:{from} to {to}");
        self.sink.event(Event::Note { text: format!("{word}: transferring leadership from {from} to {to}") });
        let step = BatchStep::new(id.clone(), script);
        for text in announce_handover(&self.connections.all(), group, host).await {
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
        let has_new_leader = |view: &crate::facts::View| group.leader(view).as_ref() == Some(to);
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
        let is_same_member = |r: &crate::expand::Resource| {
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
}
