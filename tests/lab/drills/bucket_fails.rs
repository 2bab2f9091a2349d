//! Tests backups to an S3 server that hangs, denies access, is overloaded or is slow. Writes must
//! continue, `status` must report failing WAL archiving, and archiving must catch up after the
//! server recovers.

use super::members::quiet;
use super::restored::{into_a_bucket, sql};
use super::spoiled::says;
use crate::bucket::{Bucket, OTHER};
use crate::command::{Result, ensure, wait_for};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "bucket-fails",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "told, writes go on, and later nothing is missing there",
    run: fails,
}];

const SETTINGS: &str = "/etc/pgbackrest/pgbackrest.conf";

fn fails(stage: &mut Stage) -> Result<String> {
    let _bucket = into_a_bucket(stage)?;

    Bucket::hang(stage, true)?;
    let hangs = told(stage);
    Bucket::hang(stage, false)?;
    let hangs = hangs?;
    arrives(stage)?;

    let denies = otherwise(stage, "key-secret=.*/&x", told)?;
    let elsewhere = format!("endpoint=.*/repo1-s3-endpoint={OTHER}");
    let busy = Bucket::busy(stage)?;
    let gap = otherwise(stage, &elsewhere, told);
    busy.end()?;
    let gap = gap?;
    let way = Bucket::slow(stage)?;
    let slow = otherwise(stage, &elsewhere, late);
    way.end()?;
    let slow = slow?;
    stage.expect_converged()?;
    stage.figure("without a write", hangs.max(denies).max(gap).max(slow));
    Ok(format!(
        "longest gap {hangs:.1} s while it hung, {denies:.1} s while it denied all, {gap:.1} s while it was \
         too busy, {slow:.1} s while it was slow"
    ))
}

/// Runs `measure` while an S3 setting of pgBackRest is changed by the `sed` substitution `setting`.
/// Then restores the setting and checks that archiving recovers.
fn otherwise(stage: &Stage, setting: &str, seen: fn(&Stage) -> Result<f64>) -> Result<f64> {
    stage.lab.on_all(&HOSTS, &format!("sed -i.kept 's/^repo1-s3-{setting}/' {SETTINGS}"))?;
    let seen = seen(stage);
    stage.lab.on_all(&HOSTS, &format!("mv {SETTINGS}.kept {SETTINGS}"))?;
    let seen = seen?;
    arrives(stage)?;
    Ok(seen)
}

/// Writes a megabyte of incompressible data and waits until its WAL is archived, which takes about
/// half a minute over the slow proxy. Returns the write downtime in seconds.
fn late(stage: &Stage) -> Result<f64> {
    let inserter = Inserter::start(stage)?;
    let at = clock();
    sql(
        stage,
        "create table noise as select gen_random_uuid() as one, gen_random_uuid() as other from generate_series(1, 30000)",
    )?;
    let file = sql(stage, "select pg_walfile_name(pg_switch_wal())")?;
    let there = wait_for("the changes", seconds(240), seconds(3), || {
        let last = sql(stage, "select last_archived_wal from pg_stat_archiver")?;
        ensure!(last >= file, "{last} is there, and {file} is not");
        Ok(())
    });
    let slow = clock() - at;
    let gap = quiet(inserter, at)?;
    there?;
    ensure!(slow > 10.0, "that took {slow:.0} s only, so nothing was slow");
    Ok(gap)
}

/// Waits until `status` reports that WAL archiving is failing, and returns the write downtime in
/// seconds.
fn told(stage: &Stage) -> Result<f64> {
    let inserter = Inserter::start(stage)?;
    let at = clock();
    sql(stage, "select pg_switch_wal()")?;
    let told = says(stage, &["status"], 2, "WAL archiving is failing");
    std::thread::sleep(seconds(2));
    told.and(quiet(inserter, at))
}

fn arrives(stage: &Stage) -> Result {
    sql(stage, "select pg_switch_wal()")?;
    says(stage, &["status"], 0, "newest backup")?;
    says(stage, &["backup", "verify"], 0, "cold: all backups were read back, and are good")
}
