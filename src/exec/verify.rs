//! Owns the second reading: what was applied is probed again and must agree.
//! Must not apply anything.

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
    /// Reads the resources again and judges them anew.
    pub(super) async fn verify(&self, host: &str, indices: &[usize]) -> Vec<(usize, Outcome)> {
        let mut outcomes = Vec::new();
        // A member's first data comes with the start of its unit; the gate sees it.
        let (now, later): (Vec<usize>, Vec<usize>) = indices.iter().partition(|index| {
            self.assessment(**index).is_none_or(|a| a.change.to("start") != Some("first"))
        });
        outcomes.extend(later.into_iter().map(|index| (index, Outcome::Changed)));
        if now.is_empty() {
            return outcomes;
        }
        let (began, whole) = (Instant::now(), self.all_after(host, &now));
        if let Err(why) = self.reread(host, whole.as_ref().unwrap_or(&now)).await {
            let why = format!("applied, but it could not be read again: {why}");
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
                        format!("applied, but a second reading disagrees: {}", differs(&assessment))
                    }),
                },
                Err(why) => Outcome::Failed { why },
            };
            outcomes.push((index, outcome));
        }
        outcomes
    }

    /// All resources of `host`, where one reading of them can be the run's last there too: nothing
    /// but `done` was left to do, and no other host can change an answer.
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

    /// Probes what `indices` need on `host`, and what their groups need anywhere.
    /// An error where `host` itself does not answer.
    pub(super) async fn reread(&self, host: &str, indices: &[usize]) -> Result<(), String> {
        self.reread_after(host, indices, Instant::now()).await
    }

    /// The same, where a look at the groups serves that began after `then`.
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

    /// Judges one resource by what is known now and remembers the judgement.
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

/// The fields in which an assessment still differs.
pub(super) fn differs(assessment: &Assessment) -> String {
    match &assessment.change {
        Change::Late(why) | Change::Unreadable(why) | Change::Refused(why) => why.clone(),
        Change::Remove => "it is still there".to_owned(),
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
