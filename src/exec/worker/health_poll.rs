//! Polls the health of groups. Concurrent waiters share one probe of the members.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::Worker;
use super::crash_loop::CrashLoop;
use crate::exec::event::Event;
use crate::exec::gather::{millis, probe_all};
use crate::exec::mutex::lock;
use crate::exec::summary::{STOPPED, now};
use crate::facts::Needs;
use crate::group::GroupId;

/// The number of seconds that a member has to become healthy with an unverified change.
pub(crate) const VERIFY_SECONDS: u64 = if cfg!(test) { 3 } else { 20 };
/// The minimum interval between two polls of a group.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// The number of consecutive healthy polls that a gate requires.
const REQUIRED_HEALTHY_POLLS: u32 = 2;

/// Sleeps for as long as the last poll took, and at least `POLL_INTERVAL`, so that slow hosts have
/// time for their own work.
pub(crate) async fn pause_after_poll(poll_started: Instant) {
    tokio::time::sleep(poll_started.elapsed().max(POLL_INTERVAL)).await;
}

/// Returns the facts to probe on each host in order to assess the health of the groups.
pub(crate) fn group_needs(resources: &[crate::expand::Resource]) -> BTreeMap<String, Needs> {
    let mut needs: BTreeMap<String, Needs> = BTreeMap::new();
    for (host, all) in crate::expand::needs(resources) {
        let group = all.only_group_health();
        if group != Needs::default() {
            needs.insert(host, group);
        }
    }
    needs
}

impl Worker<'_> {
    /// Probes every member of every group.
    pub(crate) async fn poll_groups(&self) {
        self.poll_groups_after(Instant::now()).await;
    }

    /// Probes all groups unless a poll that began after `since` is available. Returns the start
    /// time of the poll that was used.
    pub(crate) async fn poll_groups_after(&self, since: Instant) -> Instant {
        let mut newest = self.freshness.last_poll.lock().await;
        if let Some(began) = newest.filter(|began| *began > since) {
            return began;
        }
        *newest.insert(self.probe_groups(&GroupId::ALL, &self.group_needs).await)
    }

    /// Like `poll_groups_after`, but probes only `group`, to reduce the load on a host whose member
    /// is starting.
    async fn poll_one_group_after(&self, group: GroupId, since: Instant) -> Instant {
        let mut newest = self.freshness.last_group_poll.lock().await;
        if let Some(began) = newest.get(&group).filter(|began| **began > since) {
            return *began;
        }
        let own = |(host, all): (&String, &Needs)| {
            let services = all.services.probes_for_group(group.name());
            Some((host.clone(), Needs { services, ..Needs::default() }))
                .filter(|(_, own)| *own != Needs::default())
        };
        let began = self.probe_groups(&[group], &self.group_needs.iter().filter_map(own).collect()).await;
        newest.insert(group, began);
        began
    }

    async fn probe_groups(&self, groups: &[GroupId], needs: &BTreeMap<String, Needs>) -> Instant {
        let began = Instant::now();
        let gathered = probe_all(&self.connections.probers(), needs, &()).await;
        lock(&self.observed).refresh(gathered.ok, &gathered.failed, now());
        let view = self.view();
        self.freshness.record_poll(began, groups, |group| group.is_healthy(&view));
        began
    }

    /// Polls until `healthy` holds for `REQUIRED_HEALTHY_POLLS` polls in a row.
    ///
    /// Fails on timeout, if a member is in a crash loop, or if the run is stopped. The timeout is
    /// extended while members make progress in catching up.
    pub(crate) async fn wait_until_healthy(
        &self,
        what: &str,
        group: GroupId,
        healthy: impl Fn(&Self) -> bool + Send,
    ) -> Result<(), String> {
        let started = Instant::now();
        let seconds = if self.has_unverified_change(group) { VERIFY_SECONDS } else { group.health_timeout() };
        let (mut polled_at, mut progressed_at, mut caught_up) = (self.freshness.last_change(), started, 0);
        let (mut passed, mut took, mut crash_loop) = (0, Duration::ZERO, CrashLoop::since(started));
        loop {
            let poll_started = Instant::now();
            // The poll that lets a gate pass always covers all groups.
            let was_unhealthy = passed == 0 && !took.is_zero();
            polled_at = if was_unhealthy {
                self.poll_one_group_after(group, polled_at).await
            } else {
                self.poll_groups_after(polled_at).await
            };
            if self.should_stop_waiting(group) {
                return Err(STOPPED.to_owned());
            }
            let position = group.replay_progress(&self.view());
            if position != caught_up && started.elapsed().as_secs() < group.health_timeout() {
                (progressed_at, caught_up) = (Instant::now(), position);
            }
            passed = if healthy(self) { passed + 1 } else { 0 };
            if passed >= REQUIRED_HEALTHY_POLLS {
                self.sink.event(Event::Healthy { what: what.to_owned(), millis: millis(started.elapsed()) });
                return Ok(());
            }
            let timed_out = progressed_at.elapsed().as_secs() >= seconds;
            crash_loop.refresh(self, group, timed_out).await;
            let state = crash_loop.append_to(group.describe_members(&self.view()));
            if timed_out || crash_loop.is_unrecoverable() {
                let waited = started.elapsed().as_secs();
                return Err(format!("{what} was not healthy after {waited} s: {state}"));
            }
            self.sink.event(Event::waiting(what, state));
            // Use the shorter of the last two polls: a slow host is slow every time, whereas a
            // single slow poll only hit a service that was starting.
            let previous = std::mem::replace(&mut took, poll_started.elapsed());
            tokio::time::sleep(next_poll_delay(passed > 0, polled_at, took.min(previous))).await;
        }
    }
}

/// Returns the delay before the next health poll.
fn next_poll_delay(is_healthy: bool, polled_at: Instant, poll_duration: Duration) -> Duration {
    if is_healthy {
        // The interval between two healthy polls is measured from start to start.
        POLL_INTERVAL.saturating_sub(polled_at.elapsed())
    } else {
        poll_duration.max(POLL_INTERVAL)
    }
}
