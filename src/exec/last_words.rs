//! Detects members whose service keeps exiting while a run waits for them, and reports the last log
//! line before the exit.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::gather::probe_all;
use super::work::Worker;
use crate::facts::{Facts, Needs};
use crate::group::GroupId;
use crate::resource::Kind;
use crate::shell::quote;

/// The interval between log queries. Most members are healthy before the first query.
const EVERY: Duration = Duration::from_secs(if cfg!(test) { 1 } else { 30 });
/// The number of exits during one wait after which a service is not expected to recover.
const HOPELESS: u32 = 8;
/// An awk program that prints the number of exits in a service log and the line before the last
/// exit. A single exit is ignored, because it is a normal restart.
const ENDS: &str = r"/: Main process exited/ { ends++; said = last } { last = $0 }
END { if (ends > 1) print ends, substr(said, 1, 300) }";

/// A service that exited more than once.
#[derive(Debug, PartialEq, Eq)]
struct Ended {
    host: String,
    unit: String,
    times: u32,
    said: String,
}

/// The repeated exits of a group's services since a wait for the group began.
#[derive(Debug)]
pub(super) struct LastWords {
    began: Instant,
    asked: Instant,
    ended: Vec<Ended>,
}

impl LastWords {
    pub(super) fn since(began: Instant) -> Self {
        Self { began, asked: began, ended: Vec::new() }
    }

    /// Queries the service logs if `QUERY_INTERVAL` has passed or the wait has timed out.
    pub(super) async fn ask(&mut self, worker: &Worker<'_>, group: GroupId, over: bool) {
        if !over && self.asked.elapsed() < EVERY {
            return;
        }
        self.asked = Instant::now();
        let since = self.began.elapsed().as_secs() + 1;
        let mut units: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for resource in worker.planner.resources.iter().filter(|r| r.group == Some(group) && r.rolling) {
            if let (Some(host), Kind::Unit(unit)) = (resource.host(), &resource.kind) {
                units.entry(host.to_owned()).or_default().push(unit.full_name());
            }
        }
        let needs = |units: &Vec<String>| Needs {
            asks: units.iter().map(|unit| question(unit, since)).collect(),
            ..Needs::default()
        };
        let asked = units.iter().map(|(host, units)| (host.clone(), needs(units))).collect();
        let answers = probe_all(&worker.links.probers(), &asked, &()).await.ok;
        let heard = |(host, units): (&String, &Vec<String>)| {
            let facts = answers.get(host)?;
            Some(units.iter().filter_map(|unit| read(host, unit, since, facts)).collect::<Vec<_>>())
        };
        self.ended = units.iter().filter_map(heard).flatten().collect();
    }

    /// Returns whether a service has exited too often for further waiting to help.
    pub(super) fn hopeless(&self) -> bool {
        self.ended.iter().any(|one| one.times >= HOPELESS)
    }

    /// Appends a description of each crashing service to the group's `status`.
    pub(super) fn after(&self, seen: String) -> String {
        let tell = |one: &Ended| {
            let Ended { host, unit, times, said } = one;
            format!("; {unit} on {host} exited {times} times, last log line: {said}")
        };
        self.ended.iter().map(tell).fold(seen, |all, one| all + &one)
    }
}

fn question(unit: &str, since: u64) -> String {
    format!("journalctl -q --no-pager -o cat --since -{since}s -u {} | awk {}", quote(unit), quote(ENDS))
}

fn read(host: &str, unit: &str, since: u64, facts: &Facts) -> Option<Ended> {
    let (times, said) = facts.asks.get(&question(unit, since))?.present()?.trim().split_once(' ')?;
    let (host, unit, said) = (host.to_owned(), unit.to_owned(), said.to_owned());
    Some(Ended { host, unit, times: times.parse().ok()?, said })
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::process::{Command, Stdio};

    use super::*;
    use crate::facts::Fact;

    const JOURNAL: &str = "Started k3s.service.\nlevel=fatal msg=\"Error: no token\"
k3s.service: Main process exited, code=exited, status=1/FAILURE\nk3s.service: Failed with result 'exit-code'.\n";

    /// Returns the awk program's output for a log with the given number of exits.
    fn counted(ends: usize) -> String {
        let mut awk =
            Command::new("awk").arg(ENDS).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        awk.stdin.take().unwrap().write_all(JOURNAL.repeat(ends).as_bytes()).unwrap();
        String::from_utf8(awk.wait_with_output().unwrap().stdout).unwrap()
    }

    fn heard(ends: usize) -> LastWords {
        let answer = Fact::Present(counted(ends));
        let facts = Facts { asks: [(question("k3s.service", 31), answer)].into(), ..Facts::default() };
        let ended = read("node1", "k3s.service", 31, &facts).into_iter().collect();
        LastWords { ended, ..LastWords::since(Instant::now()) }
    }

    #[test]
    fn the_journal_is_asked_since_the_wait_began() {
        let asks = question("k3s.service", 31);
        assert!(
            asks.starts_with("journalctl -q --no-pager -o cat --since -31s -u k3s.service | awk "),
            "{asks}"
        );
    }

    #[test]
    fn a_service_that_ends_again_and_again_says_why() {
        let seen = |ends| heard(ends).after("0 of 3".to_owned());
        assert_eq!(seen(1), "0 of 3", "a restart is no news");
        assert_eq!(
            seen(2),
            "0 of 3; k3s.service on node1 exited 2 times, last log line: level=fatal msg=\"Error: no token\""
        );
        assert!(!heard(7).hopeless() && heard(8).hopeless());
    }
}
