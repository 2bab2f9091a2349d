//! Tracks when hosts were last changed and probed, so that a probe that began after the last change
//! can be reused.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::mutex::lock;
use crate::group::GroupId;

/// The age up to which a probe counts as current, about five times the duration of a probe of
/// healthy members. It is longer in tests, which count probes and must pass on a busy machine.
const JUST_NOW: Duration = Duration::from_secs(if cfg!(test) { 5 } else { 1 });

/// The times of a run's most recent change and probes.
#[derive(Debug)]
pub(super) struct Freshness {
    changed: Mutex<Instant>,
    /// For each group, the start times of the first and the last of the consecutive polls that
    /// found it healthy.
    healthy: Mutex<BTreeMap<GroupId, (Instant, Instant)>>,
    /// The start time of the last poll of all groups. The mutex is held during a poll, so that
    /// concurrent callers share the result.
    pub read: tokio::sync::Mutex<Option<Instant>>,
    /// Like `last_poll`, for polls of a single group.
    pub glanced: tokio::sync::Mutex<BTreeMap<GroupId, Instant>>,
    /// The start time of the last full probe of each host that has received no batch since.
    whole: Mutex<BTreeMap<String, Instant>>,
}

impl Default for Freshness {
    fn default() -> Self {
        Self {
            changed: Mutex::new(Instant::now()),
            healthy: Mutex::default(),
            read: tokio::sync::Mutex::default(),
            glanced: tokio::sync::Mutex::default(),
            whole: Mutex::default(),
        }
    }
}

impl Freshness {
    /// Records that a host has changed, which invalidates earlier health polls.
    pub(super) fn change(&self) {
        *lock(&self.changed) = Instant::now();
        lock(&self.healthy).clear();
    }

    /// Records a probe of all resources of `host` that started at `began`.
    pub(super) fn saw_whole(&self, host: &str, began: Instant) {
        lock(&self.whole).insert(host.to_owned(), began);
    }

    /// Invalidates the full probe of `host` before a batch is sent to it.
    pub(super) fn forget(&self, host: &str) {
        lock(&self.whole).remove(host);
    }

    /// Returns whether `host` was fully probed within `MAX_AGE` and has not been changed since.
    pub(super) fn is_known(&self, host: &str) -> bool {
        lock(&self.whole).get(host).is_some_and(|began| began.elapsed() < JUST_NOW)
    }

    /// Records the health of `groups` as found by a poll that started at `began`.
    pub(super) fn saw(&self, began: Instant, groups: &[GroupId], healthy: impl Fn(GroupId) -> bool) {
        for group in groups.iter().copied() {
            if began > self.changed() && healthy(group) {
                lock(&self.healthy).entry(group).or_insert((began, began)).1 = began;
            } else {
                lock(&self.healthy).remove(&group);
            }
        }
    }

    /// Returns whether the group has been healthy since the last change in polls that span at least
    /// `apart`, the latest of them within `MAX_AGE`.
    pub(super) fn steady(&self, group: GroupId, apart: Duration) -> bool {
        let seen = lock(&self.healthy).get(&group).copied();
        seen.is_some_and(|(first, last)| last - first >= apart && last.elapsed() < JUST_NOW)
    }

    /// Returns the time after which a poll must have started to be both recent and later than the
    /// last change.
    pub(super) fn recent(&self) -> Instant {
        let now = Instant::now();
        self.changed().max(now.checked_sub(JUST_NOW).unwrap_or(now))
    }

    /// Returns the time of the last change to any host.
    pub(super) fn changed(&self) -> Instant {
        *lock(&self.changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const APART: Duration = Duration::from_secs(10);

    /// Returns the state after polls with the given results, `APART` from each other.
    fn after(readings: &[bool]) -> Freshness {
        let freshness = Freshness::default();
        for (number, healthy) in (1..).zip(readings) {
            freshness.saw(freshness.changed() + APART * number, &GroupId::ALL, |_| *healthy);
        }
        freshness
    }

    #[test]
    fn a_group_is_steady_after_two_healthy_readings_in_a_row() {
        let steady = |readings| after(readings).steady(GroupId::ETCD, APART);
        assert!(steady(&[false, true, true]));
        assert!(!steady(&[true]) && !steady(&[true, false, true]) && !steady(&[true, true, false]));
    }

    #[test]
    fn a_host_is_known_for_a_moment_and_until_something_is_sent_to_it() {
        let (freshness, now) = (Freshness::default(), Instant::now());
        for (host, began) in [("new", now), ("sent", now), ("old", now.checked_sub(JUST_NOW).unwrap())] {
            freshness.saw_whole(host, began);
        }
        freshness.forget("sent");
        assert_eq!(
            ["new", "sent", "old", "never"].map(|host| freshness.is_known(host)),
            [true, false, false, false]
        );
    }

    #[test]
    fn a_recent_reading_is_after_the_last_change_and_not_old() {
        let freshness = Freshness::default();
        assert_eq!(freshness.recent(), freshness.changed());
        let now = Instant::now();
        *lock(&freshness.changed) = now.checked_sub(APART).unwrap();
        assert!(now.duration_since(freshness.recent()) <= JUST_NOW && freshness.recent() < now);
    }

    #[test]
    fn readings_before_a_change_and_old_ones_do_not_count() {
        let (freshness, before) = (after(&[true, true]), Instant::now());
        freshness.change();
        assert!(!freshness.steady(GroupId::ETCD, APART));
        freshness.saw(before, &GroupId::ALL, |_| true);
        assert!(!freshness.steady(GroupId::ETCD, Duration::ZERO));
        let old = before.checked_sub(JUST_NOW).unwrap();
        lock(&freshness.healthy).insert(GroupId::ETCD, (old, old));
        assert!(!freshness.steady(GroupId::ETCD, Duration::ZERO));
    }
}
