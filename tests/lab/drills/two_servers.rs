//! Drill for two servers without a witness: the loss of the replica, and manual failovers in both directions.

use super::growth::{self, add_nodes, apply_under_load, create_single_node, wait_for_members};
use super::members::ensure_writes_resumed;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::invariant_monitor::InvariantMonitor;
use crate::lab::{address, seconds};
use crate::page::DocPage;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "two-servers",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "the primary survives its replica; after each `failover`, the old primary rejoins as a replica",
    run: two_servers,
}];

const GUIDE: &str = "docs/guides/failover.md";
const SERVERS: [&str; 2] = ["node1", "node2"];
const CONTROL_MACHINE: &str = "192.168.15.1";

fn two_servers(stage: &mut Stage) -> Result<String> {
    let mut growing = growth::read_guide()?;
    create_single_node(stage, &mut growing)?;
    stage.workdir.edit(growth::SINGLE_NODE, "")?;
    add_nodes(stage, &growing, &["node2"])?;
    apply_under_load(stage, &mut growing, &SERVERS)?;
    expect_refusal(stage, &["node2"], "node1 is the primary")?;

    // Commits wait until etcd is rebuilt and Patroni has dropped the synchronous standby.
    let gap = lose_replica(stage, 20.0)?;
    let there = monitored(stage, lose_primary)?;
    resolve_false_confirmation(stage)?;
    let back = monitored(stage, lose_isolated_primary)?;
    stage.expect_converged()?;
    let history = stage.expect(0, &["history"])?.stdout;
    ensure!(history.contains("failover node1 --powered-off node2"), "{history}");

    stage.workdir.edit("[postgres]", "[postgres]\nsynchronous = false")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let asynchronous_gap = lose_replica(stage, 5.0)?;

    add_nodes(stage, &growing, &["node3"])?;
    apply_under_load(stage, &mut growing, &["node1", "node2", "node3"])?;
    stage.lab.on_all(&SERVERS, "! systemctl is-active -q etcd-pair")?;
    Ok(format!("replica lost: gap {gap:.1} s, asynchronous {asynchronous_gap:.1} s; {there}; {back}"))
}

/// Runs `work` while both servers are sampled for a second primary.
fn monitored(stage: &mut Stage, work: fn(&mut Stage) -> Result<String>) -> Result<String> {
    let monitor = InvariantMonitor::start_on(stage, &SERVERS)?;
    let summary = work(stage);
    let checked = monitor.finish(&SERVERS);
    summary.and_then(|summary| checked.map(|_| summary))
}

fn expect_refusal(stage: &mut Stage, args: &[&str], cause: &str) -> Result {
    let output = stage.expect(1, &[&["failover", "--confirm", "cold"], args].concat())?;
    ensure!(output.stderr.contains(cause), "{}", output.describe());
    Ok(())
}

fn expect_primary(stage: &Stage, expected: &str) -> Result {
    let primary = wait_for_members(stage, &SERVERS)?;
    ensure!(primary == expected, "{primary} is the primary instead of {expected}");
    Ok(())
}

/// Cuts `host` off from `addresses` until it reboots. Unlike a pulled cable, this leaves the host its own address.
fn isolate(stage: &Stage, host: &str, addresses: &[&str]) -> Result {
    addresses
        .iter()
        .try_for_each(|to| stage.lab.enter(host, &format!("ip route add blackhole {to}")).map(drop))
}

fn reconnect(stage: &Stage, host: &str) -> Result {
    stage.lab.enter(host, "ip route flush type blackhole").map(drop)
}

/// Waits until `host` is a primary with its own etcd cluster, and inserts the row `id` there.
fn write_alone(stage: &Stage, host: &str, id: i32) -> Result {
    let script = format!(
        "test -e /var/lib/etcd-patroni/{host}/member/rebuilt && /usr/local/sbin/etcdctl endpoint health &&
        runuser -u postgres -- psql -Xc 'insert into drill values ({id})'"
    );
    wait_for("a primary that runs alone", seconds(60), seconds(1), || {
        stage.lab.enter(host, &script).map(drop)
    })
}

fn lose_replica(stage: &mut Stage, max_gap: f64) -> Result<f64> {
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    let faults: [[&[&str]; 2]; 2] =
        [[&["kill", "node2"], &["boot", "node2"]], [&["link", "node2", "down"], &["link", "node2", "up"]]];
    for [fault, repair] in faults {
        stage.lab.control(fault)?;
        // Without a quorum, Patroni would demote the primary within its `ttl` of 30 s.
        inserter.wait_acks(unix_time() + 40.0, 10, seconds(90))?;
        stage.lab.control(repair)?;
        expect_primary(stage, "node1")?;
    }
    ensure_writes_resumed(inserter, started_at, max_gap)
}

fn lose_primary(stage: &mut Stage) -> Result<String> {
    let mut page = DocPage::read_section(GUIDE, "Two servers without a witness")?;
    let inserter = Inserter::start(stage)?;
    wait_for("a synchronous standby", seconds(30), seconds(1), || stage.expect(0, &["status"]).map(drop))?;
    stage.lab.control(&["kill", "node1"])?;
    let killed_at = unix_time();
    wait_for("the advice to fail over", seconds(60), seconds(1), || {
        let status = stage.expect(4, &["status"])?;
        ensure!(status.stdout.contains("failover between two servers is manual"), "{}", status.describe());
        Ok(())
    })?;
    expect_refusal(stage, &[], "hacluster failover node2 --powered-off node1")?;
    let took = page.run_typing(stage, "hacluster failover", &["cold"])?.took.as_secs_f64();
    inserter.wait_acks(unix_time(), 10, seconds(30))?;
    stage.lab.control(&["boot", "node1"])?;
    expect_primary(stage, "node2")?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(killed_at);
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    page.run(stage, "hacluster status")?;
    page.run_typing(stage, "hacluster switchover", &["yes"])?;
    expect_primary(stage, "node1")?;
    page.finish()?;
    Ok(format!("failover took {took:.0} s, {lost} of {} rows lost", log.acked()))
}

/// Confirms a primary as powered off although it is only isolated, and then ends the split brain.
fn resolve_false_confirmation(stage: &mut Stage) -> Result {
    let mut page = DocPage::read_section(GUIDE, "Resolve two primaries")?;
    isolate(stage, "node1", &[CONTROL_MACHINE, address("node2")])?;
    write_alone(stage, "node1", -1)?;
    stage.expect(0, &["failover", "--powered-off", "node1", "--confirm", "cold"])?;
    write_alone(stage, "node2", -2)?;
    reconnect(stage, "node1")?;
    wait_for("a reported split brain", seconds(60), seconds(1), || {
        expect_refusal(stage, &[], "split brain")
    })?;
    page.run_typing(stage, "hacluster failover", &["cold"])?;
    expect_primary(stage, "node2")?;
    page.finish().map(drop)
}

/// Fails over from a primary that had continued alone, and boots that primary while the servers are separated.
fn lose_isolated_primary(stage: &mut Stage) -> Result<String> {
    isolate(stage, "node2", &[address("node1")])?;
    write_alone(stage, "node2", -3)?;
    stage.lab.control(&["kill", "node2"])?;
    let took =
        stage.expect(0, &["failover", "--powered-off", "node2", "--confirm", "cold"])?.took.as_secs_f64();
    write_alone(stage, "node1", -4)?;
    isolate(stage, "node1", &[address("node2")])?;
    stage.lab.control(&["boot", "node2"])?;
    wait_for("three refusals by the start guard", seconds(90), seconds(2), || {
        let count = "journalctl -b -u etcd-patroni@node2 | grep -c 'may have become the primary'";
        stage.lab.sh("node2", &format!("test $({count}) -ge 3 && ! pgrep -x etcd && ! pgrep -x postgres"))
    })?;
    reconnect(stage, "node1")?;
    expect_primary(stage, "node1")?;
    let kept = stage.sql()?.run("select id from drill where id < 0 order by id")?;
    ensure!(kept == "-4\n-2", "only the promoted nodes' rows should remain, but found {kept:?}");
    Ok(format!("failover back took {took:.0} s"))
}
