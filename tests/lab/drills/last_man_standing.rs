//! Drill for `last_man_standing`: nodes fail until the NAS is the only host left and serves writes
//! alone.
//!
//! The nodes must rejoin without manual action when they boot again.

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "last-man-standing",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "two nodes fail, then the third: the NAS runs alone, and all rejoin automatically",
    run: fail_all_nodes,
}];

/// The longest acceptable downtime at each of the two failures, in seconds.
const MAX_DOWNTIME_SECS: f64 = 45.0;
/// The number of rows that asynchronous replication may lose: the last second before each of the
/// two failures, at ten rows per second.
const MAX_LOST_ROWS: usize = 20;
/// The timeout for an etcd membership change, in seconds. A member is removed after it has been
/// down for a minute.
const MEMBERSHIP_TIMEOUT_SECS: u64 = 120;

fn wait_for_voters(stage: &Stage, count: usize, timeout_secs: u64) -> Result {
    wait_for(&format!("{count} votes"), seconds(timeout_secs), seconds(2), || {
        let voters = stage.cluster()?.etcd_members("nas")?;
        let names: Vec<&str> = voters.iter().filter(|v| !v.is_learner).map(|v| &*v.name).collect();
        ensure!(names.len() == count, "{names:?} have votes");
        Ok(())
    })
}

fn fail_all_nodes(stage: &mut Stage) -> Result<String> {
    stage.workdir.edit("[etcd]", "[etcd]\nlast_man_standing = true")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let cluster = stage.cluster()?;
    let leader = cluster.wait_healthy(&HOSTS, seconds(60))?;
    let other = NODES.into_iter().find(|node| *node != leader).ok_or("no other node")?;
    let third = NODES.into_iter().find(|node| *node != leader && *node != other).ok_or("no third node")?;

    let inserter = Inserter::start(stage)?;
    let first_failure = unix_time();
    stage.lab.control(&["kill", &leader, other])?;
    inserter.wait_acks(unix_time(), 10, seconds(60))?;
    wait_for_voters(stage, 3, MEMBERSHIP_TIMEOUT_SECS)?;
    let second_failure = unix_time();
    stage.lab.control(&["kill", third])?;
    inserter.wait_acks(unix_time() + 0.5, 10, seconds(60))?;
    let new_leader = cluster.leader("nas")?;
    ensure!(new_leader == "nas", "{new_leader} is the leader");
    let log = inserter.finish()?;

    stage.lab.control(&["boot", &leader, other, third])?;
    wait_for_voters(stage, 5, MEMBERSHIP_TIMEOUT_SECS)?;
    cluster.wait_healthy(&HOSTS, seconds(120))?;
    stage.expect_converged()?;
    let ((lost, _), longest_gap, last_gap) =
        (log.lost(second_failure), log.longest_gap(first_failure)?, log.longest_gap(second_failure)?);
    ensure!(lost <= MAX_LOST_ROWS, "{lost} acknowledged rows are lost");
    ensure!(longest_gap <= MAX_DOWNTIME_SECS, "writes were down for {longest_gap:.1} s");
    stage.record_measurement("write downtime", longest_gap);
    Ok(format!(
        "the NAS alone wrote {last_gap:.1} s after the third loss, {longest_gap:.1} s at most; {lost} rows lost"
    ))
}
