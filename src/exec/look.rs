//! Polls the health of groups. Concurrent waiters share one probe of the members.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::event::Event;
use super::gather::{millis, probe_all};
use super::last_words::LastWords;
use super::mutex::lock;
use super::summary::{STOPPED, now};
use super::work::Worker;
use crate::facts::Needs;
use crate::group::GroupId;

/// The number of seconds that a member has to become healthy with an unverified change.
pub(super) const PROOF_SECONDS: u64 = if cfg!(test) { 3 } else { 20 };
/// The minimum interval between two polls of a group.
pub(super) const LOOK: Duration = Duration::from_millis(400);
/// The number of consecutive healthy polls that a gate requires.
const LOOKS: u32 = 2;

/// Sleeps for as long as the last poll took, and at least `POLL_INTERVAL`, so that slow hosts have
/// time for their own work.
pub(super) async fn pause(look: Instant) {
    tokio::time::sleep(look.elapsed().max(LOOK)).await;
}

/// Returns the facts to probe on each host in order to assess the health of the groups.
pub(super) fn group_needs(resources: &[crate::expand::Resource]) -> BTreeMap<String, Needs> {
    let mut needs: BTreeMap<String, Needs> = BTreeMap::new();
    for (host, all) in crate::expand::needs(resources) {
        let group = all.of_groups();
        if group != Needs::default() {
            needs.insert(host, group);
        }
    }
    needs
}

impl Worker<'_> {
    /// Probes every member of every group.
    pub(super) async fn look(&self) {
        self.look_after(Instant::now()).await;
    }

    /// Probes all groups unless a poll that began after `since` is available. Returns the start
    /// time of the poll that was used.
    pub(super) async fn look_after(&self, then: Instant) -> Instant {
        let mut newest = self.freshness.read.lock().await;
        if let Some(began) = newest.filter(|began| *began > then) {
            return began;
        }
        *newest.insert(self.read_groups(&GroupId::ALL, &self.group_needs).await)
    }

    /// Like `poll_groups_after`, but probes only `group`, to reduce the load on a host whose member
    /// is starting.
    async fn glance_after(&self, group: GroupId, then: Instant) -> Instant {
        let mut newest = self.freshness.glanced.lock().await;
        if let Some(began) = newest.get(&group).filter(|began| **began > then) {
            return *began;
        }
        let own = |(host, all): (&String, &Needs)| {
            let services = all.services.of_group(group.word());
            Some((host.clone(), Needs { services, ..Needs::default() }))
                .filter(|(_, own)| *own != Needs::default())
        };
        let began = self.read_groups(&[group], &self.group_needs.iter().filter_map(own).collect()).await;
        newest.insert(group, began);
        began
    }

    async fn read_groups(&self, groups: &[GroupId], needs: &BTreeMap<String, Needs>) -> Instant {
        let began = Instant::now();
        let gathered = probe_all(&self.links.probers(), needs, &()).await;
        lock(&self.observed).renew(gathered.ok, &gathered.failed, now());
        let view = self.view();
        self.freshness.saw(began, groups, |group| group.healthy(&view));
        began
    }

    /// Polls until `healthy` holds for `REQUIRED_HEALTHY_POLLS` polls in a row.
    ///
    /// Fails on timeout, if a member is in a crash loop, or if the run is stopped. The timeout is
    /// extended while members make progress in catching up.
    pub(super) async fn look_until(
        &self,
        what: &str,
        group: GroupId,
        healthy: impl Fn(&Self) -> bool + Send,
    ) -> Result<(), String> {
        let started = Instant::now();
        let seconds = if self.proving(group) { PROOF_SECONDS } else { group.patience() };
        let (mut seen, mut moved, mut caught_up) = (self.freshness.changed(), started, 0);
        let (mut passed, mut took, mut last_words) = (0, Duration::ZERO, LastWords::since(started));
        loop {
            let look = Instant::now();
            // The poll that lets a gate pass always covers all groups.
            let unwell = passed == 0 && !took.is_zero();
            seen = if unwell { self.glance_after(group, seen).await } else { self.look_after(seen).await };
            if self.may_leave(group) {
                return Err(STOPPED.to_owned());
            }
            let further = group.caught_up(&self.view());
            if further != caught_up && started.elapsed().as_secs() < group.patience() {
                (moved, caught_up) = (Instant::now(), further);
            }
            passed = if healthy(self) { passed + 1 } else { 0 };
            if passed >= LOOKS {
                self.sink.event(Event::Healthy { what: what.to_owned(), millis: millis(started.elapsed()) });
                return Ok(());
            }
            let over = moved.elapsed().as_secs() >= seconds;
            last_words.ask(self, group, over).await;
            let state = last_words.after(group.seen(&self.view()));
            if over || last_words.hopeless() {
                let waited = started.elapsed().as_secs();
                return Err(format!("{what} was not healthy after {waited} s: {state}"));
            }
            self.sink.event(Event::waiting(what, state));
            // Use the shorter of the last two polls: a slow host is slow every time, whereas a
            // single slow poll only hit a service that was starting.
            let before = std::mem::replace(&mut took, look.elapsed());
            // The interval between two healthy polls is measured from start to start.
            let pause =
                if passed > 0 { LOOK.saturating_sub(seen.elapsed()) } else { took.min(before).max(LOOK) };
            tokio::time::sleep(pause).await;
        }
    }
}
