//! Owns work that depends on a group: late judgements, first members, gates.
//! Must not know which member does what, nor how a formed group is disturbed.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::event::{Event, Outcome};
use super::look::{LOOK, pause};
use super::mutex::lock;
use super::summary::STOPPED;
use super::work::Worker;
use crate::group::{Formation, GroupId};
use crate::plan::Assessment;
use crate::quorum::majority;
use crate::resource::{Change, Kind};

/// A service that does not answer so long after it was made has something.
const ANSWERS: Duration = Duration::from_secs(if cfg!(test) { 3 } else { 60 });

impl Worker<'_> {
    /// Judged only now, because what they look at was made just before.
    pub(super) async fn late(&self, host: &str, indices: &[usize]) -> Vec<(usize, Outcome)> {
        // Mostly a gate has just looked at the groups.
        if let Err(why) = self.reread_after(host, indices, self.freshness.recent()).await {
            return indices.iter().map(|index| (*index, Outcome::Failed { why: why.clone() })).collect();
        }
        let mut outcomes = Vec::new();
        // None of them waits for another one: what there is to do is one script a host.
        let mut open: BTreeMap<String, Vec<(usize, Vec<usize>)>> = BTreeMap::new();
        for index in indices {
            match self.late_one(host, *index).await {
                Ok(host) => open.entry(host).or_default().push((*index, Vec::new())),
                Err(outcome) => outcomes.push((*index, outcome)),
            }
        }
        for (host, steps) in open {
            outcomes.extend(self.batch(&host, &steps).await);
        }
        outcomes
    }

    /// The host where it has something to do; else how it ended.
    async fn late_one(&self, host: &str, index: usize) -> Result<String, Outcome> {
        let (chosen, assessment) = self.judged_late(host, index).await?;
        match assessment.change.clone() {
            Change::None => Err(Outcome::Unchanged),
            Change::Refused(why) => Err(Outcome::Failed { why }),
            Change::Late(why) | Change::Unreadable(why) => {
                let why = format!("it still cannot be known after its predecessors are done: {why}");
                Err(Outcome::Failed { why })
            }
            _ => match self.tried(&assessment).await {
                Ok(()) => Ok(chosen),
                Err(why) => Err(Outcome::Failed { why }),
            },
        }
    }

    /// Where it is done, and what. A service that was made a moment ago may not answer yet.
    async fn judged_late(&self, host: &str, index: usize) -> Result<(String, Assessment), Outcome> {
        let resource = &self.planner.resources[index];
        let (began, mut read) = (Instant::now(), Some(host.to_owned()));
        loop {
            let look = Instant::now();
            // What runs once goes where the leader is now.
            let chosen = resource.once.and_then(|_| self.planner.host_of(resource, &lock(&self.observed)));
            let chosen = chosen.unwrap_or_else(|| host.to_owned());
            if let Some(because) = self.selection.refuses(resource, &chosen) {
                return Err(Outcome::Deferred { because });
            }
            if read.take().as_ref() != Some(&chosen) {
                self.reread(&chosen, &[index]).await.map_err(|why| Outcome::Failed { why })?;
            }
            let assessment = self.judge(index, &chosen).map_err(|why| Outcome::Failed { why })?;
            let unknown = matches!(assessment.change, Change::Unreadable(_)) || self.pauses(resource.group);
            if !unknown || began.elapsed() > ANSWERS {
                return Ok((chosen, assessment));
            }
            pause(look).await;
        }
    }

    /// It did its work when the run began and does not now: what its members say may lack most.
    fn pauses(&self, group: Option<GroupId>) -> bool {
        group.is_some_and(|group| group.healthy(&self.began) && !group.healthy(&self.view()))
    }

    /// The first members of a group.
    pub(super) async fn form(&self, group: GroupId, indices: &[usize]) -> Vec<(usize, Outcome)> {
        if let Some(because) = self.too_few(group, indices.len()) {
            return indices
                .iter()
                .map(|index| (*index, Outcome::Skipped { because: because.clone() }))
                .collect();
        }
        let mut by_host: Vec<(String, Vec<usize>)> = Vec::new();
        for index in indices {
            let Some(host) = self.assessment(*index).map(|a| a.host.to_string()) else { continue };
            match by_host.iter_mut().find(|(h, _)| *h == host) {
                Some((_, found)) => found.push(*index),
                None => by_host.push((host, vec![*index])),
            }
        }
        // In the inventory's order: the first node seeds, the NAS comes last.
        by_host.sort_by_key(|(_, indices)| indices.iter().min().copied());
        let mut outcomes: Vec<(usize, Outcome)> = Vec::new();
        let formation = if group.formed(&self.view()) { Formation::Together } else { group.formation() };
        for turn in formation.turns(by_host) {
            let first = outcomes.iter().find(|(_, outcome)| *outcome != Outcome::Changed);
            let first = first.map(|(first, _)| self.planner.resources[*first].id.to_string());
            if let Some(because) = first.or_else(|| self.may_leave(group).then(|| STOPPED.to_owned())) {
                let skipped = |index: &usize| (*index, Outcome::Skipped { because: because.clone() });
                outcomes
                    .extend(turn.iter().flat_map(|(_, rest)| rest.iter().map(skipped)).collect::<Vec<_>>());
                continue;
            }
            let started = join_all(turn.iter().map(|(host, indices)| self.start(group, host, indices))).await;
            outcomes.extend(started.into_iter().flatten());
        }
        outcomes
    }

    /// Members that start with data but never reach a majority could neither
    /// work nor be joined later.
    fn too_few(&self, group: GroupId, ready: usize) -> Option<String> {
        let member = |r: &&crate::expand::Resource| {
            r.group == Some(group) && r.rolling && r.makes_member() && matches!(r.kind, Kind::Unit(_))
        };
        let planned = self.planner.resources.iter().filter(member).count();
        let few = group.formation() == Formation::Together && ready < majority(planned);
        few.then(|| {
            format!(
                "{ready} of {planned} members of {} are ready to start, and a first start needs a majority",
                group.word()
            )
        })
    }

    /// Starts members on one host and waits until they do their part.
    pub(super) async fn start(&self, group: GroupId, host: &str, indices: &[usize]) -> Vec<(usize, Outcome)> {
        let steps: Vec<(usize, Vec<usize>)> = indices.iter().map(|index| (*index, Vec::new())).collect();
        let outcomes = self.batch(host, &steps).await.into_iter();
        join_all(outcomes.map(|(index, outcome)| async move {
            (
                index,
                if outcome == Outcome::Changed { self.started(group, host, index).await } else { outcome },
            )
        }))
        .await
    }

    /// How a step ends that changed its member.
    async fn started(&self, group: GroupId, host: &str, index: usize) -> Outcome {
        let resource = &self.planner.resources[index];
        let left = matches!(resource.kind, Kind::Gone(_));
        match self.await_member(group, host, resource.item.as_deref(), left).await {
            Ok(()) => Outcome::Changed,
            Err(why) if why == STOPPED => {
                let text = format!("{} is done; whether its member is well was not waited for", resource.id);
                self.sink.event(Event::Note { text });
                Outcome::Changed
            }
            Err(why) => Outcome::Failed { why },
        }
    }

    /// The group's health: quorum, not every member.
    pub(super) async fn gate(&self, group: GroupId) -> Vec<(usize, Outcome)> {
        let what = format!("{} (the group)", group.word());
        if self.freshness.steady(group, LOOK) {
            self.sink.event(Event::Healthy { what, millis: 0 });
            return vec![(0, Outcome::Unchanged)];
        }
        match self.look_until(&what, group, |worker| group.healthy(&worker.view())).await {
            Ok(()) => vec![(0, Outcome::Unchanged)],
            Err(why) => {
                self.sink.event(Event::Note { text: why.clone() });
                vec![(0, Outcome::Failed { why })]
            }
        }
    }

    /// Where one `left`, the others must do without it.
    async fn await_member(
        &self,
        group: GroupId,
        host: &str,
        member: Option<&str>,
        left: bool,
    ) -> Result<(), String> {
        if left {
            let what = format!("{} without {}", group.word(), member.unwrap_or(host));
            return self.look_until(&what, group, |worker| group.healthy(&worker.view())).await;
        }
        let what = format!("{} on {host}", member.unwrap_or(group.word()));
        self.look_until(&what, group, |worker| group.member_healthy(host, member, &worker.view())).await
    }

    /// Somebody stopped the run, and nothing has to be proved before it ends.
    pub(super) fn may_leave(&self, group: GroupId) -> bool {
        self.stopped.load(Relaxed) && !self.proving(group)
    }
}
