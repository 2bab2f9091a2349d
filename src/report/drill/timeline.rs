//! Reconstructs the timeline of a drill from the lines that each host's monitor printed: which
//! member was the leader at each time, and which writes were acknowledged.

use std::collections::{BTreeMap, HashSet};

use serde::Serialize;

use crate::exec::ReceivedLine;

/// The longest gap, in seconds, between two monitor lines from a host before the host counts as unreachable.
const MAX_SAMPLE_GAP_SECONDS: f64 = 1.0;
/// The minimum duration, in seconds, of a member state that is reported. Shorter states are ignored as noise.
const MIN_STATE_SECONDS: f64 = 0.5;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DrillState {
    #[serde(rename = "primary")]
    Leads,
    #[serde(rename = "replica")]
    Follows,
    /// The member is running but has no leader to replicate from.
    #[serde(rename = "waiting")]
    Waits,
    /// The host responds, but PostgreSQL does not.
    Stopped,
    /// The host sends no output.
    #[serde(rename = "unreachable")]
    Silent,
    /// Writes are being acknowledged.
    #[serde(rename = "accepting_writes")]
    Writes,
}

impl DrillState {
    fn parse(line: &str) -> Option<Self> {
        Some(match line {
            "L" => Self::Leads,
            "S" => Self::Follows,
            "s" => Self::Waits,
            "-" => Self::Stopped,
            _ => return None,
        })
    }

    /// Returns the phrase that follows a host name, as in `node2 leads`.
    pub(super) fn phrase(self) -> &'static str {
        match self {
            Self::Leads => "is the primary",
            Self::Follows => "is a replica",
            Self::Waits => "is waiting for a primary",
            Self::Stopped => "is up, but PostgreSQL is not responding",
            Self::Silent => "is unreachable",
            Self::Writes => "writes acknowledged",
        }
    }
}

/// An interval, in seconds, during which a state did not change.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct StateInterval {
    pub from: f64,
    pub to: f64,
    pub state: DrillState,
}

#[derive(Debug, Clone, PartialEq)]
struct AcknowledgedWrite {
    host: String,
    at: f64,
    number: u64,
}

#[derive(Debug, Default)]
pub struct DrillTimeline {
    pub members: BTreeMap<String, Vec<StateInterval>>,
    writes: Vec<AcknowledgedWrite>,
}

impl DrillTimeline {
    /// Builds the timeline up to `now`, which is in seconds since the drill started to monitor the hosts.
    pub fn from_lines(lines: &[ReceivedLine], now: f64) -> Self {
        let mut timeline = Self::default();
        for output in lines {
            let number = output.line.strip_prefix("W ").and_then(|number| number.parse().ok());
            if let Some(number) = number {
                timeline.writes.push(AcknowledgedWrite { host: output.host.clone(), at: output.at, number });
            } else if let Some(state) = DrillState::parse(&output.line) {
                record_state(timeline.members.entry(output.host.clone()).or_default(), output.at, state);
            }
        }
        for spans in timeline.members.values_mut() {
            record_silence(spans, now);
        }
        timeline
    }

    pub fn acknowledged_count(&self) -> usize {
        self.writes.len()
    }

    /// Returns the numbers of the rows that were acknowledged between the times `from` and `to`.
    pub fn rows_acknowledged_between(&self, from: f64, to: f64) -> impl Iterator<Item = u64> {
        self.writes.iter().filter(move |write| (from..to).contains(&write.at)).map(|write| write.number)
    }

    /// Counts the acknowledged rows that are missing from `present`.
    pub fn lost_count(&self, present: &HashSet<u64>) -> usize {
        self.writes.iter().filter(|write| !present.contains(&write.number)).count()
    }

    /// Returns the start and end of the longest interval without an acknowledged write that ended
    /// after `since`.
    ///
    /// Writes from `ignored_hosts` do not count, because those hosts may write to a leader that no
    /// other host can reach.
    pub fn longest_write_gap(&self, since: f64, ignored_hosts: &[String]) -> Option<(f64, f64)> {
        let writes = self.writes.iter().filter(|write| !ignored_hosts.contains(&write.host));
        let writes: Vec<f64> = writes.map(|write| write.at).collect();
        let pairs = writes.iter().zip(writes.iter().skip(1)).filter(|(_, to)| **to > since);
        pairs
            .map(|(from, to)| (*from, *to))
            .max_by(|one, other| (one.1 - one.0).total_cmp(&(other.1 - other.0)))
    }

    /// Returns the intervals during which writes were acknowledged.
    pub(super) fn write_intervals(&self) -> Vec<StateInterval> {
        let mut spans: Vec<StateInterval> = Vec::new();
        for write in &self.writes {
            match spans.last_mut() {
                Some(last) if write.at - last.to <= MAX_SAMPLE_GAP_SECONDS => last.to = write.at,
                _ => spans.push(StateInterval { from: write.at, to: write.at, state: DrillState::Writes }),
            }
        }
        spans
    }

    /// Returns the number of seconds during which two members were leaders at the same time.
    pub fn split_brain_seconds(&self) -> f64 {
        let leads = |spans: &Vec<StateInterval>| {
            spans.iter().copied().filter(|span| span.state == DrillState::Leads).collect::<Vec<_>>()
        };
        let all: Vec<Vec<StateInterval>> = self.members.values().map(leads).collect();
        let overlap = |one: &StateInterval, other: &StateInterval| {
            (one.to.min(other.to) - one.from.max(other.from)).max(0.0)
        };
        let pairs = all.iter().enumerate().flat_map(|(index, one)| {
            all[index + 1..].iter().flatten().flat_map(|other| one.iter().map(|own| overlap(own, other)))
        });
        // An empty `sum` would be -0.0.
        pairs.fold(0.0, |total, seconds| total + seconds)
    }

    /// Returns whether writes are being acknowledged and, for at least `seconds`, one member has
    /// been the leader and all others have been replicas.
    pub fn is_healthy(&self, now: f64, seconds: f64) -> bool {
        let is_stable = |span: &StateInterval| now - span.from >= seconds;
        let count_in_state = |state: DrillState| {
            self.members
                .values()
                .filter_map(|spans| spans.last())
                .filter(move |span| span.state == state && is_stable(span))
                .count()
        };
        let has_recent_write = self.writes.iter().any(|write| now - write.at < MAX_SAMPLE_GAP_SECONDS);
        has_recent_write
            && count_in_state(DrillState::Leads) == 1
            && count_in_state(DrillState::Follows) + 1 == self.members.len()
    }

    /// Returns the members' state changes after `since`, in chronological order.
    pub fn changes(&self, since: f64) -> Vec<(f64, &str, DrillState)> {
        let mut all = Vec::new();
        for (host, spans) in &self.members {
            let mut before = None;
            let long = spans.iter().filter(|span| span.to - span.from >= MIN_STATE_SECONDS);
            let new = long.filter(|span| before.replace(span.state) != Some(span.state));
            all.extend(new.map(|span| (span.from, host.as_str(), span.state)));
        }
        all.retain(|(at, ..)| *at > since);
        all.sort_by(|one, other| one.0.total_cmp(&other.0));
        all
    }
}

fn record_state(spans: &mut Vec<StateInterval>, at: f64, state: DrillState) {
    record_silence(spans, at);
    match spans.last_mut() {
        Some(last) if last.state == state => last.to = at,
        last => {
            // Assume that the member stayed in its previous state until this monitor line arrived.
            if let Some(last) = last {
                last.to = at;
            }
            spans.push(StateInterval { from: at, to: at, state });
        }
    }
}

/// Appends a `Silent` interval if the host's last line is more than [`MAX_SAMPLE_GAP_SECONDS`] old.
fn record_silence(spans: &mut Vec<StateInterval>, now: f64) {
    if let Some(last) = spans.last().copied().filter(|last| now - last.to > MAX_SAMPLE_GAP_SECONDS) {
        spans.push(StateInterval { from: last.to, to: now, state: DrillState::Silent });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a host that prints `line` and acknowledges a write ten times per second. `from`
    /// and `to` are in tenths of a second.
    fn host_output(host: &str, from: u32, to: u32, line: &str) -> Vec<ReceivedLine> {
        let output_line = |line: String, tenth: u32| ReceivedLine {
            host: host.to_owned(),
            at: f64::from(tenth) / 10.0,
            line,
        };
        (from..to)
            .flat_map(|at| [output_line(line.to_owned(), at), output_line(format!("W {at}"), at)])
            .collect()
    }

    fn timeline_from(mut lines: Vec<ReceivedLine>, now: f64) -> DrillTimeline {
        lines.sort_by(|one, other| one.at.total_cmp(&other.at));
        DrillTimeline::from_lines(&lines, now)
    }

    #[test]
    fn tracks_a_leader_that_fails_and_returns() {
        let mut lines = host_output("node1", 0, 100, "L");
        lines.extend(host_output("node1", 300, 400, "S"));
        lines.extend(host_output("node2", 0, 100, "S"));
        let mut leaderless = host_output("node2", 100, 250, "s");
        leaderless.retain(|output| !output.line.starts_with('W'));
        lines.extend(leaderless);
        lines.extend(host_output("node2", 250, 400, "L"));
        let timeline = timeline_from(lines, 40.0);
        let changes = timeline.changes(9.5);
        assert_eq!(
            changes
                .iter()
                .map(|(at, host, state)| format!("{at:.0} {host} {}", state.phrase()))
                .collect::<Vec<_>>(),
            [
                "10 node1 is unreachable",
                "10 node2 is waiting for a primary",
                "25 node2 is the primary",
                "30 node1 is a replica"
            ]
        );
        let (from, to) = timeline.longest_write_gap(10.0, &[]).unwrap();
        assert_eq!(((from * 10.0).round(), (to * 10.0).round()), (99.0, 250.0));
        assert!(
            timeline.is_healthy(40.0, 5.0)
                && !timeline.is_healthy(40.0, 12.0)
                && !timeline.is_healthy(45.0, 5.0)
        );
        assert!(timeline.split_brain_seconds() < 0.01);
        let present = (0..250).collect();
        assert_eq!((timeline.acknowledged_count(), timeline.lost_count(&present)), (450, 250));
    }

    /// Writes that an isolated host makes to its own server do not end the downtime.
    #[test]
    fn writes_of_an_isolated_host_are_ignored() {
        let mut lines = host_output("node1", 0, 200, "L");
        lines.extend(host_output("node2", 0, 100, "S"));
        lines.extend(host_output("node2", 150, 200, "L"));
        let timeline = timeline_from(lines, 20.0);
        assert!(
            timeline.longest_write_gap(10.0, &[]).unwrap().1
                - timeline.longest_write_gap(10.0, &[]).unwrap().0
                < 0.2
        );
        let (from, to) = timeline.longest_write_gap(10.0, &["node1".to_owned()]).unwrap();
        assert!((to - from - 5.1).abs() < 0.01);
        assert!((timeline.split_brain_seconds() - 4.9).abs() < 0.01, "{}", timeline.split_brain_seconds());
    }
}
