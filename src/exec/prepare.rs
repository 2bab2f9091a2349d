//! The first phase of a run: locks the hosts, collects the results of batches that an earlier run
//! left behind, checks that the plan is current and opens the journal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::error::ApplyError;
use super::event::Event;
use super::gather::{away, probe_all};
use super::journal::{self, Journal, Record};
use super::lock::{self, Lock, who};
use super::receipt::Reader;
use super::run::Apply;
use super::summary::now;
use crate::facts::Running;
use crate::shell::quote;
use crate::transport::{Connection, Prober};

/// The maximum age at which facts are reused without a new probe under the lock, provided that no
/// other run held the lock in between. Changes made outside hacluster can happen at any moment
/// anyway.
const YOUNG: Duration = Duration::from_secs(5);
/// The time limit for reading a batch's output, which is only a few kilobytes.
const OUTPUT_LIMIT: Duration = Duration::from_secs(30);

impl Apply<'_> {
    /// Prepares the run and returns its lock and journal.
    ///
    /// The lock is acquired first, because without it an unfinished journal could belong to a run
    /// that is still active.
    pub(super) async fn begin(&mut self, run: &str) -> Result<(Lock, Journal), ApplyError> {
        let lock = self.lock(run).await?;
        if let Some(cut) = journal::last_cut(&self.state_dir, &self.cluster) {
            self.sink.event(Event::Resumed { step: cut.place(), run: cut.run });
        }
        let mut adopted = Vec::new();
        for (host, running) in &lock.adopted {
            adopted.push(self.adopt(host, running).await);
        }
        if !self.unmoved(&lock) {
            self.plan_again().await?;
        }
        let mut journal = Journal::open(&self.state_dir, &self.cluster, run)?;
        let (run, cluster, text) = (run.to_owned(), self.cluster.clone(), std::mem::take(&mut self.text));
        journal.write(&Record::RunStarted {
            version: journal::VERSION,
            run: run.clone(),
            cluster,
            time: now(),
            text,
        })?;
        for record in &adopted {
            journal.write(record)?;
        }
        let (lock, journal) = self.heal(&run, lock, journal).await?;
        let left_out = self.left_out(&self.plan);
        let total = self.plan.chosen(&left_out).filter(|a| a.change.is_work()).count();
        self.sink.event(Event::RunStarted { run, total });
        Ok((lock, journal))
    }

    /// Locks every reachable host, including unselected hosts, because two runs must not change
    /// different members of one group concurrently. A host that has become unreachable is deferred
    /// to a later run.
    async fn lock(&mut self, run: &str) -> Result<Lock, ApplyError> {
        let answered = |host: &String| self.observed.facts.contains_key(host);
        let hosts = self.connections.iter().filter(|(host, _)| answered(host));
        let hosts: BTreeMap<String, Arc<Connection>> =
            hosts.map(|(host, link)| (host.clone(), Arc::clone(link))).collect();
        let lock = lock::acquire(&hosts, &who("apply", run), &*self.sink).await?;
        self.sink.event(Event::Locked { hosts: lock.fences.keys().cloned().collect() });
        for (host, error) in &lock.lost {
            let away = away(error);
            let (kind, why) = (away.kind, away.why.clone());
            self.sink.event(Event::Unreachable { host: host.clone(), kind, why });
            self.connections.remove(host);
            self.observed.lose(BTreeMap::from([(host.clone(), away)]));
        }
        Ok(lock)
    }

    /// Reads the step results of a batch that an earlier run left running, and returns them as a
    /// journal record.
    async fn adopt(&self, host: &str, running: &Running) -> Record {
        let mut reader = Reader::new(&running.nonce, running.steps.len());
        let script = format!("cat /run/hacluster/{}.out", quote(&running.unit));
        if let Some(link) = self.connections.get(host)
            && let Ok(output) = link.run(&script, OUTPUT_LIMIT, None).await
        {
            output.stdout_text().lines().for_each(|line| drop(reader.line(line)));
        }
        let ended = running.steps.iter().zip(&reader.receipts);
        let steps = ended.flat_map(|(ids, receipt)| ids.iter().map(|id| (id.clone(), receipt.status)));
        let steps: BTreeMap<String, Option<i32>> = steps.collect();
        let well = steps.values().filter(|status| **status == Some(0)).count();
        let text = format!(
            "{host}: the remaining steps of run {} have finished, {well} of {} succeeded",
            running.run,
            steps.len()
        );
        self.sink.event(Event::Note { text });
        Record::Adopted { host: host.to_owned(), run: running.run.clone(), steps, time: now() }
    }

    /// Returns whether the plan can be used without probing again: it is approved automatically,
    /// its facts are recent, and no other run has held the lock since.
    fn unmoved(&self, lock: &Lock) -> bool {
        let seen = |host: &String| self.observed.facts.get(host).map(|facts| facts.identity.fence);
        let next = |(host, fence): (&String, &u64)| seen(host).is_some_and(|seen| seen + 1 == *fence);
        let alone = lock.lost.is_empty() && lock.adopted.is_empty() && lock.fences.iter().all(next);
        self.approved && alone && self.read.elapsed() < YOUNG
    }

    /// Probes the hosts under the lock and replaces the plan. Fails on split brain, outdated
    /// secrets, unmanaged files, or an unapproved difference from the confirmed plan.
    pub(super) async fn plan_again(&mut self) -> Result<(), ApplyError> {
        let probers = self.connections.iter().map(|(h, c)| (h.clone(), Prober::new(Arc::clone(c)))).collect();
        let gathered = probe_all(&probers, &crate::expand::needs(self.planner.resources), &()).await;
        self.observed.lose(gathered.failed);
        self.observed.update(gathered.ok, now());
        let divided = self.observed.view.services.divided();
        if !divided.is_empty() {
            return Err(ApplyError::Divided(divided.join("; ")));
        }
        if let Some(outdated) = self.planner.secrets.and_then(|own| self.observed.outdated(own)) {
            return Err(outdated.into());
        }
        let plan = self.planner.plan(&self.observed)?;
        let moved = self.moved(&plan);
        if let (Some(id), false) = (&moved, self.approved) {
            return Err(ApplyError::Moved(id.clone()));
        }
        if let Some(id) = moved {
            let text =
                format!("the nodes have changed since the plan was shown ({id}): continuing with a new plan");
            self.sink.event(Event::Note { text });
        }
        let left_out = self.left_out(&plan);
        let foreign = plan.in_the_way().filter(|a| !left_out.contains_key(&a.index));
        let foreign: Vec<String> = foreign.map(|a| a.id.to_string()).collect();
        if !foreign.is_empty() {
            return Err(ApplyError::Foreign(foreign.join(", ")));
        }
        self.plan = plan;
        Ok(())
    }
}
