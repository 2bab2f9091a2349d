//! Drill for point-in-time recovery of a dropped table, and backup helpers for other drills.
//!
//! A restore to an unreachable target must change nothing.

use std::thread::sleep;

use super::{timescaledb, trial};
use crate::bucket::Bucket;
use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "restored",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "every row of that moment, 0 changes afterwards; a time before all backups changes nothing",
    run: restored,
}];

pub(super) const COUNT: &str = "select count(*) from kept";

/// Runs a statement on the primary and returns its trimmed output.
pub(super) fn sql(stage: &Stage, text: &str) -> Result<String> {
    let leader = stage.cluster()?.leader("node1")?;
    let said = stage.lab.sh(&leader, &format!("cd / && runuser -u postgres -- psql -qAtXc '{text}'"))?;
    Ok(said.trim().to_owned())
}

pub(super) fn first_backup(stage: &Stage) -> Result {
    wait_for("a first backup", seconds(180), seconds(2), || {
        let known = stage.lab.sh("nas", "runuser -u postgres -- pgbackrest info --output=json")?;
        ensure!(known.contains("\"label\""), "{known}");
        Ok(())
    })
}

/// Configures backups to an S3 bucket and waits for the first backup.
pub(super) fn into_a_bucket(stage: &mut Stage) -> Result<Bucket> {
    let bucket = Bucket::start(stage)?;
    bucket.introduce(stage)?;
    stage.folder.edit("[backup]\nenabled = false", "[backup]\nrepository = \"s3\"")?;
    Bucket::declare(stage)?;
    Bucket::make(stage, "cold")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    first_backup(stage)?;
    Ok(bucket)
}

/// Checks that `status` reports failed WAL archiving, and that archiving resumes by itself.
///
/// The first case is a new primary that has never archived a segment. The second is a backup server
/// that hangs.
fn told(stage: &mut Stage) -> Result {
    let tells = |stage: &Stage, tells: bool| {
        let fails = format!("{} runs and fails its check", stage.cluster()?.leader("node1")?);
        wait_for("status to tell", seconds(200), seconds(3), || {
            let said = stage.folder.hacluster(&stage.lab, seconds(30), &["status"]).run()?;
            ensure!(said.stdout.contains(&fails) == tells, "{}", said.describe());
            Ok(())
        })
    };
    stage.lab.sh("nas", "systemctl stop pgbackrest")?;
    stage.expect(0, &["switchover"])?;
    sql(stage, "create table more (id int)")?;
    sql(stage, "select pg_switch_wal()")?;
    tells(stage, true)?;
    stage.lab.sh("nas", "systemctl start pgbackrest")?;
    tells(stage, false)?;
    stage.lab.sh("nas", "systemctl kill -s STOP pgbackrest")?;
    sql(stage, "drop table more")?;
    sql(stage, "select pg_switch_wal()")?;
    tells(stage, true)?;
    stage.lab.sh("nas", "systemctl kill -s CONT pgbackrest")?;
    tells(stage, false)
}

/// Checks that the old cluster's backups can be restored after all members have lost their data and
/// a new cluster has been initialized.
fn anew(stage: &mut Stage) -> Result {
    let lose = "systemctl stop patroni 'etcd-patroni@*' && rm -r /var/lib/etcd-patroni/*/member /var/lib/postgresql/17/cold";
    stage.lab.on_all(&HOSTS, lose)?;
    stage.hacluster(&["apply", "--auto-approve"])?;
    let told = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    ensure!(told.stdout.contains("has backups of data that was here before"), "{}", told.describe());
    let back = stage.expect(0, &["restore", "latest", "--confirm", "cold"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(sql(stage, COUNT)? == "1000", "{}", back.describe());
    stage.expect_converged().map(drop)
}

fn restored(stage: &mut Stage) -> Result<String> {
    stage.folder.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"\ntest = \"Sun 05:00\"")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    first_backup(stage)?;
    told(stage)?;
    trial::tried(stage)?;
    sql(stage, "create table kept as select generate_series(1, 1000) as id")?;
    let at = stage.lab.sh("node1", "sleep 1; date -u '+%F %T.%6N+00'")?;
    sleep(seconds(1));
    sql(stage, "drop table kept")?;

    let back = stage.expect(0, &["restore", at.trim(), "--confirm", "cold"])?;
    ensure!(sql(stage, COUNT)? == "1000", "{}", back.describe());
    stage.expect_converged()?;

    let refused = stage.expect(1, &["restore", "2020-01-01 00:00:00+00", "--confirm", "cold"])?;
    ensure!(refused.both().contains("nothing was changed"), "{}", refused.describe());
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    ensure!(sql(stage, COUNT)? == "1000", "{}", refused.describe());
    let figures = timescaledb::restored(stage)?;
    anew(stage)?;
    stage.figure("until the cluster's data is back", back.took.as_secs_f64());
    stage.figure("until TimescaleDB's data is back", figures);
    Ok(format!("back in {:.0} s, TimescaleDB in {figures:.0} s", back.took.as_secs_f64()))
}
