//! Drill in which the NAS is the primary while all nodes are down, and switches back to a node once
//! one is replicating again.

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "nas-hands-back",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "the NAS takes over, and hands back after five healthy minutes",
    run: check_hand_back,
}];

/// A script that runs the hand-back service five times, as its timer does in five minutes.
const RUN_TIMER_FIVE_TIMES: &str = "for minute in 1 2 3 4 5; do systemctl start patroni-hand-back; done";

fn check_hand_back(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    stage.lab.on_all(&NODES, "systemctl stop patroni")?;
    wait_for("the NAS to lead", seconds(60), seconds(1), || {
        let leader = cluster.leader("nas")?;
        ensure!(leader == "nas", "{leader} is the leader");
        Ok(())
    })?;
    stage.lab.on_all(&NODES, "systemctl start patroni")?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    ensure!(cluster.leader("nas")? == "nas", "the leader changed");

    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    inserter.wait_acks(started_at, 10, seconds(30))?;
    // The node exporter creates this directory in a monitored cluster.
    stage.lab.sh("nas", "mkdir -p /run/hacluster-metrics")?;
    stage.lab.sh("nas", RUN_TIMER_FIVE_TIMES)?;
    let marker = stage.lab.sh("nas", "runuser -u nobody -- cat /run/hacluster-metrics/hand-back.prom")?;
    ensure!(marker.contains(r#"{command="hand-back"}"#), "the switchover is not marked as planned: {marker}");
    let leader = cluster.wait_healthy(&HOSTS, seconds(60))?;
    inserter.wait_acks(unix_time(), 10, seconds(30))?;
    let log = inserter.finish()?;
    let ((lost, _), gap) = (log.lost(started_at), log.longest_gap(started_at)?);
    ensure!(leader != "nas" && lost == 0, "{leader} is the leader, {lost} rows are lost");
    stage.lab.sh("nas", "rm -r /run/hacluster-metrics")?;
    stage.record_measurement("write downtime", gap);
    Ok(format!("{leader} is the leader again; writes were down for {gap:.1} s, 0 lost"))
}
