//! Rollback after a change made a unit unhealthy.
//!
//! The failing host restores its previous files by itself. This module restores them on the hosts
//! where the same unit has not been restarted yet, and corrects the run's summary.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;

use super::Worker;
use crate::exec::batch::BatchStep;
use crate::exec::event::{Event, Outcome};
use crate::exec::journal::JournalRecord;
use crate::exec::mutex::lock;
use crate::exec::summary::{RunSummary, now};
use crate::expand::Resource;
use crate::resource::{Kind, Script};
use crate::shell::quote;

impl Worker<'_> {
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

    /// Rolls back the changes that await a restart on other hosts, for each rolling or serial unit
    /// that failed. Otherwise those hosts would load the faulty change at their next boot.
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
        for (unit, result) in units.iter().zip(results).filter(|(_, receipt)| !receipt.lines.is_empty()) {
            lock(&self.failed_units).insert((host.to_owned(), unit.clone()));
            let text =
                format!("{host}: rollback before {unit} loaded the change: {}", result.lines.join("; "));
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
}
