//! Detects members whose service keeps exiting while a run waits for them, and reports the last log
//! line before the exit.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::Worker;
use crate::exec::gather::probe_all;
use crate::facts::{Facts, Needs};
use crate::group::GroupId;
use crate::resource::Kind;
use crate::shell::quote;

/// The interval between log queries. Most members are healthy before the first query.
const QUERY_INTERVAL: Duration = Duration::from_secs(if cfg!(test) { 1 } else { 30 });
/// The number of exits during one wait after which a service is not expected to recover.
const MAX_EXITS: u32 = 8;
/// An awk program that prints the number of exits in a service log and the line before the last
/// exit. A single exit is ignored, because it is a normal restart.
const COUNT_EXITS_AWK: &str = r"/: Main process exited/ { ends++; said = last } { last = $0 }
END { if (ends > 1) print ends, substr(said, 1, 300) }";

/// A service that exited more than once.
#[derive(Debug, PartialEq, Eq)]
struct CrashedUnit {
    host: String,
    unit: String,
    exits: u32,
    last_line: String,
}

/// The repeated exits of a group's services since a wait for the group began.
#[derive(Debug)]
pub(crate) struct CrashLoop {
    began: Instant,
    queried_at: Instant,
    crashed: Vec<CrashedUnit>,
}

impl CrashLoop {
    pub(crate) fn since(began: Instant) -> Self {
        Self { began, queried_at: began, crashed: Vec::new() }
    }

    /// Queries the service logs if `QUERY_INTERVAL` has passed or the wait has timed out.
    pub(crate) async fn refresh(&mut self, worker: &Worker<'_>, group: GroupId, timed_out: bool) {
        if !timed_out && self.queried_at.elapsed() < QUERY_INTERVAL {
            return;
        }
        self.queried_at = Instant::now();
        let since = self.began.elapsed().as_secs() + 1;
        let mut units: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for resource in worker.planner.resources.iter().filter(|r| r.group == Some(group) && r.rolling) {
            if let (Some(host), Kind::Unit(unit)) = (resource.host(), &resource.kind) {
                units.entry(host.to_owned()).or_default().push(unit.full_name());
            }
        }
        let needs = |units: &Vec<String>| Needs {
            queries: units.iter().map(|unit| exit_query(unit, since)).collect(),
            ..Needs::default()
        };
        let queries = units.iter().map(|(host, units)| (host.clone(), needs(units))).collect();
        let answers = probe_all(&worker.connections.probers(), &queries, &()).await.ok;
        let crashed_on_host = |(host, units): (&String, &Vec<String>)| {
            let facts = answers.get(host)?;
            Some(units.iter().filter_map(|unit| parse_exits(host, unit, since, facts)).collect::<Vec<_>>())
        };
        self.crashed = units.iter().filter_map(crashed_on_host).flatten().collect();
    }

    /// Returns whether a service has exited too often for further waiting to help.
    pub(crate) fn is_unrecoverable(&self) -> bool {
        self.crashed.iter().any(|unit| unit.exits >= MAX_EXITS)
    }

    /// Appends a description of each crashing service to the group's `status`.
    pub(crate) fn append_to(&self, status: String) -> String {
        let describe = |crashed_unit: &CrashedUnit| {
            let CrashedUnit { host, unit, exits, last_line } = crashed_unit;
            format!("; {unit} on {host} exited {exits} times, last log line: {last_line}")
        };
        self.crashed.iter().map(describe).fold(status, |all, text| all + &text)
    }
}

fn exit_query(unit: &str, since: u64) -> String {
    format!(
        "journalctl -q --no-pager -o cat --since -{since}s -u {} | awk {}",
        quote(unit),
        quote(COUNT_EXITS_AWK)
    )
}

fn parse_exits(host: &str, unit: &str, since: u64, facts: &Facts) -> Option<CrashedUnit> {
    let (exits, last_line) =
        facts.query_outputs.get(&exit_query(unit, since))?.present()?.trim().split_once(' ')?;
    let (host, unit, last_line) = (host.to_owned(), unit.to_owned(), last_line.to_owned());
    Some(CrashedUnit { host, unit, exits: exits.parse().ok()?, last_line })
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
    fn awk_output(exits: usize) -> String {
        let mut awk = Command::new("awk")
            .arg(COUNT_EXITS_AWK)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        awk.stdin.take().unwrap().write_all(JOURNAL.repeat(exits).as_bytes()).unwrap();
        String::from_utf8(awk.wait_with_output().unwrap().stdout).unwrap()
    }

    fn crash_loop(exits: usize) -> CrashLoop {
        let answer = Fact::Present(awk_output(exits));
        let facts =
            Facts { query_outputs: [(exit_query("k3s.service", 31), answer)].into(), ..Facts::default() };
        let crashed = parse_exits("node1", "k3s.service", 31, &facts).into_iter().collect();
        CrashLoop { crashed, ..CrashLoop::since(Instant::now()) }
    }

    #[test]
    fn log_query_starts_when_the_wait_began() {
        let query = exit_query("k3s.service", 31);
        assert!(
            query.starts_with("journalctl -q --no-pager -o cat --since -31s -u k3s.service | awk "),
            "{query}"
        );
    }

    #[test]
    fn crashing_service_is_reported_with_its_last_log_line() {
        let status = |exits| crash_loop(exits).append_to("0 of 3".to_owned());
        assert_eq!(status(1), "0 of 3", "a restart is not reported");
        assert_eq!(
            status(2),
            "0 of 3; k3s.service on node1 exited 2 times, last log line: level=fatal msg=\"Error: no token\""
        );
        assert!(!crash_loop(7).is_unrecoverable() && crash_loop(8).is_unrecoverable());
    }
}
