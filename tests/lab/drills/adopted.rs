//! Tests that hacluster adopts a manually built Patroni cluster without restarting PostgreSQL.

use std::fs;
use std::thread::sleep;

use super::init::key;
use crate::command::{Result, ensure};
use crate::lab::{NODES, address, seconds};
use crate::product::read;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "adopted",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Fresh,
    disturbs: true,
    expected: "another Patroni makes room: no PostgreSQL restarts, no connection is lost",
    run: adopted,
}];

/// The maximum time between two writes during the adoption, in seconds.
const GAP: f64 = 2.0;
const BEGAN: &str = "cd /; runuser -u postgres -- psql -XAtc 'select pg_postmaster_start_time()'";
const WRITTEN: &str = "cd /; runuser -u postgres -- psql -XAtq -d app -c \"select count(*), max(gap) from
    (select extract(epoch from at - lag(at) over (order by number)) as gap from written) gaps\"";

fn by_hand(stage: &Stage) -> Result {
    let start = |host: &&str| {
        let call = stage.lab.command(seconds(240), &["sh", host, "bash", "-s"]);
        call.stdin(include_str!("by_hand.sh")).start()
    };
    let running = NODES.iter().map(start).collect::<Result<Vec<_>>>()?;
    running.into_iter().try_for_each(|host| host.wait()?.ok().map(drop))
}

fn adopted(stage: &mut Stage) -> Result<String> {
    by_hand(stage)?;
    let began = stage.lab.on_all(&NODES, BEGAN)?;
    let program = include_str!("by_hand.py");
    let application =
        stage.lab.command(seconds(400), &["sh", "node3", "python3", "-"]).stdin(program).start()?;
    sleep(seconds(3));

    key(stage)?;
    fs::remove_file(stage.folder.path("cluster.toml")).map_err(|error| error.to_string())?;
    let [node1, node2, node3] = NODES.map(address);
    let found = stage.expect(0, &["init", node1, node2, node3, "--accept-new"])?;
    ensure!(found.both().contains("Patroni cluster shop already"), "{}", found.describe());
    let text = read(&stage.folder.path("cluster.toml"))?;
    ensure!(text.contains("name         = \"app\"\nset_password = false"), "{text}");
    let refused = stage.expect(1, &["apply", "--adopt", "all", "--auto-approve"])?;
    ensure!(refused.both().contains("`hacluster adopt` takes its cluster over"), "{}", refused.describe());

    let taken = stage.expect(0, &["adopt", "--confirm", "shop"])?;
    stage.expect_converged()?;
    ensure!(stage.lab.on_all(&NODES, BEGAN)? == began, "a PostgreSQL restarted");
    let written = stage.lab.sh("node2", WRITTEN)?;
    let (count, gap) = written.trim().split_once('|').ok_or("nothing was written")?;
    let (count, gap): (usize, f64) =
        (count.parse().unwrap_or_default(), gap.parse().map_err(|_| format!("no gap: {written}"))?);
    ensure!(count > 100 && gap <= GAP, "{count} rows, and none for {gap:.1} s");
    // The application exits as soon as it loses its connection, so new rows prove that the
    // connection survived.
    sleep(seconds(1));
    ensure!(stage.lab.sh("node2", WRITTEN)? != written, "the application lost its connection");
    stage.lab.sh("node3", "pkill -f 'python3 -$'")?;
    application.wait()?;
    stage.expect(0, &["switchover", "node1"])?;
    stage.figure("without a write", gap);
    Ok(format!(
        "taken over in {:.0} s, {count} rows by one connection, none for {gap:.1} s",
        taken.took.as_secs_f64()
    ))
}
