//! The first phase of a run: locks the hosts, collects the results of batches that an earlier run
//! left behind, checks that the plan is current and opens the journal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::batch::step_result::BatchOutputParser;
use super::error::ApplyError;
use super::event::Event;
use super::gather::{classify_unreachable, probe_all};
use super::journal::{self, Journal, JournalRecord};
use super::lock::{self, ClusterLock, describe_holder};
use super::run::Apply;
use super::summary::now;
use crate::base::shell::quote;
use crate::facts::RunningBatch;
use crate::transport::{Connection, Prober};

/// The maximum age at which the plan's facts are reused after locking, provided that no other run
/// held the lock in between. A new probe would gain little, because changes made outside hacluster
/// can happen at any moment.
const MAX_FACTS_AGE: Duration = Duration::from_secs(5);
/// The time limit for reading a batch's output, which is only a few kilobytes.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(30);

impl Apply<'_> {
    /// Prepares the run and returns its lock and journal.
    ///
    /// The lock is acquired first, because without it an unfinished journal could belong to a run
    /// that is still active.
    pub(super) async fn prepare(&mut self, run: &str) -> Result<(ClusterLock, Journal), ApplyError> {
        let lock = self.lock_hosts(run).await?;
        if let Some(interrupted) = journal::last_interrupted_run(&self.state_dir, &self.cluster) {
            self.sink.event(Event::Resumed { step: interrupted.describe_position(), run: interrupted.run });
        }
        let mut adopted = Vec::new();
        for (host, running) in &lock.adopted {
            adopted.push(self.adopt_batch(host, running).await);
        }
        if !self.can_reuse_plan(&lock) {
            self.replan().await?;
        }
        let mut journal = Journal::open(&self.state_dir, &self.cluster, run)?;
        let (run, cluster, text) =
            (run.to_owned(), self.cluster.clone(), std::mem::take(&mut self.inventory_text));
        journal.write(&JournalRecord::RunStarted {
            version: journal::VERSION,
            run: run.clone(),
            cluster,
            time: now(),
            text,
            command: self.command.take(),
            provenance: self.provenance.clone(),
        })?;
        for record in &adopted {
            journal.write(record)?;
        }
        let (lock, journal) = self.repair_and_replan(&run, lock, journal).await?;
        let unselected = self.unselected_changes(&self.plan);
        let total = self.plan.selected_changes(&unselected).filter(|a| a.change.needs_work()).count();
        self.sink.event(Event::RunStarted { run, total });
        Ok((lock, journal))
    }

    /// Locks every reachable host, including unselected hosts, because two runs must not change
    /// different members of one group concurrently. A host that has become unreachable is deferred
    /// to a later run.
    async fn lock_hosts(&mut self, run: &str) -> Result<ClusterLock, ApplyError> {
        let is_reachable = |host: &String| self.observed.facts.contains_key(host);
        let hosts = self.connections.iter().filter(|(host, _)| is_reachable(host));
        let hosts: BTreeMap<String, Arc<Connection>> =
            hosts.map(|(host, link)| (host.clone(), Arc::clone(link))).collect();
        // The first word mutes alerts, so it is the same for every apply.
        let command =
            self.command.as_ref().map_or_else(|| "apply".to_owned(), |parent| format!("apply ({parent})"));
        let lock = lock::acquire(&hosts, &describe_holder(&command, run), &*self.sink).await?;
        self.sink.event(Event::Locked { hosts: lock.fences.keys().cloned().collect() });
        for (host, error) in &lock.unreachable {
            let unreachable = classify_unreachable(error);
            let (kind, why) = (unreachable.kind, unreachable.why.clone());
            self.sink.event(Event::Unreachable { host: host.clone(), kind, why });
            self.connections.remove(host);
            self.observed.mark_unreachable(BTreeMap::from([(host.clone(), unreachable)]));
        }
        Ok(lock)
    }

    /// Reads the step results of a batch that an earlier run left running, and returns them as a
    /// journal record.
    async fn adopt_batch(&self, host: &str, running: &RunningBatch) -> JournalRecord {
        let mut parser = BatchOutputParser::new(&running.nonce, running.steps.len());
        let script = format!("cat /run/hacluster/{}.out", quote(&running.unit));
        if let Some(link) = self.connections.get(host)
            && let Ok(output) = link.run(&script, OUTPUT_TIMEOUT, None).await
        {
            output.stdout_text().lines().for_each(|line| drop(parser.parse_line(line)));
        }
        let ended = running.steps.iter().zip(&parser.results);
        let steps = ended.flat_map(|(ids, result)| ids.iter().map(|id| (id.clone(), result.status)));
        let steps: BTreeMap<String, Option<i32>> = steps.collect();
        let succeeded = steps.values().filter(|status| **status == Some(0)).count();
        let text = format!(
            "{host}: the remaining steps of run {} have finished, {succeeded} of {} succeeded",
            running.run,
            steps.len()
        );
        self.sink.event(Event::Note { text });
        JournalRecord::Adopted { host: host.to_owned(), run: running.run.clone(), steps, time: now() }
    }

    /// Returns whether the plan can be used without probing again: it is approved automatically,
    /// its facts are recent, and no other run has held the lock since.
    fn can_reuse_plan(&self, lock: &ClusterLock) -> bool {
        let probed_fence = |host: &String| self.observed.facts.get(host).map(|facts| facts.identity.fence);
        let is_next_fence =
            |(host, fence): (&String, &u64)| probed_fence(host).is_some_and(|seen| seen + 1 == *fence);
        let is_undisturbed =
            lock.unreachable.is_empty() && lock.adopted.is_empty() && lock.fences.iter().all(is_next_fence);
        self.auto_approve && is_undisturbed && self.observed_at.elapsed() < MAX_FACTS_AGE
    }

    /// Probes the hosts under the lock and replaces the plan. Fails on split brain, outdated
    /// secrets, unmanaged files, or an unapproved difference from the confirmed plan.
    pub(super) async fn replan(&mut self) -> Result<(), ApplyError> {
        let probers = self.connections.iter().map(|(h, c)| (h.clone(), Prober::new(Arc::clone(c)))).collect();
        let gathered =
            probe_all(&probers, &crate::playbook::expand::needs(self.planner.resources), &()).await;
        self.observed.mark_unreachable(gathered.failed);
        self.observed.update(gathered.ok, now());
        let split_brain = self.observed.view.services.split_brain_messages();
        if !split_brain.is_empty() {
            return Err(ApplyError::SplitBrain(split_brain.join("; ")));
        }
        if let Some(outdated) = self.planner.secrets.and_then(|own| self.observed.find_outdated_secrets(own))
        {
            return Err(outdated.into());
        }
        let plan = self.planner.plan(&self.observed)?;
        let difference = self.first_plan_difference(&plan);
        if let (Some(id), false) = (&difference, self.auto_approve) {
            return Err(ApplyError::StalePlan(id.clone()));
        }
        if let Some(id) = difference {
            let text =
                format!("the nodes have changed since the plan was shown ({id}): continuing with a new plan");
            self.sink.event(Event::Note { text });
        }
        let unselected = self.unselected_changes(&plan);
        let unmanaged = plan.foreign_conflicts().filter(|a| !unselected.contains_key(&a.index));
        let unmanaged: Vec<String> = unmanaged.map(|a| a.id.to_string()).collect();
        if !unmanaged.is_empty() {
            return Err(ApplyError::UnmanagedFiles(unmanaged.join(", ")));
        }
        self.plan = plan;
        Ok(())
    }
}
