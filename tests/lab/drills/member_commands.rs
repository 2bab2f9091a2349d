//! Tests the operator commands for PostgreSQL members: `switchover`, `restart`, `reinit`, `node
//! drain` and `maintenance`.

use super::members::ensure_writes_continued;
use crate::cluster::ClusterClient;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "member-commands",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "a new primary within 5 s, a reinitialized replica, and a pause that expires",
    run: member_commands_work,
}];

fn member_commands_work(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let old = cluster.leader("node1")?;
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    stage.expect(0, &["switchover"])?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    let gap = ensure_writes_continued(inserter, started_at)?;
    let leader = cluster.leader("node1")?;
    ensure!(leader != old, "{old} is still the leader");
    let refused = stage.expect(1, &["switchover", &leader])?;
    ensure!(refused.combined().contains(&format!("{leader} is the primary")), "{}", refused.describe());

    let show_start = "runuser -u postgres -- psql -AtXc 'select pg_postmaster_start_time()'";
    let before = stage.lab.sh(&old, show_start)?;
    stage.expect(0, &["restart", &old])?;
    ensure!(stage.lab.sh(&old, show_start)? != before, "PostgreSQL on {old} runs since {before}");
    cluster.wait_healthy(&HOSTS, seconds(60))?;

    let reinit = stage.expect(0, &["reinit", &old])?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;

    check_drain(stage, &cluster)?;
    stage.expect(0, &["maintenance", "on", "--for", "1"])?;
    let since = std::time::Instant::now();
    let list = "patronictl -c /etc/patroni/config.yml list";
    stage.lab.sh("node1", &format!("{list} | grep -q 'Maintenance mode: on'"))?;
    wait_for("failovers again", seconds(90), seconds(1), || {
        stage.lab.sh("node1", &format!("! {list} | grep -q 'Maintenance mode: on'")).map(drop)
    })?;
    let paused_for = since.elapsed().as_secs();
    ensure!(paused_for >= 50, "it ended after {paused_for} s");
    stage.expect(0, &["maintenance", "on", "--for", "60"])?;
    stage.expect(0, &["maintenance", "off"])?;
    stage.lab.on_all(&HOSTS, "! systemctl is-active hacluster-maintenance.timer")?;
    stage.expect_converged()?;
    Ok(format!(
        "gap {gap:.1} s; {old} reinitialized in {:.0} s; paused for {paused_for} s",
        reinit.took.as_secs_f64()
    ))
}

/// Checks that `node drain` moves the PostgreSQL and etcd leadership off a host, as is needed
/// before a reboot.
fn check_drain(stage: &mut Stage, cluster: &ClusterClient) -> Result {
    let host = cluster.leader("node1")?;
    cluster.move_etcd_leader(|voter| voter.name == host)?;
    let output = stage.expect(0, &["node", "drain", &host])?;
    ensure!(output.stdout.contains(&format!("{host} has no leader role")), "{}", output.describe());
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    let (_, etcd) = cluster.etcd_health("node1")?;
    let leader = cluster.leader("node1")?;
    ensure!(leader != host && etcd != host, "{host} was to lead nothing: {leader} and {etcd} lead");
    stage.expect(0, &["node", "undrain", &host]).map(drop)
}
