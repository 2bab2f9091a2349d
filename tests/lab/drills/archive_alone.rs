//! Tests recovery from an S3 bucket after all hosts are lost under load. Measures how many seconds
//! of writes are lost and how long it takes to restore a gigabyte.

use std::thread::sleep;

use super::restored::{into_a_bucket, sql};
use crate::command::{Result, ensure};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "archive-alone",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "no more than the last minute is lost",
    run: alone,
}];

/// The maximum data loss in seconds: `backup.rpo` is one minute, and the WAL segment needs time to
/// upload.
const LOST: f64 = 65.0;
const SIZE: &str = "select sum(pg_database_size(oid)) / 1048576 from pg_database";

/// Inserts about a gigabyte of data that compresses poorly.
fn much(stage: &Stage) -> Result {
    sql(stage, "create table much (word text)")?;
    for from in 0..4 {
        let rows = format!("generate_series({from}000001, {from}000000 + 3900000) as number");
        sql(stage, &format!("insert into much select md5(number::text) from {rows}"))?;
    }
    Ok(())
}

fn alone(stage: &mut Stage) -> Result<String> {
    let bucket = into_a_bucket(stage)?;
    much(stage)?;
    let whole = ["backup", "now", "--full"];
    stage.folder.hacluster(&stage.lab, seconds(600), &whole).run()?.ok()?;

    let inserter = Inserter::start(stage)?;
    // The exact moment of the failure does not matter.
    sleep(seconds(100));
    let cut = clock();
    stage.lab.power(&[&["reset"][..], &HOSTS].concat())?;
    bucket.introduce(stage)?;
    let stops = stage.expect(1, &["apply", "--auto-approve"])?.both();
    ensure!(stops.contains("These are backups of data that was here before"), "{stops}");
    let back = stage.expect(0, &["restore", "latest", "--confirm", "cold"])?;
    let megabytes: f64 = sql(stage, SIZE)?.split('.').next().and_then(|n| n.parse().ok()).ok_or("no size")?;
    stage.expect(0, &["restore", "latest", "--of", "timescaledb", "--confirm", "cold"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let (rows, lost) = inserter.finish()?.lost(cut);
    ensure!(lost <= LOST, "{rows} rows are lost, the first of them {lost:.0} s before the end");
    let took = back.took.as_secs_f64();
    stage.figure("lost", lost);
    stage.figure("until the data is back", took);
    Ok(format!(
        "the last {lost:.0} s are lost; {megabytes:.0} MB are back after {took:.0} s, {:.0} MB/s",
        megabytes / took
    ))
}
