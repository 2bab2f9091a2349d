//! Verifies applied steps by probing and assessing their resources again.

use std::collections::BTreeMap;
use std::time::Instant;

use super::deed::Deed;
use super::event::Outcome;
use super::gather::probe_all;
use super::mutex::lock;
use super::summary::now;
use super::work::Worker;
use crate::facts::Needs;
use crate::plan::Assessment;
use crate::resource::{Change, Field, sealed};
use crate::veil::value;

impl Worker<'_> {
    /// Probes the applied resources again and returns `Changed` for each that no longer differs, or
    /// `Failed` otherwise.
    pub(super) async fn verify(&self, host: &str, indices: &[usize]) -> Vec<(usize, Outcome)> {
        let mut outcomes = Vec::new();
        // A new member has no data until its unit starts, so the gate verifies it instead.
        let (now, later): (Vec<usize>, Vec<usize>) = indices.iter().partition(|index| {
            self.assessment(**index).is_none_or(|a| a.change.to("start") != Some("first"))
        });
        outcomes.extend(later.into_iter().map(|index| (index, Outcome::Changed)));
        if now.is_empty() {
            return outcomes;
        }
        let (began, whole) = (Instant::now(), self.all_after(host, &now));
        if let Err(why) = self.reread(host, whole.as_ref().unwrap_or(&now)).await {
            let why = format!("applied, but the result could not be verified: {why}");
            outcomes.extend(now.into_iter().map(|index| (index, Outcome::Failed { why: why.clone() })));
            return outcomes;
        }
        if whole.is_some() {
            self.freshness.saw_whole(host, began);
        }
        for index in now {
            let outcome = match self.judge(index, host) {
                Ok(assessment) if assessment.change.is_none() => Outcome::Changed,
                Ok(assessment) => Outcome::Failed {
                    why: self.put_back(index, host).unwrap_or_else(|| {
                        format!("applied, but the resource still differs: {}", differs(&assessment))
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
    fn all_after(&self, host: &str, done: &[usize]) -> Option<Vec<usize>> {
        let open = |a: &Assessment| a.host == host && a.change.is_work() && !done.contains(&a.index);
        if lock(&self.assessed).values().any(open) {
            return None;
        }
        let resources = self.planner.resources;
        let here = |index: &usize| resources[*index].hosts.iter().any(|other| other == host);
        let all: Vec<usize> = (0..resources.len()).filter(here).collect();
        self.needs(&all).is_local().then_some(all)
    }

    fn needs(&self, indices: &[usize]) -> Needs {
        let mut needs = Needs::default();
        for index in indices {
            self.planner.resources[*index].kind.manage().needs(&mut needs);
        }
        needs
    }

    /// Probes the facts that `indices` need on `host`, and polls the groups if one of the resources
    /// depends on group state. Fails if `host` is unreachable.
    pub(super) async fn reread(&self, host: &str, indices: &[usize]) -> Result<(), String> {
        self.reread_after(host, indices, Instant::now()).await
    }

    /// Like `reprobe`, but reuses a poll of the groups that began after `since`.
    pub(super) async fn reread_after(
        &self,
        host: &str,
        indices: &[usize],
        then: Instant,
    ) -> Result<(), String> {
        let mut resources = indices.iter().map(|index| &self.planner.resources[*index]);
        let group = resources.any(|r| r.group.is_some() && (r.rolling || r.once.is_some()));
        let needs = BTreeMap::from([(host.to_owned(), self.needs(indices))]);
        let mut gathered = probe_all(&self.links.probers(), &needs, &()).await;
        if gathered.failed.contains_key(host) && self.links.reopen(host).await.is_some() {
            gathered = probe_all(&self.links.probers(), &needs, &()).await;
        }
        lock(&self.observed).renew(gathered.ok, &gathered.failed, now());
        if group {
            self.look_after(then).await;
        }
        gathered.failed.remove(host).map_or(Ok(()), |away| Err(away.why))
    }

    /// Assesses one resource against the current facts and stores the assessment.
    pub(super) fn judge(&self, index: usize, host: &str) -> Result<Assessment, String> {
        let assessment = self
            .planner
            .assess(index, host, &lock(&self.observed))
            .map_err(|problems| problems.to_string())?;
        lock(&self.deeds).extend(Deed::of(&assessment).map(|deed| (index, deed)));
        lock(&self.assessed).insert(index, assessment.clone());
        Ok(assessment)
    }
}

/// Describes the remaining differences of an assessment, without revealing secret values.
pub(super) fn differs(assessment: &Assessment) -> String {
    match &assessment.change {
        Change::Late(why) | Change::Unreadable(why) | Change::Refused(why) => why.clone(),
        Change::Remove => "it still exists".to_owned(),
        change => {
            let row = |field: &Field| {
                let Field { name, from, to } = field;
                if sealed(name) {
                    format!("its {name} differs")
                } else {
                    format!("{name} is {:?}, not {:?}", value(name, from), value(name, to))
                }
            };
            change.fields().iter().map(row).collect::<Vec<_>>().join("; ")
        }
    }
}
