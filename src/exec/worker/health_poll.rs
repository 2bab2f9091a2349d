//! Polls the health of groups. Concurrent waiters share one probe of the members.
//!
//! [`CrashLoop`] detects a member whose service keeps exiting during the wait, and reports the last log
//! line before the exit.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::Worker;
use crate::base::shell::quote;
use crate::exec::event::Event;
use crate::exec::gather::extended;
use crate::exec::gather::{millis, probe_all};
use crate::exec::mutex::lock;
use crate::exec::summary::{STOPPED, now};
use crate::facts::{Facts, Needs};
use crate::playbook::group::GroupId;
use crate::playbook::resource::Kind;

/// The number of seconds within which a member must become healthy after a cluster-wide change that
/// is not verified yet.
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
pub(crate) fn group_needs(resources: &[crate::playbook::expand::Resource]) -> BTreeMap<String, Needs> {
    let mut needs: BTreeMap<String, Needs> = BTreeMap::new();
    for (host, all) in crate::playbook::expand::needs(resources) {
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
        let groups = GroupId::all(&self.view());
        *newest.insert(self.probe_groups(&groups, &self.group_needs).await)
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

    fn health_timeout(&self, group: GroupId) -> u64 {
        let seconds = if self.has_unverified_change(group) { VERIFY_SECONDS } else { group.health_timeout() };
        self.connections.probers().values().map(|prober| extended(prober, seconds)).max().unwrap_or(seconds)
    }

    /// Like `poll_until_healthy`, but waits again after resolving a change of an earlier run that
    /// keeps members from starting.
    pub(crate) async fn wait_until_healthy(
        &self,
        what: &str,
        group: GroupId,
        healthy: impl Fn(&Self) -> bool + Send + Sync,
    ) -> Result<(), String> {
        let result = self.poll_until_healthy(what, group, &healthy).await;
        if result.is_err() && self.resolve_inherited_change(group).await {
            return self.poll_until_healthy(what, group, &healthy).await;
        }
        result
    }

    /// Polls until `healthy` holds for `REQUIRED_HEALTHY_POLLS` polls in a row.
    ///
    /// Fails on timeout, if a member is in a crash loop or has an inherited change to resolve, or if the
    /// run is stopped. The timeout is extended while members make progress in catching up.
    pub(super) async fn poll_until_healthy(
        &self,
        what: &str,
        group: GroupId,
        healthy: impl Fn(&Self) -> bool + Send,
    ) -> Result<(), String> {
        let started = Instant::now();
        let seconds = self.health_timeout(group);
        let (mut polled_at, mut progressed_at, mut caught_up) = (self.freshness.last_change(), started, 0);
        let (mut passed, mut took, mut crash_loop) = (0, Duration::ZERO, CrashLoop::since(started));
        loop {
            let poll_started = Instant::now();
            // While the group is unhealthy, poll only that group. The poll that ends the wait always covers
            // all groups.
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
            if timed_out || crash_loop.is_unrecoverable() || (passed == 0 && self.has_inherited_change(group))
            {
                let waited = started.elapsed().as_secs();
                return Err(format!("{what} was not healthy after {waited} s: {state}"));
            }
            self.sink.event(Event::waiting(what, state));
            // Use the shorter duration of the last two polls. A slow host is slow every time,
            // whereas a single slow poll usually means that a service was starting.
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

/// The interval between queries of the service logs. Most members are healthy before the first
/// query.
const QUERY_INTERVAL: Duration = Duration::from_secs(if cfg!(test) { 1 } else { 30 });
/// The number of times a service may exit during a health check before it is considered unable to
/// recover.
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

/// Tracks which of a group's services have exited repeatedly since the run began to wait for the
/// group.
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

    /// Queries the service logs if `QUERY_INTERVAL` has passed or the health check has timed out.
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
