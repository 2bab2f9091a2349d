//! Tests recovery from an S3 bucket after all hosts are lost under load. Measures how many seconds
//! of writes are lost and how long it takes to restore a gigabyte.

use std::thread::sleep;

use super::restored::query_primary;
use crate::bucket::S3Server;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::{Tier, unless_soaking};

pub const DRILLS: &[Drill] = &[Drill {
    name: "restore-from-wal-archive",
    cases: &[],
    tier: Tier::Repeated,
    start_state: StartState::Bucket,
    modifies_hosts: true,
    expected: "no more than the last minute is lost",
    run: restores_after_losing_all_hosts,
}];

/// The maximum data loss in seconds: `backup.rpo` is one minute, and the WAL segment needs time to
/// upload.
const MAX_LOSS_SECONDS: f64 = 65.0;
const SIZE_QUERY: &str = "select sum(pg_database_size(oid)) / 1048576 from pg_database";

/// Inserts data that compresses poorly: a gigabyte in the soak tier, which records the time of the restore.
fn insert_bulk_data(stage: &Stage) -> Result {
    query_primary(stage, "create table much (word text)")?;
    // Each statement must end within the time limit of a query, while the replicas and the archive share the CPUs.
    for batch in 0..unless_soaking(1, 16) {
        let rows = format!("generate_series({batch} * 975000 + 1, ({batch} + 1) * 975000) as number");
        query_primary(stage, &format!("insert into much select md5(number::text) from {rows}"))?;
    }
    Ok(())
}

fn restores_after_losing_all_hosts(stage: &mut Stage) -> Result<String> {
    insert_bulk_data(stage)?;
    let full_backup = ["backup", "now", "--full"];
    stage.workdir.hacluster(&stage.lab, seconds(600), &full_backup).run()?.ok()?;

    let inserter = Inserter::start(stage)?;
    // A fixed delay is enough, because the exact moment at which the hosts are lost does not
    // matter.
    sleep(seconds(100));
    let failed_at = unix_time();
    stage.lab.control(&[&["reset"][..], &HOSTS].concat())?;
    S3Server::install_ca(stage)?;
    let refusal = stage.expect(1, &["apply", "--auto-approve"])?.combined();
    ensure!(refusal.contains("holds backups of an earlier database"), "{refusal}");
    let restored = stage.expect(0, &["restore", "latest", "--confirm", "cold"])?;
    let megabytes: f64 =
        query_primary(stage, SIZE_QUERY)?.split('.').next().and_then(|n| n.parse().ok()).ok_or("no size")?;
    stage.expect(0, &["restore", "latest", "--component", "timescaledb", "--confirm", "cold"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let (rows, lost) = inserter.finish()?.lost(failed_at);
    ensure!(lost <= MAX_LOSS_SECONDS, "{rows} rows are lost, the first of them {lost:.0} s before the end");
    let took = restored.took.as_secs_f64();
    stage.record_measurement("data loss", lost);
    stage.record_measurement("restore time", took);
    Ok(format!(
        "the last {lost:.0} s are lost; {megabytes:.0} MB are back after {took:.0} s, {:.0} MB/s",
        megabytes / took
    ))
}
