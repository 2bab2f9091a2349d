//! Tests network partitions between hosts. Only the majority side may accept writes, and there must
//! never be two primaries.

use std::thread::sleep;

use crate::command::{Result, ensure, wait_for};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, NODES, address, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};
use crate::watch::Watch;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill { name, cases: &[], tier: Tier::Full, ground: Ground::Synchronous, disturbs: true, expected, run }
}

pub const DRILLS: &[Drill] = &[
    drill(
        "cut-off",
        "the leader, the NAS, or the leader while a node is dead: others write in 30 s, never two leaders",
        |stage| {
            cut_off(stage, &[("leader", &CABLE, false), ("nas", &CABLE, false), ("leader", &CABLE, true)])
        },
    ),
    drill(
        "half-cut-off",
        "the leader is deaf, or mute, or lost one other node: somebody writes in 30 s, never two leaders",
        |stage| {
            cut_off(stage, &[("leader", &DEAF, false), ("leader", &MUTE, false), ("leader", &APART, false)])
        },
    ),
];

/// The maximum write downtime, in seconds.
const GAP: f64 = 30.0;

/// A way to partition a host from the network.
pub struct Cut {
    name: &'static str,
    /// The nftables rules to install on the host, in which `NODE` stands for the address of another
    /// node. If they are empty, the host's link is taken down instead.
    rules: &'static str,
}

const CABLE: Cut = Cut { name: "without a cable", rules: "" };
/// A partition that drops all incoming packets. The host's outgoing packets still arrive.
pub const DEAF: Cut = Cut {
    name: "deaf",
    rules: "chain in { type filter hook prerouting priority -400; iifname != \"lo\" drop; };",
};
const MUTE: Cut = Cut {
    name: "mute",
    rules: "chain out { type filter hook postrouting priority 400; oifname != \"lo\" drop; };",
};
const APART: Cut = Cut {
    name: "apart from one node",
    rules: "chain in { type filter hook prerouting priority -400; ip saddr NODE drop; };
        chain out { type filter hook postrouting priority 400; ip daddr NODE drop; };",
};

impl Cut {
    pub fn make(&self, stage: &Stage, host: &str) -> Result {
        if self.rules.is_empty() {
            return stage.lab.power(&["link", host, "down"]).map(drop);
        }
        let node = NODES.into_iter().find(|node| *node != host).map_or("", address);
        let table = format!("nft 'table inet cut {{ {} }}'", self.rules.replace("NODE", node));
        stage.lab.enter(host, &table).map(drop)
    }

    pub fn mend(&self, stage: &Stage, host: &str) -> Result {
        if self.rules.is_empty() {
            return stage.lab.power(&["link", host, "up"]).map(drop);
        }
        stage.lab.enter(host, "nft delete table inet cut").map(drop)
    }
}

/// The host to partition, the kind of partition, and whether another node is powered off at the
/// same time.
type Side = (&'static str, &'static Cut, bool);

fn cut_off(stage: &mut Stage, sides: &[Side]) -> Result<String> {
    let (mut gaps, mut seen) = (Vec::new(), 100.0_f64);
    for (who, cut, one_is_dead) in sides {
        let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
        let host = if *who == "leader" { &*leader } else { who };
        let dead = NODES.into_iter().find(|node| *one_is_dead && *node != leader);
        if let Some(dead) = dead {
            without(stage, dead, &leader)?;
        }
        let (gap, share) = one(stage, host, cut, dead).map_err(|why| format!("{who} {}: {why}", cut.name))?;
        stage.figure("without a write", gap);
        gaps.push(format!("{gap:.1}"));
        seen = seen.min(share);
    }
    Ok(format!(
        "0 lost, never two leaders (looks cover {seen:.0} % of the time); nobody could write for {} s",
        gaps.join(", ")
    ))
}

/// Powers off a node and waits until another member is the synchronous standby, because only a
/// synchronous standby can be promoted.
fn without(stage: &Stage, dead: &str, leader: &str) -> Result {
    stage.lab.power(&["kill", dead])?;
    wait_for("another synchronous standby", seconds(60), seconds(1), || {
        let standby = stage.cluster()?.synchronous(leader)?;
        ensure!(standby != dead, "{dead} still is");
        Ok(())
    })
}

/// Partitions a host under write load and then heals the partition. Returns the write downtime in
/// seconds and the monitor's sample coverage in percent.
fn one(stage: &Stage, host: &str, cut: &Cut, dead: Option<&str>) -> Result<(f64, f64)> {
    let (watch, inserter) = (Watch::start(stage)?, Inserter::start(stage)?);
    let at = clock();
    cut.make(stage, host)?;
    let writes = inserter.wait_acks(at + 1.0, 10, seconds(60));
    // Keep the partition long enough to cover the time in which an isolated primary still considers
    // itself the leader.
    sleep(seconds(15));
    cut.mend(stage, host)?;
    if let Some(dead) = dead {
        stage.lab.power(&["boot", dead])?;
    }
    writes?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    let log = inserter.finish()?;
    let share = watch.finish(&HOSTS)?;
    let ((lost, _), gap) = (log.lost(at), log.gap(at)?);
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    ensure!(gap <= GAP, "nobody could write for {gap:.1} s");
    Ok((gap, share))
}
