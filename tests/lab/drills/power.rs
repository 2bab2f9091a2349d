//! Power cut drills that measure failover, downtime and lost rows.

use std::time::Instant;

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::{Tier, unless_soaking};

const fn drill(
    name: &'static str,
    tier: Tier,
    expected: &'static str,
    run: fn(&mut Stage) -> Result<String>,
) -> Drill {
    Drill { name, cases: &[], tier, start_state: StartState::Applied, modifies_hosts: false, expected, run }
}

pub const DRILLS: &[Drill] = &[
    drill("leader-killed", Tier::Quick, "etcd's leader is elsewhere: writes in <= 25 s", |s| {
        kill_primary(s, EtcdLeaderPlacement::MovedAway, 1, 25.0)
    }),
    drill("two-killed", Tier::Full, "survivor promoted, VIP follows", |s| kill_two_nodes(s, 45.0)),
    Drill {
        cases: &["F82"],
        start_state: StartState::Synchronous,
        ..drill("all-killed", Tier::Full, "all rejoin in 75 s, plan empty", kill_all_hosts)
    },
    drill("leader-killed-fast-etcd-on", Tier::Repeated, "writes in <= 30 s", |s| {
        kill_primary(s, EtcdLeaderPlacement::SameHost, unless_soaking(1, 3), 30.0)
    }),
    drill("leader-killed-fast-etcd-off", Tier::Soak, "writes in <= 30 s", |s| {
        kill_primary(s, EtcdLeaderPlacement::OtherHost, 3, 30.0)
    }),
    Drill {
        modifies_hosts: true,
        ..drill("leader-killed-norm-etcd-on", Tier::Repeated, "writes in <= 60 s", |s| {
            kill_primary_with_norm_preset(s, EtcdLeaderPlacement::SameHost)
        })
    },
    Drill {
        modifies_hosts: true,
        ..drill("leader-killed-norm-etcd-off", Tier::Soak, "writes in <= 60 s", |s| {
            kill_primary_with_norm_preset(s, EtcdLeaderPlacement::OtherHost)
        })
    },
];

/// The location of the etcd leader when the primary's host loses power.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum EtcdLeaderPlacement {
    /// The etcd leader is on the primary's host.
    SameHost,
    OtherHost,
    /// The etcd leader was on the primary's host until `etcd-leader.service`, which runs every
    /// minute, moved it.
    MovedAway,
}

/// The seconds before a power cut in which an acknowledged row may be lost, because replication is
/// asynchronous.
pub const LOSS_WINDOW_SECS: f64 = 1.0;

/// The longest acceptable time from the return of power until the database responds on the VIP, in
/// seconds.
const MAX_RECOVERY_SECS: f64 = 75.0;

/// The measurements from one power cut.
pub struct PowerCutResult {
    pub gap: f64,
    pub acked: usize,
    pub lost: usize,
    pub rejoin_secs: f64,
    pub leader: String,
}

/// Cuts the power of `victims` under write load, and boots them again once writes have resumed.
pub fn cut_power(stage: &Stage, victims: &[&str]) -> Result<PowerCutResult> {
    let cluster = stage.cluster()?;
    let survivors: Vec<&str> = HOSTS.into_iter().filter(|h| !victims.contains(h)).collect();
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    stage.lab.control(&[&["kill"][..], victims].concat())?;
    let killed_at = unix_time();
    inserter.wait_acks(killed_at + 0.5, 10, seconds(100))?;
    let leader = cluster.leader(survivors[0])?;
    let holders = cluster.vip_holders(&survivors)?;
    ensure!(survivors.contains(&leader.as_str()), "{leader} is the leader, and has no power");
    ensure!(holders == [leader.clone()], "{leader} is the leader, the address is on {holders:?}");
    let log = inserter.finish()?;
    let (lost, oldest) = log.lost(started_at);
    ensure!(
        oldest < LOSS_WINDOW_SECS,
        "{lost} acknowledged rows are lost, one acknowledged {oldest:.1} s before the cut"
    );
    let start = Instant::now();
    stage.lab.control(&[&["boot"][..], victims].concat())?;
    cluster.wait_healthy(&HOSTS, seconds(120))?;
    let rejoined = start.elapsed().as_secs_f64();
    Ok(PowerCutResult {
        gap: log.longest_gap(started_at)?,
        acked: log.acked(),
        lost,
        rejoin_secs: rejoined,
        leader,
    })
}

/// Cuts the power of the primary's host `times` times, and fails if any downtime exceeds `limit`
/// seconds.
fn kill_primary(
    stage: &mut Stage,
    placement: EtcdLeaderPlacement,
    times: usize,
    limit: f64,
) -> Result<String> {
    let mut results = Vec::new();
    for _ in 0..times {
        let cluster = stage.cluster()?;
        let victim = cluster.wait_healthy(&HOSTS, seconds(90))?;
        let is_same_host = placement != EtcdLeaderPlacement::OtherHost;
        let mut etcd_leader = cluster.move_etcd_leader(|voter| (voter.host() == victim) == is_same_host)?;
        if placement == EtcdLeaderPlacement::MovedAway {
            stage.lab.sh(&victim, "systemctl start etcd-leader")?;
            let moved_to = cluster.etcd_health(&victim)?.1;
            ensure!(moved_to != etcd_leader, "{victim} is the leader PostgreSQL, and etcd too");
            etcd_leader = moved_to;
        }
        let cut = cut_power(stage, &[&victim])?;
        println!(
            "    {victim} killed, etcd's leader was {etcd_leader}: gap {:.1} s, {} acked, {} lost, {} is the leader, rejoined in {:.1} s",
            cut.gap, cut.acked, cut.lost, cut.leader, cut.rejoin_secs
        );
        ensure!(cut.gap <= limit, "writes stopped for {:.1} s, more than {limit} s", cut.gap);
        ensure!(cut.leader != "nas", "the NAS is the primary although nodes are up");
        stage.record_measurement("write downtime", cut.gap);
        results.push(cut);
    }
    stage.expect_converged()?;
    let format_all = |field: fn(&PowerCutResult) -> f64| {
        results.iter().map(|c| format!("{:.1}", field(c))).collect::<Vec<_>>().join(", ")
    };
    let lost: usize = results.iter().map(|c| c.lost).sum();
    Ok(format!(
        "gap {} s, {lost} lost, rejoined in {} s",
        format_all(|c| c.gap),
        format_all(|c| c.rejoin_secs)
    ))
}

/// Cuts the power of the primary and one other node at the same instant.
fn kill_two_nodes(stage: &mut Stage, limit: f64) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.wait_healthy(&HOSTS, seconds(90))?;
    let other = NODES.into_iter().find(|n| *n != leader).ok_or("no other node")?;
    let cut = cut_power(stage, &[&leader, other])?;
    ensure!(cut.leader != "nas", "the NAS is the primary although a node is up");
    ensure!(cut.gap <= limit, "writes stopped for {:.1} s, more than {limit} s", cut.gap);
    stage.record_measurement("write downtime", cut.gap);
    stage.expect_converged()?;
    Ok(format!(
        "{} is the leader; gap {:.1} s, {} lost, rejoined in {:.1} s",
        cut.leader, cut.gap, cut.lost, cut.rejoin_secs
    ))
}

pub fn kill_all_hosts(stage: &mut Stage) -> Result<String> {
    // Every host keeps its disk, so everything that was fsynced survives.
    stage.limit_downtime(MAX_RECOVERY_SECS);
    for host in HOSTS {
        stage.allow_outage(host);
    }
    stage.lab.control(&[&["kill"][..], &HOSTS].concat())?;
    let killed_at = Instant::now();
    stage.lab.control(&["boot"])?;
    let booted = killed_at.elapsed().as_secs_f64();
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    let healthy = killed_at.elapsed().as_secs_f64();
    stage.record_measurement("time until all members are healthy", healthy);
    stage.expect_converged()?;
    Ok(format!("booted in {booted:.1} s, {leader} is the leader, all healthy after {healthy:.1} s"))
}

/// Applies the `normal` preset to the running cluster and then runs `kill_primary`.
fn kill_primary_with_norm_preset(stage: &mut Stage, placement: EtcdLeaderPlacement) -> Result<String> {
    stage.workdir.edit("preset  = \"fast\"", "preset  = \"normal\"")?;
    stage.apply()?;
    kill_primary(stage, placement, unless_soaking(1, 3), 60.0)
}
