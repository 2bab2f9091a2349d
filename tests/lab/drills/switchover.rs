//! Drills for the effect of a planned switchover on applications.
//!
//! A direct client sees a short downtime, and a client of `PgBouncer` sees no error.

use std::time::Instant;

use super::components::add_user;
use super::members::{make_primary, node_table};
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, WriteLog, unix_time};
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::sql::SqlClient;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    Drill {
        tier: Tier::Soak,
        ..drill("switchover-gap", "median of 5 <= 1.0 s, none lost", measure_downtime)
    },
    drill("switchover-pooled", "0 errors by four commands; a pause ends by itself", |stage| {
        stage.as_second_operator(check_pooled_clients)
    }),
    drill("silent-client", "a client that goes silent during a shutdown delays it by < 20 s", |stage| {
        let script = format!("bash -s <<'END'\n{}END", include_str!("silent_client.sh"));
        Ok(stage.lab.try_sh("node2", seconds(150), &script)?.ok()?.stdout.trim().to_owned())
    }),
];

/// The longest acceptable median downtime, in seconds. A switchover that has to wait for Patroni's sleep
/// takes 1 s longer.
const MAX_DOWNTIME_SECS: f64 = 1.0;
/// The longest acceptable wait for a pooled client, in seconds. A client typically waits 2 s, or
/// 2.9 s while a second lab is running.
const MAX_POOL_WAIT_SECS: f64 = 3.0;
const APPLY: &[&str] = &["apply", "--auto-approve"];

fn measure_downtime(stage: &mut Stage) -> Result<String> {
    let mut gaps = Vec::new();
    for round in 1..=5 {
        raise_connections(stage, round)?;
        let (gap, _) = switch_under_load(stage, stage.sql()?, APPLY)?;
        stage.record_measurement("write downtime", gap);
        gaps.push(gap);
    }
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    gaps.sort_by(f64::total_cmp);
    ensure!(gaps[2] <= MAX_DOWNTIME_SECS, "writes were down for {gaps:.2?} s");
    Ok(format!("gaps {gaps:.2?} s"))
}

fn check_pooled_clients(stage: &mut Stage) -> Result<String> {
    stage.workdir.edit("[pgbouncer]\nenabled = false", "[pgbouncer]")?;
    add_user(stage)?;
    stage.apply()?;
    // Use the pool on the NAS, which is neither the old nor the new primary.
    let pool = stage.sql_as("app", "app", "postgres-app")?.through("nas", 6432);
    raise_connections(stage, 1)?;
    let mut waits = vec![
        switch_without_errors(stage, &pool, APPLY)?,
        switch_without_errors(stage, &pool, &["switchover"])?,
    ];
    let leader = stage.cluster()?.leader("node1")?;
    waits.push(switch_without_errors(stage, &pool, &["node", "drain", &leader])?);
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    make_primary(stage, &stage.cluster()?, "node3", &HOSTS)?;
    stage.workdir.edit(&node_table("node3"), "")?;
    stage.workdir.edit("etcd_members = 2", "etcd_members = 1")?;
    waits.push(switch_without_errors(stage, &pool, &["node", "remove", "node3", "--auto-approve"])?);
    let pause_secs = measure_abandoned_pause(stage, &pool)?;
    Ok(format!("0 errors, clients waited {waits:.1?} s; a pause that was left ended after {pause_secs:.0} s"))
}

/// Raises `max_connections` in the inventory, which requires a restart of every member.
fn raise_connections(stage: &Stage, round: u32) -> Result {
    let preset = "preset  = \"fast\"";
    let line = |round| format!("{preset}\nmax_connections = {}", 100 + round);
    let before = if round == 1 { preset.to_owned() } else { line(round - 1) };
    stage.workdir.edit(&before, &line(round)).map(drop)
}

/// Runs `command` under write load and checks that it moves the primary. Returns the longest
/// downtime in seconds and the inserter's log.
fn switch_under_load(stage: &mut Stage, sql: SqlClient, command: &[&str]) -> Result<(f64, WriteLog)> {
    let cluster = stage.cluster()?;
    let old = cluster.wait_healthy(&HOSTS, seconds(90))?;
    let (inserter, started_at) = (Inserter::start_with_long_timeout(stage, sql)?, unix_time());
    stage.expect(0, command)?;
    inserter.wait_acks(unix_time(), 10, seconds(20))?;
    ensure!(cluster.leader("node1")? != old, "{old} is still the leader after {command:?}");
    let log = inserter.finish()?;
    let (lost, _) = log.lost(unix_time());
    ensure!(lost == 0, "{lost} acknowledged rows are lost by {command:?}");
    Ok((log.longest_gap(started_at)?, log))
}

/// Runs `switch_under_load` through the pool and checks that every insert succeeds at its first
/// attempt.
fn switch_without_errors(stage: &mut Stage, pool: &SqlClient, command: &[&str]) -> Result<f64> {
    let (gap, log) = switch_under_load(stage, pool.clone(), command)?;
    let failed = log.failed();
    ensure!(failed == 0, "{failed} inserts failed during {command:?}, with a gap of {gap:.1} s");
    ensure!(gap <= MAX_POOL_WAIT_SECS, "clients waited {gap:.1} s during {command:?}");
    stage.record_measurement("client wait time", gap);
    Ok(gap)
}

/// Pauses the pool without resuming it, as a run would if it died just before its switchover.
/// Returns the seconds until the pause ends by itself.
fn measure_abandoned_pause(stage: &Stage, pool: &SqlClient) -> Result<f64> {
    stage.lab.sh("nas", "pgbouncer-pause")?;
    let began = Instant::now();
    wait_for("the end of the pause", seconds(25), seconds(1), || pool.run("select 1"))?;
    let paused = began.elapsed().as_secs_f64();
    // The pause waits 1 s, and then for 5 s on a clock with whole seconds.
    ensure!((4.0..10.0).contains(&paused), "the pause took {paused:.1} s");
    stage.lab.sh("nas", "journalctl -u pgbouncer-pause -g 'because no switchover has begun'")?;
    Ok(paused)
}
