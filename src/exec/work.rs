//! The worker, which performs the work that the scheduler selects. It sends batches, collects step
//! results and probes the host again, because a step counts as changed only if the new probe
//! confirms it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use data_encoding::HEXLOWER;

use super::arrange::arranged;
use super::batch::Step;
use super::deed::Deed;
use super::event::{Event, Outcome, Sink};
use super::freshness::Freshness;
use super::journal::{self, Journal, Record};
use super::links::Links;
use super::lock::Lock;
use super::mutex::lock;
use super::receipt::{Receipt, tail};
use super::runner::Lane;
use super::summary::{Summary, now};
use super::task::Work;
use crate::facts::{Needs, View};
use crate::plan::{Assessment, Observed, Planner, Selection};
use crate::resource::Change;
use crate::secrets::Secrets;

/// The state that all concurrent work of a run shares. Resources are identified by their index.
pub(super) struct Worker<'a> {
    pub planner: Planner<'a>,
    pub assessed: Mutex<BTreeMap<usize, Assessment>>,
    /// The action that each resource will perform or has performed.
    pub deeds: Mutex<BTreeMap<usize, Deed>>,
    pub observed: Mutex<Observed>,
    /// The state of the cluster before the run's first change.
    pub began: View,
    pub links: Links,
    pub freshness: Freshness,
    pub group_needs: BTreeMap<String, Needs>,
    pub cluster: String,
    pub inventory: BTreeMap<String, String>,
    pub selection: Selection,
    /// The hosts that have selected changes, or `None` if the whole plan is selected.
    pub touched: Option<BTreeSet<String>>,
    pub run: String,
    pub bundle: Option<PathBuf>,
    pub step_timeout: Duration,
    pub lock: Lock,
    pub journal: Mutex<Journal>,
    pub batches: AtomicU32,
    /// The pairs of host and unit that failed with a change, or whose pending change was rolled
    /// back.
    pub broken: Mutex<BTreeSet<(String, String)>>,
    /// The cluster-wide changes that were rolled back because a member was unhealthy with them.
    pub taken_back: Mutex<BTreeSet<usize>>,
    /// The steps that have been requeued once because they must follow the leader's restart.
    pub sent_back: Mutex<BTreeSet<usize>>,
    /// The duration of each step's script, in milliseconds.
    pub took: Mutex<BTreeMap<usize, u64>>,
    /// Whether the run has been stopped, so that no new work may start.
    pub stopped: AtomicBool,
    pub sink: Arc<dyn Sink>,
}

impl Worker<'_> {
    pub(super) fn view(&self) -> View {
        lock(&self.observed).view.clone()
    }

    pub(super) fn assessment(&self, index: usize) -> Option<Assessment> {
        lock(&self.assessed).get(&index).cloned()
    }

    /// Records a step's outcome in the summary and the journal, and emits its event. The caller
    /// must then call `commit_journal`.
    pub(super) fn ended(&self, index: usize, outcome: &Outcome, summary: &mut Summary) {
        let id = self.planner.resources[index].id.to_string();
        let deed = lock(&self.deeds).get(&index).copied().filter(|_| *outcome == Outcome::Changed);
        let nothing_to_do = self.assessment(index).is_some_and(|a| a.change.is_none());
        match outcome {
            Outcome::Unchanged => return,
            Outcome::Skipped { .. } | Outcome::Deferred { .. } if nothing_to_do => return,
            Outcome::Changed => {
                summary.changed += 1;
                summary.deeds.extend(deed.map(|deed| (id.clone(), deed)));
            }
            Outcome::Failed { why } => summary.failed.push((id.clone(), why.clone())),
            Outcome::Skipped { because } => summary.skip(&self.planner.resources[index], because),
            Outcome::Deferred { because } => summary.deferred.push((id.clone(), because.clone())),
        }
        let outcome_word = journal::word(outcome).to_owned();
        let record = Record::StepEnded { id: id.clone(), outcome: outcome_word, time: now() };
        self.written(lock(&self.journal).note(&record));
        let host = self.assessment(index).map(|a| a.host.to_string()).unwrap_or_default();
        let millis = lock(&self.took).get(&index).copied().unwrap_or_default();
        self.sink.event(Event::StepEnded { host, id, outcome: outcome.clone(), deed, millis });
    }

    pub(super) fn record(&self, record: &Record) {
        self.written(lock(&self.journal).write(record));
    }

    /// Flushes the journal's buffered records to disk.
    pub(super) fn commit(&self) {
        self.written(lock(&self.journal).commit());
    }

    fn written(&self, result: std::io::Result<()>) {
        if let Err(error) = result {
            self.sink.event(Event::Note { text: format!("cannot write the journal: {error}") });
        }
    }

    pub(super) async fn perform(&self, work: &Work) -> Vec<(usize, Outcome)> {
        match work {
            Work::Batch { host, steps } => self.batch(host, steps).await,
            Work::Late { host, steps } => self.late(host, steps).await,
            Work::Form { group, steps } => self.form(*group, steps).await,
            Work::Roll { group, step } => self.roll(*group, *step).await,
            Work::Gate { group, .. } => self.gate(*group).await,
        }
    }

    /// Applies ordinary steps of one host as one script.
    pub(super) async fn batch(&self, host: &str, steps: &[(usize, Vec<usize>)]) -> Vec<(usize, Outcome)> {
        let mut outcomes = self.unjudged(steps);
        outcomes.extend(self.over_budget(host, steps).await);
        let steps: Vec<_> = steps
            .iter()
            .filter(|(index, _)| !outcomes.iter().any(|(other, _)| other == index))
            .cloned()
            .collect();
        if !steps.is_empty() {
            outcomes.extend(self.send_all(host, &steps).await);
        }
        outcomes
    }

    /// Returns the outcomes of the steps that cannot run: those without a usable assessment fail,
    /// and their dependents are skipped.
    fn unjudged(&self, steps: &[(usize, Vec<usize>)]) -> Vec<(usize, Outcome)> {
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
                (None, _) => Outcome::Failed { why: "the step was not assessed before it was scheduled".to_owned() },
                _ => continue,
            };
            out.push((*index, outcome));
        }
        out
    }

    async fn send_all(&self, host: &str, steps: &[(usize, Vec<usize>)]) -> Vec<(usize, Outcome)> {
        let guard = steps.iter().any(|(index, _)| self.planner.resources[*index].confirm);
        let guard = guard.then(|| HEXLOWER.encode(&rand::random::<[u8; 8]>()));
        let (script, positions) = arranged(&self.planner, &lock(&self.assessed), steps, guard.as_deref());
        let armed = Instant::now();
        let receipts = match self.deliver(host, steps, &script).await {
            Ok(receipts) => receipts,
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
            lock(&self.took).insert(*index, receipts[position].millis);
            match receipts[position].status {
                Some(0) => done.push(*index),
                status @ Some(_) => {
                    let why = tail(receipts.get(position), status);
                    outcomes.push((*index, Outcome::Failed { why }));
                }
                None => outcomes.push((*index, never_ran(&script, &receipts, position))),
            }
        }
        if let Some(id) = guard.filter(|_| receipts.iter().any(|receipt| receipt.status.is_some()))
            && let Err(why) = self.confirm(host, &id, armed).await
        {
            let failed = done.drain(..).map(|index| (index, Outcome::Failed { why: why.clone() }));
            outcomes.extend(failed);
        }
        self.broke(host, &outcomes);
        outcomes.extend(self.verify(host, &done).await);
        outcomes
    }

    /// Uploads the bundle files that the steps need, and then runs their script.
    async fn deliver(
        &self,
        host: &str,
        steps: &[(usize, Vec<usize>)],
        script: &[Step],
    ) -> Result<Vec<Receipt>, String> {
        self.bring(host, steps).await?;
        self.send(host, script).await
    }

    /// Records the batch in the journal and runs it as a detached unit on `host`.
    pub(super) async fn send(&self, host: &str, steps: &[Step]) -> Result<Vec<Receipt>, String> {
        let unit = format!("hacluster-{}-{}", self.run, self.batches.fetch_add(1, Relaxed) + 1);
        let ids: Vec<String> = steps.iter().flat_map(|s| s.ids.clone()).collect();
        let record = Record::BatchStarted {
            host: host.to_owned(),
            unit: unit.clone(),
            steps: ids.clone(),
            time: now(),
        };
        lock(&self.journal).write(&record).map_err(|e| format!("cannot write the journal: {e}"))?;
        self.sink.event(Event::BatchStarted { host: host.to_owned(), steps: ids });
        let lane = Lane {
            host,
            links: &self.links,
            run: &self.run,
            fence: self.lock.fences.get(host).copied(),
            known: self.planner.secrets.map(Secrets::mask).unwrap_or_default(),
            proxy: self.inventory.get("network.proxy").and_then(|text| serde_json::from_str(text).ok()),
            step_timeout: self.step_timeout,
        };
        self.freshness.forget(host);
        let receipts = lane.run(&unit, steps, &*self.sink).await;
        self.freshness.change();
        receipts.map_err(|error| error.to_string())
    }
}

/// Returns the outcome of a step without an exit status: skipped if a dependency did not succeed,
/// and failed if the batch ended early.
fn never_ran(steps: &[Step], receipts: &[Receipt], position: usize) -> Outcome {
    match steps[position].requires.iter().find(|r| receipts[**r].status != Some(0)) {
        Some(first) => Outcome::Skipped { because: steps[*first].ids.join(", ") },
        None => Outcome::Failed { why: format!("the step did not run: {}", receipts[position].lines.join("; ")) },
    }
}
