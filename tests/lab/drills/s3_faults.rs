//! Tests backups to an S3 server that hangs, denies access, is overloaded or is slow. Writes must
//! continue, `status` must report failing WAL archiving, and archiving must catch up after the
//! server recovers.

use super::backup_faults::wait_for_output;
use super::members::ensure_writes_continued;
use super::restored::query_primary;
use crate::bucket::{FAULTY_ENDPOINT, S3Server};
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "bucket-faults",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Bucket,
    modifies_hosts: false,
    expected: "reported, writes continue, and the bucket catches up",
    run: writes_survive_s3_faults,
}];

const PGBACKREST_CONF: &str = "/etc/pgbackrest/pgbackrest.conf";

fn writes_survive_s3_faults(stage: &mut Stage) -> Result<String> {
    S3Server::set_frozen(stage, true)?;
    let frozen_gap = measure_failing_archiving(stage);
    S3Server::set_frozen(stage, false)?;
    let frozen_gap = frozen_gap?;
    check_archiving_recovers(stage)?;

    let denied_gap = with_s3_setting(stage, "key-secret=.*/&x", measure_failing_archiving)?;
    let redirect = format!("endpoint=.*/repo1-s3-endpoint={FAULTY_ENDPOINT}");
    let busy = S3Server::start_overloaded(stage)?;
    let busy_gap = with_s3_setting(stage, &redirect, measure_failing_archiving);
    busy.terminate()?;
    let busy_gap = busy_gap?;
    let proxy = S3Server::start_slow_proxy(stage)?;
    let slow_gap = with_s3_setting(stage, &redirect, measure_slow_archiving);
    proxy.terminate()?;
    let slow_gap = slow_gap?;
    query_primary(stage, "drop table noise")?;
    stage.expect_converged()?;
    stage.record_measurement("write downtime while it hangs", frozen_gap);
    stage.record_measurement("write downtime while it denies access", denied_gap);
    stage.record_measurement("write downtime while it is overloaded", busy_gap);
    stage.record_measurement("write downtime while it is slow", slow_gap);
    Ok(format!(
        "longest gap {frozen_gap:.1} s while it hung, {denied_gap:.1} s while it denied all, {busy_gap:.1} s while it was \
         too busy, {slow_gap:.1} s while it was slow"
    ))
}

/// Runs `measure` while an S3 setting of pgBackRest is changed by the `sed` substitution `setting`.
/// Then restores the setting and checks that archiving recovers.
fn with_s3_setting(stage: &Stage, setting: &str, measure: fn(&Stage) -> Result<f64>) -> Result<f64> {
    stage.lab.on_all(&HOSTS, &format!("sed -i.kept 's/^repo1-s3-{setting}/' {PGBACKREST_CONF}"))?;
    let gap = measure(stage);
    stage.lab.on_all(&HOSTS, &format!("mv {PGBACKREST_CONF}.kept {PGBACKREST_CONF}"))?;
    let gap = gap?;
    check_archiving_recovers(stage)?;
    Ok(gap)
}

/// Writes a megabyte of incompressible data and waits until its WAL is archived, which takes about
/// half a minute over the slow proxy. Returns the write downtime in seconds.
fn measure_slow_archiving(stage: &Stage) -> Result<f64> {
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    query_primary(
        stage,
        "create table noise as select gen_random_uuid() as one, gen_random_uuid() as other from generate_series(1, 30000)",
    )?;
    let file = query_primary(stage, "select pg_walfile_name(pg_switch_wal())")?;
    let archived = wait_for("the changes", seconds(240), seconds(3), || {
        let last = query_primary(stage, "select last_archived_wal from pg_stat_archiver")?;
        ensure!(last >= file, "{last} is there, and {file} is not");
        Ok(())
    });
    let elapsed = unix_time() - started_at;
    let gap = ensure_writes_continued(inserter, started_at)?;
    archived?;
    ensure!(elapsed > 10.0, "that took {elapsed:.0} s only, so nothing was slow");
    Ok(gap)
}

/// Waits until `status` reports that WAL archiving is failing, and returns the write downtime in
/// seconds.
fn measure_failing_archiving(stage: &Stage) -> Result<f64> {
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    query_primary(stage, "select pg_switch_wal()")?;
    let reported = wait_for_output(stage, &["status"], 2, "WAL archiving is failing");
    std::thread::sleep(seconds(2));
    reported.and(ensure_writes_continued(inserter, started_at))
}

fn check_archiving_recovers(stage: &Stage) -> Result {
    query_primary(stage, "select pg_switch_wal()")?;
    wait_for_output(stage, &["status"], 0, "newest backup")?;
    wait_for_output(stage, &["backup", "verify"], 0, "cold: all backups passed verification")
}
