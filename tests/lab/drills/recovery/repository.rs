//! Backup drills for a rebuilt TimescaleDB host, an emptied repository, and a switchover during a
//! repository outage.

use std::time::Instant;

use super::{insert, now, query, restore, wait_healthy};
use crate::command::{Result, ensure, wait_for};
use crate::lab::{NODES, seconds};
use crate::stage::Stage;

pub fn run(stage: &mut Stage) -> Result<String> {
    let stopped = switchover_without_the_repository(stage)?;
    emptied_repository(stage)?;
    rebuilt_timescaledb_host(stage)?;
    Ok(format!(
        "the old primary streamed again after {stopped:.0} s; the repository and TimescaleDB came back"
    ))
}

/// The old primary must not wait for its archiver, and the WAL of the outage must not be lost.
fn switchover_without_the_repository(stage: &mut Stage) -> Result<f64> {
    stage.lab.control(&["kill", "nas"])?;
    stage.cluster()?.wait_healthy(&NODES, seconds(90))?;
    insert(stage, "A")?;
    query(stage, "select pg_switch_wal()")?;
    let time = now();
    insert(stage, "B")?;
    let refused = stage.expect(4, &["backup", "now"])?;
    ensure!(refused.stderr.contains("backup host `nas` is unreachable"), "{}", refused.describe());
    let began = Instant::now();
    stage.expect(0, &["switchover"])?;
    stage.cluster()?.wait_healthy(&NODES, seconds(90))?;
    let stopped = began.elapsed().as_secs_f64();
    stage.lab.control(&["boot", "nas"])?;
    // The timeout is long, because PostgreSQL retries a failed archive command only once a minute.
    wait_for("archiving to resume", seconds(240), seconds(3), || stage.expect(0, &["status"]))?;
    restore(stage, &[&time], "A")?;
    Ok(stopped)
}

fn emptied_repository(stage: &mut Stage) -> Result {
    stage.lab.sh("nas", "find /srv/backups/postgres -mindepth 1 -delete")?;
    let status = stage.expect(2, &["status"])?;
    ensure!(status.stdout.contains("`hacluster apply` sets it up again"), "{}", status.describe());
    stage.expect(2, &["plan", "--detailed-exitcode"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_for("new backups", seconds(180), seconds(3), || stage.expect(0, &["backup", "list"]))?;
    wait_healthy(stage)?;
    stage.expect_converged().map(drop)
}

fn rebuilt_timescaledb_host(stage: &mut Stage) -> Result {
    let metrics = |stage: &Stage| {
        Ok::<_, String>(stage.sql_as("metrics", "metrics", "timescaledb-password")?.at("node1", 5433))
    };
    metrics(stage)?.run("create table heat as select generate_series(1, 1000) as degrees")?;
    stage.expect(0, &["backup", "now"])?;
    stage.lab.control(&["reset", "node1"])?;
    stage.cluster()?.wait_healthy(&["node2", "node3", "nas"], seconds(90))?;
    let refused = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(
        refused.combined().contains("`hacluster restore latest --component timescaledb`"),
        "{}",
        refused.describe()
    );
    stage.lab.sh("node1", "! test -e /var/lib/postgresql/17/timescaledb/PG_VERSION")?;
    stage.expect(0, &["restore", "latest", "--component", "timescaledb", "--confirm", "cold"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let count = metrics(stage)?.run("select count(*) from heat")?;
    ensure!(count == "1000", "{count} rows came back");
    wait_healthy(stage)?;
    stage.expect_converged().map(drop)
}
