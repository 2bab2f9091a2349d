//! The entry point of a run: `Apply` turns a plan into a schedule and a worker, and runs them to
//! completion.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::connections::RunConnections;
use super::delivery::Delivery;
use super::error::ApplyError;
use super::event::{Event, EventSink};
use super::freshness::ProbeFreshness;
use super::gather::millis;
use super::journal::Journal;
use super::lock::{self, new_run_id};
use super::majority::no_majority_reason;
use super::provenance::Provenance;
use super::run_loop::{StopSignals, listen_for_stop_signals, run_schedule, wait_for_signals};
use super::schedule::Schedule;
use super::schedule::task::{Parallelism, Task};
use super::step_action::StepAction;
use super::summary::RunSummary;
use super::worker::Worker;
use super::worker::health_poll::group_needs;
use crate::plan::disruption::{is_disruptive_change, is_serial_change};
use crate::plan::ledger::StoreRecord;
use crate::plan::{Assessment, ExcludedChanges, ObservedState, Plan, Planner, Selection};
use crate::playbook::resource::{Change, Kind};
use crate::transport::Connection;

/// A confirmed plan, with the connections and options that are needed to apply it.
pub struct Apply<'a> {
    pub planner: Planner<'a>,
    pub plan: Plan,
    pub observed: ObservedState,
    /// The time at which the hosts were probed for the plan.
    pub observed_at: Instant,
    pub connections: BTreeMap<String, Arc<Connection>>,
    pub cluster: String,
    /// The text of the inventory, which is stored in the journal so that it can be recovered.
    pub inventory_text: String,
    /// The command that the history lists for this run, if that command is not `apply`.
    pub command: Option<String>,
    pub provenance: Provenance,
    /// The flattened inventory values, which are stored in the ledgers.
    pub inventory: BTreeMap<String, String>,
    /// The paths of each host's data stores, which are stored in its ledger.
    pub stores: BTreeMap<String, BTreeSet<StoreRecord>>,
    /// The time limit for one step.
    pub step_timeout: Duration,
    /// The time limit for the whole run.
    pub run_timeout: Duration,
    /// The directory that contains the journal.
    pub state_dir: PathBuf,
    /// The bundle directory. It holds pinned files, named by their SHA-256, that are uploaded so
    /// that hosts do not have to download them.
    pub bundle: Option<PathBuf>,
    pub delivery: Option<Arc<dyn Delivery>>,
    /// Whether to continue with a new plan if the hosts changed before the lock was acquired.
    pub auto_approve: bool,
    /// Whether to start no new work on any host after the first failure.
    pub fail_fast: bool,
    /// The resources to apply. The rest of the plan is deferred.
    pub selection: Selection,
    pub parallelism: Parallelism,
    pub sink: Arc<dyn EventSink>,
}

impl std::fmt::Debug for Apply<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Apply").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}

/// Runs the final phase of a run. A second Ctrl-C, counted over the whole run, aborts it.
async fn finish_run(
    worker: Worker<'_>,
    summary: &mut RunSummary,
    stops: &mut StopSignals,
) -> Result<(), ApplyError> {
    let signals_to_abort = if summary.interrupted { 1 } else { 2 };
    let result = tokio::select! {
        result = worker.finish(summary) => Some(result),
        () = wait_for_signals(stops, signals_to_abort) => None,
    };
    summary.aborted = result.is_none();
    summary.interrupted |= summary.aborted;
    result.unwrap_or(Ok(()))
}

fn run_ended_event(summary: &RunSummary) -> Event {
    Event::RunEnded {
        changed: summary.changed,
        failed: summary.failed.len(),
        skipped: summary.skipped.len(),
        deferred: summary.deferred.len(),
        millis: summary.millis,
    }
}

impl<'a> Apply<'a> {
    /// Applies the plan.
    ///
    /// After the first Ctrl-C, no new work starts and running work is awaited. After the second,
    /// the run returns at once and running batches continue on their hosts.
    pub async fn run(self) -> Result<RunSummary, ApplyError> {
        self.run_until(listen_for_stop_signals()).await
    }

    pub(super) async fn run_until(mut self, mut stops: StopSignals) -> Result<RunSummary, ApplyError> {
        let started = Instant::now();
        let run = new_run_id();
        let sink = Arc::clone(&self.sink);
        // Each phase is a future of several kilobytes. Boxing keeps the caller's future small.
        let prepared = tokio::select! {
            prepared = Box::pin(self.prepare(&run)) => Some(prepared?),
            () = wait_for_signals(&mut stops, 1) => None,
        };
        let Some((lock, journal)) = prepared else {
            return Ok(RunSummary { run, interrupted: true, ..RunSummary::default() });
        };
        let left_out = self.unselected_changes(&self.plan);
        let unselected = left_out.keys().copied().collect();
        let (deferred, tasks, limit) =
            (self.deferred_resources(left_out, &lock), self.tasks(), self.run_timeout);
        let fail_fast = self.fail_fast;
        let is_selected = |host: &String| self.selection.affects_host(host, self.planner.resources);
        let unreachable = self.observed.unreachable.keys().any(is_selected);
        let mut summary = RunSummary { run: run.clone(), unreachable, ..RunSummary::default() };
        let unreachable_causes: BTreeSet<String> = self.plan.deferred.values().cloned().collect();
        let parallelism = self.take_parallelism();
        let worker = self.into_worker(run, lock, journal, &deferred);
        let mut schedule = Schedule::new(worker.planner.graph, worker.planner.resources, tasks, &deferred)
            .with_unselected(unselected, &worker.initial_view)
            .with_parallelism(parallelism)
            .fail_fast(fail_fast);
        worker.claim_resources(&deferred).await;
        let has_drained =
            Box::pin(run_schedule(&worker, &mut schedule, &mut summary, limit, &mut stops)).await;
        summary.aborted = !has_drained;
        // A selected change can depend on an unreachable host that is not selected.
        summary.unreachable |= summary.deferred.iter().any(|(_, cause)| unreachable_causes.contains(cause));
        let id_of = |index: usize| worker.planner.resources[index].id.to_string();
        summary.deferred.extend(deferred.into_iter().map(|(index, because)| (id_of(index), because)));
        if has_drained {
            Box::pin(finish_run(worker, &mut summary, &mut stops)).await?;
        }
        summary.millis = millis(started.elapsed());
        sink.event(run_ended_event(&summary));
        Ok(summary)
    }

    /// Takes the parallelism limits out of the run and restricts each package update to one host at
    /// a time, because an update loads the disks of live servers and may be faulty.
    pub(super) fn take_parallelism(&mut self) -> Parallelism {
        let mut parallelism = std::mem::take(&mut self.parallelism);
        let is_update =
            |a: &&Assessment| matches!((&a.kind, &a.change), (Kind::Package(_), Change::Update(_)));
        for update in self.plan.changes().filter(is_update) {
            let limit = self.planner.resources[update.index].limit.clone();
            parallelism.named.extend(limit.map(|limit| (limit.to_string(), 1)));
        }
        parallelism
    }

    pub(super) fn tasks(&self) -> BTreeMap<usize, Task> {
        let task = |a: &Assessment| {
            let step = &self.planner.resources[a.index];
            let task = Task {
                host: a.host.to_string(),
                has_change: a.change.needs_work(),
                is_unknown: a.change.blocked_reason().is_some(),
                is_serial: is_serial_change(step, a),
                starts_unit: matches!(a.kind, Kind::Unit(_)) && a.change.new_value("state") == Some("active"),
                interrupts_service: a.kind.manage().is_disrupted_by(&a.change),
                disrupts_host: is_disruptive_change(step, a),
            };
            (a.index, task)
        };
        self.plan.assessments.iter().map(task).collect()
    }

    /// Returns the id of a selected resource whose change is different in `newer`. Unselected
    /// resources are ignored.
    pub(super) fn first_plan_difference(&self, newer: &Plan) -> Option<String> {
        if self.selection.is_everything() {
            return self.plan.first_differing_change(newer);
        }
        let view = &self.observed.view;
        let selected_part =
            |plan: &Plan| self.planner.filter_plan(plan, &self.unselected_changes(plan), view);
        selected_part(&self.plan).first_differing_change(&selected_part(newer))
    }

    pub(super) fn unselected_changes(&self, plan: &Plan) -> ExcludedChanges {
        self.planner.excluded_changes(&self.selection, plan, &self.observed.view)
    }

    /// Returns the resources that this run defers, each with the reason. A resource is deferred if
    /// it is not selected or its host is unreachable. All group resources are deferred if the
    /// locked hosts are not a majority.
    fn deferred_resources(
        &self,
        left_out: ExcludedChanges,
        lock: &lock::ClusterLock,
    ) -> BTreeMap<usize, String> {
        let mut deferred = left_out;
        let no_majority = no_majority_reason(self.planner.resources, |host| lock.fences.contains_key(host));
        for (index, resource) in self.planner.resources.iter().enumerate() {
            let no_majority = no_majority.as_ref().filter(|_| resource.group.is_some());
            if let Some(why) = self.plan.deferred.get(&*resource.id).or(no_majority) {
                deferred.insert(index, why.clone());
            }
        }
        deferred
    }

    pub(super) fn into_worker(
        self,
        run: String,
        lock: lock::ClusterLock,
        journal: Journal,
        deferred: &BTreeMap<usize, String>,
    ) -> Worker<'a> {
        let initial_view = self.observed.view.clone();
        // In a partial run, only hosts with selected changes have their ledger written.
        let selected = self.plan.changes().filter(|a| !deferred.contains_key(&a.index));
        let selected_hosts =
            (!self.selection.is_everything()).then(|| selected.map(|a| a.host.to_string()).collect());
        let actions = self
            .plan
            .assessments
            .iter()
            .filter_map(|a| Some((a.index, StepAction::from_assessment(a)?)))
            .collect();
        Worker {
            planner: self.planner,
            actions: Mutex::new(actions),
            assessments: Mutex::new(self.plan.assessments.into_iter().map(|a| (a.index, a)).collect()),
            observed: Mutex::new(self.observed),
            initial_view,
            connections: RunConnections::new(self.connections),
            freshness: ProbeFreshness::default(),
            group_needs: group_needs(self.planner.resources),
            cluster: self.cluster,
            inventory: self.inventory,
            stores: self.stores,
            applied: self.provenance.applied_commit(),
            selection: self.selection,
            selected_hosts,
            run,
            bundle: self.bundle,
            delivery: self.delivery,
            step_timeout: self.step_timeout,
            lock,
            journal: Mutex::new(journal),
            batch_count: AtomicU32::default(),
            failed_units: Mutex::default(),
            verifying: Mutex::default(),
            rolled_back: Mutex::default(),
            requeued: Mutex::default(),
            step_millis: Mutex::default(),
            is_stopped: AtomicBool::default(),
            sink: self.sink,
        }
    }
}
