//! Rollback of changes that make a service unhealthy, and the repair of groups before a run.
//!
//! A cluster-wide setting is dry-run on every reachable member before it is applied. After the rolling
//! restart it is committed if all members are healthy, and rolled back otherwise.
//!
//! If a change makes a unit unhealthy, the failing host restores its previous files by itself. The worker
//! restores them on the hosts where the unit has not been restarted yet, and corrects the run's summary.
//!
//! Members may be down before a run because an earlier run left an unverified change, or because they
//! need a setting from the plan in order to start. Both cases are repaired first. Members that are still
//! booting do not reveal an unverified change, so the run also resolves one that appears later.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::Worker;
use super::health_poll::{VERIFY_SECONDS, pause_after_poll};
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::base::shell::quote;
use crate::exec::batch::BatchStep;
use crate::exec::batch::step_result::failure_message;
use crate::exec::error::ApplyError;
use crate::exec::event::{Event, Outcome};
use crate::exec::journal::{Journal, JournalRecord};
use crate::exec::lock::ClusterLock;
use crate::exec::mutex::lock;
use crate::exec::run::Apply;
use crate::exec::summary::{RunSummary, now};
use crate::facts::View;
use crate::plan::{Assessment, ObservedState, Plan, Planner};
use crate::playbook::expand::Resource;
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Kind, Repair, Script, UnverifiedChange, VerificationStatus};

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
        let Some(dry_run) = assessment.kind.manage().change_dry_run(&assessment.change) else {
            return Ok(());
        };
        lock(&self.verifying).extend(resource.group);
        if let Some(group) = resource.group.filter(|_| dry_run.needs_restart) {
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
        let Some(dry_run) = assessment.kind.manage().change_dry_run(&assessment.change) else {
            return Ok(());
        };
        let resource = &self.planner.resources[assessment.index];
        let hosts: Vec<&String> =
            resource.hosts.iter().filter(|host| self.connections.get(host).is_some()).collect();
        let results = join_all(
            hosts.iter().map(|host| self.run_auxiliary_script(host, "trial", &resource.id, &dry_run.script)),
        )
        .await;
        // Members usually fail with the same message, so hosts are grouped by message.
        let mut failed: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (host, why) in hosts.iter().zip(results).filter_map(|(host, result)| Some((host, result.err()?)))
        {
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
        // The caller reports the script's result, so the `StepEnded` event only marks the end of
        // the step.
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

    /// Returns whether members are unhealthy with an unverified change that an earlier run left, and that
    /// was not visible when this run began.
    pub(super) fn has_inherited_change(&self, group: GroupId) -> bool {
        if lock(&self.verifying).contains(&group) {
            return false;
        }
        let view = self.view();
        let is_inherited = |r: &Resource| {
            let status = |view| r.kind.manage().unverified_change(view).map(|change| change.status);
            matches!(status(&view), Some(VerificationStatus::Starting | VerificationStatus::Failed))
                && status(&self.initial_view).is_none()
        };
        self.planner.resources.iter().filter(|r| r.group == Some(group)).any(is_inherited)
    }

    /// Commits or rolls back the group's inherited change. Returns whether there was one.
    pub(super) async fn resolve_inherited_change(&self, group: GroupId) -> bool {
        if !self.has_inherited_change(group) || !lock(&self.verifying).insert(group) {
            return false;
        }
        self.commit_or_roll_back(Some(group), true).await;
        // The change was not one of this run's steps, so its rollback fails none of them.
        lock(&self.rolled_back).retain(|index| self.planner.resources[*index].group != Some(group));
        true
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

    /// Commits each unverified change that all members are running with. Rolls a change back if a
    /// member does not start with it. Returns whether anything was rolled back.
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
        if let Err(why) = self.poll_until_healthy(&what, group, settled).await {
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
            "{} was rolled back because not all members were healthy with the change; restored: {}",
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
            down.iter().zip(results).filter_map(|(member, result)| Some((member, result.err()?)))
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

    /// Handles the failure of a member's step. If a member does not start with the group's
    /// unverified change, rolls the change back and mentions the rollback in the failure message.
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

    /// Commits or rolls back unverified changes at the end of a run. A change that still has
    /// pending restarts is left to a later run.
    pub(crate) async fn resolve_unverified_changes(&self) {
        self.commit_or_roll_back(None, true).await;
        if self.rollback_tasks(None).iter().any(|task| task.change.status == VerificationStatus::Pending) {
            let text = static_message!(
                "settings were changed, but some members still have a pending restart: the next \
                        `{HACLUSTER} apply` continues the rolling restart"
            );
            self.sink.event(Event::Note { text: text.to_owned() });
        }
    }

    /// Remembers which of the failed steps on `host` are units.
    pub(crate) fn mark_failed_units(&self, host: &str, outcomes: &[(usize, Outcome)]) {
        for (index, outcome) in outcomes {
            if let (Kind::Unit(unit), Outcome::Failed { .. }) =
                (&self.planner.resources[*index].kind, outcome)
            {
                lock(&self.failed_units).insert((host.to_owned(), unit.full_name()));
            }
        }
    }

    /// Returns an explanation if the resource's change was rolled back.
    pub(crate) fn rollback_reason(&self, index: usize, host: &str) -> Option<String> {
        if lock(&self.rolled_back).contains(&index) {
            return Some("rolled back: not all members were healthy with the change".to_owned());
        }
        let failed_units = lock(&self.failed_units);
        let notified = &self.planner.resources[index].notifies;
        let (unit, _) =
            notified.iter().find(|(unit, _)| failed_units.contains(&(host.to_owned(), unit.clone())))?;
        Some(format!("rolled back: {unit} is unhealthy with the change on this or another node"))
    }

    /// For each rolling or serial unit that failed, rolls back its changes on the hosts where the
    /// unit has not restarted yet. Otherwise those hosts would load the faulty change at their next
    /// boot.
    pub(crate) async fn roll_back_pending_changes(&self) {
        let failed_units = lock(&self.failed_units).clone();
        let resources = self.planner.resources;
        let unit = |r: &Resource| match (&r.kind, r.host()) {
            (Kind::Unit(unit), Some(host)) if r.rolling || r.serial => {
                Some((host.to_owned(), unit.full_name()))
            }
            _ => None,
        };
        let failed = resources.iter().filter(|r| unit(r).is_some_and(|unit| failed_units.contains(&unit)));
        let steps: BTreeSet<(&str, &str)> = failed.map(|r| (&*r.playbook, &*r.step)).collect();
        let peers = resources.iter().filter(|r| steps.contains(&(&*r.playbook, &*r.step))).filter_map(unit);
        let mut by_host: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (host, unit) in peers.filter(|unit| !failed_units.contains(unit)) {
            by_host.entry(host).or_default().push(unit);
        }
        join_all(by_host.iter().map(|(host, units)| self.roll_back_pending_on_host(host, units))).await;
    }

    async fn roll_back_pending_on_host(&self, host: &str, units: &[String]) {
        if self.connections.get(host).is_none() || !self.lock.fences.contains_key(host) {
            return;
        }
        let ids: Vec<String> = units.iter().map(|unit| format!("{host}/put back for:{unit}")).collect();
        let steps: Vec<BatchStep> = ids
            .iter()
            .zip(units)
            .map(|(id, unit)| {
                BatchStep::new(id.clone(), Script::new(format!("hac_withdraw {}", quote(unit))))
            })
            .collect();
        let results = self.send_batch(host, &steps).await;
        for id in ids {
            self.record(&JournalRecord::StepEnded { id, outcome: "changed".to_owned(), time: now() });
        }
        let results = match results {
            Ok(results) => results,
            Err(why) => {
                let text = format!("{host}: cannot roll back the changes that are pending a restart: {why}");
                return self.sink.event(Event::Note { text });
            }
        };
        for (unit, result) in units.iter().zip(results).filter(|(_, result)| !result.lines.is_empty()) {
            lock(&self.failed_units).insert((host.to_owned(), unit.clone()));
            let text = format!(
                "{host}: rolled back a change that {unit} had not loaded yet: {}",
                result.lines.join("; ")
            );
            self.sink.event(Event::Note { text });
        }
    }

    /// Counts resources that were changed and later rolled back as failed instead of changed.
    pub(crate) fn count_rollbacks_as_failed(&self, differing: &[(usize, String)], summary: &mut RunSummary) {
        for (index, host) in differing {
            let id = &self.planner.resources[*index].id;
            if let Some(why) = self.rollback_reason(*index, host)
                && !summary.failed.iter().any(|(other, _)| other == id)
            {
                summary.changed = summary.changed.saturating_sub(1);
                summary.actions.remove(id.as_str());
                summary.failed.push((id.to_string(), why));
            }
        }
    }

    /// Resolves the unverified changes of earlier runs and applies the changes that unhealthy
    /// members need. This must happen before any step waits for a group.
    async fn repair_groups(&self) {
        self.commit_or_roll_back(None, true).await;
        let mut repairs = self.selected_repairs();
        if !repairs.is_empty() && repairs.iter().all(|(_, repair)| repair.can_wait) {
            self.wait_for_self_recovery(&repairs).await;
            repairs = self.selected_repairs();
        }
        for (assessment, Repair { script, .. }) in repairs {
            if let Err(why) = self.dry_run(&assessment).await {
                self.sink.event(Event::Note { text: why });
            } else if let Err(why) =
                self.run_auxiliary_script(&assessment.host, "cure", &assessment.id, &script).await
            {
                self.sink.event(Event::Note { text: format!("{}: {why}", assessment.id) });
            } else {
                let text = format!(
                    "{}: applied first, because members that are down need it to start",
                    assessment.id
                );
                self.sink.event(Event::Note { text });
                self.restart_unhealthy_members(self.planner.resources[assessment.index].group).await;
            }
        }
    }

    fn selected_repairs(&self) -> Vec<(Assessment, Repair)> {
        let observed = lock(&self.observed);
        find_repairs(&self.planner, &observed).into_iter().filter(|(a, _)| self.is_selected(a)).collect()
    }

    /// Gives members time to recover without a repair. After a power failure they take a while to
    /// start, whatever their settings.
    async fn wait_for_self_recovery(&self, repairs: &[(Assessment, Repair)]) {
        let started = Instant::now();
        let mut poll_started = started;
        for group in repairs.iter().filter_map(|(a, _)| self.planner.resources[a.index].group) {
            let is_healthy = |view: &View| {
                group.is_healthy(view) && self.check_unhealthy_members(group, None, view).is_none()
            };
            while started.elapsed() < Duration::from_secs(VERIFY_SECONDS) && !is_healthy(&self.view()) {
                self.sink.event(Event::waiting(group.name(), group.describe_members(&self.view())));
                pause_after_poll(poll_started).await;
                poll_started = Instant::now();
                self.poll_groups().await;
            }
        }
    }

    fn is_selected(&self, assessment: &Assessment) -> bool {
        self.selection.exclusion_reason(&self.planner.resources[assessment.index], &assessment.host).is_none()
    }
}

/// Returns the changes that must be applied first, because members that are down may need them in
/// order to start.
fn find_repairs(planner: &Planner<'_>, observed: &ObservedState) -> Vec<(Assessment, Repair)> {
    let resources = planner.resources.iter().enumerate().filter(|(_, r)| r.once.is_some());
    let assessed = resources.filter_map(|(index, r)| {
        let host = planner.host_of(r, observed)?;
        planner.assess(index, &host, observed).ok()
    });
    let with_repair = |a: Assessment| {
        let repair = a.kind.manage().repair(&a.change, &observed.view)?;
        Some((a, repair))
    };
    assessed.filter_map(with_repair).collect()
}

impl<'a> Apply<'a> {
    /// Repairs groups before the main loop if that is necessary, and then computes the plan again.
    pub(in crate::exec) async fn repair_and_replan(
        &mut self,
        run: &str,
        held: ClusterLock,
        journal: Journal,
    ) -> Result<(ClusterLock, Journal), ApplyError> {
        let is_unverified = |r: &Resource| r.kind.manage().unverified_change(&self.observed.view).is_some();
        if !self.planner.resources.iter().any(is_unverified)
            && find_repairs(&self.planner, &self.observed).is_empty()
        {
            return Ok((held, journal));
        }
        let worker = self.with_empty_plan().into_worker(run.to_owned(), held, journal, &BTreeMap::new());
        worker.repair_groups().await;
        let Worker { lock: held, journal, observed, .. } = worker;
        self.observed = Mutex::into_inner(observed).unwrap_or_else(PoisonError::into_inner);
        let mut journal = Mutex::into_inner(journal).unwrap_or_else(PoisonError::into_inner);
        if let Err(error) = self.replan().await {
            journal.write(&JournalRecord::RunEnded { time: now() })?;
            return Err(error);
        }
        Ok((held, journal))
    }

    /// Returns a copy of this run with an empty plan. The observations are moved into the copy.
    fn with_empty_plan(&mut self) -> Apply<'a> {
        Apply {
            planner: self.planner,
            plan: Plan::default(),
            observed: std::mem::take(&mut self.observed),
            observed_at: self.observed_at,
            connections: self.connections.clone(),
            cluster: self.cluster.clone(),
            inventory_text: String::new(),
            command: None,
            provenance: self.provenance.clone(),
            inventory: self.inventory.clone(),
            stores: self.stores.clone(),
            step_timeout: self.step_timeout,
            run_timeout: self.run_timeout,
            state_dir: self.state_dir.clone(),
            bundle: self.bundle.clone(),
            delivery: None,
            auto_approve: self.auto_approve,
            fail_fast: self.fail_fast,
            selection: self.selection.clone(),
            parallelism: self.parallelism.clone(),
            sink: std::sync::Arc::clone(&self.sink),
        }
    }
}
