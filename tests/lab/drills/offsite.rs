//! Drill for off-site backups and for restoring a copy beside the live data.
//!
//! After all four hosts are lost, fresh hosts must recover every row from the bucket.

use std::time::Instant;

use super::restored::{COUNT, first_backup, sql};
use crate::bucket::Bucket;
use crate::command::{Result, ensure};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "offsite",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "a table as it was, beside the data; four empty machines have every row again from a bucket",
    run: offsite,
}];

const KEEPER: &str =
    "[backup]\nhost = \"nas\"\nretention_days = 7\noffsite = \"daily\"\noffsite_retention_days = 30";

const BACK: &str = "cd / && runuser -u postgres -- pgbackrest --stanza=cold";

/// Checks that `restore --beside` recovers deleted rows in a separate instance and leaves the live
/// data unchanged.
fn beside(stage: &mut Stage) -> Result {
    let at = stage.lab.sh("node1", "sleep 1; date -u '+%F %T.%6N+00'; sleep 1")?;
    sql(stage, "delete from kept")?;
    sql(stage, "select pg_switch_wal()")?;
    let said = stage.expect(0, &["restore", at.trim(), "--beside"])?.stdout;
    let host = said.split_whitespace().next().unwrap_or_default().to_owned();
    let copy = "cd / && runuser -u postgres -- pg_dump -p 5442 --data-only -t kept postgres";
    let rows = stage.lab.sh(&host, copy)?.lines().filter(|line| line.parse::<u32>().is_ok()).count();
    ensure!(rows == 1000, "{rows} rows beside the data: {said}");
    stage.lab.sh(&host, "systemctl stop postgres-beside && ! ls -d /var/lib/postgresql/17/beside")?;
    ensure!(sql(stage, COUNT)? == "0", "the running data changed");
    stage.expect_converged().map(drop)
}

/// Checks that a backup that expires on the NAS is still listed in the bucket.
fn longer(stage: &mut Stage) -> Result {
    stage.expect(0, &["backup", "now", "--full"])?;
    stage.lab.sh("nas", "systemctl start pgbackrest-offsite")?;
    let gone = stage.lab.sh(
        "nas",
        &format!("{BACK} --output=json info | grep -o '\"label\":\"[^\"]*F' | head -n 1 | cut -d '\"' -f 4"),
    )?;
    stage
        .lab
        .sh("nas", &format!("{BACK} --set={} expire && systemctl start pgbackrest-offsite", gone.trim()))?;
    let here = stage.lab.sh("nas", &format!("{BACK} info"))?;
    let there = stage.lab.sh("nas", &format!("{BACK} --config=/etc/pgbackrest/offsite.conf info"))?;
    let known = |text: &str| text.contains(gone.trim());
    ensure!(!known(&here) && known(&there), "{gone} here: {here}\nand in the bucket: {there}");
    Ok(())
}

fn offsite(stage: &mut Stage) -> Result<String> {
    let bucket = Bucket::start(stage)?;
    bucket.introduce(stage)?;
    stage.folder.edit("[backup]\nenabled = false", KEEPER)?;
    Bucket::declare(stage)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    first_backup(stage)?;
    sql(stage, "create table kept as select generate_series(1, 1000) as id")?;
    beside(stage)?;
    longer(stage)?;
    sql(stage, "insert into kept select generate_series(1, 2000)")?;
    sql(stage, "select pg_switch_wal()")?;
    std::thread::sleep(seconds(5));
    stage.lab.sh("nas", "systemctl start pgbackrest-offsite")?;

    stage.lab.power(&[&["reset"][..], &HOSTS].concat())?;
    bucket.introduce(stage)?;
    stage.folder.edit(KEEPER, "[backup]\nrepository = \"s3\"")?;
    let start = Instant::now();
    let stops = stage.expect(1, &["apply", "--auto-approve"])?.both();
    ensure!(stops.contains("These are backups of data that was here before"), "{stops}");
    let back = stage.expect(0, &["restore", "latest", "--confirm", "cold"])?;
    stage.expect(0, &["restore", "latest", "--of", "timescaledb", "--confirm", "cold"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let all = start.elapsed().as_secs_f64();
    ensure!(sql(stage, COUNT)? == "2000", "{}", back.describe());
    stage.expect_converged()?;
    let restored = back.took.as_secs_f64();
    stage.figure("until four empty machines are as before", all);
    Ok(format!("four empty machines: all well after {all:.0} s, {restored:.0} s of it for the data"))
}
