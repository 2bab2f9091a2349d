//! Drill for logical replication slots: a consumer must see every change after a switchover and a
//! failover.

use super::restored::query_primary;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "logical-slot",
    cases: &[],
    tier: Tier::Full,
    // Start from fresh hosts. PostgreSQL renames the directories of replication slots, which can fail on
    // the overlay file system of a host restored from a snapshot.
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "every change is there after a switchover, and after the leader died",
    run: check_slot_failover,
}];

const PRESET_LINE: &str = "preset  = \"fast\"";
const SLOT_TABLE: &str = r#"

[[postgres.slot]]
name     = "feed"
database = "postgres"
plugin   = "test_decoding""#;

/// The commands of the manual, for the slot of this drill.
const DROP_SLOT: &str = r#"set -e
hacluster exec --on node1 -- patronictl -c /etc/patroni/config.yml edit-config --force -s slots.feed=null
sleep 10
hacluster exec --on @patroni -- runuser -u postgres -- psql -c "select pg_drop_replication_slot('feed')""#;

fn check_slot_failover(stage: &mut Stage) -> Result<String> {
    stage.workdir.edit(PRESET_LINE, &format!("{PRESET_LINE}{SLOT_TABLE}"))?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    wait_for_slot_on_all_members(stage)?;
    check_undeclared_slot(stage)?;
    query_primary(stage, "create table fed (id int)")?;
    query_primary(stage, "insert into fed values (1)")?;
    stage.expect(0, &["switchover"])?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    wait_for_slot_on_all_members(stage)?;
    query_primary(stage, "insert into fed values (2)")?;
    std::thread::sleep(seconds(12));

    let leader = cluster.leader("node1")?;
    stage.allow_outage(&leader);
    stage.lab.control(&["kill", &leader])?;
    let alive = if leader == "node1" { "node2" } else { "node1" };
    let next = wait_for("another leader", seconds(60), seconds(1), || {
        let now = cluster.leader(alive)?;
        ensure!(now != leader, "still {leader}");
        Ok(now)
    })?;
    let read_changes = "cd / && runuser -u postgres -- psql -qAtXc \"select data from pg_logical_slot_get_changes('feed', null, null)\"";
    let changes = stage.lab.sh(&next, read_changes)?;
    let rows = changes.lines().filter(|line| line.contains("table public.fed: INSERT")).count();
    ensure!(rows == 2, "{rows} of 2 changes on {next}: {changes}");
    stage.lab.control(&["boot", &leader])?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    wait_for_slot_on_all_members(stage)?;
    stage.workdir.edit(SLOT_TABLE, "")?;
    stage.workdir.shell(&stage.lab, seconds(60), DROP_SLOT)?.run()?.ok()?;
    let status = stage.hacluster(&["status"])?.stdout;
    ensure!(!status.contains("feed"), "{status}");
    Ok(format!("{rows} changes on {next}, the third leader"))
}

/// Checks that a slot that its consumer has created outlasts several loops of Patroni.
fn check_undeclared_slot(stage: &mut Stage) -> Result {
    query_primary(stage, "select pg_create_logical_replication_slot($$own$$, $$pgoutput$$)")?;
    std::thread::sleep(seconds(12));
    let status = stage.hacluster(&["status"])?.stdout;
    ensure!(status.contains("own on node"), "{status}");
    query_primary(stage, "select pg_drop_replication_slot($$own$$)").map(drop)
}

/// Waits until every member has the slot. Patroni copies it to the replicas a few seconds after the
/// primary has it.
fn wait_for_slot_on_all_members(stage: &Stage) -> Result {
    let script = "cd / && runuser -u postgres -- psql -qAtXc \"select 1 from pg_replication_slots where slot_name = 'feed'\" | grep -q 1";
    wait_for("the slot on all members", seconds(90), seconds(2), || {
        stage.lab.on_all(&HOSTS, script).map(drop)
    })
}
