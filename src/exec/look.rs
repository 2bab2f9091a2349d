//! Owns looks at groups: how long their health is waited for, and that one reading of all members
//! serves everybody who waits. Must not know what was done to them.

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

/// Seconds a member may take to be well with what is not proved yet.
pub(super) const PROOF_SECONDS: u64 = if cfg!(test) { 3 } else { 20 };
/// Between two looks at a group, at least.
pub(super) const LOOK: Duration = Duration::from_millis(400);
/// A gate passes after this many healthy looks in a row.
const LOOKS: u32 = 2;

/// Between two looks at slow hosts, they have as long for their own work as a look took.
pub(super) async fn pause(look: Instant) {
    tokio::time::sleep(look.elapsed().max(LOOK)).await;
}

/// What must be probed on each host to judge a group.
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
    /// Reads every member of every group again.
    pub(super) async fn look(&self) {
        self.look_after(Instant::now()).await;
    }

    /// The same, unless a reading that began after `then` is there. Returns when it began.
    pub(super) async fn look_after(&self, then: Instant) -> Instant {
        let mut newest = self.freshness.read.lock().await;
        if let Some(began) = newest.filter(|began| *began > then) {
            return began;
        }
        *newest.insert(self.read_groups(&GroupId::ALL, &self.group_needs).await)
    }

    /// The same for one group alone. A member that starts needs its host's time more than a
    /// question to other groups does.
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
            // The look that lets a gate pass is one at all groups.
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
            // Slow hosts are slow each time. One slow look met a service that was starting.
            let before = std::mem::replace(&mut took, look.elapsed());
            // Two healthy looks are apart from beginning to beginning.
            let pause =
                if passed > 0 { LOOK.saturating_sub(seen.elapsed()) } else { took.min(before).max(LOOK) };
            tokio::time::sleep(pause).await;
        }
    }
}
