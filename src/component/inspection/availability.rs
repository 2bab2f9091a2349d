//! Combines the states that the members' watchers recorded into the periods without writes.

use serde::{Deserialize, Serialize};

/// A primary that stays in its role for longer than this still reaches etcd.
const MAX_STEP_DOWN_SECONDS: f64 = 120.0;

/// The states of the program `recorder.watcher`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum WatcherState {
    Up,
    Primary,
    Blocked,
    Down,
    Off,
    #[serde(other)]
    Unobserved,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct StateChange {
    pub time: f64,
    pub state: WatcherState,
    /// The primary's `synchronous_standby_names`.
    #[serde(default, skip_serializing)]
    pub standbys: String,
    /// Whether the node's own PostgreSQL server was stopped.
    #[serde(default)]
    pub is_member_stopped: bool,
}

/// Returns the state at `time`, and the time at which that state ends.
pub(super) fn state_at(changes: &[StateChange], time: f64) -> (WatcherState, f64) {
    let (past, future) = changes.split_at(changes.partition_point(|change| change.time <= time));
    let state = past.last().map_or(WatcherState::Unobserved, |change| change.state);
    (state, future.iter().find(|change| change.state != state).map_or(f64::MAX, |change| change.time))
}

/// Converts the times to this machine's clock. They stay in order even if the node's clock was set back.
pub(super) fn on_local_clock(mut changes: Vec<StateChange>, offset: f64) -> Vec<StateChange> {
    let mut next = f64::MAX;
    for change in changes.iter_mut().rev() {
        next = next.min(change.time - offset);
        change.time = next;
    }
    changes
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Availability {
    pub observed_seconds: f64,
    pub downtime_seconds: f64,
    /// The start and the end of each period without writes.
    pub outages: Vec<(f64, f64)>,
}

impl Availability {
    /// `members` has an entry for every member, which is empty if the member is unreachable. In the periods
    /// `failures`, the primary could not commit, although it may have responded to the watchers.
    pub(super) fn measure(
        members: &[&[StateChange]],
        failures: &[(f64, f64)],
        since: f64,
        until: f64,
    ) -> Self {
        let changes = members.iter().copied().flatten().map(|change| change.time);
        let changes = changes.chain(failures.iter().flat_map(|&(start, end)| [start, end]));
        let mut times: Vec<f64> =
            changes.filter(|time| (since..until).contains(time)).chain([since, until]).collect();
        times.sort_by(f64::total_cmp);
        times.dedup();
        let mut result = Self::default();
        for (&from, &to) in times.iter().zip(times.iter().skip(1)) {
            let has_failed = failures.iter().any(|&(start, end)| (start..end).contains(&from));
            let Some(is_writable) = (if has_failed { Some(false) } else { is_writable(members, from) })
            else {
                continue;
            };
            result.observed_seconds += to - from;
            if !is_writable {
                result.downtime_seconds += to - from;
                match result.outages.last_mut() {
                    Some((_, end)) if *end >= from => *end = to,
                    _ => result.outages.push((from, to)),
                }
            }
        }
        result
    }

    pub(crate) fn percent(&self) -> Option<f64> {
        (self.observed_seconds > 0.0).then(|| 100.0 * (1.0 - self.downtime_seconds / self.observed_seconds))
    }
}

/// Returns `None` if no member was watching.
fn is_writable(members: &[&[StateChange]], time: f64) -> Option<bool> {
    let states: Vec<_> = members.iter().map(|changes| state_at(changes, time)).collect();
    let ends =
        |wanted| states.iter().filter(|(state, _)| *state == wanted).map(|(_, end)| *end).collect::<Vec<_>>();
    match (&ends(WatcherState::Primary)[..], &ends(WatcherState::Down)[..]) {
        ([], _) if !ends(WatcherState::Blocked).is_empty() => Some(false),
        _ if !ends(WatcherState::Up).is_empty() => Some(true),
        ([], []) => (!states.is_empty() && ends(WatcherState::Off).len() == states.len()).then_some(false),
        (_, []) => Some(true),
        // One of the two members is cut off. If that is the primary, it steps down soon, and first.
        ([primary, ..], [replica]) => {
            let earlier = primary - MAX_STEP_DOWN_SECONDS;
            let was_down =
                members.iter().any(|changes| state_at(changes, earlier) == (WatcherState::Down, *replica));
            Some(primary >= replica || was_down)
        }
        _ => Some(false),
    }
}
