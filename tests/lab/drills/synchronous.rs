//! Drills for strict and quorum synchronous replication.

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "synchronous-strict",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "the first apply, a switchover and a rolling restart work; commits block without a standby",
        run: strict,
    },
    Drill {
        name: "synchronous-quorum",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "a switchover, a rolling restart and a failover lose no acknowledged row",
        run: quorum,
    },
];

const APPLY: [&str; 2] = ["apply", "--auto-approve"];
const STRICT: &str = "synchronous_mode_strict = true";
const QUORUM: &str = "synchronous_mode = \"quorum\"\nsynchronous_node_count = 2";

fn configure(stage: &Stage, options: &str) -> Result {
    stage.workdir.edit("[truenas]", "[truenas]\nfailover_priority = 0\nnosync = true")?;
    stage.workdir.edit("synchronous = false", options)
}

fn wait_for_status(stage: &mut Stage, code: i32, text: &str) -> Result {
    wait_for(text, seconds(90), seconds(2), || {
        let status = stage.expect(code, &["status"])?.stdout;
        ensure!(status.contains(text), "{status}");
        Ok(())
    })
}

fn switch_over_and_restart(stage: &mut Stage, standby_role: &str) -> Result {
    let cluster = stage.cluster()?;
    wait_for_status(stage, 0, standby_role)?;
    let leader = cluster.leader("nas")?;
    stage.expect(1, &["switchover", "nas"])?;
    stage.expect(0, &["switchover"])?;
    wait_for_status(stage, 0, standby_role)?;
    ensure!(cluster.leader("nas")? != leader, "{leader} is still the leader");
    stage.workdir.edit("[postgres]", "[postgres]\nmax_connections = 120")?;
    stage.expect(0, &APPLY)?;
    wait_for_status(stage, 0, standby_role)?;
    stage.expect_converged().map(drop)
}

fn strict(stage: &mut Stage) -> Result<String> {
    configure(stage, &format!("synchronous_mode = \"priority\"\n{STRICT}"))?;
    // Also declare a user, so that `apply` has to commit a transaction, which needs a standby in strict
    // mode.
    stage.workdir.edit("[timescaledb]", "[[postgres.user]]\nname = \"app\"\n\n[timescaledb]")?;
    stage.expect(0, &APPLY)?;
    let inserter = Inserter::start(stage)?;
    switch_over_and_restart(stage, "sync_standby")?;
    // Stop the writing client now, because its blocked retries would use up all connections.
    let summary = finish(inserter)?;

    let leader = stage.cluster()?.leader("nas")?;
    let standbys: Vec<&str> = HOSTS.into_iter().filter(|host| *host != leader).collect();
    stage.lab.on_all(&standbys, "systemctl stop patroni")?;
    wait_for_status(stage, 2, "strict mode blocks commits")?;
    ensure!(!commits_within(stage, &leader, 25)?, "a commit returned without a standby");
    stage.sql()?.run("select count(*) from drill")?;
    stage.lab.sh(standbys[0], "systemctl start patroni")?;
    ensure!(commits_within(stage, &leader, 60)?, "commits stay blocked with a standby");

    // Allow writes without a standby in the documented way. The next `apply` reverts this change.
    stage.lab.sh(standbys[0], "systemctl stop patroni")?;
    let relax = "patronictl -c /etc/patroni/config.yml edit-config --force -s synchronous_mode_strict=false";
    stage.lab.sh(&leader, relax)?;
    ensure!(commits_within(stage, &leader, 60)?, "commits stay blocked without strict mode");
    wait_for_status(stage, 2, "commits exist only on the primary")?;
    stage.expect(0, &APPLY)?;
    wait_for_status(stage, 0, "priority, strict")?;
    Ok(format!("{summary}; commits blocked without a standby"))
}

/// Returns whether one commit on `host` returns within `limit` seconds.
fn commits_within(stage: &Stage, host: &str, limit: u64) -> Result<bool> {
    let insert = "insert into drill values (-txid_current())";
    let script = format!("cd / && timeout {limit} runuser -u postgres -- psql -Xqc '{insert}'");
    let output = stage.lab.try_sh(host, seconds(limit + 15), &script)?;
    ensure!([0, 124].contains(&output.status), "{}", output.describe());
    Ok(output.status == 0)
}

fn quorum(stage: &mut Stage) -> Result<String> {
    configure(stage, QUORUM)?;
    stage.expect(0, &APPLY)?;
    wait_for_status(stage, 0, "quorum, not strict, 2 standbys")?;
    let inserter = Inserter::start(stage)?;
    switch_over_and_restart(stage, "quorum_standby")?;

    stage.workdir.edit("synchronous_node_count = 2", STRICT)?;
    stage.expect(0, &APPLY)?;
    let (cluster, sql) = (stage.cluster()?, stage.sql()?);
    let leader = cluster.leader("nas")?;
    let standbys: Vec<&str> = NODES.into_iter().filter(|host| *host != leader).collect();
    wait_for("a quorum of one of the two nodes", seconds(60), seconds(1), || {
        let names = sql.run("show synchronous_standby_names")?;
        ensure!(names == format!("ANY 1 ({})", standbys.join(",")), "{names}");
        Ok(())
    })?;
    stage.lab.control(&["kill", &leader])?;
    inserter.wait_acks(unix_time(), 10, seconds(120))?;
    stage.lab.control(&["boot", &leader])?;
    cluster.wait_healthy(&HOSTS, seconds(120))?;
    wait_for_status(stage, 0, "quorum, strict, 1 standby")?;
    finish(inserter)
}

fn finish(inserter: Inserter) -> Result<String> {
    let log = inserter.finish()?;
    let (lost, _) = log.lost(unix_time());
    ensure!(lost == 0, "{lost} of {} acknowledged rows are lost", log.acked());
    Ok(format!("{} rows acknowledged, 0 lost", log.acked()))
}
