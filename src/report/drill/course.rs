//! Reconstructs the timeline of a drill from the lines that each host's monitor printed: which
//! member was the leader at each time, and which writes were acknowledged.

use std::collections::{BTreeMap, HashSet};

use serde::Serialize;

use crate::exec::Said;

/// The longest interval between two lines of a host, in seconds, that counts as continuous.
const APART: f64 = 1.0;
/// The minimum duration of a reported state, in seconds. Shorter states are noise.
const SHORT: f64 = 0.5;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Leads,
    Follows,
    /// The member is running but has no leader to replicate from.
    Waits,
    /// The host responds, but PostgreSQL does not.
    Stopped,
    /// The host sends no output.
    Silent,
    /// Writes are being acknowledged.
    Writes,
}

impl State {
    fn read(line: &str) -> Option<Self> {
        Some(match line {
            "L" => Self::Leads,
            "S" => Self::Follows,
            "s" => Self::Waits,
            "-" => Self::Stopped,
            _ => return None,
        })
    }

    /// Returns the phrase that follows a host name, as in `node2 leads`.
    pub(super) fn words(self) -> &'static str {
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
pub struct Span {
    pub from: f64,
    pub to: f64,
    pub state: State,
}

#[derive(Debug, Clone, PartialEq)]
struct Write {
    host: String,
    at: f64,
    number: u64,
}

#[derive(Debug, Default)]
pub struct Course {
    pub members: BTreeMap<String, Vec<Span>>,
    writes: Vec<Write>,
}

impl Course {
    /// Builds the timeline up to `now`, which is in seconds on the listener's clock.
    pub fn of(said: &[Said], now: f64) -> Self {
        let mut course = Self::default();
        for said in said {
            let number = said.line.strip_prefix("W ").and_then(|number| number.parse().ok());
            if let Some(number) = number {
                course.writes.push(Write { host: said.host.clone(), at: said.at, number });
            } else if let Some(state) = State::read(&said.line) {
                extend(course.members.entry(said.host.clone()).or_default(), said.at, state);
            }
        }
        for spans in course.members.values_mut() {
            silent(spans, now);
        }
        course
    }

    pub fn acknowledged(&self) -> usize {
        self.writes.len()
    }

    /// Returns the numbers of the rows that were acknowledged between the times `from` and `to`.
    pub fn numbers(&self, from: f64, to: f64) -> impl Iterator<Item = u64> {
        self.writes.iter().filter(move |write| (from..to).contains(&write.at)).map(|write| write.number)
    }

    /// Counts the acknowledged rows that are missing from `present`.
    pub fn lost(&self, there: &HashSet<u64>) -> usize {
        self.writes.iter().filter(|write| !there.contains(&write.number)).count()
    }

    /// Returns the start and end of the longest interval without an acknowledged write that ended
    /// after `since`.
    ///
    /// Writes from `ignored_hosts` do not count, because those hosts may write to a leader that no
    /// other host can reach.
    pub fn gap(&self, since: f64, without: &[String]) -> Option<(f64, f64)> {
        let writes = self.writes.iter().filter(|write| !without.contains(&write.host));
        let writes: Vec<f64> = writes.map(|write| write.at).collect();
        let pairs = writes.iter().zip(writes.iter().skip(1)).filter(|(_, to)| **to > since);
        pairs
            .map(|(from, to)| (*from, *to))
            .max_by(|one, other| (one.1 - one.0).total_cmp(&(other.1 - other.0)))
    }

    /// Returns the intervals during which writes were acknowledged.
    pub(super) fn written(&self) -> Vec<Span> {
        let mut spans: Vec<Span> = Vec::new();
        for write in &self.writes {
            match spans.last_mut() {
                Some(last) if write.at - last.to <= APART => last.to = write.at,
                _ => spans.push(Span { from: write.at, to: write.at, state: State::Writes }),
            }
        }
        spans
    }

    /// Returns the number of seconds during which two members were leaders at the same time.
    pub fn two_leaders(&self) -> f64 {
        let leads = |spans: &Vec<Span>| {
            spans.iter().copied().filter(|span| span.state == State::Leads).collect::<Vec<_>>()
        };
        let all: Vec<Vec<Span>> = self.members.values().map(leads).collect();
        let both = |one: &Span, other: &Span| (one.to.min(other.to) - one.from.max(other.from)).max(0.0);
        let pairs = all.iter().enumerate().flat_map(|(place, one)| {
            all[place + 1..].iter().flatten().flat_map(|other| one.iter().map(|own| both(own, other)))
        });
        pairs.sum()
    }

    /// Returns whether writes are being acknowledged and, for at least `seconds`, one member has
    /// been the leader and all others have been replicas.
    pub fn well(&self, now: f64, seconds: f64) -> bool {
        let long = |span: &Span| now - span.from >= seconds;
        let last = |state: State| {
            self.members
                .values()
                .filter_map(|spans| spans.last())
                .filter(move |span| span.state == state && long(span))
                .count()
        };
        let written = self.writes.iter().any(|write| now - write.at < APART);
        written && last(State::Leads) == 1 && last(State::Follows) + 1 == self.members.len()
    }

    /// Returns the members' state changes after `since`, in chronological order.
    pub fn changes(&self, since: f64) -> Vec<(f64, &str, State)> {
        let mut all = Vec::new();
        for (host, spans) in &self.members {
            let mut before = None;
            let long = spans.iter().filter(|span| span.to - span.from >= SHORT);
            let new = long.filter(|span| before.replace(span.state) != Some(span.state));
            all.extend(new.map(|span| (span.from, host.as_str(), span.state)));
        }
        all.retain(|(at, ..)| *at > since);
        all.sort_by(|one, other| one.0.total_cmp(&other.0));
        all
    }
}

fn extend(spans: &mut Vec<Span>, at: f64, state: State) {
    silent(spans, at);
    match spans.last_mut() {
        Some(last) if last.state == state => last.to = at,
        last => {
            // Assume that the previous state lasted until this line.
            if let Some(last) = last {
                last.to = at;
            }
            spans.push(Span { from: at, to: at, state });
        }
    }
}

/// Appends a `Silent` interval if the host's last line is more than [`MAX_SAMPLE_GAP_SECONDS`] old.
fn silent(spans: &mut Vec<Span>, now: f64) {
    if let Some(last) = spans.last().copied().filter(|last| now - last.to > APART) {
        spans.push(Span { from: last.to, to: now, state: State::Silent });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a host that prints `line` and acknowledges a write ten times per second. `from`
    /// and `to` are in tenths of a second.
    fn told(host: &str, from: u32, to: u32, line: &str) -> Vec<Said> {
        let said =
            |line: String, tenth: u32| Said { host: host.to_owned(), at: f64::from(tenth) / 10.0, line };
        (from..to).flat_map(|at| [said(line.to_owned(), at), said(format!("W {at}"), at)]).collect()
    }

    fn course(mut said: Vec<Said>, now: f64) -> Course {
        said.sort_by(|one, other| one.at.total_cmp(&other.at));
        Course::of(&said, now)
    }

    #[test]
    fn a_leader_dies_and_comes_back() {
        let mut said = told("node1", 0, 100, "L");
        said.extend(told("node1", 300, 400, "S"));
        said.extend(told("node2", 0, 100, "S"));
        let mut without = told("node2", 100, 250, "s");
        without.retain(|said| !said.line.starts_with('W'));
        said.extend(without);
        said.extend(told("node2", 250, 400, "L"));
        let course = course(said, 40.0);
        let changes = course.changes(9.5);
        assert_eq!(
            changes
                .iter()
                .map(|(at, host, state)| format!("{at:.0} {host} {}", state.words()))
                .collect::<Vec<_>>(),
            [
                "10 node1 is unreachable",
                "10 node2 is waiting for a primary",
                "25 node2 is the primary",
                "30 node1 is a replica"
            ]
        );
        let (from, to) = course.gap(10.0, &[]).unwrap();
        assert_eq!(((from * 10.0).round(), (to * 10.0).round()), (99.0, 250.0));
        assert!(course.well(40.0, 5.0) && !course.well(40.0, 12.0) && !course.well(45.0, 5.0));
        assert!(course.two_leaders() < 0.01);
        let there = (0..250).collect();
        assert_eq!((course.acknowledged(), course.lost(&there)), (450, 250));
    }

    /// Writes that an isolated host makes to its own server do not end the downtime.
    #[test]
    fn a_host_that_is_cut_off_does_not_count() {
        let mut said = told("node1", 0, 200, "L");
        said.extend(told("node2", 0, 100, "S"));
        said.extend(told("node2", 150, 200, "L"));
        let course = course(said, 20.0);
        assert!(course.gap(10.0, &[]).unwrap().1 - course.gap(10.0, &[]).unwrap().0 < 0.2);
        let (from, to) = course.gap(10.0, &["node1".to_owned()]).unwrap();
        assert!((to - from - 5.1).abs() < 0.01);
        assert!((course.two_leaders() - 4.9).abs() < 0.01, "{}", course.two_leaders());
    }
}
