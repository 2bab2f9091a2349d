//! Drill in which a cluster member runs as a TrueNAS app.
//!
//! Docker is real, and `tests/lab/truenas/midclt` stands in for the rest of TrueNAS.

use super::power::{cut_power, kill_all_hosts};
use crate::command::{Result, TimedCommand, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "truenas",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "one apply makes a member on TrueNAS; its two votes count, and it comes back by itself",
    run: check_truenas_member,
}];

const NAS_ADDRESS: &str = "address      = \"192.168.15.50\"";
const APP_ADDRESS: &str =
    "address      = \"192.168.15.51\"\nruns_on      = \"192.168.15.50\"\nsnapshot_retention_days = 7";

/// A script for TrueNAS that prints the datasets with a snapshot task, and the PostgreSQL and etcd
/// data that it finds in the database's dataset.
const LIST_SNAPSHOT_CONTENTS: &str = r#"midclt call pool.snapshottask.query | grep -o '"dataset": "[^"]*"'
find /mnt/tank/hacluster/postgres -name pg_control -printf '%f\n' -o -name member -printf '%f\n'"#;

fn check_truenas_member(stage: &mut Stage) -> Result<String> {
    // The hosts' disks are in memory, so Docker and its image count against the memory limit.
    stage.lab.run(seconds(30), &["memory", "4096"])?;
    stage.lab.run(seconds(600), &["packages", "docker.io", "docker-cli", "docker-compose"])?;
    let emulate = TimedCommand::new(seconds(240), [repository_root().join("tests/lab/truenas/emulate")]);
    stage.lab.with_lab_env(emulate).run()?.ok()?;
    stage.workdir.edit(NAS_ADDRESS, APP_ADDRESS)?;

    let args = ["apply", "--auto-approve"];
    let applied = stage.workdir.hacluster(&stage.lab, seconds(900), &args).run()?.ok()?;
    stage.expect_converged()?;
    let status = stage.expect(0, &["status"])?.stdout;
    ensure!(status.contains("nas"), "{status}");
    let contents = stage.lab.enter("nas", LIST_SNAPSHOT_CONTENTS)?;
    ensure!(contents.trim() == "\"dataset\": \"tank/hacluster/postgres\"\npg_control", "{contents}");

    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let primary_cut = cut_power(stage, &[&leader])?;
    // When two nodes are down, the etcd quorum depends on the NAS's two etcd members.
    let victims = ["node1", "node2"];
    if !victims.contains(&stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?.as_str()) {
        stage.expect(0, &["switchover", "node1", "--auto-approve"])?;
    }
    let two_node_cut = cut_power(stage, &victims)?;
    ensure!(
        primary_cut.gap <= 30.0 && two_node_cut.gap <= 45.0,
        "writes stopped for {:.1} and {:.1} s",
        primary_cut.gap,
        two_node_cut.gap
    );
    let full_cut_summary = kill_all_hosts(stage)?;
    stage.record_measurement("write downtime", two_node_cut.gap);
    Ok(format!(
        "applied in {:.0} s; without the leader {:.1} s, without two nodes {:.1} s, {} rows lost; all at once: {full_cut_summary}",
        applied.took.as_secs_f64(),
        primary_cut.gap,
        two_node_cut.gap,
        primary_cut.lost + two_node_cut.lost
    ))
}
