//! Drill for membership changes under write load.
//!
//! It adds a node, removes a running primary, and replaces a dead node.

use crate::cluster::ClusterClient;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{address, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "node-added-and-removed",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "5 voters again, plan empty, gaps at most 5 s",
    run: |stage| stage.as_second_operator(change_members),
}];

/// The inventory line that keeps a node out of etcd, to avoid an even number of voters.
const WITHOUT_ETCD: &str = "\nroles   = [\"-etcd\"]";

pub(super) fn node_table(host: &str) -> String {
    format!("[[node]]\nname    = \"{host}\"\naddress = \"{}\"", address(host))
}

fn change_members(stage: &mut Stage) -> Result<String> {
    stage.lab.run(seconds(300), &["up", "node4"])?;
    let cluster = stage.cluster()?;
    let added = add_replica(stage, &cluster)?;
    let removed = remove_running_primary(stage, &cluster)?;
    if cluster.leader("node1")? == "node4" {
        make_primary(stage, &cluster, "node1", &["node1", "node2", "node4", "nas"])?;
    }
    stage.lab.control(&["reset", "node3"])?;
    let replaced = replace_dead_node(stage, &cluster)?;
    Ok(format!("{added}; {removed}; {replaced}"))
}

/// Adds a fifth host as a PostgreSQL replica without an etcd member.
fn add_replica(stage: &mut Stage, cluster: &ClusterClient) -> Result<String> {
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    stage.workdir.edit(
        &node_table("node3"),
        &format!("{}\n\n{}{WITHOUT_ETCD}", node_table("node3"), node_table("node4")),
    )?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    let all = ["node1", "node2", "node3", "node4", "nas"];
    cluster.wait_healthy(&all, seconds(60))?;
    let gap = ensure_writes_continued(inserter, started_at)?;
    let host_entries = stage.lab.on_all(&all, "grep -c ' node4$' /etc/hosts || :")?;
    ensure!(
        host_entries.iter().all(|count| count.trim() == "1"),
        "node4 in /etc/hosts of {all:?}: {host_entries:?}"
    );
    ensure!(cluster.etcd_members("node1")?.len() == 5, "node4 was to have no vote");
    stage.expect_converged()?;
    Ok(format!("added in {:.1} s (gap {gap:.1} s)", applied.took.as_secs_f64()))
}

pub(super) fn make_primary(
    stage: &Stage,
    cluster: &ClusterClient,
    candidate: &str,
    hosts: &[&str],
) -> Result {
    let current = cluster.leader("node1")?;
    if current != candidate {
        let command = "patronictl -c /etc/patroni/config.yml switchover --force --leader";
        stage.lab.sh("node1", &format!("{command} {current} --candidate {candidate}"))?;
        cluster.wait_healthy(hosts, seconds(60))?;
    }
    Ok(())
}

/// Removes node3 while it is the PostgreSQL primary and the etcd leader. node4 replaces it in etcd.
fn remove_running_primary(stage: &mut Stage, cluster: &ClusterClient) -> Result<String> {
    make_primary(stage, cluster, "node3", &["node1", "node2", "node3", "node4", "nas"])?;
    cluster.move_etcd_leader(|voter| voter.name == "node3")?;
    stage.workdir.edit(&format!("{}\n\n", node_table("node3")), "")?;
    stage.workdir.edit(WITHOUT_ETCD, "")?;
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    let removed = stage.expect(0, &["node", "remove", "node3", "--auto-approve"])?;
    let expected = [
        "patroni: switchover from node3 to node",
        "etcd: move-leader from node3 to ",
        // The pending changes add node4 to etcd and remove node3 from all hosts' configuration.
        "The following apply also makes these unrelated pending changes:\n  ",
    ];
    ensure!(expected.iter().all(|part| removed.stdout.contains(part)), "{}", removed.describe());
    let remaining = ["node1", "node2", "node4", "nas"];
    cluster.wait_healthy(&remaining, seconds(60))?;
    let gap = ensure_writes_continued(inserter, started_at)?;
    let (healthy, _) = cluster.etcd_health("node1")?;
    ensure!(healthy == ["nas-a", "nas-b", "node1", "node2", "node4"], "healthy: {healthy:?}");
    ensure!(cluster.etcd_members("node1")?.len() == 5, "node3 has its vote still");
    let verify_stopped = "! systemctl is-active -q patroni && ! systemctl is-enabled -q patroni && ! pgrep -x etcd && test -d /var/lib/etcd-patroni/node3/member";
    stage.lab.sh("node3", verify_stopped)?;
    stage.expect_converged()?;
    Ok(format!("the leader removed in {:.1} s (gap {gap:.1} s)", removed.took.as_secs_f64()))
}

/// Kills node4 and replaces it with a freshly installed node3, using one edit and one apply.
fn replace_dead_node(stage: &mut Stage, cluster: &ClusterClient) -> Result<String> {
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    let old_id =
        cluster.etcd_members("node1")?.iter().find(|v| v.name == "node4").ok_or("node4 is not a voter")?.id;
    stage.lab.control(&["kill", "node4"])?;
    stage.workdir.edit(&node_table("node4"), &node_table("node3"))?;
    let planned = stage.expect(0, &["plan"])?.stdout;
    let expected = [
        "- etcd_members:",
        "node4",
        "4 of 5 healthy",
        "+ etcd_member  node3",
        "etcd loses node4; voting members: 5 before, 4 after; member failures tolerated: at least 1 before, 1 after",
    ];
    ensure!(expected.iter().all(|part| planned.contains(part)), "the plan:\n{planned}");
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    let remaining = ["node1", "node2", "node3", "nas"];
    cluster.wait_healthy(&remaining, seconds(60))?;
    let gap = ensure_writes_continued(inserter, started_at)?;
    let voters = cluster.etcd_members("node1")?;
    let (healthy, _) = cluster.etcd_health("node1")?;
    ensure!(healthy == ["nas-a", "nas-b", "node1", "node2", "node3"], "healthy: {healthy:?}");
    ensure!(
        voters.len() == 5 && voters.iter().all(|v| !v.is_learner && v.id != old_id),
        "voters: {voters:?}"
    );
    stage.expect_converged()?;
    let status = stage.expect(0, &["status"])?.stdout;
    ensure!(!status.contains("node4"), "{status}");
    Ok(format!("replaced in {:.1} s (gap {gap:.1} s)", applied.took.as_secs_f64()))
}

/// Stops the inserter and returns the longest downtime after `since`, in seconds. Fails if the
/// downtime exceeds 5 seconds or an acknowledged row was lost.
pub(super) fn ensure_writes_continued(inserter: Inserter, since: f64) -> Result<f64> {
    ensure_writes_resumed(inserter, since, 5.0)
}

pub(super) fn ensure_writes_resumed(inserter: Inserter, since: f64, max_gap: f64) -> Result<f64> {
    let log = inserter.finish()?;
    let (lost, gap) = (log.lost(since).0, log.longest_gap(since)?);
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    ensure!(gap <= max_gap, "writes stopped for {gap:.1} s");
    Ok(gap)
}
