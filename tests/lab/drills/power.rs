//! Power cut drills that measure failover, downtime and lost rows.

use std::time::Instant;

use crate::command::{Result, ensure};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

const fn drill(
    name: &'static str,
    tier: Tier,
    expected: &'static str,
    run: fn(&mut Stage) -> Result<String>,
) -> Drill {
    Drill { name, cases: &[], tier, ground: Ground::Applied, disturbs: true, expected, run }
}

pub const DRILLS: &[Drill] = &[
    drill("leader-killed", Tier::Quick, "etcd is led elsewhere by then: writes in <= 25 s", |s| {
        leader(s, Etcd::Left, 1, 25.0)
    }),
    drill("two-killed", Tier::Quick, "survivor leads, VIP follows", |s| two(s, 45.0)),
    Drill {
        cases: &["F82"],
        ground: Ground::Synchronous,
        ..drill("all-killed", Tier::Full, "all rejoin in 75 s, plan empty", all_killed)
    },
    drill("leader-killed-fast-etcd-on", Tier::Full, "3 x <= 30 s", |s| leader(s, Etcd::Here, 3, 30.0)),
    drill("leader-killed-fast-etcd-off", Tier::Full, "3 x <= 30 s", |s| leader(s, Etcd::Elsewhere, 3, 30.0)),
    drill("leader-killed-norm-etcd-on", Tier::Full, "3 x <= 60 s", |s| norm(s, Etcd::Here)),
    drill("leader-killed-norm-etcd-off", Tier::Full, "3 x <= 60 s", |s| norm(s, Etcd::Elsewhere)),
];

/// The location of the etcd leader when the primary's host loses power.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Etcd {
    /// The etcd leader is on the primary's host.
    Here,
    Elsewhere,
    /// The etcd leader was on the primary's host until `etcd-leader.service`, which runs every
    /// minute, moved it.
    Left,
}

/// The seconds before a power cut in which an acknowledged row may be lost, because replication is
/// asynchronous.
const UNSENT: f64 = 1.0;

/// The longest acceptable time from the return of power until the database responds on the VIP, in
/// seconds.
const ANSWERS: f64 = 75.0;

/// The measurements from one power cut.
pub struct Cut {
    pub gap: f64,
    pub acked: usize,
    pub lost: usize,
    pub rejoined: f64,
    pub leader: String,
}

/// Cuts the power of `victims` under write load, and boots them again once writes have resumed.
pub fn cut(stage: &Stage, victims: &[&str]) -> Result<Cut> {
    let cluster = stage.cluster()?;
    let survivors: Vec<&str> = HOSTS.into_iter().filter(|h| !victims.contains(h)).collect();
    let inserter = Inserter::start(stage)?;
    let at = clock();
    stage.lab.power(&[&["kill"][..], victims].concat())?;
    let off = clock();
    inserter.wait_acks(off + 0.5, 10, seconds(100))?;
    let leader = cluster.leader(survivors[0])?;
    let holders = cluster.vip_holders(&survivors)?;
    ensure!(survivors.contains(&leader.as_str()), "{leader} leads, and has no power");
    ensure!(holders == [leader.clone()], "{leader} leads, the address is on {holders:?}");
    let log = inserter.finish()?;
    let (lost, oldest) = log.lost(at);
    ensure!(
        oldest < UNSENT,
        "{lost} acknowledged rows are lost, one acknowledged {oldest:.1} s before the cut"
    );
    let start = Instant::now();
    stage.lab.power(&[&["boot"][..], victims].concat())?;
    cluster.wait_healthy(&HOSTS, seconds(120))?;
    let rejoined = start.elapsed().as_secs_f64();
    Ok(Cut { gap: log.gap(at)?, acked: log.acked(), lost, rejoined, leader })
}

/// Cuts the power of the primary's host `times` times, and fails if any downtime exceeds `limit`
/// seconds.
fn leader(stage: &mut Stage, place: Etcd, times: usize, limit: f64) -> Result<String> {
    let mut seen = Vec::new();
    for _ in 0..times {
        let cluster = stage.cluster()?;
        let victim = cluster.wait_healthy(&HOSTS, seconds(90))?;
        let here = place != Etcd::Elsewhere;
        let mut etcd = cluster.move_etcd_leader(|voter| (voter.host() == victim) == here)?;
        if place == Etcd::Left {
            stage.lab.sh(&victim, "systemctl start etcd-leader")?;
            let left = cluster.etcd_health(&victim)?.1;
            ensure!(left != etcd, "{victim} leads PostgreSQL, and etcd too");
            etcd = left;
        }
        let cut = cut(stage, &[&victim])?;
        println!(
            "    {victim} killed, etcd's leader was {etcd}: gap {:.1} s, {} acked, {} lost, {} leads, rejoined in {:.1} s",
            cut.gap, cut.acked, cut.lost, cut.leader, cut.rejoined
        );
        ensure!(cut.gap <= limit, "writes stopped for {:.1} s, more than {limit} s", cut.gap);
        ensure!(cut.leader != "nas", "the NAS leads while nodes live");
        stage.figure("without a write", cut.gap);
        seen.push(cut);
    }
    stage.expect_converged()?;
    let all =
        |of: fn(&Cut) -> f64| seen.iter().map(|c| format!("{:.1}", of(c))).collect::<Vec<_>>().join(", ");
    let lost: usize = seen.iter().map(|c| c.lost).sum();
    Ok(format!("gap {} s, {lost} lost, rejoined in {} s", all(|c| c.gap), all(|c| c.rejoined)))
}

/// Cuts the power of the primary and one other node at the same instant.
fn two(stage: &mut Stage, limit: f64) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.wait_healthy(&HOSTS, seconds(90))?;
    let other = NODES.into_iter().find(|n| *n != leader).ok_or("no other node")?;
    let cut = cut(stage, &[&leader, other])?;
    ensure!(cut.leader != "nas", "the NAS leads while a node lives");
    ensure!(cut.gap <= limit, "writes stopped for {:.1} s, more than {limit} s", cut.gap);
    stage.figure("without a write", cut.gap);
    stage.expect_converged()?;
    Ok(format!(
        "{} leads; gap {:.1} s, {} lost, rejoined in {:.1} s",
        cut.leader, cut.gap, cut.lost, cut.rejoined
    ))
}

pub fn all_killed(stage: &mut Stage) -> Result<String> {
    // Every host keeps its disk, so everything that was fsynced survives.
    stage.limit_gap(ANSWERS);
    for host in HOSTS {
        stage.excuse(host);
    }
    stage.lab.power(&[&["kill"][..], &HOSTS].concat())?;
    let off = Instant::now();
    stage.lab.power(&["boot"])?;
    let booted = off.elapsed().as_secs_f64();
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    let healthy = off.elapsed().as_secs_f64();
    stage.figure("until all members are well", healthy);
    stage.expect_converged()?;
    Ok(format!("booted in {booted:.1} s, {leader} leads, all well after {healthy:.1} s"))
}

/// Applies the `norm` preset to the running cluster and then runs `kill_primary`.
fn norm(stage: &mut Stage, place: Etcd) -> Result<String> {
    let edited = stage.folder.fresh_clone(&stage.lab)?;
    edited.edit("preset  = \"fast\"", "preset  = \"norm\"")?;
    let mine = std::mem::replace(&mut stage.folder, edited);
    let result = stage.apply().and_then(|_| leader(stage, place, 3, 60.0));
    stage.folder = mine;
    result
}
