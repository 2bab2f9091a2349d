//! The entry point of a run: `Apply` turns a plan into a schedule and a worker, and runs them to
//! completion.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::deed::Deed;
use super::error::ApplyError;
use super::event::{Event, Sink};
use super::freshness::Freshness;
use super::gather::millis;
use super::journal::Journal;
use super::links::Links;
use super::lock::{self, run_id};
use super::look::group_needs;
use super::majority::outvoted;
use super::run_loop::{Stops, drive, interrupts, presses};
use super::schedule::Schedule;
use super::serial::{disrupts, serial};
use super::summary::Summary;
use super::task::{Parallelism, Task};
use super::work::Worker;
use crate::plan::{Assessment, LeftOut, Observed, Plan, Planner, Selection};
use crate::resource::{Change, Kind};
use crate::transport::Connection;

/// A confirmed plan, with the connections and options that are needed to apply it.
pub struct Apply<'a> {
    pub planner: Planner<'a>,
    pub plan: Plan,
    pub observed: Observed,
    /// The time at which the hosts were probed for the plan.
    pub read: Instant,
    pub connections: BTreeMap<String, Arc<Connection>>,
    pub cluster: String,
    /// The text of the inventory, which is stored in the journal so that it can be recovered.
    pub text: String,
    /// The flattened inventory values, which are stored in the ledgers.
    pub inventory: BTreeMap<String, String>,
    /// The time limit for one step.
    pub step_timeout: Duration,
    /// The time limit for the whole run.
    pub run_timeout: Duration,
    /// The directory that contains the journal.
    pub state_dir: PathBuf,
    /// The bundle directory. It holds pinned files, named by their SHA-256, that are uploaded so
    /// that hosts do not have to download them.
    pub bundle: Option<PathBuf>,
    /// Whether to continue with a new plan if the hosts changed before the lock was acquired.
    pub approved: bool,
    /// Whether to start no new work on any host after the first failure.
    pub fail_fast: bool,
    /// The resources to apply. The rest of the plan is deferred.
    pub selection: Selection,
    pub parallelism: Parallelism,
    pub sink: Arc<dyn Sink>,
}

impl std::fmt::Debug for Apply<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Apply").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}

/// Runs the final phase of a run. A second Ctrl-C, counted over the whole run, aborts it.
async fn last_look(worker: Worker<'_>, summary: &mut Summary, stops: &mut Stops) -> Result<(), ApplyError> {
    let more = if summary.interrupted { 1 } else { 2 };
    let ended = tokio::select! {
        ended = worker.finish(summary) => Some(ended),
        () = presses(stops, more) => None,
    };
    summary.aborted = ended.is_none();
    summary.interrupted |= summary.aborted;
    ended.unwrap_or(Ok(()))
}

fn ended(summary: &Summary) -> Event {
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
    pub async fn run(self) -> Result<Summary, ApplyError> {
        self.run_until(interrupts()).await
    }

    pub(super) async fn run_until(mut self, mut stops: Stops) -> Result<Summary, ApplyError> {
        let started = Instant::now();
        let run = run_id();
        let sink = Arc::clone(&self.sink);
        // Each phase is a future of several kilobytes. Boxing keeps the caller's future small.
        let begun = tokio::select! {
            begun = Box::pin(self.begin(&run)) => Some(begun?),
            () = presses(&mut stops, 1) => None,
        };
        let Some((lock, journal)) = begun else {
            return Ok(Summary { run, interrupted: true, ..Summary::default() });
        };
        let left_out = self.left_out(&self.plan);
        let unselected = left_out.keys().copied().collect();
        let (deferred, tasks, limit) = (self.deferred(left_out, &lock), self.tasks(), self.run_timeout);
        let fail_fast = self.fail_fast;
        let asked = |host: &String| self.selection.concerns(host, self.planner.resources);
        let unreachable = self.observed.unreachable.keys().any(asked);
        let mut summary = Summary { run: run.clone(), unreachable, ..Summary::default() };
        let parallelism = self.paced();
        let worker = self.worker(run, lock, journal, &deferred);
        let mut schedule = Schedule::new(worker.planner.graph, worker.planner.resources, tasks, &deferred)
            .leaving_out(unselected, &worker.began)
            .within(parallelism)
            .fail_fast(fail_fast);
        worker.claim(&deferred).await;
        let waited = Box::pin(drive(&worker, &mut schedule, &mut summary, limit, &mut stops)).await;
        summary.aborted = !waited;
        for (index, because) in deferred {
            summary.deferred.push((worker.planner.resources[index].id.to_string(), because));
        }
        if waited {
            Box::pin(last_look(worker, &mut summary, &mut stops)).await?;
        }
        summary.millis = millis(started.elapsed());
        sink.event(ended(&summary));
        Ok(summary)
    }

    /// Takes the parallelism limits and lowers the named limit of each package update to one host,
    /// because an update loads the disks of live servers and may be faulty.
    pub(super) fn paced(&mut self) -> Parallelism {
        let mut parallelism = std::mem::take(&mut self.parallelism);
        let update = |a: &&Assessment| matches!((&a.kind, &a.change), (Kind::Package(_), Change::Update(_)));
        for update in self.plan.changes().filter(update) {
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
                changes: a.change.is_work(),
                unknown: a.change.held().is_some(),
                serial: serial(step, a),
                starts: matches!(a.kind, Kind::Unit(_)) && a.change.to("state") == Some("active"),
                disturbs: a.kind.manage().disturbs(&a.change),
                disrupts: disrupts(step, a),
            };
            (a.index, task)
        };
        self.plan.assessments.iter().map(task).collect()
    }

    /// Returns the id of a selected resource whose change is different in `newer`. Unselected
    /// resources are ignored.
    pub(super) fn moved(&self, newer: &Plan) -> Option<String> {
        if self.selection.is_whole() {
            return self.plan.moved(newer);
        }
        let view = &self.observed.view;
        let chosen = |plan: &Plan| self.planner.without(plan, &self.left_out(plan), view);
        chosen(&self.plan).moved(&chosen(newer))
    }

    pub(super) fn left_out(&self, plan: &Plan) -> LeftOut {
        self.planner.left_out(&self.selection, plan, &self.observed.view)
    }

    /// Returns the resources that this run defers, each with the reason: those that are unselected
    /// or on an unreachable host, and all group resources if the locked hosts are not a majority.
    fn deferred(&self, left_out: LeftOut, lock: &lock::Lock) -> BTreeMap<usize, String> {
        let mut deferred = left_out;
        let outvoted = outvoted(self.planner.resources, |host| lock.fences.contains_key(host));
        for (index, resource) in self.planner.resources.iter().enumerate() {
            let outvoted = outvoted.as_ref().filter(|_| resource.group.is_some());
            if let Some(why) = self.plan.deferred.get(&*resource.id).or(outvoted) {
                deferred.insert(index, why.clone());
            }
        }
        deferred
    }

    pub(super) fn worker(
        self,
        run: String,
        lock: lock::Lock,
        journal: Journal,
        deferred: &BTreeMap<usize, String>,
    ) -> Worker<'a> {
        let group_needs = group_needs(self.planner.resources);
        let began = self.observed.view.clone();
        // In a partial run, only hosts with selected changes have their ledger written.
        let chosen = self.plan.changes().filter(|a| !deferred.contains_key(&a.index));
        let touched = (!self.selection.is_whole()).then(|| chosen.map(|a| a.host.to_string()).collect());
        let deeds = self.plan.assessments.iter().filter_map(|a| Some((a.index, Deed::of(a)?))).collect();
        Worker {
            planner: self.planner,
            deeds: Mutex::new(deeds),
            assessed: Mutex::new(self.plan.assessments.into_iter().map(|a| (a.index, a)).collect()),
            observed: Mutex::new(self.observed),
            began,
            links: Links::new(self.connections),
            freshness: Freshness::default(),
            group_needs,
            cluster: self.cluster,
            inventory: self.inventory,
            selection: self.selection,
            touched,
            run,
            bundle: self.bundle,
            step_timeout: self.step_timeout,
            lock,
            journal: Mutex::new(journal),
            batches: AtomicU32::default(),
            broken: Mutex::default(),
            taken_back: Mutex::default(),
            sent_back: Mutex::default(),
            took: Mutex::default(),
            stopped: AtomicBool::default(),
            sink: self.sink,
        }
    }
}
