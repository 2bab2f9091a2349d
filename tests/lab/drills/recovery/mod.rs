//! Drills for point-in-time recovery and the backup repository, used as the manual describes.

mod docs;
mod failures;
mod histories;
mod model;
mod repository;
mod scripted;

use std::thread::sleep;
use std::time::Duration;

use super::restored::wait_for_first_backup;
use crate::command::{Output, Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::seed::seed;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Backups,
        modifies_hosts: true,
        expected,
        run,
    }
}

const MODEL: &str =
    "30 random steps; after each restore the rows equal the model's and the cluster is healthy";

pub const DRILLS: &[Drill] = &[
    drill("restore-histories", "each restore has the rows of its target, on any timeline", histories::run),
    drill(
        "restore-failures",
        "a failed or interrupted restore stops no write and leaves nothing",
        failures::run,
    ),
    drill("restore-repository", "an empty host or repository never passes for the data", repository::run),
    drill(
        "backup-every-primary",
        "every member archives, restores, clones and tests a restore, with every repository type",
        scripted::every_primary,
    ),
    drill(
        "backup-false-successes",
        "an unreachable repository and a damaged page are reported, and no good backup expires",
        scripted::false_successes,
    ),
    drill(
        "restore-unsafe-windows",
        "a restore never displaces a running primary, and never returns to a partly deleted copy",
        scripted::unsafe_windows,
    ),
    drill("restore-docs", "the commands of the backup and restore pages run as printed", docs::run),
    drill("restore-model", MODEL, |stage| model::run(stage, seed())),
    Drill { tier: Tier::Soak, ..drill("restore-model-2", MODEL, |stage| model::run(stage, seed() + 1)) },
    Drill { tier: Tier::Soak, ..drill("restore-model-3", MODEL, |stage| model::run(stage, seed() + 2)) },
    drill(
        "restore-listed-time",
        "the backup host archives as the primary, and the time that `backup list` prints restores its rows",
        listed_time,
    ),
];

fn listed_time(stage: &mut Stage) -> Result<String> {
    promote(stage, "nas")?;
    insert(stage, "kept")?;
    let time = archived_time(stage, |stage| stage.expect(0, &["backup", "list"]))?;
    sleep(seconds(1));
    insert(stage, "removed")?;
    let restored = restore(stage, &[&time], "kept")?;
    Ok(format!("nas archived as the primary; restored to {time} in {:.0} s", restored.took.as_secs_f64()))
}

/// Makes `host` the primary, unless it is already.
fn promote(stage: &mut Stage, host: &str) -> Result {
    if stage.cluster()?.wait_healthy(&HOSTS, seconds(120))? != host {
        stage.expect(0, &["switchover", host])?;
    }
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    ensure!(leader == host, "{leader} is the primary instead of {host}");
    Ok(())
}

/// Enables backups, waits for the first backups, and creates the table that `insert` fills.
pub fn enable_backups(stage: &mut Stage) -> Result {
    stage.workdir.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_for_first_backup(stage)?;
    wait_for("the first backups", seconds(180), seconds(1), || {
        let info = stage.lab.sh("nas", "runuser -u postgres -- pgbackrest info")?;
        ensure!(info.matches("status: ok\n").count() == 2, "{info}");
        Ok(())
    })?;
    query(stage, "create table letters (id serial, letter text)")?;
    // The earliest valid recovery target is one second after the end of the backup.
    sleep(seconds(1));
    Ok(())
}

/// Runs SQL as a client does: through the VIP, with the current superuser password.
fn query(stage: &Stage, statement: &str) -> Result<String> {
    let sql = stage.sql()?;
    wait_for("the VIP", seconds(30), Duration::from_millis(300), || sql.run("select"))?;
    sql.run(statement)
}

fn insert(stage: &Stage, letter: &str) -> Result {
    query(stage, &format!("insert into letters (letter) values ('{letter}')")).map(drop)
}

fn rows(stage: &Stage) -> Result<String> {
    query(stage, "select string_agg(letter, ' ' order by id) from letters")
}

fn now() -> String {
    jiff::Timestamp::now().to_string()
}

/// Archives the current WAL, and returns the end of the current restorable time range that `list`
/// prints.
fn archived_time(stage: &mut Stage, mut list: impl FnMut(&mut Stage) -> Result<Output>) -> Result<String> {
    // Wait a second, because `backup list` prints whole seconds and the time must be later than the last
    // commit.
    sleep(seconds(1));
    query(stage, "select pg_create_restore_point('listed')")?;
    archive_wal(stage)?;
    let listed = list(stage)?.stdout;
    let current = listed.lines().find(|line| line.ends_with(" current"));
    current.and_then(|line| line.split_whitespace().nth(2)).map(str::to_owned).ok_or(listed)
}

/// Switches to a new WAL segment, and returns the name of the previous one once it is archived.
fn archive_wal(stage: &Stage) -> Result<String> {
    let segment = query(stage, "select pg_walfile_name(pg_switch_wal())")?;
    wait_for("the segment in the archive", seconds(120), Duration::from_millis(300), || {
        stage.lab.sh("nas", &format!("ls /srv/backups/postgres/archive/cold/*/*/{segment}-*"))
    })?;
    Ok(segment)
}

/// Restores the cluster, and checks that it is healthy and has the expected rows.
fn restore(stage: &mut Stage, arguments: &[&str], expected: &str) -> Result<Output> {
    let output = stage.expect(0, &[&["restore"], arguments, &["--confirm", "cold"]].concat())?;
    let found = rows(stage)?;
    ensure!(found == expected, "rows are {found:?} instead of {expected:?}: {}", output.describe());
    ensure!(output.stdout.contains("took a new backup"), "{}", output.describe());
    wait_healthy(stage)?;
    Ok(output)
}

/// Checks that the cluster is healthy, and that `status` reports it as healthy and its timeline as
/// restorable.
fn wait_healthy(stage: &mut Stage) -> Result {
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    wait_for("a healthy status", seconds(90), seconds(2), || {
        let status = stage.expect(0, &["status"])?;
        ensure!(status.stdout.contains("cold: yes, timeline"), "{}", status.describe());
        Ok(())
    })
}

/// Checks that no agent, recovery server or unfinished copy is left on any host.
fn wait_for_cleanup(stage: &Stage) -> Result {
    let leftovers = "pgrep -a python3 | grep -o 'python3 -IB -c.*patroni'
        systemctl list-units --no-legend 'hacluster-recovery*'
        ls -d /var/lib/postgresql/17/*.restore /var/lib/hacluster/hacluster-recovery 2>/dev/null; true";
    wait_for("the cleanup", seconds(60), seconds(1), || {
        let found = stage.lab.on_all(&HOSTS, leftovers)?.concat();
        ensure!(found.trim().is_empty(), "{}", found.chars().take(300).collect::<String>());
        Ok(())
    })
}

fn rotate_passwords(stage: &mut Stage) -> Result {
    stage
        .expect(0, &["secrets", "rotate", "postgres.replication", "postgres.rewind", "postgres.superuser"])?;
    stage.expect(0, &["apply", "--auto-approve"]).map(drop)
}
