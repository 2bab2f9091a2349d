//! Drill for point-in-time recovery of a dropped table, and backup helpers for other drills.
//!
//! A restore to an unreachable target must change nothing.

use std::thread::sleep;

use super::{restore_tests, timescaledb};
use crate::bucket::S3Server;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "restore-to-time",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "every row of that moment, 0 changes afterwards; a time before all backups changes nothing",
    run: restore_dropped_table,
}];

pub(super) const COUNT_ROWS: &str = "select count(*) from kept";

/// Runs a statement on the primary and returns its trimmed output.
pub(super) fn query_primary(stage: &Stage, statement: &str) -> Result<String> {
    let leader = stage.cluster()?.leader("node1")?;
    let output =
        stage.lab.sh(&leader, &format!("cd / && runuser -u postgres -- psql -qAtXc '{statement}'"))?;
    Ok(output.trim().to_owned())
}

pub(super) fn wait_for_first_backup(stage: &Stage) -> Result {
    wait_for("a first backup", seconds(180), seconds(2), || {
        let backups = stage.lab.sh("nas", "runuser -u postgres -- pgbackrest info --output=json")?;
        ensure!(backups.contains("\"label\""), "{backups}");
        Ok(())
    })
}

/// Configures backups to an S3 bucket and waits for the first backup.
pub fn enable_bucket_backups(stage: &mut Stage) -> Result {
    S3Server::start(stage)?.add_to_fixture(stage);
    S3Server::install_ca(stage)?;
    stage.workdir.edit("[backup]\nenabled = false", "[backup]\nrepository = \"s3\"")?;
    S3Server::add_to_inventory(stage)?;
    S3Server::create_bucket(stage, "cold")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_for_first_backup(stage)
}

/// Checks that `status` reports failed WAL archiving, and that archiving resumes by itself.
///
/// The first case is a new primary that has never archived a segment. The second is a backup server
/// that hangs.
fn check_archive_failures(stage: &mut Stage) -> Result {
    let wait_for_status = |stage: &Stage, is_reported: bool| {
        let failure_message =
            format!("{} is running but fails its health check", stage.cluster()?.leader("node1")?);
        wait_for("status to report it", seconds(200), seconds(3), || {
            let output = stage.workdir.hacluster(&stage.lab, seconds(30), &["status"]).run()?;
            ensure!(output.stdout.contains(&failure_message) == is_reported, "{}", output.describe());
            Ok(())
        })
    };
    stage.lab.sh("nas", "systemctl stop pgbackrest")?;
    stage.expect(0, &["switchover"])?;
    query_primary(stage, "create table more (id int)")?;
    query_primary(stage, "select pg_switch_wal()")?;
    wait_for_status(stage, true)?;
    stage.lab.sh("nas", "systemctl start pgbackrest")?;
    wait_for_status(stage, false)?;
    stage.lab.sh("nas", "systemctl kill -s STOP pgbackrest")?;
    query_primary(stage, "drop table more")?;
    query_primary(stage, "select pg_switch_wal()")?;
    wait_for_status(stage, true)?;
    stage.lab.sh("nas", "systemctl kill -s CONT pgbackrest")?;
    wait_for_status(stage, false)
}

/// Checks that the old cluster's backups can be restored after all members have lost their data and
/// a new cluster has been initialized.
fn restore_into_new_cluster(stage: &mut Stage) -> Result {
    let wipe_data = "systemctl stop patroni 'etcd-patroni@*' && rm -r /var/lib/etcd-patroni/*/member /var/lib/postgresql/17/cold";
    stage.lab.on_all(&HOSTS, wipe_data)?;
    stage.hacluster(&["apply", "--auto-approve"])?;
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    ensure!(planned.stdout.contains("contains backups of an earlier cluster"), "{}", planned.describe());
    let restore = stage.expect(0, &["restore", "latest", "--confirm", "cold"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(query_primary(stage, COUNT_ROWS)? == "1000", "{}", restore.describe());
    stage.expect_converged().map(drop)
}

fn restore_dropped_table(stage: &mut Stage) -> Result<String> {
    stage.workdir.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"\ntest = \"Sun 05:00\"")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    wait_for_first_backup(stage)?;
    check_archive_failures(stage)?;
    restore_tests::check_restore_tests(stage)?;
    query_primary(stage, "create table kept as select generate_series(1, 1000) as id")?;
    let target_time = stage.lab.sh("node1", "sleep 1; date -u '+%F %T.%6N+00'")?;
    sleep(seconds(1));
    query_primary(stage, "drop table kept")?;

    let restore = stage.expect(0, &["restore", target_time.trim(), "--confirm", "cold"])?;
    ensure!(query_primary(stage, COUNT_ROWS)? == "1000", "{}", restore.describe());
    stage.expect_converged()?;

    let refused = stage.expect(1, &["restore", "2020-01-01 00:00:00+00", "--confirm", "cold"])?;
    ensure!(refused.combined().contains("nothing was changed"), "{}", refused.describe());
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    ensure!(query_primary(stage, COUNT_ROWS)? == "1000", "{}", refused.describe());
    let timescaledb_secs = timescaledb::restore_dropped_hypertable(stage)?;
    restore_into_new_cluster(stage)?;
    stage.record_measurement("cluster restore time", restore.took.as_secs_f64());
    stage.record_measurement("TimescaleDB restore time", timescaledb_secs);
    Ok(format!("back in {:.0} s, TimescaleDB in {timescaledb_secs:.0} s", restore.took.as_secs_f64()))
}
