//! Drill for off-site backups and for restoring a copy beside the live data.
//!
//! After all four hosts are lost, fresh hosts must recover every row from the bucket.

use std::time::Instant;

use super::restored::{COUNT_ROWS, query_primary, wait_for_first_backup};
use crate::bucket::S3Server;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "offsite",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "a clone has the old table; four empty machines restore every row from S3",
    run: recover_from_offsite_copy,
}];

const BACKUP_SETTINGS: &str =
    "[backup]\nhost = \"nas\"\nretention_days = 7\noffsite = \"daily\"\noffsite_retention_days = 30";

const PGBACKREST: &str = "cd / && runuser -u postgres -- pgbackrest --stanza=cold";

/// Checks that `restore --clone` recovers deleted rows in a separate instance and leaves the live
/// data unchanged.
fn check_restore_beside(stage: &mut Stage) -> Result {
    let target_time = stage.lab.sh("node1", "sleep 1; date -u '+%F %T.%6N+00'; sleep 1")?;
    query_primary(stage, "delete from kept")?;
    query_primary(stage, "select pg_switch_wal()")?;
    let output = stage.expect(0, &["restore", target_time.trim(), "--clone"])?.stdout;
    let host = output.split_whitespace().next().unwrap_or_default().to_owned();
    let copy = "cd / && runuser -u postgres -- pg_dump -p 5442 --data-only -t kept postgres";
    let rows = stage.lab.sh(&host, copy)?.lines().filter(|line| line.parse::<u32>().is_ok()).count();
    ensure!(rows == 1000, "{rows} rows beside the data: {output}");
    stage.lab.sh(&host, "systemctl stop postgres-beside && ! ls -d /var/lib/postgresql/17/beside")?;
    ensure!(query_primary(stage, COUNT_ROWS)? == "0", "the running data changed");
    stage.expect_converged().map(drop)
}

/// Checks that a backup that expires on the NAS is still listed in the bucket.
fn check_offsite_retention(stage: &mut Stage) -> Result {
    stage.expect(0, &["backup", "now", "--full"])?;
    stage.lab.sh("nas", "systemctl start pgbackrest-offsite")?;
    let expired_label = stage.lab.sh(
        "nas",
        &format!(
            "{PGBACKREST} --output=json info | grep -o '\"label\":\"[^\"]*F' | head -n 1 | cut -d '\"' -f 4"
        ),
    )?;
    stage.lab.sh(
        "nas",
        &format!("{PGBACKREST} --set={} expire && systemctl start pgbackrest-offsite", expired_label.trim()),
    )?;
    let local_info = stage.lab.sh("nas", &format!("{PGBACKREST} info"))?;
    let offsite_info =
        stage.lab.sh("nas", &format!("{PGBACKREST} --config=/etc/pgbackrest/offsite.conf info"))?;
    let has_backup = |text: &str| text.contains(expired_label.trim());
    ensure!(
        !has_backup(&local_info) && has_backup(&offsite_info),
        "{expired_label} here: {local_info}\nand in the bucket: {offsite_info}"
    );
    Ok(())
}

fn recover_from_offsite_copy(stage: &mut Stage) -> Result<String> {
    let _bucket = S3Server::start(stage)?;
    stage.workdir.edit("[backup]\nenabled = false", BACKUP_SETTINGS)?;
    S3Server::add_to_inventory(stage)?;
    S3Server::declare_ca(stage)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_for_first_backup(stage)?;
    query_primary(stage, "create table kept as select generate_series(1, 1000) as id")?;
    check_restore_beside(stage)?;
    check_offsite_retention(stage)?;
    query_primary(stage, "insert into kept select generate_series(1, 2000)")?;
    query_primary(stage, "select pg_switch_wal()")?;
    std::thread::sleep(seconds(5));
    stage.lab.sh("nas", "systemctl start pgbackrest-offsite")?;

    stage.lab.control(&[&["reset"][..], &HOSTS].concat())?;
    stage.workdir.edit(BACKUP_SETTINGS, "[backup]\nrepository = \"s3\"")?;
    let start = Instant::now();
    let refusal = stage.expect(1, &["apply", "--auto-approve"])?.combined();
    ensure!(refusal.contains("holds backups of an earlier database"), "{refusal}");
    let restore = stage.expect(0, &["restore", "latest", "--confirm", "cold"])?;
    stage.expect(0, &["restore", "latest", "--component", "timescaledb", "--confirm", "cold"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let total_secs = start.elapsed().as_secs_f64();
    ensure!(query_primary(stage, COUNT_ROWS)? == "2000", "{}", restore.describe());
    stage.expect_converged()?;
    let restore_secs = restore.took.as_secs_f64();
    stage.record_measurement("time to rebuild four empty nodes", total_secs);
    Ok(format!(
        "four empty machines: all healthy after {total_secs:.0} s, {restore_secs:.0} s of it for the data"
    ))
}
