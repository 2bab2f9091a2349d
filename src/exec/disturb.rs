//! Changes one member of a formed group.
//!
//! The worker waits until the group can tolerate the change, moves leadership elsewhere, applies
//! the change and waits until the member is healthy again. Each decision is based on a probe made
//! immediately before it.

use std::time::{Duration, Instant};

use super::announce::announce;
use super::batch::Step;
use super::event::{Event, Outcome};
use super::journal::{self, Record};
use super::look::{PROOF_SECONDS, pause};
use super::mutex::lock;
use super::receipt::tail;
use super::summary::{STOPPED, now};
use super::verify::differs;
use super::work::Worker;
use crate::group::{GroupId, Handover};
use crate::plan::Assessment;
use crate::resource::Script;

/// The number of seconds to wait for a group to be able to spare a member.
pub(super) const FIT_SECONDS: u64 = if cfg!(test) { 3 } else { 60 };

impl Worker<'_> {
    /// Applies a rolling step to one member of a formed group. Returns no outcome if the step must
    /// be requeued.
    pub(super) async fn roll(&self, group: GroupId, index: usize) -> Vec<(usize, Outcome)> {
        let Some(host) = self.assessment(index).map(|a| a.host) else { return Vec::new() };
        let mut outcomes = match self.disturb(group, index, &host).await {
            Ok(outcomes) => outcomes,
            Err(because) if because == STOPPED => vec![(index, Outcome::Skipped { because })],
            Err(why) => vec![(index, Outcome::Failed { why })],
        };
        self.failed(group, &mut outcomes).await;
        outcomes
    }

    async fn disturb(
        &self,
        group: GroupId,
        index: usize,
        host: &str,
    ) -> Result<Vec<(usize, Outcome)>, String> {
        if self.fit(group, index, host).await?.change.is_none() {
            return Ok(vec![(index, Outcome::Unchanged)]);
        }
        if group.waits_for_leader(host, &self.view()) {
            // The step was scheduled from older facts, so it is requeued once.
            if lock(&self.sent_back).insert(index) {
                return Ok(Vec::new());
            }
            let because = "the primary must restart first, and has not restarted".to_owned();
            return Ok(vec![(index, Outcome::Deferred { because })]);
        }
        let handed = self.clear(group, index, host).await?;
        // Restarting as a replica during the handover may already have applied the change.
        if handed && self.fit(group, index, host).await?.change.is_none() {
            return Ok(vec![(index, Outcome::Changed)]);
        }
        let outcomes = self.start(group, host, &[index]).await;
        self.broke(host, &outcomes);
        // If the rest of the change depends on the leader's restart, the step is requeued.
        let again = group.waits_for_leader(host, &self.view());
        Ok(if again { Vec::new() } else { outcomes })
    }

    /// Polls until the member can safely be interrupted or has nothing to change, and returns its
    /// current assessment.
    async fn fit(&self, group: GroupId, index: usize, host: &str) -> Result<Assessment, String> {
        let member = self.planner.resources[index].item.as_deref();
        let seconds = if self.proving(group) { PROOF_SECONDS } else { FIT_SECONDS };
        let deadline = Instant::now() + Duration::from_secs(seconds);
        loop {
            let look = Instant::now();
            self.reread(host, &[index]).await?;
            let assessment = self.judge(index, host)?;
            let (view, disturbs) = (self.view(), self.takes_lead(index, &assessment));
            let nobody_leads = || group.hands_over(host, member, &view).err().filter(|_| disturbs);
            let fell = || self.anybody_fell(host, &view).map(|(_, why)| why);
            let well = group.member_healthy(host, member, &view);
            let absent = || self.absent(group, Some((host, member)), &view).filter(|_| disturbs && well);
            let refuses = group.refuses(host, member, &view).or_else(fell).or_else(absent);
            let why = match refuses.or_else(nobody_leads) {
                _ if assessment.change.is_none() => return Ok(assessment),
                Some(why) => why,
                None if assessment.change.held().is_some() => {
                    return Err(differs(&assessment));
                }
                None => return Ok(assessment),
            };
            if self.may_leave(group) {
                return Err(STOPPED.to_owned());
            }
            if Instant::now() > deadline {
                return Err(why.says);
            }
            self.sink.event(Event::refused(format!("{host} {}", group.word()), why));
            pause(look).await;
        }
    }

    /// Returns whether the change interrupts the member, so that it cannot act as leader in the
    /// meantime.
    fn takes_lead(&self, index: usize, assessment: &Assessment) -> bool {
        !self.planner.resources[index].guest && assessment.kind.manage().disturbs(&assessment.change)
    }

    /// Hands leadership to another member if the change requires it. Returns whether a handover
    /// took place.
    async fn clear(&self, group: GroupId, index: usize, host: &str) -> Result<bool, String> {
        let member = self.planner.resources[index].item.as_deref();
        let disturbs = self.assessment(index).is_some_and(|a| self.takes_lead(index, &a));
        let Some(handover) =
            group.hands_over(host, member, &self.view()).map_err(|why| why.says)?.filter(|_| disturbs)
        else {
            return Ok(false);
        };
        let script = self.hand_over_script(index, host, &handover)?;
        let Handover { word, from, to, .. } = &handover;
        let id = format!("cluster/{word}:{from} to {to}");
        self.sink.event(Event::Note { text: format!("{word}: transferring leadership from {from} to {to}") });
        let step = Step::new(id.clone(), script);
        for text in announce(&self.links.all(), group, host).await {
            self.sink.event(Event::Note { text });
        }
        let receipts = self.send(host, &[step]).await?;
        let status = receipts.first().and_then(|receipt| receipt.status);
        let outcome = match (status, receipts.first()) {
            (Some(0), _) => Outcome::Changed,
            (status, receipt) => Outcome::Failed { why: tail(receipt, status) },
        };
        self.record(&Record::StepEnded { id, outcome: journal::word(&outcome).to_owned(), time: now() });
        if let Outcome::Failed { why } = outcome {
            return Err(format!("the {word} from {from} to {to} failed: {why}"));
        }
        let what = format!("new {} leader {to}", group.word());
        let leads = |view: &crate::facts::View| group.leader(view).as_ref() == Some(to);
        self.look_until(&what, group, |worker| {
            let view = worker.view();
            leads(&view) && group.healthy(&view) && group.member_healthy(host, member, &view)
        })
        .await?;
        Ok(true)
    }

    /// Returns the handover script from the first resource of the same member that provides one.
    pub(super) fn hand_over_script(
        &self,
        index: usize,
        host: &str,
        handover: &Handover,
    ) -> Result<Script, String> {
        let disturbed = &self.planner.resources[index];
        let same = |r: &crate::expand::Resource| {
            r.group == disturbed.group && r.item == disturbed.item && r.host() == Some(host)
        };
        let of = |other: usize| {
            let assessment = self.planner.assess(other, host, &lock(&self.observed)).ok()?;
            assessment.kind.manage().hand_over(&handover.from, &handover.to_id)
        };
        let mut others = self.planner.resources.iter().enumerate().filter(|(_, r)| same(r));
        let script = others.find_map(|(other, _)| of(other));
        script.ok_or_else(|| format!("no step on {host} can perform the {}", handover.word))
    }
}
