//! Tests that hacluster adopts a manually built Patroni cluster without restarting PostgreSQL.

use std::fs;
use std::thread::sleep;

use super::init::install_ssh_key;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{NODES, address, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "adopt-patroni",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Bare,
    modifies_hosts: true,
    expected: "an existing cluster is adopted with no PostgreSQL restart or lost connection",
    run: adopts_without_restart,
}];

/// The maximum time between two writes during the adoption, in seconds.
const MAX_DOWNTIME: f64 = 2.0;
const START_TIME_QUERY: &str = "cd /; runuser -u postgres -- psql -XAtc 'select pg_postmaster_start_time()'";
const WRITE_STATS_QUERY: &str =
    "cd /; runuser -u postgres -- psql -XAtq -d app -c \"select count(*), max(gap) from
    (select extract(epoch from at - lag(at) over (order by number)) as gap from written) gaps\"";

fn build_cluster_manually(stage: &Stage) -> Result {
    let start = |host: &&str| {
        let call = stage.lab.command(seconds(240), &["sh", host, "bash", "-s"]);
        call.stdin(include_str!("by_hand.sh")).start()
    };
    let running = NODES.iter().map(start).collect::<Result<Vec<_>>>()?;
    running.into_iter().try_for_each(|host| host.wait()?.ok().map(drop))
}

fn adopts_without_restart(stage: &mut Stage) -> Result<String> {
    build_cluster_manually(stage)?;
    let start_times = stage.lab.on_all(&NODES, START_TIME_QUERY)?;
    let program = include_str!("by_hand.py");
    let application =
        stage.lab.command(seconds(400), &["sh", "node3", "python3", "-"]).stdin(program).start()?;
    sleep(seconds(3));

    install_ssh_key(stage)?;
    fs::remove_file(stage.workdir.path("cluster.toml")).map_err(|error| error.to_string())?;
    let [node1, node2, node3] = NODES.map(address);
    let found = stage.expect(0, &["init", node1, node2, node3, "--accept-new"])?;
    ensure!(found.combined().contains("already run the Patroni cluster shop"), "{}", found.describe());
    let warning = "will drop the pg_hba.conf rule `local all all peer`";
    ensure!(found.combined().contains(warning), "{}", found.describe());
    let text = read(&stage.workdir.path("cluster.toml"))?;
    ensure!(text.contains("name         = \"app\"\nset_password = false"), "{text}");
    let refused = stage.expect(1, &["apply", "--adopt", "all", "--auto-approve"])?;
    ensure!(
        refused.combined().contains("`hacluster adopt` takes over its cluster"),
        "{}",
        refused.describe()
    );

    let adoption = stage.expect(0, &["adopt", "--confirm", "shop"])?;
    stage.expect_converged()?;
    ensure!(stage.lab.on_all(&NODES, START_TIME_QUERY)? == start_times, "a PostgreSQL restarted");
    let written = stage.lab.sh("node2", WRITE_STATS_QUERY)?;
    let (count, gap) = written.trim().split_once('|').ok_or("nothing was written")?;
    let (count, gap): (usize, f64) =
        (count.parse().unwrap_or_default(), gap.parse().map_err(|_| format!("no gap: {written}"))?);
    ensure!(count > 100 && gap <= MAX_DOWNTIME, "{count} rows, and none for {gap:.1} s");
    // The application exits as soon as it loses its connection, so new rows prove that the
    // connection survived.
    sleep(seconds(1));
    ensure!(stage.lab.sh("node2", WRITE_STATS_QUERY)? != written, "the application lost its connection");
    stage.lab.sh("node3", "pkill -f 'python3 -$'")?;
    application.wait()?;
    stage.expect(0, &["switchover", "node1"])?;
    stage.record_measurement("write downtime", gap);
    Ok(format!(
        "taken over in {:.0} s, {count} rows by one connection, none for {gap:.1} s",
        adoption.took.as_secs_f64()
    ))
}
