//! Tracks when hosts were last changed and probed, so that a probe that began after the last change
//! can be reused.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::mutex::lock;
use crate::playbook::group::GroupId;

/// The maximum age at which a probe result can be reused, about five times the duration of a probe
/// of healthy members. The age is longer in tests, which count probes and must pass on a busy
/// machine.
const MAX_AGE: Duration = Duration::from_secs(if cfg!(test) { 5 } else { 1 });

/// The times of a run's most recent change and probes.
#[derive(Debug)]
pub(super) struct ProbeFreshness {
    last_change: Mutex<Instant>,
    /// For each group, the start times of the first and the last poll in the current series of
    /// healthy polls.
    healthy: Mutex<BTreeMap<GroupId, (Instant, Instant)>>,
    /// The start time of the last poll of all groups. The mutex is held during a poll, so that
    /// concurrent callers share the result.
    pub last_poll: tokio::sync::Mutex<Option<Instant>>,
    /// The start time of the last single-group poll of each group. The mutex is held during a poll,
    /// so that concurrent callers share the result.
    pub last_group_poll: tokio::sync::Mutex<BTreeMap<GroupId, Instant>>,
    /// The start time of each host's last full probe. A host's entry is removed when a batch is
    /// sent to it.
    full_probes: Mutex<BTreeMap<String, Instant>>,
}

impl Default for ProbeFreshness {
    fn default() -> Self {
        Self {
            last_change: Mutex::new(Instant::now()),
            healthy: Mutex::default(),
            last_poll: tokio::sync::Mutex::default(),
            last_group_poll: tokio::sync::Mutex::default(),
            full_probes: Mutex::default(),
        }
    }
}

impl ProbeFreshness {
    /// Records that a host has changed, which invalidates earlier health polls.
    pub(super) fn record_change(&self) {
        *lock(&self.last_change) = Instant::now();
        lock(&self.healthy).clear();
    }

    /// Records a probe of all resources of `host` that started at `began`.
    pub(super) fn record_full_probe(&self, host: &str, began: Instant) {
        lock(&self.full_probes).insert(host.to_owned(), began);
    }

    /// Invalidates the full probe of `host` before a batch is sent to it.
    pub(super) fn invalidate_host(&self, host: &str) {
        lock(&self.full_probes).remove(host);
    }

    /// Returns whether `host` was fully probed within `MAX_AGE` and has not been changed since.
    pub(super) fn has_fresh_probe(&self, host: &str) -> bool {
        lock(&self.full_probes).get(host).is_some_and(|began| began.elapsed() < MAX_AGE)
    }

    /// Records the health of `groups` as found by a poll that started at `began`.
    pub(super) fn record_poll(&self, began: Instant, groups: &[GroupId], healthy: impl Fn(GroupId) -> bool) {
        for group in groups.iter().copied() {
            if began > self.last_change() && healthy(group) {
                lock(&self.healthy).entry(group).or_insert((began, began)).1 = began;
            } else {
                lock(&self.healthy).remove(&group);
            }
        }
    }

    /// Returns whether the group has been healthy in consecutive polls since the last change. The
    /// polls must span at least `apart`, and the latest must be no older than `MAX_AGE`.
    pub(super) fn is_stable(&self, group: GroupId, apart: Duration) -> bool {
        let seen = lock(&self.healthy).get(&group).copied();
        seen.is_some_and(|(first, last)| last - first >= apart && last.elapsed() < MAX_AGE)
    }

    /// Returns the time after which a poll must have started to be both recent and later than the
    /// last change.
    pub(super) fn reuse_cutoff(&self) -> Instant {
        let now = Instant::now();
        self.last_change().max(now.checked_sub(MAX_AGE).unwrap_or(now))
    }

    /// Returns the time of the last change to any host.
    pub(super) fn last_change(&self) -> Instant {
        *lock(&self.last_change)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const APART: Duration = Duration::from_secs(10);

    /// Returns the `ProbeFreshness` after a series of polls, `APART` from each other, with the
    /// given results.
    fn after_polls(polls: &[bool]) -> ProbeFreshness {
        let freshness = ProbeFreshness::default();
        for (number, healthy) in (1..).zip(polls) {
            freshness
                .record_poll(freshness.last_change() + APART * number, GroupId::built_in(), |_| *healthy);
        }
        freshness
    }

    #[test]
    fn group_is_stable_after_two_consecutive_healthy_polls() {
        let steady = |polls| after_polls(polls).is_stable(GroupId::ETCD, APART);
        assert!(steady(&[false, true, true]));
        assert!(!steady(&[true]) && !steady(&[true, false, true]) && !steady(&[true, true, false]));
    }

    #[test]
    fn full_probe_expires_with_age_or_a_new_batch() {
        let (freshness, now) = (ProbeFreshness::default(), Instant::now());
        for (host, began) in [("new", now), ("sent", now), ("old", now.checked_sub(MAX_AGE).unwrap())] {
            freshness.record_full_probe(host, began);
        }
        freshness.invalidate_host("sent");
        assert_eq!(
            ["new", "sent", "old", "never"].map(|host| freshness.has_fresh_probe(host)),
            [true, false, false, false]
        );
    }

    #[test]
    fn reuse_cutoff_is_recent_and_not_before_the_last_change() {
        let freshness = ProbeFreshness::default();
        assert_eq!(freshness.reuse_cutoff(), freshness.last_change());
        let now = Instant::now();
        *lock(&freshness.last_change) = now.checked_sub(APART).unwrap();
        assert!(now.duration_since(freshness.reuse_cutoff()) <= MAX_AGE && freshness.reuse_cutoff() < now);
    }

    #[test]
    fn old_polls_and_polls_before_a_change_are_ignored() {
        let (freshness, before) = (after_polls(&[true, true]), Instant::now());
        freshness.record_change();
        assert!(!freshness.is_stable(GroupId::ETCD, APART));
        freshness.record_poll(before, GroupId::built_in(), |_| true);
        assert!(!freshness.is_stable(GroupId::ETCD, Duration::ZERO));
        let old = before.checked_sub(MAX_AGE).unwrap();
        lock(&freshness.healthy).insert(GroupId::ETCD, (old, old));
        assert!(!freshness.is_stable(GroupId::ETCD, Duration::ZERO));
    }
}
