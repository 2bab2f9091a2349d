//! Drill that grows a single node into a cluster under write load, and then loses the cluster's quorum.

use super::members::{ensure_writes_continued, make_primary, node_table};
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{NODES, seconds};
use crate::page::DocPage;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "growth",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "one node grows to two with a witness and to three: no row lost, gaps at most 5 s",
        run: grow_in_steps,
    },
    Drill {
        name: "quorum-rebuilt",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "one node grows to three, and `failover` twice recovers from the loss of two",
        run: lose_quorum,
    },
];

pub(super) const SECTION: &str = "Grow from one node";
pub(super) const SINGLE_NODE: &str = "ha   = false\n";

pub(super) fn read_guide() -> Result<DocPage> {
    DocPage::read_section("docs/guides/nodes.md", SECTION)
}

/// Applies the guide's first inventory, with the lab's SSH keys and without time servers.
pub(super) fn create_single_node(stage: &mut Stage, page: &mut DocPage) -> Result {
    let inventory = page.toml_block("[cluster]")?.replace("[network]", "[network]\nntp_servers = []");
    let keys = stage.lab.cache.display();
    let ssh = format!(
        "[ssh]\nuser = \"root\"\nkey = \"{keys}/id_ed25519\"\nknown_hosts = \"{keys}/known_hosts\"\n"
    );
    stage.workdir.write("cluster.toml", &format!("{inventory}\n{ssh}"))?;
    page.run(stage, "hacluster hosts trust")?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    stage.cluster()?.wait_healthy(&["node1"], seconds(60)).map(drop)
}

/// Adds the guide's `[[node]]` tables for `names` to the inventory.
pub(super) fn add_nodes(stage: &Stage, page: &DocPage, names: &[&str]) -> Result {
    names
        .iter()
        .try_for_each(|name| stage.workdir.edit("[vip]", &format!("{}\n[vip]", page.toml_block(name)?)))
}

/// Runs the guide's next `apply` under write load, and returns the longest gap between writes.
pub(super) fn apply_under_load(stage: &mut Stage, page: &mut DocPage, voters: &[&str]) -> Result<f64> {
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    wait_for_members(stage, voters)?;
    inserter.wait_acks(unix_time(), 10, seconds(30))?;
    let gap = ensure_writes_continued(inserter, started_at)?;
    stage.expect_converged()?;
    Ok(gap)
}

/// Waits until etcd consists of exactly `voters` and all servers among them have the same rows. Returns the
/// primary.
pub(super) fn wait_for_members(stage: &Stage, voters: &[&str]) -> Result<String> {
    let cluster = stage.cluster()?;
    let servers: Vec<&str> = voters.iter().copied().filter(|name| *name != "witness").collect();
    let primary = cluster.wait_healthy(&servers, seconds(180))?;
    let last = stage.sql()?.run("select max(id) from drill")?;
    let rows =
        format!("runuser -u postgres -- psql -AtXc 'select count(*), sum(id) from drill where id <= {last}'");
    wait_for("matching members and rows", seconds(30), seconds(1), || {
        let mut members: Vec<String> =
            cluster.etcd_members(&primary)?.into_iter().map(|member| member.name).collect();
        members.sort();
        ensure!(members == voters, "etcd has the members {members:?}");
        let counts = stage.lab.on_all(&servers, &rows)?;
        ensure!(counts.iter().all(|count| *count == counts[0]), "the rows differ: {counts:?}");
        Ok(())
    })?;
    Ok(primary)
}

fn grow_in_steps(stage: &mut Stage) -> Result<String> {
    let mut page = read_guide()?;
    stage.lab.control(&["up", "witness"])?;
    stage.lab.control(&["reset", "witness"])?;
    create_single_node(stage, &mut page)?;

    stage.workdir.edit(SINGLE_NODE, "")?;
    add_nodes(stage, &page, &["node2", "witness"])?;
    page.run(stage, "hacluster hosts trust")?;
    let to_two = apply_under_load(stage, &mut page, &["node1", "node2", "witness"])?;
    page.run(stage, "hacluster status")?;

    stage.lab.control(&["kill", "node1"])?;
    stage.cluster()?.wait_healthy(&["node2"], seconds(90))?;
    stage.lab.control(&["boot", "node1"])?;
    wait_for_members(stage, &["node1", "node2", "witness"])?;

    stage.workdir.edit(&page.toml_block("witness")?, &page.toml_block("node3")?)?;
    page.run(stage, "hacluster hosts trust")?;
    let to_three = apply_under_load(stage, &mut page, &NODES)?;
    stage.lab.control(&["off", "witness"])?;
    make_primary(stage, &stage.cluster()?, "node3", &NODES)?;
    Ok(format!("gaps {to_two:.1} s and {to_three:.1} s, 0 lost; {}", page.finish()?))
}

/// Checks that the only member accepts commits, also after an `apply` that cannot reach the others.
fn expect_commits_alone(stage: &mut Stage, member: &str) -> Result {
    wait_for_members(stage, &[member])?;
    let commit = |stage: &Stage| stage.sql()?.run("create table alone (); drop table alone");
    wait_for("a commit without a standby", seconds(30), seconds(1), || commit(stage))?;
    let applied = stage.hacluster(&["apply", "--auto-approve"])?;
    ensure!(applied.status != 0, "apply succeeded without two nodes: {}", applied.describe());
    commit(stage).map(drop)
}

fn lose_quorum(stage: &mut Stage) -> Result<String> {
    let mut growing = read_guide()?;
    create_single_node(stage, &mut growing)?;
    stage.workdir.edit(SINGLE_NODE, "")?;
    add_nodes(stage, &growing, &["node2", "node3"])?;
    let gap = apply_under_load(stage, &mut growing, &NODES)?;
    let count_rows = |stage: &Stage| stage.sql()?.run("select count(*) from drill");
    let rows = count_rows(stage)?;

    let mut page =
        DocPage::read_section("docs/guides/failover.md", "Recover from a permanent loss of quorum")?;
    stage.lab.control(&["kill", "node1", "node2"])?;
    let first = page.run_typing(stage, "hacluster failover", &["cold"])?.took.as_secs_f64();
    expect_commits_alone(stage, "node3")?;
    // Without the start guard, these two nodes would form a quorum of the old cluster.
    stage.lab.control(&["boot", "node1", "node2"])?;
    wait_for("the start guard", seconds(60), seconds(2), || {
        let is_held = "journalctl -b -u 'etcd-patroni@*' | grep -q 'continued without it' && ! pgrep -x etcd";
        stage.lab.on_all(&["node1", "node2"], is_held)
    })?;
    // `apply` refuses its plan if a service starts before the confirmation.
    wait_for("the end of the boot", seconds(90), seconds(2), || {
        stage.lab.on_all(&["node1", "node2"], "systemctl is-active patroni && pg_isready")
    })?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    ensure!(wait_for_members(stage, &NODES)? == "node3", "node3 is no longer the primary");
    stage.expect_converged()?;

    // This time the survivor reboots as well, so its etcd and PostgreSQL do not respond.
    stage.lab.control(&["kill", "node1", "node2", "node3"])?;
    stage.lab.control(&["boot", "node1"])?;
    let second = stage
        .expect(0, &["failover", "--powered-off", "node2,node3", "--confirm", "cold"])?
        .took
        .as_secs_f64();
    stage.workdir.edit("[cluster]\n", &format!("[cluster]\n{SINGLE_NODE}"))?;
    stage.workdir.edit(&node_table("node2"), "")?;
    stage.workdir.edit(&node_table("node3"), "")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_for_members(stage, &["node1"])?;
    stage.expect_converged()?;
    ensure!(count_rows(stage)? == rows, "the table no longer has {rows} rows");
    Ok(format!(
        "grown with a gap of {gap:.1} s; failovers took {first:.0} s and {second:.0} s; {}",
        page.finish()?
    ))
}
