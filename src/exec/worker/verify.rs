//! Verifies applied steps by probing and assessing their resources again.

use std::collections::BTreeMap;
use std::time::Instant;

use super::Worker;
use crate::exec::event::Outcome;
use crate::exec::gather::probe_all;
use crate::exec::mutex::lock;
use crate::exec::step_action::StepAction;
use crate::exec::summary::now;
use crate::facts::Needs;
use crate::plan::Assessment;
use crate::redact::redact_value;
use crate::resource::{Change, FieldChange, is_sensitive_field};

impl Worker<'_> {
    /// Probes the applied resources again and returns `Changed` for each that no longer differs, or
    /// `Failed` otherwise.
    pub(crate) async fn verify(&self, host: &str, indices: &[usize]) -> Vec<(usize, Outcome)> {
        let mut outcomes = Vec::new();
        // A new member has no data until its unit starts, so the gate verifies it instead.
        let (verifiable, later): (Vec<usize>, Vec<usize>) = indices.iter().partition(|index| {
            self.assessment(**index).is_none_or(|a| a.change.new_value("start") != Some("first"))
        });
        outcomes.extend(later.into_iter().map(|index| (index, Outcome::Changed)));
        if verifiable.is_empty() {
            return outcomes;
        }
        let (began, all_resources) = (Instant::now(), self.resources_for_final_probe(host, &verifiable));
        if let Err(why) = self.reprobe(host, all_resources.as_ref().unwrap_or(&verifiable)).await {
            let why = format!("applied, but the result could not be verified: {why}");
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
                            "applied, but the resource still differs: {}",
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

    /// Returns all resources of `host` if probing them now can replace the final probe of the run.
    /// That requires that no work other than `done` remains on the host, and that no other host can
    /// affect its facts.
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
            self.planner.resources[*index].kind.manage().add_needs(&mut needs);
        }
        needs
    }

    /// Probes the facts that `indices` need on `host`, and polls the groups if one of the resources
    /// depends on group state. Fails if `host` is unreachable.
    pub(crate) async fn reprobe(&self, host: &str, indices: &[usize]) -> Result<(), String> {
        self.reprobe_after(host, indices, Instant::now()).await
    }

    /// Like `reprobe`, but reuses a poll of the groups that began after `since`.
    pub(crate) async fn reprobe_after(
        &self,
        host: &str,
        indices: &[usize],
        since: Instant,
    ) -> Result<(), String> {
        let mut resources = indices.iter().map(|index| &self.planner.resources[*index]);
        let needs_groups = resources.any(|r| r.group.is_some() && (r.rolling || r.once.is_some()));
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
    pub(crate) fn reassess(&self, index: usize, host: &str) -> Result<Assessment, String> {
        let assessment = self
            .planner
            .assess(index, host, &lock(&self.observed))
            .map_err(|problems| problems.to_string())?;
        lock(&self.actions).extend(StepAction::from_assessment(&assessment).map(|action| (index, action)));
        lock(&self.assessments).insert(index, assessment.clone());
        Ok(assessment)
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
