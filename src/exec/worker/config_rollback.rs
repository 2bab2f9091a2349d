//! Rollback of cluster-wide settings.
//!
//! A change is dry-run on every reachable member before it is applied. After the rolling restart it
//! is committed if all members are healthy, and rolled back otherwise. Unverified changes that an
//! earlier run left behind are handled in the same way.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::Worker;
use super::health_poll::pause_after_poll;
use crate::exec::batch::BatchStep;
use crate::exec::batch::step_result::failure_message;
use crate::exec::event::{Event, Outcome};
use crate::exec::journal::JournalRecord;
use crate::exec::mutex::lock;
use crate::exec::summary::now;
use crate::expand::Resource;
use crate::group::GroupId;
use crate::plan::Assessment;
use crate::resource::{Script, UnverifiedChange, VerificationStatus};

/// The number of seconds that members have to become healthy after a rollback.
const RECOVERY_SECONDS: u64 = if cfg!(test) { 3 } else { 60 };

/// An unverified cluster-wide change, with the host on which to commit it or roll it back.
struct RollbackTask {
    index: usize,
    host: String,
    change: UnverifiedChange,
}

impl Worker<'_> {
    /// Checks that a change is safe before it is applied anywhere. The dry run must pass on every
    /// reachable host, and all members must be healthy if the change restarts them.
    pub(crate) async fn precheck_change(&self, assessment: &Assessment) -> Result<(), String> {
        let resource = &self.planner.resources[assessment.index];
        let restarts = assessment
            .kind
            .manage()
            .change_dry_run(&assessment.change)
            .is_some_and(|trial| trial.needs_restart);
        if let Some(group) = resource.group.filter(|_| restarts) {
            self.poll_groups().await;
            self.check_unhealthy_members(group, None, &self.view()).map_or(Ok(()), |why| {
                Err(format!("{why}; this change restarts every member, so all must be healthy"))
            })?;
        }
        self.dry_run(assessment).await
    }

    /// Runs the change's dry run on every reachable host of the resource, including hosts whose
    /// member is down.
    pub(crate) async fn dry_run(&self, assessment: &Assessment) -> Result<(), String> {
        let Some(trial) = assessment.kind.manage().change_dry_run(&assessment.change) else { return Ok(()) };
        let resource = &self.planner.resources[assessment.index];
        let hosts: Vec<&String> =
            resource.hosts.iter().filter(|host| self.connections.get(host).is_some()).collect();
        let results = join_all(
            hosts.iter().map(|host| self.run_auxiliary_script(host, "trial", &resource.id, &trial.script)),
        )
        .await;
        // Members usually fail with the same message, so hosts are grouped by message.
        let mut failed: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (host, why) in hosts.iter().zip(results).filter_map(|(host, said)| Some((host, said.err()?))) {
            failed.entry(why).or_default().push(host);
        }
        let failed: Vec<String> =
            failed.iter().map(|(why, on)| format!("{}: {why}", on.join(", "))).collect();
        if failed.is_empty() { Ok(()) } else { Err(failed.join("\n")) }
    }

    /// Runs a script that is not a step of the plan, and journals it as
    /// `{host}/{action}:{resource_id}`. On failure, returns the end of its output.
    pub(crate) async fn run_auxiliary_script(
        &self,
        host: &str,
        action: &str,
        resource_id: &str,
        script: &Script,
    ) -> Result<(), String> {
        let id = format!("{host}/{action}:{resource_id}");
        let step = BatchStep::new(id.clone(), script.clone());
        let results = self.send_batch(host, &[step]).await?;
        let status = results.first().and_then(|result| result.status);
        let outcome = if status == Some(0) { "changed" } else { "failed" };
        self.record(&JournalRecord::StepEnded { id: id.clone(), outcome: outcome.to_owned(), time: now() });
        // The caller reports the result, so this event only marks the end of the step.
        self.sink.event(Event::StepEnded {
            host: host.to_owned(),
            id,
            outcome: Outcome::Unchanged,
            millis: 0,
            deed: None,
        });
        if status == Some(0) { Ok(()) } else { Err(failure_message(results.first(), status)) }
    }

    /// Returns whether the group has a cluster-wide change that is not verified yet.
    pub(crate) fn has_unverified_change(&self, group: GroupId) -> bool {
        let view = self.view();
        let mut resources = self.planner.resources.iter().filter(|r| r.group == Some(group));
        resources.any(|r| r.kind.manage().unverified_change(&view).is_some())
    }

    fn rollback_tasks(&self, group: Option<GroupId>) -> Vec<RollbackTask> {
        let observed = lock(&self.observed);
        let is_in_group = |r: &Resource| group.is_none() || r.group == group;
        let resources = self.planner.resources.iter().enumerate().filter(|(_, r)| is_in_group(r));
        let to_task = |(index, resource): (usize, &Resource)| {
            resource.kind.manage().unverified_change(&observed.view)?;
            let host = self.planner.host_of(resource, &observed)?;
            self.selection.exclusion_reason(resource, &host).is_none().then_some(())?;
            let kind = self.planner.assess(index, &host, &observed).ok()?.kind;
            Some(RollbackTask { index, host, change: kind.manage().unverified_change(&observed.view)? })
        };
        resources.filter_map(to_task).collect()
    }

    /// Commits the unverified changes that every member runs with, and rolls back those with which
    /// a member does not start. Returns whether anything was rolled back.
    ///
    /// With `wait_for_start`, members that are still starting first get time to become healthy.
    pub(crate) async fn commit_or_roll_back(&self, group: Option<GroupId>, wait_for_start: bool) -> bool {
        self.poll_groups().await;
        if wait_for_start {
            self.wait_for_starting_members(group).await;
        }
        let mut any_rolled_back = false;
        for task in self.rollback_tasks(group) {
            match task.change.status {
                VerificationStatus::Verified => {
                    self.run_task_script(&task, "keep", &task.change.commit).await;
                }
                VerificationStatus::Pending => {}
                VerificationStatus::Starting | VerificationStatus::Failed => {
                    any_rolled_back |= self.roll_back(&task).await;
                }
            }
        }
        any_rolled_back
    }

    /// Waits for members that are starting with an unverified change.
    async fn wait_for_starting_members(&self, group: Option<GroupId>) {
        let is_starting = |task: &RollbackTask| task.change.status == VerificationStatus::Starting;
        let first = self.rollback_tasks(group).into_iter().find(is_starting);
        let Some(group) = first.and_then(|task| self.planner.resources[task.index].group) else { return };
        let what = format!("{} with its new settings", group.name());
        let settled = |worker: &Self| !worker.rollback_tasks(Some(group)).iter().any(is_starting);
        if let Err(why) = self.wait_until_healthy(&what, group, settled).await {
            self.sink.event(Event::Note { text: why });
        }
    }

    async fn run_task_script(&self, task: &RollbackTask, action: &str, script: &Script) -> bool {
        let (id, host) = (&self.planner.resources[task.index].id, &task.host);
        let result = self.run_auxiliary_script(host, action, id, script).await;
        if let Err(why) = &result {
            let action = if action == "keep" { "commit" } else { "rollback" };
            self.sink.event(Event::Note { text: format!("{id}: {action} failed on {host}: {why}") });
        }
        result.is_ok()
    }

    async fn roll_back(&self, task: &RollbackTask) -> bool {
        if !self.run_task_script(task, "take back", &task.change.rollback).await {
            return false;
        }
        let resource = &self.planner.resources[task.index];
        let text = format!(
            "{} was rolled back because not all members were healthy with it; restored: {}",
            resource.id, task.change.previous_settings
        );
        self.sink.event(Event::Note { text });
        lock(&self.rolled_back).insert(task.index);
        self.restart_unhealthy_members(resource.group).await;
        true
    }

    /// Restarts the unhealthy members of the group and its leader, and waits for the group to
    /// recover.
    pub(crate) async fn restart_unhealthy_members<'s>(&'s self, group: Option<GroupId>) {
        let Some(group) = group else { return };
        self.poll_groups().await;
        let view = self.view();
        let leader = group.leader_host(&view);
        let is_all_healthy =
            group.is_healthy(&view) && self.check_newly_unhealthy(group, "", &view).is_none();
        let down = |(index, r): (usize, &'s Resource)| {
            let host =
                r.host().filter(|host| r.group == Some(group) && self.connections.get(host).is_some())?;
            let observed = lock(&self.observed);
            let kind = self.planner.assess(index, host, &observed).ok()?.kind;
            // The leader's running settings may be the reason why its replicas are unhealthy.
            let needed = !group.is_member_healthy(host, None, &view) || leader.as_deref() == Some(host);
            let script = kind.manage().recovery_script().filter(|_| needed && !is_all_healthy)?;
            Some((host, &r.id, script))
        };
        let down: Vec<_> = self.planner.resources.iter().enumerate().filter_map(down).collect();
        let results = join_all(
            down.iter().map(|(host, id, script)| self.run_auxiliary_script(host, "revive", id, script)),
        )
        .await;
        for ((host, ..), why) in
            down.iter().zip(results).filter_map(|(member, said)| Some((member, said.err()?)))
        {
            self.sink.event(Event::Note { text: format!("{host}: {why}") });
        }
        self.wait_for_group_recovery(group).await;
    }

    /// Waits up to `RECOVERY_SECONDS` for the group to become healthy, and reports the result.
    async fn wait_for_group_recovery(&self, group: GroupId) {
        let started = Instant::now();
        while started.elapsed() < Duration::from_secs(RECOVERY_SECONDS) {
            let poll_started = Instant::now();
            self.poll_groups().await;
            let view = self.view();
            if group.is_healthy(&view) && self.check_newly_unhealthy(group, "", &view).is_none() {
                let text = format!("{}: the members are healthy again", group.name());
                return self.sink.event(Event::Note { text });
            }
            self.sink.event(Event::waiting(
                format!("{} to recover", group.name()),
                group.describe_members(&self.view()),
            ));
            pause_after_poll(poll_started).await;
        }
        let text = format!("{} is not healthy yet: {}", group.name(), group.describe_members(&self.view()));
        self.sink.event(Event::Note { text });
    }

    /// After a member's step has failed, rolls back the group's unverified change if a member does
    /// not start with it, and adds that to the failure message.
    pub(crate) async fn roll_back_after_failure(&self, group: GroupId, outcomes: &mut [(usize, Outcome)]) {
        let failed = |(_, outcome): &(usize, Outcome)| matches!(outcome, Outcome::Failed { .. });
        if !outcomes.iter().any(failed)
            || !self.has_unverified_change(group)
            || !self.commit_or_roll_back(Some(group), false).await
        {
            return;
        }
        for (_, outcome) in outcomes {
            if let Outcome::Failed { why } = outcome {
                why.push_str("\nthe change that required the restart was rolled back");
            }
        }
    }

    /// Commits or rolls back unverified changes at the end of a run. A change that members have yet
    /// to restart for is left to a later run.
    pub(crate) async fn resolve_unverified_changes(&self) {
        self.commit_or_roll_back(None, true).await;
        if self.rollback_tasks(None).iter().any(|task| task.change.status == VerificationStatus::Pending) {
            let text = "settings were changed, but some members still have a pending restart: the next \
                        `hacluster apply` continues the rolling restart";
            self.sink.event(Event::Note { text: text.to_owned() });
        }
    }
}
