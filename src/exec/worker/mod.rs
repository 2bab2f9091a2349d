//! The worker, which performs the work that the scheduler selects. It sends batches, collects step
//! results and probes the host again, because a step counts as changed only if the new probe
//! confirms it.

pub(crate) mod config_rollback;
pub(crate) mod confirm;
pub(crate) mod crash_loop;
pub(crate) mod disruption_budget;
pub(crate) mod finish;
pub(crate) mod group_steps;
pub(crate) mod health_poll;
pub(crate) mod ledgers;
pub(crate) mod repair;
pub(crate) mod rolling_restart;
pub(crate) mod unit_rollback;
pub(crate) mod upload_bundle;
pub(crate) mod verify;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use data_encoding::HEXLOWER;

use super::batch::BatchStep;
use super::batch::compose::ordered_batch;
use super::batch::runner::BatchRunner;
use super::batch::step_result::{StepResult, failure_message};
use super::connections::RunConnections;
use super::event::{Event, EventSink, Outcome};
use super::freshness::ProbeFreshness;
use super::journal::{self, Journal, JournalRecord};
use super::lock::ClusterLock;
use super::mutex::lock;
use super::schedule::task::Work;
use super::step_action::StepAction;
use super::summary::{RunSummary, now};
use crate::facts::{Needs, View};
use crate::plan::{Assessment, ObservedState, Planner, Selection};
use crate::resource::Change;
use crate::secrets::Secrets;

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
    pub selection: Selection,
    /// The hosts that have selected changes, or `None` if the whole plan is selected.
    pub selected_hosts: Option<BTreeSet<String>>,
    pub run: String,
    pub bundle: Option<PathBuf>,
    pub step_timeout: Duration,
    pub lock: ClusterLock,
    pub journal: Mutex<Journal>,
    pub batch_count: AtomicU32,
    /// The pairs of host and unit that failed with a change, or whose pending change was rolled
    /// back.
    pub failed_units: Mutex<BTreeSet<(String, String)>>,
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
        let host = self.assessment(index).map(|a| a.host.to_string()).unwrap_or_default();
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

    /// Returns the outcomes of the steps that cannot run: those without a usable assessment fail,
    /// and their dependents are skipped.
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
                (None, _) => {
                    Outcome::Failed { why: "the step was not assessed before it was scheduled".to_owned() }
                }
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
            known_secrets: self.planner.secrets.map(Secrets::mask).unwrap_or_default(),
            proxy: self.inventory.get("network.proxy").and_then(|text| serde_json::from_str(text).ok()),
            step_timeout: self.step_timeout,
        };
        self.freshness.invalidate_host(host);
        let results = runner.run(&unit, steps, &*self.sink).await;
        self.freshness.record_change();
        results.map_err(|error| error.to_string())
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
