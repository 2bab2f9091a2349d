//! Owns when a host was changed last, and when all members of groups were read last: a reading
//! counts for whoever waits if it began after the change. Must not know what was read.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::mutex::lock;
use crate::group::GroupId;

/// A reading of healthy members takes a fifth of this.
/// Tests count readings, and a busy machine must not add one.
const JUST_NOW: Duration = Duration::from_secs(if cfg!(test) { 5 } else { 1 });

#[derive(Debug)]
pub(super) struct Freshness {
    changed: Mutex<Instant>,
    /// The first and the last of the readings in a row that found a group healthy.
    healthy: Mutex<BTreeMap<GroupId, (Instant, Instant)>>,
    /// Whoever reads holds it meanwhile.
    pub read: tokio::sync::Mutex<Option<Instant>>,
    /// The same for readings of one group alone.
    pub glanced: tokio::sync::Mutex<BTreeMap<GroupId, Instant>>,
    /// When hosts were read whole that nothing was sent to since.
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
    /// A host is other than it was.
    pub(super) fn change(&self) {
        *lock(&self.changed) = Instant::now();
        lock(&self.healthy).clear();
    }

    /// A reading of all that `host` holds `began` then.
    pub(super) fn saw_whole(&self, host: &str, began: Instant) {
        lock(&self.whole).insert(host.to_owned(), began);
    }

    /// Something is sent to `host`.
    pub(super) fn forget(&self, host: &str) {
        lock(&self.whole).remove(host);
    }

    /// All of `host` was read just now, after its last change.
    pub(super) fn is_known(&self, host: &str) -> bool {
        lock(&self.whole).get(host).is_some_and(|began| began.elapsed() < JUST_NOW)
    }

    /// Takes over what a reading of `groups` found that `began` then.
    pub(super) fn saw(&self, began: Instant, groups: &[GroupId], healthy: impl Fn(GroupId) -> bool) {
        for group in groups.iter().copied() {
            if began > self.changed() && healthy(group) {
                lock(&self.healthy).entry(group).or_insert((began, began)).1 = began;
            } else {
                lock(&self.healthy).remove(&group);
            }
        }
    }

    /// Readings at least `apart` found it healthy since the last change, the newest just now.
    pub(super) fn steady(&self, group: GroupId, apart: Duration) -> bool {
        let seen = lock(&self.healthy).get(&group).copied();
        seen.is_some_and(|(first, last)| last - first >= apart && last.elapsed() < JUST_NOW)
    }

    /// A reading that began after this is new, and of the hosts as they were left.
    pub(super) fn recent(&self) -> Instant {
        let now = Instant::now();
        self.changed().max(now.checked_sub(JUST_NOW).unwrap_or(now))
    }

    /// When that was last.
    pub(super) fn changed(&self) -> Instant {
        *lock(&self.changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const APART: Duration = Duration::from_secs(10);

    /// After readings that are `APART` from each other.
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
