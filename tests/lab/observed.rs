//! Runs the drills that cover cases of the fault matrix under continuous checks.
//!
//! An `InvariantMonitor` samples all hosts five times per second, while an `Inserter` writes
//! continuously. The cluster uses synchronous replication, so no acknowledged write may be lost.

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::invariant_monitor::InvariantMonitor;
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, catch_panic};
use crate::stage::Stage;

/// The outages that the current drill allows. They are reset before each drill.
#[derive(Debug, Default)]
pub struct OutageLimits {
    /// The hosts that the drill takes down deliberately, entirely or in part.
    allowed_down: Vec<&'static str>,
    /// The maximum write downtime, in seconds.
    max_downtime: Option<f64>,
}

impl Stage {
    /// Declares that the drill itself causes any outage on this host, so that the monitor does not
    /// report it.
    pub fn allow_outage(&mut self, host: &str) {
        self.outage_limits.allowed_down.extend(HOSTS.iter().filter(|known| **known == host));
    }

    /// Sets the maximum write downtime of the current drill, in seconds.
    pub fn limit_downtime(&mut self, max_seconds: f64) {
        self.outage_limits.max_downtime = Some(max_seconds);
    }
}

/// The reduced checks for a drill that cannot run under the standard ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Monitoring {
    /// The invariant monitor runs as usual, but the drill starts its own writing client.
    WithoutInserter,
    /// The invariant monitor checks only for two primaries and for two holders of the VIP.
    SplitBrainOnly,
    Disabled,
}

/// The drills that use reduced checks, each with the reason.
const EXCEPTIONS: [(&str, Monitoring, &str); 3] = [
    ("vip-occupied", Monitoring::Disabled, "fresh hosts: no member exists, and none may be created"),
    (
        "apply-killed-repeatedly",
        Monitoring::SplitBrainOnly,
        "fresh hosts: the first members start together, and writes need a cluster",
    ),
    (
        "rebuilt-node1",
        Monitoring::WithoutInserter,
        "the drill removes the primary; writes must resume after the failover",
    ),
];

fn exception_for(name: &str) -> Option<Monitoring> {
    EXCEPTIONS.iter().find(|(drill, ..)| *drill == name).map(|(_, monitoring, _)| *monitoring)
}

/// Returns a message for each inconsistency. An entry of `EXCEPTIONS` must name a drill that covers
/// cases of the fault matrix. A drill that covers cases must use the synchronous replication that
/// its checks require.
pub fn find_problems(drills: &[Drill]) -> Vec<String> {
    let covers_cases = |drill: &&Drill| !drill.cases.is_empty();
    let unknown = EXCEPTIONS
        .iter()
        .filter(|(name, ..)| !drills.iter().filter(covers_cases).any(|drill| drill.name == *name))
        .map(|(name, ..)| format!("{name} is looked at otherwise, and no drill of that name shows a case"));
    let is_sync_or_exempt = |drill: &&Drill| {
        drill.start_state == StartState::Synchronous
            || matches!(exception_for(drill.name), Some(Monitoring::SplitBrainOnly | Monitoring::Disabled))
    };
    let asynchronous = drills
        .iter()
        .filter(covers_cases)
        .filter(|drill| !is_sync_or_exempt(drill))
        .map(|drill| format!("{} shows cases where no write waits for a standby", drill.name));
    unknown.chain(asynchronous).collect()
}

/// Runs a drill, under continuous checks if it covers cases of the fault matrix.
pub fn run_with_checks(stage: &mut Stage, drill: &Drill) -> Result<String> {
    stage.outage_limits = OutageLimits::default();
    if drill.cases.is_empty() {
        return (drill.run)(stage);
    }
    match exception_for(drill.name) {
        Some(Monitoring::Disabled) => (drill.run)(stage),
        Some(Monitoring::SplitBrainOnly) => {
            for host in HOSTS {
                stage.allow_outage(host);
            }
            run_monitored(stage, drill.run)
        }
        Some(Monitoring::WithoutInserter) => run_monitored(stage, drill.run),
        None => run_monitored(stage, |stage| run_under_load(stage, drill.run)),
    }
}

fn run_monitored(stage: &mut Stage, work: impl FnOnce(&mut Stage) -> Result<String>) -> Result<String> {
    let monitor = InvariantMonitor::start(stage)?;
    let summary = catch_panic(|| work(stage));
    // If the drill failed, its own error is more useful than the outages that resulted from it.
    let down = if summary.is_ok() { &stage.outage_limits.allowed_down[..] } else { &HOSTS[..] };
    let coverage = monitor.finish(down);
    let (summary, coverage) = (summary?, coverage?);
    let outage_note = if down.is_empty() { String::new() } else { format!(", excused: {}", down.join(", ")) };
    Ok(format!("{summary}, watched {coverage:.0} % of the time{outage_note}"))
}

fn run_under_load(stage: &mut Stage, work: fn(&mut Stage) -> Result<String>) -> Result<String> {
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    let summary = catch_panic(|| work(stage));
    let resumed = inserter.wait_acks(unix_time(), 5, seconds(30));
    let log = inserter.finish()?;
    let summary = summary?;
    resumed?;
    let (lost, _) = log.lost(unix_time());
    ensure!(lost == 0, "{lost} acknowledged rows are lost ({summary})");
    let gap = log.longest_gap(started_at)?;
    ensure!(
        stage.outage_limits.max_downtime.is_none_or(|max_seconds| gap <= max_seconds),
        "writes were down for {gap:.1} s, more than {:?} s ({summary})",
        stage.outage_limits.max_downtime
    );
    stage.record_measurement("write downtime", gap);
    Ok(format!("{summary}; gap {gap:.1} s, 0 lost"))
}
