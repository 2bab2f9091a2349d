//! Runs the drills that cover cases of the fault matrix under continuous checks.
//!
//! An `InvariantMonitor` samples all hosts five times per second, while an `Inserter` writes
//! continuously. The cluster uses synchronous replication, so no acknowledged write may be lost.

use crate::command::{Result, ensure};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, guarded};
use crate::stage::{Ground, Stage};
use crate::watch::Watch;

/// The outages that the current drill allows. They are reset before each drill.
#[derive(Debug, Default)]
pub struct Terms {
    /// The hosts that the drill takes down deliberately, entirely or in part.
    down: Vec<&'static str>,
    /// The maximum write downtime, in seconds.
    gap: Option<f64>,
}

impl Stage {
    /// Declares that the drill itself causes any outage on this host, so that the monitor does not
    /// report it.
    pub fn excuse(&mut self, host: &str) {
        self.terms.down.extend(HOSTS.iter().filter(|known| **known == host));
    }

    /// Sets the maximum write downtime of the current drill, in seconds.
    pub fn limit_gap(&mut self, most: f64) {
        self.terms.gap = Some(most);
    }
}

/// The reduced checks for a drill that cannot run under the standard ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Look {
    /// The monitor runs as usual, but the drill starts its own inserter.
    Members,
    /// The monitor checks only for two primaries and for two holders of the VIP.
    Leaders,
    Nobody,
}

/// The drills that use reduced checks, each with the reason.
const OTHERWISE: [(&str, Look, &str); 3] = [
    ("vip-occupied", Look::Nobody, "hosts as new: no member is there, and none may be made"),
    (
        "killed-again-and-again",
        Look::Leaders,
        "hosts as new: first members start together, and nobody can write before there is a cluster",
    ),
    (
        "rebuilt-node1",
        Look::Members,
        "it takes the leader away itself; writes have to go on from when another leads",
    ),
];

fn otherwise(name: &str) -> Option<Look> {
    OTHERWISE.iter().find(|(drill, ..)| *drill == name).map(|(_, look, _)| *look)
}

/// Returns a message for each exception that names no drill with cases, and for each drill that
/// covers cases without the synchronous replication that its checks require.
pub fn wrong(drills: &[Drill]) -> Vec<String> {
    let shows = |drill: &&Drill| !drill.cases.is_empty();
    let unknown = OTHERWISE
        .iter()
        .filter(|(name, ..)| !drills.iter().filter(shows).any(|drill| drill.name == *name))
        .map(|(name, ..)| format!("{name} is looked at otherwise, and no drill of that name shows a case"));
    let waits = |drill: &&Drill| {
        drill.ground == Ground::Synchronous
            || matches!(otherwise(drill.name), Some(Look::Leaders | Look::Nobody))
    };
    let alone = drills
        .iter()
        .filter(shows)
        .filter(|drill| !waits(drill))
        .map(|drill| format!("{} shows cases where no write waits for a standby", drill.name));
    unknown.chain(alone).collect()
}

/// Runs a drill, under continuous checks if it covers cases of the fault matrix.
pub fn observed(stage: &mut Stage, drill: &Drill) -> Result<String> {
    stage.terms = Terms::default();
    if drill.cases.is_empty() {
        return (drill.run)(stage);
    }
    match otherwise(drill.name) {
        Some(Look::Nobody) => (drill.run)(stage),
        Some(Look::Leaders) => {
            for host in HOSTS {
                stage.excuse(host);
            }
            watched(stage, drill.run)
        }
        Some(Look::Members) => watched(stage, drill.run),
        None => watched(stage, |stage| under_load(stage, drill.run)),
    }
}

fn watched(stage: &mut Stage, work: impl FnOnce(&mut Stage) -> Result<String>) -> Result<String> {
    let watch = Watch::start(stage)?;
    let seen = guarded(|| work(stage));
    // If the drill failed, its own error is more useful than the outages that resulted from it.
    let down = if seen.is_ok() { &stage.terms.down[..] } else { &HOSTS[..] };
    let looks = watch.finish(down);
    let (seen, looks) = (seen?, looks?);
    let excused = if down.is_empty() { String::new() } else { format!(", excused: {}", down.join(", ")) };
    Ok(format!("{seen}, watched {looks:.0} % of the time{excused}"))
}

fn under_load(stage: &mut Stage, work: fn(&mut Stage) -> Result<String>) -> Result<String> {
    let inserter = Inserter::start(stage)?;
    let at = clock();
    let seen = guarded(|| work(stage));
    let answered = inserter.wait_acks(clock(), 5, seconds(30));
    let log = inserter.finish()?;
    let seen = seen?;
    answered?;
    let (lost, _) = log.lost(clock());
    ensure!(lost == 0, "{lost} acknowledged rows are lost ({seen})");
    let gap = log.gap(at)?;
    ensure!(
        stage.terms.gap.is_none_or(|most| gap <= most),
        "nobody could write for {gap:.1} s, more than {:?} s ({seen})",
        stage.terms.gap
    );
    stage.figure("without a write", gap);
    Ok(format!("{seen}; gap {gap:.1} s, 0 lost"))
}
