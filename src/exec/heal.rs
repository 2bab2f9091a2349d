//! Repairs groups before a plan is applied. Members may be down because an earlier run left an
//! unverified change, or because they need a setting from the plan in order to start.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::error::ApplyError;
use super::event::Event;
use super::journal::{Journal, Record};
use super::lock::Lock;
use super::look::{PROOF_SECONDS, pause};
use super::mutex::lock;
use super::run::Apply;
use super::summary::now;
use super::work::Worker;
use crate::expand::Resource;
use crate::facts::View;
use crate::plan::{Assessment, Observed, Plan, Planner};
use crate::resource::Cure;

impl Worker<'_> {
    /// Resolves the unverified changes of earlier runs and applies the changes that unhealthy
    /// members need. This must happen before any step waits for a group.
    async fn heal(&self) {
        self.conclude(None, true).await;
        let mut cures = self.cures();
        if !cures.is_empty() && cures.iter().all(|(_, cure)| cure.may_wait) {
            self.give_time(&cures).await;
            cures = self.cures();
        }
        for (assessment, Cure { script, .. }) in cures {
            if let Err(why) = self.dry_run(&assessment).await {
                self.sink.event(Event::Note { text: why });
            } else if let Err(why) = self.alone(&assessment.host, "cure", &assessment.id, &script).await {
                self.sink.event(Event::Note { text: format!("{}: {why}", assessment.id) });
            } else {
                let text = format!("{}: applied first, because members that are down need it to start", assessment.id);
                self.sink.event(Event::Note { text });
                self.revive(self.planner.resources[assessment.index].group).await;
            }
        }
    }

    fn cures(&self) -> Vec<(Assessment, Cure)> {
        let observed = lock(&self.observed);
        curing(&self.planner, &observed).into_iter().filter(|(a, _)| self.selected(a)).collect()
    }

    /// Gives members time to recover without a repair. After a power failure they take a while to
    /// start, whatever their settings.
    async fn give_time(&self, cures: &[(Assessment, Cure)]) {
        let started = Instant::now();
        let mut look = started;
        for group in cures.iter().filter_map(|(a, _)| self.planner.resources[a.index].group) {
            let well = |view: &View| group.healthy(view) && self.absent(group, None, view).is_none();
            while started.elapsed() < Duration::from_secs(PROOF_SECONDS) && !well(&self.view()) {
                self.sink.event(Event::waiting(group.word(), group.seen(&self.view())));
                pause(look).await;
                look = Instant::now();
                self.look().await;
            }
        }
    }

    fn selected(&self, assessment: &Assessment) -> bool {
        self.selection.refuses(&self.planner.resources[assessment.index], &assessment.host).is_none()
    }
}

/// Returns the changes that must be applied first, because members that are down may need them in
/// order to start.
fn curing(planner: &Planner<'_>, observed: &Observed) -> Vec<(Assessment, Cure)> {
    let resources = planner.resources.iter().enumerate().filter(|(_, r)| r.once.is_some());
    let assessed = resources.filter_map(|(index, r)| {
        let host = planner.host_of(r, observed)?;
        planner.assess(index, &host, observed).ok()
    });
    let cure = |a: Assessment| {
        let cure = a.kind.cure(&a.change, &observed.view)?;
        Some((a, cure))
    };
    assessed.filter_map(cure).collect()
}

impl<'a> Apply<'a> {
    /// Repairs groups before the main loop if that is necessary, and then computes the plan again.
    pub(super) async fn heal(
        &mut self,
        run: &str,
        held: Lock,
        journal: Journal,
    ) -> Result<(Lock, Journal), ApplyError> {
        let left = |r: &Resource| r.kind.unproved(&self.observed.view).is_some();
        if !self.planner.resources.iter().any(left) && curing(&self.planner, &self.observed).is_empty() {
            return Ok((held, journal));
        }
        let worker = self.twin().worker(run.to_owned(), held, journal, &BTreeMap::new());
        worker.heal().await;
        let Worker { lock: held, journal, observed, .. } = worker;
        self.observed = Mutex::into_inner(observed).unwrap_or_else(PoisonError::into_inner);
        let mut journal = Mutex::into_inner(journal).unwrap_or_else(PoisonError::into_inner);
        if let Err(error) = self.plan_again().await {
            journal.write(&Record::RunEnded { time: now() })?;
            return Err(error);
        }
        Ok((held, journal))
    }

    /// Returns a copy of this run with an empty plan. The observations are moved into the copy.
    fn twin(&mut self) -> Apply<'a> {
        Apply {
            planner: self.planner,
            plan: Plan::default(),
            observed: std::mem::take(&mut self.observed),
            read: self.read,
            connections: self.connections.clone(),
            cluster: self.cluster.clone(),
            text: String::new(),
            inventory: self.inventory.clone(),
            step_timeout: self.step_timeout,
            run_timeout: self.run_timeout,
            state_dir: self.state_dir.clone(),
            bundle: self.bundle.clone(),
            approved: self.approved,
            fail_fast: self.fail_fast,
            selection: self.selection.clone(),
            parallelism: self.parallelism.clone(),
            sink: std::sync::Arc::clone(&self.sink),
        }
    }
}
