//! Tests the operator commands for PostgreSQL members: `switchover`, `restart`, `reinit`, `node
//! hand-over` and `maintenance`.

use super::members::quiet;
use crate::cluster::Cluster;
use crate::command::{Result, ensure, wait_for};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "members-asked",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "another leader within 5 s, a standby anew, and a pause that ends by itself",
    run: asked,
}];

fn asked(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let old = cluster.leader("node1")?;
    let inserter = Inserter::start(stage)?;
    let at = clock();
    stage.expect(0, &["switchover"])?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    let gap = quiet(inserter, at)?;
    let leader = cluster.leader("node1")?;
    ensure!(leader != old, "{old} still leads");
    let refused = stage.expect(1, &["switchover", &leader])?;
    ensure!(refused.both().contains(&format!("{leader} leads PostgreSQL")), "{}", refused.describe());

    let begun = "runuser -u postgres -- psql -AtXc 'select pg_postmaster_start_time()'";
    let before = stage.lab.sh(&old, begun)?;
    stage.expect(0, &["restart", &old])?;
    ensure!(stage.lab.sh(&old, begun)? != before, "PostgreSQL on {old} runs since {before}");
    cluster.wait_healthy(&HOSTS, seconds(60))?;

    let anew = stage.expect(0, &["reinit", &old])?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;

    handed_over(stage, &cluster)?;
    stage.expect(0, &["maintenance", "on", "--for", "1"])?;
    let since = std::time::Instant::now();
    let list = "patronictl -c /etc/patroni/config.yml list";
    stage.lab.sh("node1", &format!("{list} | grep -q 'Maintenance mode: on'"))?;
    wait_for("failovers again", seconds(90), seconds(1), || {
        stage.lab.sh("node1", &format!("! {list} | grep -q 'Maintenance mode: on'")).map(drop)
    })?;
    let ended = since.elapsed().as_secs();
    ensure!(ended >= 50, "it ended after {ended} s");
    stage.expect(0, &["maintenance", "on", "--for", "60"])?;
    stage.expect(0, &["maintenance", "off"])?;
    stage.lab.on_all(&HOSTS, "! systemctl is-active hacluster-maintenance.timer")?;
    stage.expect_converged()?;
    Ok(format!("gap {gap:.1} s; {old} anew in {:.0} s; paused for {ended} s", anew.took.as_secs_f64()))
}

/// Checks that `node hand-over` moves the PostgreSQL and etcd leadership off a host, as is needed
/// before a reboot.
fn handed_over(stage: &mut Stage, cluster: &Cluster) -> Result {
    let host = cluster.leader("node1")?;
    cluster.move_etcd_leader(|voter| voter.name == host)?;
    let told = stage.expect(0, &["node", "hand-over", &host])?;
    ensure!(told.stdout.contains(&format!("{host} leads nothing")), "{}", told.describe());
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    let (_, etcd) = cluster.etcd_health("node1")?;
    let leader = cluster.leader("node1")?;
    ensure!(leader != host && etcd != host, "{host} was to lead nothing: {leader} and {etcd} lead");
    Ok(())
}
