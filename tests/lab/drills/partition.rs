//! Tests network partitions between hosts. Only the majority side may accept writes, and there must
//! never be two primaries.

use std::thread::sleep;

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::invariant_monitor::InvariantMonitor;
use crate::lab::{HOSTS, NODES, address, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: false,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill(
        "network-partition",
        "primary, NAS, or primary with a node down isolated: writes in 30 s, no split brain",
        |stage| {
            run_scenarios(
                stage,
                &[("leader", &LINK_DOWN, false), ("nas", &LINK_DOWN, false), ("leader", &LINK_DOWN, true)],
            )
        },
    ),
    drill(
        "partial-network-partition",
        "the primary cannot receive, send, or reach one node: writes in 30 s, no split brain",
        |stage| {
            run_scenarios(
                stage,
                &[
                    ("leader", &DROP_INBOUND, false),
                    ("leader", &DROP_OUTBOUND, false),
                    ("leader", &DROP_ONE_PEER, false),
                ],
            )
        },
    ),
];

/// The maximum write downtime, in seconds.
const MAX_DOWNTIME: f64 = 30.0;

/// A way to partition a host from the network.
pub struct Partition {
    name: &'static str,
    /// The nftables rules to install on the host, in which `NODE` stands for the address of another
    /// node. If they are empty, the host's link is taken down instead.
    rules: &'static str,
}

const LINK_DOWN: Partition = Partition { name: "without a cable", rules: "" };
/// A partition that drops all incoming packets. The host's outgoing packets still arrive.
pub const DROP_INBOUND: Partition = Partition {
    name: "deaf",
    rules: "chain in { type filter hook prerouting priority -400; iifname != \"lo\" drop; };",
};
const DROP_OUTBOUND: Partition = Partition {
    name: "mute",
    rules: "chain out { type filter hook postrouting priority 400; oifname != \"lo\" drop; };",
};
const DROP_ONE_PEER: Partition = Partition {
    name: "apart from one node",
    rules: "chain in { type filter hook prerouting priority -400; ip saddr NODE drop; };
        chain out { type filter hook postrouting priority 400; ip daddr NODE drop; };",
};

impl Partition {
    pub fn start(&self, stage: &Stage, host: &str) -> Result {
        if self.rules.is_empty() {
            return stage.lab.control(&["link", host, "down"]).map(drop);
        }
        let node = NODES.into_iter().find(|node| *node != host).map_or("", address);
        let table = format!("nft 'table inet cut {{ {} }}'", self.rules.replace("NODE", node));
        stage.lab.enter(host, &table).map(drop)
    }

    pub fn heal(&self, stage: &Stage, host: &str) -> Result {
        if self.rules.is_empty() {
            return stage.lab.control(&["link", host, "up"]).map(drop);
        }
        stage.lab.enter(host, "nft delete table inet cut").map(drop)
    }
}

/// The host to partition, the kind of partition, and whether another node is powered off at the
/// same time.
type PartitionScenario = (&'static str, &'static Partition, bool);

fn run_scenarios(stage: &mut Stage, scenarios: &[PartitionScenario]) -> Result<String> {
    let (mut gaps, mut min_coverage) = (Vec::new(), 100.0_f64);
    for (target, partition, has_dead_node) in scenarios {
        let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
        let host = if *target == "leader" { &*leader } else { target };
        let dead = NODES.into_iter().find(|node| *has_dead_node && *node != leader);
        if let Some(dead) = dead {
            power_off_standby(stage, dead, &leader)?;
        }
        let (gap, coverage) = measure_partition(stage, host, partition, dead)
            .map_err(|error| format!("{target} {}: {error}", partition.name))?;
        let name = match (*target, has_dead_node) {
            (_, true) => "write downtime with a node down",
            ("nas", _) => "write downtime with the NAS isolated",
            _ => "write downtime with the primary isolated",
        };
        stage.record_measurement(name, gap);
        gaps.push(format!("{gap:.1}"));
        min_coverage = min_coverage.min(coverage);
    }
    Ok(format!(
        "0 lost, never two leaders (polls cover {min_coverage:.0} % of the time); writes were down for {} s",
        gaps.join(", ")
    ))
}

/// Powers off a node and waits until another member is the synchronous standby, because only a
/// synchronous standby can be promoted.
fn power_off_standby(stage: &Stage, dead: &str, leader: &str) -> Result {
    stage.lab.control(&["kill", dead])?;
    wait_for("another synchronous standby", seconds(60), seconds(1), || {
        let standby = stage.cluster()?.wait_for_sync_standby(leader)?;
        ensure!(standby != dead, "{dead} still is");
        Ok(())
    })
}

/// Partitions a host under write load and then heals the partition. Returns the write downtime in
/// seconds and the monitor's sample coverage in percent.
fn measure_partition(
    stage: &Stage,
    host: &str,
    partition: &Partition,
    dead: Option<&str>,
) -> Result<(f64, f64)> {
    let (monitor, inserter) = (InvariantMonitor::start(stage)?, Inserter::start(stage)?);
    let started_at = unix_time();
    partition.start(stage, host)?;
    let writes = inserter.wait_acks(started_at + 1.0, 10, seconds(60));
    // Keep the partition long enough to cover the time in which an isolated primary still considers
    // itself the leader.
    sleep(seconds(15));
    partition.heal(stage, host)?;
    if let Some(dead) = dead {
        stage.lab.control(&["boot", dead])?;
    }
    writes?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    let log = inserter.finish()?;
    let coverage = monitor.finish(&HOSTS)?;
    let ((lost, _), gap) = (log.lost(started_at), log.longest_gap(started_at)?);
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    ensure!(gap <= MAX_DOWNTIME, "writes were down for {gap:.1} s");
    Ok((gap, coverage))
}
