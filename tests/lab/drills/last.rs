//! Drill for `last_man_standing`: nodes fail until the NAS is the only host left and serves writes
//! alone.
//!
//! The nodes must rejoin without manual action when they boot again.

use crate::command::{Result, ensure, wait_for};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "last-man-standing",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "two nodes at once, then the third: the NAS leads alone, and all join again without a hand",
    run: last,
}];

/// The longest acceptable downtime at each of the two failures, in seconds.
const GAP: f64 = 45.0;
/// The number of rows that asynchronous replication may lose: the last second before each of the
/// two failures, at ten rows per second.
const UNSENT: usize = 20;
/// The timeout for an etcd membership change, in seconds. A member is removed after it has been
/// down for a minute.
const TAKEN_OUT: u64 = 120;

fn voters(stage: &Stage, count: usize, limit: u64) -> Result {
    wait_for(&format!("{count} votes"), seconds(limit), seconds(2), || {
        let voters = stage.cluster()?.voters("nas")?;
        let names: Vec<&str> = voters.iter().filter(|v| !v.learner).map(|v| &*v.name).collect();
        ensure!(names.len() == count, "{names:?} have votes");
        Ok(())
    })
}

fn last(stage: &mut Stage) -> Result<String> {
    stage.folder.edit("[etcd]", "[etcd]\nlast_man_standing = true")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let cluster = stage.cluster()?;
    let leader = cluster.wait_healthy(&HOSTS, seconds(60))?;
    let other = NODES.into_iter().find(|node| *node != leader).ok_or("no other node")?;
    let third = NODES.into_iter().find(|node| *node != leader && *node != other).ok_or("no third node")?;

    let inserter = Inserter::start(stage)?;
    let first = clock();
    stage.lab.power(&["kill", &leader, other])?;
    inserter.wait_acks(clock(), 10, seconds(60))?;
    voters(stage, 3, TAKEN_OUT)?;
    let second = clock();
    stage.lab.power(&["kill", third])?;
    inserter.wait_acks(clock() + 0.5, 10, seconds(60))?;
    let now = cluster.leader("nas")?;
    ensure!(now == "nas", "{now} leads");
    let log = inserter.finish()?;

    stage.lab.power(&["boot", &leader, other, third])?;
    voters(stage, 5, TAKEN_OUT)?;
    cluster.wait_healthy(&HOSTS, seconds(120))?;
    stage.expect_converged()?;
    let ((lost, _), all, alone) = (log.lost(second), log.gap(first)?, log.gap(second)?);
    ensure!(lost <= UNSENT, "{lost} acknowledged rows are lost");
    ensure!(all <= GAP, "nobody could write for {all:.1} s");
    stage.figure("without a write", all);
    Ok(format!("the NAS alone wrote {alone:.1} s after the third loss, {all:.1} s at most; {lost} rows lost"))
}
