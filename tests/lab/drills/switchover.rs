//! Owns what an application notices of a planned switchover: a short gap, and behind a pool
//! no error.

use std::time::Instant;

use super::components::add_user;
use super::members::{block, lead};
use crate::command::{Result, ensure, wait_for};
use crate::inserter::{Inserter, Log, clock};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::sql::Sql;
use crate::stage::{Ground, Stage};

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill { name, cases: &[], tier: Tier::Full, ground: Ground::Applied, disturbs: true, expected, run }
}

pub const DRILLS: &[Drill] = &[
    drill("switchover-gap", "median of 5 <= 1.0 s, none lost", gap),
    drill("switchover-pooled", "0 errors by four commands; a pause ends by itself", |stage| {
        stage.as_another(pooled)
    }),
];

/// Seconds. Requests to etcd that wait for acknowledgements add 0.3, and Patroni's sleep adds 1.
const GAP: f64 = 1.0;
/// Seconds that clients of a pool may wait. Seen: about 2, and 2.9 with a second lab at work.
const WAIT: f64 = 3.0;
const APPLY: &[&str] = &["apply", "--auto-approve"];

fn gap(stage: &mut Stage) -> Result<String> {
    let mut gaps = Vec::new();
    for round in 1..=5 {
        raise_connections(stage, round)?;
        let (gap, _) = switched(stage, stage.sql()?, APPLY)?;
        stage.figure("without a write", gap);
        gaps.push(gap);
    }
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    gaps.sort_by(f64::total_cmp);
    ensure!(gaps[2] <= GAP, "nobody could write for {gaps:.2?} s");
    Ok(format!("gaps {gaps:.2?} s"))
}

fn pooled(stage: &mut Stage) -> Result<String> {
    stage.folder.edit("[pgbouncer]\nenabled = false", "[pgbouncer]")?;
    add_user(stage)?;
    stage.apply()?;
    // Of a host that neither leads nor takes over.
    let pool = stage.sql_as("app", "app", "postgres-app")?.through("nas", 6432);
    raise_connections(stage, 1)?;
    let mut waits = vec![unnoticed(stage, &pool, APPLY)?, unnoticed(stage, &pool, &["switchover"])?];
    let leader = stage.cluster()?.leader("node1")?;
    waits.push(unnoticed(stage, &pool, &["node", "hand-over", &leader])?);
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    lead(stage, &stage.cluster()?, "node3", &HOSTS)?;
    stage.folder.edit(&block("node3"), "")?;
    stage.folder.edit("etcd_members = 2", "etcd_members = 1")?;
    waits.push(unnoticed(stage, &pool, &["node", "remove", "node3", "--auto-approve"])?);
    let alone = left_alone(stage, &pool)?;
    Ok(format!("0 errors, clients waited {waits:.1?} s; a pause that was left ended after {alone:.0} s"))
}

/// A setting that needs a restart of every member.
fn raise_connections(stage: &Stage, round: u32) -> Result {
    let preset = "preset  = \"fast\"";
    let line = |round| format!("{preset}\nmax_connections = {}", 100 + round);
    let before = if round == 1 { preset.to_owned() } else { line(round - 1) };
    stage.folder.edit(&before, &line(round)).map(drop)
}

/// Under load `command` makes another member lead. Returns the longest gap, in seconds.
fn switched(stage: &mut Stage, sql: Sql, command: &[&str]) -> Result<(f64, Log)> {
    let cluster = stage.cluster()?;
    let old = cluster.wait_healthy(&HOSTS, seconds(90))?;
    let (inserter, at) = (Inserter::start_patient(stage, sql)?, clock());
    stage.expect(0, command)?;
    inserter.wait_acks(clock(), 10, seconds(20))?;
    ensure!(cluster.leader("node1")? != old, "{old} still leads after {command:?}");
    let log = inserter.finish()?;
    let (lost, _) = log.lost(clock());
    ensure!(lost == 0, "{lost} acknowledged rows are lost by {command:?}");
    Ok((log.gap(at)?, log))
}

/// The same, and every insert is answered at its first try.
fn unnoticed(stage: &mut Stage, pool: &Sql, command: &[&str]) -> Result<f64> {
    let (gap, log) = switched(stage, pool.clone(), command)?;
    let failed = log.failed();
    ensure!(failed == 0, "{failed} inserts failed during {command:?}, with a gap of {gap:.1} s");
    ensure!(gap <= WAIT, "clients waited {gap:.1} s during {command:?}");
    stage.figure("that clients wait", gap);
    Ok(gap)
}

/// As after a run that died between its announcement and the switchover.
fn left_alone(stage: &Stage, pool: &Sql) -> Result<f64> {
    stage.lab.sh("nas", "pgbouncer-pause")?;
    let began = Instant::now();
    wait_for("the end of the pause", seconds(25), seconds(1), || pool.run("select 1"))?;
    ensure!(began.elapsed().as_secs() >= 10, "the pool did not pause");
    Ok(began.elapsed().as_secs_f64())
}
