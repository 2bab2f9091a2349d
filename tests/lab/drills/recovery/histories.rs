//! Drills for consecutive restores across timelines, a password rotation, tablespaces and a missing
//! node.

use std::thread::sleep;

use super::{insert, now, query, restore, rotate_passwords, rows, wait_healthy};
use crate::command::{Result, ensure};
use crate::lab::{HOSTS, NODES, seconds};
use crate::stage::Stage;

const TABLESPACE: &str = "/var/lib/postgresql/fast";

pub fn run(stage: &mut Stage) -> Result<String> {
    second_restore_to_a_later_time(stage)?;
    restore_points(stage)?;
    tablespaces(stage)?;
    with_a_node_off(stage)?;
    let history = stage.expect(0, &["history"])?.stdout;
    let restores = history.lines().filter(|line| line.contains(" restore ")).count();
    ensure!(restores == 9, "{history}");
    Ok(format!("{restores} restores had the rows of their targets"))
}

fn second_restore_to_a_later_time(stage: &mut Stage) -> Result {
    insert(stage, "B")?;
    let after_b = now();
    insert(stage, "C")?;
    let after_c = now();
    insert(stage, "D")?;
    stage.expect(0, &["backup", "now"])?;
    rotate_passwords(stage)?;
    let after_the_last_commit = now();
    restore(stage, &[&after_b], "B")?;
    insert(stage, "X")?;
    restore(stage, &[&after_c], "B C")?;
    restore(stage, &["--undo"], "B X")?;
    restore(stage, &[&after_the_last_commit], "B C D").map(drop)
}

/// Checks restoring to a restore point that is older than the newest backup and exists on two
/// timelines.
fn restore_points(stage: &mut Stage) -> Result {
    let point = "select pg_create_restore_point('it''s time')";
    let before = now();
    insert(stage, "E")?;
    query(stage, point)?;
    insert(stage, "F")?;
    restore(stage, &[&before], "B C D")?;
    query(stage, point)?;
    stage.expect(0, &["backup", "now"])?;
    let refused = stage.expect(1, &["restore", "it's time", "--confirm", "cold"])?;
    let replaced = refused.stderr.lines().find(|line| line.contains("replaced at"));
    let timeline = replaced.and_then(|line| line.split([' ', ':']).find(|word| word.parse::<u32>().is_ok()));
    let timeline = timeline.ok_or_else(|| refused.describe())?;
    restore(stage, &["it's time", "--timeline", timeline], "B C D E").map(drop)
}

/// Checks a restore with a tablespace that is newer than every backup, so WAL replay must create
/// it.
fn tablespaces(stage: &mut Stage) -> Result {
    stage.lab.on_all(&HOSTS, &format!("install -d -o postgres -g postgres -m 700 {TABLESPACE}"))?;
    query(stage, &format!("create tablespace fast location '{TABLESPACE}'"))?;
    query(stage, "alter table letters set tablespace fast")?;
    let time = now();
    insert(stage, "G")?;
    let replica =
        NODES.into_iter().rfind(|node| stage.cluster().and_then(|it| it.leader(node)).as_deref() != Ok(node));
    let replica = replica.ok_or("no replica")?;
    stage.expect(0, &["restore", &time, "--clone", "--on", replica])?;
    let psql = |port, statement: &str| {
        format!("cd / && runuser -u postgres -- psql -p {port} -XqAtc \"{statement}\"")
    };
    let count = "select count(*) from letters";
    ensure!(stage.lab.sh(replica, &psql(5442, count))?.trim() == "4", "the copy has other rows");
    stage.lab.sh(replica, &psql(5442, "drop table letters"))?;
    stage.lab.sh(replica, &psql(5442, "checkpoint"))?;
    ensure!(stage.lab.sh(replica, &psql(5432, count))?.trim() == "5", "the copy changed the live replica");
    let write = stage.lab.try_sh(
        replica,
        seconds(20),
        &psql(5442, "copy (select) to '/var/lib/postgresql/17/cold/x'"),
    )?;
    ensure!(write.stderr.contains("Read-only file system"), "{}", write.describe());
    stage.lab.sh(replica, "systemctl stop postgres-beside && ! test -e /var/lib/postgresql/17/beside")?;
    restore(stage, &[&time], "B C D E").map(drop)
}

/// Checks a restore while the primary is powered off and the newest backup contains a tablespace.
fn with_a_node_off(stage: &mut Stage) -> Result {
    insert(stage, "H")?;
    sleep(seconds(1));
    let time = now();
    insert(stage, "I")?;
    sleep(seconds(1));
    let leader = stage.cluster()?.leader("node1")?;
    let off = NODES.into_iter().find(|node| *node == leader).unwrap_or("node1");
    let others: Vec<&str> = HOSTS.into_iter().filter(|host| *host != off).collect();
    stage.lab.control(&["kill", off])?;
    stage.cluster()?.wait_healthy(&others, seconds(90))?;
    let restored = stage.expect(0, &["restore", &time, "--confirm", "cold"])?;
    ensure!(rows(stage)? == "B C D E H", "{}", restored.describe());
    stage.lab.control(&["boot", off])?;
    if stage.cluster()?.wait_healthy(&HOSTS, seconds(60)).is_err() {
        stage.expect(0, &["reinit", off])?;
    }
    wait_healthy(stage)
}
