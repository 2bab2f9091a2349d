//! The worker, which performs the work that the scheduler selects.
//!
//! One [`Worker`] is shared by all concurrent work of a run, and `perform` is its entry point. This file
//! runs a batch in stages: upload the bundle files, record the batch in the journal, send it, confirm a
//! change that could lock hacluster out, and verify the result. The other modules build on these stages:
//!
//! - `group_steps` starts members, changes them one at a time and waits at gates.
//! - `health_poll` probes the groups for those waits.
//! - `rollback` reverts changes that make a service unhealthy.
//! - `ledgers` records ownership and finishes the run.
//!
//! A step counts as changed only if a new probe shows no difference. If a change could lock hacluster
//! out, a new connection must confirm it. Otherwise the host reverts the change when a timer expires or at
//! its next boot. No lock on the worker's state is held across an `await`.

pub(crate) mod group_steps;
pub(crate) mod health_poll;
pub(crate) mod ledgers;
mod rollback;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use data_encoding::HEXLOWER;
use tokio::time::{sleep, sleep_until};

use super::batch::BatchStep;
use super::batch::compose::ordered_batch;
use super::batch::revert_timer::{REVERT_SECONDS, confirm_script};
use super::batch::runner::BatchRunner;
use super::batch::step_result::{StepResult, failure_message};
use super::connections::RunConnections;
use super::delivery::Delivery;
use super::event::{Event, EventSink, Outcome};
use super::freshness::ProbeFreshness;
use super::gather::probe_all;
use super::journal;
use super::journal::{Journal, JournalRecord};
use super::lock::ClusterLock;
use super::mutex::lock;
use super::schedule::task::Work;
use super::step_action::StepAction;
use super::summary::{RunSummary, now};
use super::upload::upload_file;
use crate::facts::{Needs, View};
use crate::plan::ledger::{AppliedCommit, StoreRecord};
use crate::plan::{Assessment, ObservedState, Planner, Selection};
use crate::playbook::expand::Resource;
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Change, FieldChange, is_sensitive_field};
use crate::secrets::Secrets;
use crate::secrets::redact::redact_value;
use crate::transport::Connection;

/// The state that all concurrent work of a run shares. Resources are identified by their index.
pub(super) struct Worker<'a> {
    pub planner: Planner<'a>,
    pub assessments: Mutex<BTreeMap<usize, Assessment>>,
    /// The action that each resource will perform or has performed.
    pub actions: Mutex<BTreeMap<usize, StepAction>>,
    pub observed: Mutex<ObservedState>,
    /// The state of the cluster before the run's first change.
    pub initial_view: View,
    pub connections: RunConnections,
    pub freshness: ProbeFreshness,
    pub group_needs: BTreeMap<String, Needs>,
    pub cluster: String,
    pub inventory: BTreeMap<String, String>,
    pub stores: BTreeMap<String, BTreeSet<StoreRecord>>,
    pub applied: Option<AppliedCommit>,
    pub selection: Selection,
    /// The hosts that have selected changes, or `None` if the whole plan is selected.
    pub selected_hosts: Option<BTreeSet<String>>,
    pub run: String,
    pub bundle: Option<PathBuf>,
    pub delivery: Option<Arc<dyn Delivery>>,
    pub step_timeout: Duration,
    pub lock: ClusterLock,
    pub journal: Mutex<Journal>,
    pub batch_count: AtomicU32,
    /// The units that failed after a change, or whose pending change was rolled back, as pairs of
    /// host and unit.
    pub failed_units: Mutex<BTreeSet<(String, String)>>,
    /// The groups in which this run has made a cluster-wide change, or has taken over an unverified one.
    pub verifying: Mutex<BTreeSet<GroupId>>,
    /// The cluster-wide changes that were rolled back because a member was unhealthy with them.
    pub rolled_back: Mutex<BTreeSet<usize>>,
    /// The steps that have been requeued once because they must follow the leader's restart.
    pub requeued: Mutex<BTreeSet<usize>>,
    /// The duration of each step's script, in milliseconds.
    pub step_millis: Mutex<BTreeMap<usize, u64>>,
    /// Whether the run has been stopped, so that no new work may start.
    pub is_stopped: AtomicBool,
    pub sink: Arc<dyn EventSink>,
}

/// The pause before each attempt to connect and confirm a change, in tenths of a second. There are
/// few attempts because sshd penalizes clients for refused logins.
const PAUSES: [u64; 4] = [0, 20, 40, 80];
const TENTH: Duration = if cfg!(test) { Duration::from_millis(1) } else { Duration::from_millis(100) };
/// The number of attempts, 2 s apart, to reach a host after it was due to revert an unconfirmed change.
const ATTEMPTS_AFTER_REVERT: u32 = 15;
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs the confirmation script over a new connection and returns its output.
async fn try_confirm(link: &Arc<Connection>, id: &str) -> Result<String, String> {
    let fresh = link.reopen().await.map_err(|error| error.to_string())?;
    let output =
        fresh.run(&confirm_script(id), CONFIRM_TIMEOUT, None).await.map_err(|error| error.to_string())?;
    if !output.success() {
        return Err(output.redacted_error_text());
    }
    Ok(output.stdout_text().trim().to_owned())
}

impl Worker<'_> {
    pub(super) fn view(&self) -> View {
        lock(&self.observed).view.clone()
    }

    pub(super) fn assessment(&self, index: usize) -> Option<Assessment> {
        lock(&self.assessments).get(&index).cloned()
    }

    /// Records a step's outcome in the summary and the journal, and emits its event. The caller
    /// must then call `commit_journal`.
    pub(super) fn record_outcome(&self, index: usize, outcome: &Outcome, summary: &mut RunSummary) {
        let id = self.planner.resources[index].id.to_string();
        let action = lock(&self.actions).get(&index).copied().filter(|_| *outcome == Outcome::Changed);
        let nothing_to_do = self.assessment(index).is_some_and(|a| a.change.is_none());
        match outcome {
            Outcome::Unchanged => return self.sink.step_needed_no_change(&id),
            Outcome::Skipped { .. } | Outcome::Deferred { .. } if nothing_to_do => return,
            Outcome::Changed => {
                summary.changed += 1;
                summary.actions.extend(action.map(|deed| (id.clone(), deed)));
            }
            Outcome::Failed { why } => summary.failed.push((id.clone(), why.clone())),
            Outcome::Skipped { because } => summary.record_skipped(&self.planner.resources[index], because),
            Outcome::Deferred { because } => summary.deferred.push((id.clone(), because.clone())),
        }
        let outcome_name = journal::outcome_name(outcome).to_owned();
        let record = JournalRecord::StepEnded { id: id.clone(), outcome: outcome_name, time: now() };
        self.report_journal_error(lock(&self.journal).append_unsynced(&record));
        let host = self.assessment(index).map_or_default(|a| a.host.to_string());
        let millis = lock(&self.step_millis).get(&index).copied().unwrap_or_default();
        tracing::debug!(node = %host, outcome = %journal::outcome_name(outcome), millis, step = %id, "step ended");
        self.sink.event(Event::StepEnded { host, id, outcome: outcome.clone(), deed: action, millis });
    }

    pub(super) fn record(&self, record: &JournalRecord) {
        self.report_journal_error(lock(&self.journal).write(record));
    }

    /// Flushes the journal's buffered records to disk.
    pub(super) fn commit_journal(&self) {
        self.report_journal_error(lock(&self.journal).commit());
    }

    fn report_journal_error(&self, result: std::io::Result<()>) {
        if let Err(error) = result {
            self.sink.event(Event::Note { text: format!("cannot write the journal: {error}") });
        }
    }

    pub(super) async fn perform(&self, work: &Work) -> Vec<(usize, Outcome)> {
        match work {
            Work::Batch { host, steps } => self.run_batch(host, steps).await,
            Work::Late { host, steps } => self.run_late_steps(host, steps).await,
            Work::Form { group, steps } => self.form_group(*group, steps).await,
            Work::Roll { group, step } => self.roll_member(*group, *step).await,
            Work::Gate { group, .. } => self.run_gate(*group).await,
        }
    }

    /// Applies ordinary steps of one host as one script.
    pub(super) async fn run_batch(&self, host: &str, steps: &[(usize, Vec<usize>)]) -> Vec<(usize, Outcome)> {
        let mut outcomes = self.reject_unassessed(steps);
        outcomes.extend(self.enforce_disruption_budget(host, steps).await);
        let steps: Vec<_> = steps
            .iter()
            .filter(|(index, _)| !outcomes.iter().any(|(other, _)| other == index))
            .cloned()
            .collect();
        if !steps.is_empty() {
            outcomes.extend(self.apply_and_verify(host, &steps).await);
        }
        outcomes
    }

    /// Returns the outcomes of the steps that cannot run. A step without a usable assessment fails,
    /// and its dependents are skipped.
    fn reject_unassessed(&self, steps: &[(usize, Vec<usize>)]) -> Vec<(usize, Outcome)> {
        let mut out: Vec<(usize, Outcome)> = Vec::new();
        for (index, requires) in steps {
            let because = requires.iter().find(|r| out.iter().any(|(other, _)| other == *r));
            let outcome = match (self.assessment(*index).map(|a| a.change), because) {
                (_, Some(first)) => {
                    Outcome::Skipped { because: self.planner.resources[*first].id.to_string() }
                }
                (Some(Change::Late(why) | Change::Unreadable(why) | Change::Refused(why)), _) => {
                    Outcome::Failed { why }
                }
                (None, _) => Outcome::Failed {
                    why:
                        "internal error: the step was scheduled without a planned change; please report this"
                            .to_owned(),
                },
                _ => continue,
            };
            out.push((*index, outcome));
        }
        out
    }

    async fn apply_and_verify(&self, host: &str, steps: &[(usize, Vec<usize>)]) -> Vec<(usize, Outcome)> {
        let guard = steps.iter().any(|(index, _)| self.planner.resources[*index].confirm);
        let guard = guard.then(|| HEXLOWER.encode(&rand::random::<[u8; 8]>()));
        let (script, positions) =
            ordered_batch(&self.planner, &lock(&self.assessments), steps, guard.as_deref());
        let armed_at = Instant::now();
        let results = match self.upload_and_send(host, steps, &script).await {
            Ok(results) => results,
            Err(why) => {
                let failed =
                    |(index, _): &(usize, Vec<usize>)| (*index, Outcome::Failed { why: why.clone() });
                return steps.iter().map(failed).collect();
            }
        };
        let mut outcomes = Vec::new();
        let mut done = Vec::new();
        for (index, _) in steps {
            let position = positions[index];
            lock(&self.step_millis).insert(*index, results[position].millis);
            match results[position].status {
                Some(0) => done.push(*index),
                status @ Some(_) => {
                    let why = failure_message(results.get(position), status);
                    outcomes.push((*index, Outcome::Failed { why }));
                }
                None => outcomes.push((*index, never_ran_outcome(&script, &results, position))),
            }
        }
        if let Some(id) = guard.filter(|_| results.iter().any(|result| result.status.is_some()))
            && let Err(why) = self.confirm_change(host, &id, armed_at).await
        {
            let failed = done.drain(..).map(|index| (index, Outcome::Failed { why: why.clone() }));
            outcomes.extend(failed);
        }
        self.mark_failed_units(host, &outcomes);
        outcomes.extend(self.verify(host, &done).await);
        outcomes
    }

    /// Uploads the bundle files that the steps need, and then runs their script.
    async fn upload_and_send(
        &self,
        host: &str,
        steps: &[(usize, Vec<usize>)],
        script: &[BatchStep],
    ) -> Result<Vec<StepResult>, String> {
        self.upload_bundle_files(host, steps).await?;
        self.send_batch(host, script).await
    }

    /// Records the batch in the journal and runs it as a detached unit on `host`.
    pub(super) async fn send_batch(
        &self,
        host: &str,
        steps: &[BatchStep],
    ) -> Result<Vec<StepResult>, String> {
        let unit = format!("hacluster-{}-{}", self.run, self.batch_count.fetch_add(1, Relaxed) + 1);
        let ids: Vec<String> = steps.iter().flat_map(|s| s.ids.clone()).collect();
        let record = JournalRecord::BatchStarted {
            host: host.to_owned(),
            unit: unit.clone(),
            steps: ids.clone(),
            time: now(),
        };
        lock(&self.journal).write(&record).map_err(|e| format!("cannot write the journal: {e}"))?;
        tracing::debug!(node = %host, %unit, steps = %ids.join(","), "batch started");
        self.sink.event(Event::BatchStarted { host: host.to_owned(), steps: ids });
        let runner = BatchRunner {
            host,
            connections: &self.connections,
            run: &self.run,
            fence: self.lock.fences.get(host).copied(),
            known_secrets: self.planner.secrets.map_or_default(Secrets::mask),
            proxy: self.inventory.get("network.proxy").and_then(|text| serde_json::from_str(text).ok()),
            step_timeout: self.step_timeout,
        };
        self.freshness.invalidate_host(host);
        let results = runner.run(&unit, steps, &*self.sink).await;
        self.freshness.record_change();
        results.map_err(|error| error.to_string())
    }

    /// Uploads the files that `steps` need and that the bundle contains.
    pub(super) async fn upload_bundle_files(
        &self,
        host: &str,
        steps: &[(usize, Vec<usize>)],
    ) -> Result<(), String> {
        let Some(bundle) = &self.bundle else { return Ok(()) };
        for (index, _) in steps {
            let Some(assessment) = self.assessment(*index) else { continue };
            for bundle_file in assessment.kind.manage().required_bundle_files(&assessment.change) {
                let file = bundle.join(&bundle_file.file);
                if file.is_file() {
                    let link =
                        self.connections.get(host).ok_or_else(|| format!("{host} is no longer connected"))?;
                    let report = |progress| {
                        let what = format!("uploading {}, {progress}", bundle_file.source);
                        self.sink.event(Event::Progress { host: host.to_owned(), what });
                    };
                    upload_file(&link, &file, &bundle_file.file, report).await?;
                }
            }
        }
        Ok(())
    }

    /// Uploads the files that a step needs and that the run itself produces.
    pub(super) async fn deliver(&self, host: &str, index: usize) -> Result<(), String> {
        let Some(delivery) = &self.delivery else { return Ok(()) };
        delivery.deliver(&self.planner.resources[index], host, self.connections.all(), &*self.sink).await
    }

    /// Confirms the change `id`, whose revert timer started at `armed_at` or slightly later. Fails
    /// if the host reverted the change or stays unreachable.
    pub(super) async fn confirm_change(&self, host: &str, id: &str, armed_at: Instant) -> Result<(), String> {
        let link = self.connections.get(host).ok_or("the node is not connected")?;
        let mut why = String::new();
        for pause in PAUSES {
            sleep(TENTH * u32::try_from(pause).unwrap_or(u32::MAX)).await;
            match try_confirm(&link, id).await {
                Ok(response) => {
                    return self.handle_confirm_response(
                        host,
                        &response,
                        "hacluster reconnected too late to confirm the change",
                    );
                }
                // The usual advice for a failed login follows the first line, and does not apply here.
                Err(error) => error.lines().next().unwrap_or_default().clone_into(&mut why),
            }
        }
        let seen = format!("cannot open a new SSH connection, so the node will roll back the change: {why}");
        self.sink.event(Event::waiting(host, seen));
        sleep_until((armed_at + Duration::from_secs(REVERT_SECONDS + 1)).into()).await;
        for _ in 0..ATTEMPTS_AFTER_REVERT {
            if let Ok(response) = try_confirm(&link, id).await {
                return self.handle_confirm_response(host, &response, &why);
            }
            sleep(TENTH * 20).await;
        }
        Err(format!(
            "cannot open a new SSH connection ({why}), and {host} is still unreachable: check its console"
        ))
    }

    fn handle_confirm_response(&self, host: &str, response: &str, why: &str) -> Result<(), String> {
        match response {
            "reverted" => Err(format!(
                "cannot open a new SSH connection within {REVERT_SECONDS} s ({why}): \
                 {host} rolled back the change and is reachable again"
            )),
            "confirmed" => {
                let text = format!("{host}: a new SSH connection succeeded, so the change is confirmed");
                self.sink.event(Event::Note { text });
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Probes the applied resources again and returns `Changed` for each that no longer differs, or
    /// `Failed` otherwise.
    pub(super) async fn verify(&self, host: &str, indices: &[usize]) -> Vec<(usize, Outcome)> {
        let mut outcomes = Vec::new();
        // A group member that starts for the first time has no data to probe yet, so the group's health
        // check verifies it later.
        let (verifiable, later): (Vec<usize>, Vec<usize>) = indices.iter().partition(|index| {
            self.assessment(**index).is_none_or(|a| a.change.new_value("start") != Some("first"))
        });
        outcomes.extend(later.into_iter().map(|index| (index, Outcome::Changed)));
        if verifiable.is_empty() {
            return outcomes;
        }
        let (began, all_resources) = (Instant::now(), self.resources_for_final_probe(host, &verifiable));
        let mut probed = self.reprobe(host, all_resources.as_ref().unwrap_or(&verifiable)).await;
        // A service that has just started can keep a small node too busy for the probe's time limits.
        if probed.is_ok() && verifiable.iter().any(|index| self.is_unreadable(*index, host)) {
            probed = self.reprobe(host, &verifiable).await;
        }
        if let Err(why) = probed {
            let why = format!("the change was applied, but the result could not be verified: {why}");
            outcomes
                .extend(verifiable.into_iter().map(|index| (index, Outcome::Failed { why: why.clone() })));
            return outcomes;
        }
        if all_resources.is_some() {
            self.freshness.record_full_probe(host, began);
        }
        for index in verifiable {
            let outcome = match self.reassess(index, host) {
                Ok(assessment) if assessment.change.is_none() => Outcome::Changed,
                Ok(assessment) => Outcome::Failed {
                    why: self.rollback_reason(index, host).unwrap_or_else(|| {
                        format!(
                            "the change was applied, but the resource still differs: {}",
                            describe_difference(&assessment)
                        )
                    }),
                },
                Err(why) => Outcome::Failed { why },
            };
            outcomes.push((index, outcome));
        }
        outcomes
    }

    /// Returns whether the last probe could not read a resource, as after a timeout.
    fn is_unreadable(&self, index: usize, host: &str) -> bool {
        let assessed = self.planner.assess(index, host, &lock(&self.observed));
        assessed.is_ok_and(|assessment| matches!(assessment.change, Change::Unreadable(_)))
    }

    /// Returns all resources of `host` if probing them now can replace the final probe of the run.
    /// For that, `done` must be the host's last work, and no other host may be able to affect its
    /// facts.
    fn resources_for_final_probe(&self, host: &str, done: &[usize]) -> Option<Vec<usize>> {
        let is_pending = |a: &Assessment| a.host == host && a.change.needs_work() && !done.contains(&a.index);
        if lock(&self.assessments).values().any(is_pending) {
            return None;
        }
        let resources = self.planner.resources;
        let is_on_host = |index: &usize| resources[*index].hosts.iter().any(|other| other == host);
        let all: Vec<usize> = (0..resources.len()).filter(is_on_host).collect();
        self.probe_needs(&all).is_local().then_some(all)
    }

    fn probe_needs(&self, indices: &[usize]) -> Needs {
        let mut needs = Needs::default();
        for index in indices {
            self.planner.resources[*index].add_needs(&mut needs);
        }
        needs
    }

    /// Probes the facts that `indices` need on `host`, and polls the groups if one of the resources
    /// depends on group state. Fails if `host` is unreachable.
    pub(super) async fn reprobe(&self, host: &str, indices: &[usize]) -> Result<(), String> {
        self.reprobe_after(host, indices, Instant::now()).await
    }

    /// Like `reprobe`, but reuses a poll of the groups that began after `since`.
    pub(super) async fn reprobe_after(
        &self,
        host: &str,
        indices: &[usize],
        since: Instant,
    ) -> Result<(), String> {
        let mut resources = indices.iter().map(|index| &self.planner.resources[*index]);
        let reads_members = |r: &Resource| r.rolling || r.once.is_some() || r.observed_name().is_some();
        let needs_groups = resources.any(|r| r.group.is_some() && reads_members(r));
        let needs = BTreeMap::from([(host.to_owned(), self.probe_needs(indices))]);
        let mut gathered = probe_all(&self.connections.probers(), &needs, &()).await;
        if gathered.failed.contains_key(host) && self.connections.reopen(host).await.is_some() {
            gathered = probe_all(&self.connections.probers(), &needs, &()).await;
        }
        lock(&self.observed).refresh(gathered.ok, &gathered.failed, now());
        if needs_groups {
            self.poll_groups_after(since).await;
        }
        gathered.failed.remove(host).map_or(Ok(()), |unreachable| Err(unreachable.why))
    }

    /// Assesses one resource against the current facts and stores the assessment.
    pub(super) fn reassess(&self, index: usize, host: &str) -> Result<Assessment, String> {
        let assessment = self
            .planner
            .assess(index, host, &lock(&self.observed))
            .map_err(|problems| problems.to_string())?;
        lock(&self.actions).extend(StepAction::from_assessment(&assessment).map(|action| (index, action)));
        lock(&self.assessments).insert(index, assessment.clone());
        Ok(assessment)
    }
}

/// Returns the outcome of a step without an exit status: skipped if a dependency did not succeed,
/// and failed if the batch ended early.
fn never_ran_outcome(steps: &[BatchStep], results: &[StepResult], position: usize) -> Outcome {
    match steps[position].requires.iter().find(|r| results[**r].status != Some(0)) {
        Some(first) => Outcome::Skipped { because: steps[*first].ids.join(", ") },
        None => {
            Outcome::Failed { why: format!("the step did not run: {}", results[position].lines.join("; ")) }
        }
    }
}

/// Describes the remaining differences of an assessment, without revealing secret values.
pub(crate) fn describe_difference(assessment: &Assessment) -> String {
    match &assessment.change {
        Change::Late(why) | Change::Unreadable(why) | Change::Refused(why) => why.clone(),
        Change::Remove => "it still exists".to_owned(),
        change => {
            let row = |field: &FieldChange| {
                let FieldChange { name, from, to } = field;
                if is_sensitive_field(name) {
                    format!("its {name} differs")
                } else {
                    format!("{name} is {:?}, not {:?}", redact_value(name, from), redact_value(name, to))
                }
            };
            change.fields().iter().map(row).collect::<Vec<_>>().join("; ")
        }
    }
}
