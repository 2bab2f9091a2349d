//! Performs the work that depends on the state of a group: late steps, the start of members, and
//! gates.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::Worker;
use super::health_poll::{POLL_INTERVAL, pause_after_poll};
use crate::exec::event::{Event, Outcome};
use crate::exec::mutex::lock;
use crate::exec::summary::STOPPED;
use crate::group::{Formation, GroupId};
use crate::plan::Assessment;
use crate::quorum::majority;
use crate::resource::{Change, Kind};

/// The time that a newly started service has to respond before it is considered faulty.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 3 } else { 60 });

impl Worker<'_> {
    /// Assesses and applies steps whose facts depend on changes made earlier in the run.
    pub(crate) async fn run_late_steps(&self, host: &str, indices: &[usize]) -> Vec<(usize, Outcome)> {
        // A gate has usually just polled the groups, and that poll can be reused.
        if let Err(why) = self.reprobe_after(host, indices, self.freshness.reuse_cutoff()).await {
            return indices.iter().map(|index| (*index, Outcome::Failed { why: why.clone() })).collect();
        }
        let mut outcomes = Vec::new();
        // The steps are independent of each other, so each host needs only one batch.
        let mut by_host: BTreeMap<String, Vec<(usize, Vec<usize>)>> = BTreeMap::new();
        for index in indices {
            match self.prepare_late_step(host, *index).await {
                Ok(host) => by_host.entry(host).or_default().push((*index, Vec::new())),
                Err(outcome) => outcomes.push((*index, outcome)),
            }
        }
        for (host, steps) in by_host {
            outcomes.extend(self.run_batch(&host, &steps).await);
        }
        outcomes
    }

    /// Returns the host on which a late step must run, or its final outcome if it need not or
    /// cannot run.
    async fn prepare_late_step(&self, host: &str, index: usize) -> Result<String, Outcome> {
        let (chosen, assessment) = self.assess_late_step(host, index).await?;
        match assessment.change.clone() {
            Change::None => Err(Outcome::Unchanged),
            Change::Refused(why) => Err(Outcome::Failed { why }),
            Change::Late(why) | Change::Unreadable(why) => {
                let why = format!("the state is still unknown after its dependencies were applied: {why}");
                Err(Outcome::Failed { why })
            }
            _ => match self.precheck_change(&assessment).await {
                Ok(()) => Ok(chosen),
                Err(why) => Err(Outcome::Failed { why }),
            },
        }
    }

    /// Returns the host and the assessment of a late step. Retries for up to `RESPONSE_TIMEOUT`,
    /// because a service that has just started may not respond yet.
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
        // In inventory order, the first node bootstraps the group and the NAS comes last.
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

    /// Returns a reason not to form the group if fewer than a majority of its members are ready.
    /// They would create data without reaching quorum, and could then neither work nor be joined
    /// later.
    fn no_quorum_reason(&self, group: GroupId, ready: usize) -> Option<String> {
        let is_member = |r: &&crate::expand::Resource| {
            r.group == Some(group) && r.rolling && r.makes_member() && matches!(r.kind, Kind::Unit(_))
        };
        let planned = self.planner.resources.iter().filter(is_member).count();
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
        self.wait_until_healthy(&what, group, |worker| group.is_member_healthy(host, member, &worker.view()))
            .await
    }

    /// Returns whether the run has been stopped and the group has no unverified change that must be
    /// resolved first.
    pub(crate) fn should_stop_waiting(&self, group: GroupId) -> bool {
        self.is_stopped.load(Relaxed) && !self.has_unverified_change(group)
    }
}
