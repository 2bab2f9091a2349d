//! Repairs groups before a plan is applied. Members may be down because an earlier run left an
//! unverified change, or because they need a setting from the plan in order to start.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::Worker;
use super::health_poll::{VERIFY_SECONDS, pause_after_poll};
use crate::exec::error::ApplyError;
use crate::exec::event::Event;
use crate::exec::journal::{Journal, JournalRecord};
use crate::exec::lock::ClusterLock;
use crate::exec::mutex::lock;
use crate::exec::run::Apply;
use crate::exec::summary::now;
use crate::expand::Resource;
use crate::facts::View;
use crate::plan::{Assessment, ObservedState, Plan, Planner};
use crate::resource::Repair;

impl Worker<'_> {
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
            inventory: self.inventory.clone(),
            step_timeout: self.step_timeout,
            run_timeout: self.run_timeout,
            state_dir: self.state_dir.clone(),
            bundle: self.bundle.clone(),
            auto_approve: self.auto_approve,
            fail_fast: self.fail_fast,
            selection: self.selection.clone(),
            parallelism: self.parallelism.clone(),
            sink: std::sync::Arc::clone(&self.sink),
        }
    }
}
