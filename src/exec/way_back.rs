//! Rollback of cluster-wide settings.
//!
//! A change is dry-run on every reachable member before it is applied. After the rolling restart it
//! is committed if all members are healthy, and rolled back otherwise. Unverified changes that an
//! earlier run left behind are handled in the same way.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::batch::Step;
use super::event::{Event, Outcome};
use super::journal::Record;
use super::look::pause;
use super::mutex::lock;
use super::receipt::tail;
use super::summary::now;
use super::work::Worker;
use crate::expand::Resource;
use crate::group::GroupId;
use crate::plan::Assessment;
use crate::resource::{Script, Standing, Unproved};

/// The number of seconds that members have to become healthy after a rollback.
const BACK_SECONDS: u64 = if cfg!(test) { 3 } else { 60 };

/// An unverified cluster-wide change, with the host on which to commit it or roll it back.
struct Errand {
    index: usize,
    host: String,
    unproved: Unproved,
}

impl Worker<'_> {
    /// Checks that a change is safe before it is applied anywhere. The dry run must pass on every
    /// reachable host, and all members must be healthy if the change restarts them.
    pub(super) async fn tried(&self, assessment: &Assessment) -> Result<(), String> {
        let resource = &self.planner.resources[assessment.index];
        let restarts = assessment.kind.trial(&assessment.change).is_some_and(|trial| trial.restarts);
        if let Some(group) = resource.group.filter(|_| restarts) {
            self.look().await;
            self.absent(group, None, &self.view()).map_or(Ok(()), |why| {
                Err(format!("{why}; this change restarts every member, so all must be healthy"))
            })?;
        }
        self.dry_run(assessment).await
    }

    /// Runs the change's dry run on every reachable host of the resource, including hosts whose
    /// member is down.
    pub(super) async fn dry_run(&self, assessment: &Assessment) -> Result<(), String> {
        let Some(trial) = assessment.kind.trial(&assessment.change) else { return Ok(()) };
        let resource = &self.planner.resources[assessment.index];
        let hosts: Vec<&String> =
            resource.hosts.iter().filter(|host| self.links.get(host).is_some()).collect();
        let said =
            join_all(hosts.iter().map(|host| self.alone(host, "trial", &resource.id, &trial.script))).await;
        // Members usually fail with the same message, so hosts are grouped by message.
        let mut failed: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (host, why) in hosts.iter().zip(said).filter_map(|(host, said)| Some((host, said.err()?))) {
            failed.entry(why).or_default().push(host);
        }
        let failed: Vec<String> =
            failed.iter().map(|(why, on)| format!("{}: {why}", on.join(", "))).collect();
        if failed.is_empty() { Ok(()) } else { Err(failed.join("\n")) }
    }

    /// Runs a script that is not a step of the plan, and journals it as
    /// `{host}/{action}:{resource_id}`. On failure, returns the end of its output.
    pub(super) async fn alone(
        &self,
        host: &str,
        what: &str,
        of: &str,
        script: &Script,
    ) -> Result<(), String> {
        let id = format!("{host}/{what}:{of}");
        let step = Step::new(id.clone(), script.clone());
        let receipts = self.send(host, &[step]).await?;
        let status = receipts.first().and_then(|receipt| receipt.status);
        let outcome = if status == Some(0) { "changed" } else { "failed" };
        self.record(&Record::StepEnded { id: id.clone(), outcome: outcome.to_owned(), time: now() });
        // The caller reports the result, so this event only marks the end of the step.
        self.sink.event(Event::StepEnded {
            host: host.to_owned(),
            id,
            outcome: Outcome::Unchanged,
            millis: 0,
            deed: None,
        });
        if status == Some(0) { Ok(()) } else { Err(tail(receipts.first(), status)) }
    }

    /// Returns whether the group has a cluster-wide change that is not verified yet.
    pub(super) fn proving(&self, group: GroupId) -> bool {
        let view = self.view();
        let mut resources = self.planner.resources.iter().filter(|r| r.group == Some(group));
        resources.any(|r| r.kind.unproved(&view).is_some())
    }

    fn errands(&self, group: Option<GroupId>) -> Vec<Errand> {
        let observed = lock(&self.observed);
        let ours = |r: &Resource| group.is_none() || r.group == group;
        let resources = self.planner.resources.iter().enumerate().filter(|(_, r)| ours(r));
        let errand = |(index, resource): (usize, &Resource)| {
            resource.kind.unproved(&observed.view)?;
            let host = self.planner.host_of(resource, &observed)?;
            self.selection.refuses(resource, &host).is_none().then_some(())?;
            let kind = self.planner.assess(index, &host, &observed).ok()?.kind;
            Some(Errand { index, host, unproved: kind.unproved(&observed.view)? })
        };
        resources.filter_map(errand).collect()
    }

    /// Commits the unverified changes that every member runs with, and rolls back those with which
    /// a member does not start. Returns whether anything was rolled back.
    ///
    /// With `wait_for_start`, members that are still starting first get time to become healthy.
    pub(super) async fn conclude(&self, group: Option<GroupId>, patient: bool) -> bool {
        self.look().await;
        if patient {
            self.settle(group).await;
        }
        let mut back = false;
        for errand in self.errands(group) {
            match errand.unproved.standing {
                Standing::Proved => drop(self.run_errand(&errand, "keep", &errand.unproved.keep).await),
                Standing::Open => {}
                Standing::Starting | Standing::Broken => back |= self.take_back(&errand).await,
            }
        }
        back
    }

    /// Waits for members that are starting with an unverified change.
    async fn settle(&self, group: Option<GroupId>) {
        let starts = |errand: &Errand| errand.unproved.standing == Standing::Starting;
        let first = self.errands(group).into_iter().find(starts);
        let Some(group) = first.and_then(|errand| self.planner.resources[errand.index].group) else { return };
        let what = format!("{} with its new settings", group.word());
        let settled = |worker: &Self| !worker.errands(Some(group)).iter().any(starts);
        if let Err(why) = self.look_until(&what, group, settled).await {
            self.sink.event(Event::Note { text: why });
        }
    }

    async fn run_errand(&self, errand: &Errand, what: &str, script: &Script) -> bool {
        let (id, host) = (&self.planner.resources[errand.index].id, &errand.host);
        let done = self.alone(host, what, id, script).await;
        if let Err(why) = &done {
            let action = if what == "keep" { "commit" } else { "rollback" };
            self.sink.event(Event::Note { text: format!("{id}: {action} failed on {host}: {why}") });
        }
        done.is_ok()
    }

    async fn take_back(&self, errand: &Errand) -> bool {
        if !self.run_errand(errand, "take back", &errand.unproved.take_back).await {
            return false;
        }
        let resource = &self.planner.resources[errand.index];
        let text = format!(
            "{} was rolled back because not all members were healthy with it; restored: {}",
            resource.id, errand.unproved.what
        );
        self.sink.event(Event::Note { text });
        lock(&self.taken_back).insert(errand.index);
        self.revive(resource.group).await;
        true
    }

    /// Restarts the unhealthy members of the group and its leader, and waits for the group to
    /// recover.
    pub(super) async fn revive<'s>(&'s self, group: Option<GroupId>) {
        let Some(group) = group else { return };
        self.look().await;
        let view = self.view();
        let leader = group.leader_host(&view);
        let all = group.healthy(&view) && self.fell(group, "", &view).is_none();
        let down = |(index, r): (usize, &'s Resource)| {
            let host = r.host().filter(|host| r.group == Some(group) && self.links.get(host).is_some())?;
            let observed = lock(&self.observed);
            let kind = self.planner.assess(index, host, &observed).ok()?.kind;
            // The leader's running settings may be the reason why its replicas are unhealthy.
            let needed = !group.member_healthy(host, None, &view) || leader.as_deref() == Some(host);
            let script = kind.revive().filter(|_| needed && !all)?;
            Some((host, &r.id, script))
        };
        let down: Vec<_> = self.planner.resources.iter().enumerate().filter_map(down).collect();
        let said =
            join_all(down.iter().map(|(host, id, script)| self.alone(host, "revive", id, script))).await;
        for ((host, ..), why) in down.iter().zip(said).filter_map(|(one, said)| Some((one, said.err()?))) {
            self.sink.event(Event::Note { text: format!("{host}: {why}") });
        }
        let started = Instant::now();
        while started.elapsed() < Duration::from_secs(BACK_SECONDS) {
            let look = Instant::now();
            self.look().await;
            let view = self.view();
            if group.healthy(&view) && self.fell(group, "", &view).is_none() {
                let text = format!("{}: the members are healthy again", group.word());
                return self.sink.event(Event::Note { text });
            }
            self.sink.event(Event::waiting(format!("{} to recover", group.word()), group.seen(&self.view())));
            pause(look).await;
        }
        let text = format!("{} is not healthy yet: {}", group.word(), group.seen(&self.view()));
        self.sink.event(Event::Note { text });
    }

    /// After a member's step has failed, rolls back the group's unverified change if a member does
    /// not start with it, and adds that to the failure message.
    pub(super) async fn failed(&self, group: GroupId, outcomes: &mut [(usize, Outcome)]) {
        let failed = |(_, outcome): &(usize, Outcome)| matches!(outcome, Outcome::Failed { .. });
        if !outcomes.iter().any(failed) || !self.proving(group) || !self.conclude(Some(group), false).await {
            return;
        }
        for (_, outcome) in outcomes {
            if let Outcome::Failed { why } = outcome {
                why.push_str("\nthe change that required the restart was rolled back");
            }
        }
    }

    /// Commits or rolls back unverified changes at the end of a run. A change that members have yet
    /// to restart for is left to a later run.
    pub(super) async fn prove(&self) {
        self.conclude(None, true).await;
        if self.errands(None).iter().any(|errand| errand.unproved.standing == Standing::Open) {
            let text = "settings were changed, but some members still have a pending restart: the next \
                        `hacluster apply` continues the rolling restart";
            self.sink.event(Event::Note { text: text.to_owned() });
        }
    }
}
