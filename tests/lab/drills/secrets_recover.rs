//! Drill that deletes the secrets file of a cluster with backups, and recovers the file while a
//! client writes.

use std::fs;

use super::restored::{COUNT_ROWS, query_primary, wait_for_first_backup};
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::{Secrets, read};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "secrets-recover",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "converges with write gaps <= 5 s; a backup from before the loss restores",
    run: |stage| stage.as_second_operator(recover),
}];

/// A user and a database, to be inserted in place of the `[timescaledb]` heading.
pub(super) const APPLICATION: &str = "[[postgres.user]]\nname = \"app\"\n\n[[postgres.database]]\nname = \"app\"\nowner = \"app\"\n\n[timescaledb]";
const READ_BACK: [&str; 7] = [
    "backup-cipher",
    "etcd.patroni",
    "patroni.rest",
    "postgres.replication",
    "postgres.rewind",
    "postgres.superuser",
    "redis",
];
const RECOVER: [&str; 2] = ["secrets", "recover"];

fn recover(stage: &mut Stage) -> Result<String> {
    stage.workdir.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"")?;
    stage.workdir.edit("[timescaledb]", APPLICATION)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_for_first_backup(stage)?;
    query_primary(stage, "create table kept as select generate_series(1, 1000) as id")?;
    query_primary(stage, "select pg_create_restore_point($$before-the-loss$$)")?;
    query_primary(stage, "drop table kept")?;
    let (lost, lost_file) = (stage.secrets()?, read(&stage.workdir.path("secrets.toml"))?);
    remove_secrets(stage)?;
    let refused = stage.expect(1, &["plan"])?;
    ensure!(refused.stderr.contains("hacluster secrets recover"), "{}", refused.describe());
    without_backup_host(stage)?;
    stage.expect(0, &RECOVER)?;
    compare(&lost, &stage.secrets()?)?;
    let again = stage.expect(0, &RECOVER)?;
    ensure!(again.stdout.contains("Nothing was changed"), "{}", again.describe());
    let mut gap = 0.0_f64;
    for _ in 0..3 {
        gap = gap.max(apply_while_writing(stage)?);
    }
    stage.expect_converged()?;
    stage.sql_as("app", "app", "postgres-app")?.run("select 1")?;
    super::rotate::ensure_outdated_secrets_rejected(stage, &lost_file)?;
    restore_old_backup(stage)?;
    gap = gap.max(from_outdated_file(stage)?);
    ensure!(gap <= 5.0, "the recovery succeeded, but writes stopped for {gap:.1} s");
    Ok(format!(
        "{} secrets read back; gap {gap:.1} s in four applies; the old backup restores",
        READ_BACK.len()
    ))
}

fn remove_secrets(stage: &Stage) -> Result {
    fs::remove_file(stage.workdir.path("secrets.toml")).map_err(|error| error.to_string())
}

/// Checks recovery without the backup host, which alone has the backup passphrase. No command may
/// generate a new passphrase.
fn without_backup_host(stage: &mut Stage) -> Result {
    stage.lab.sh("nas", "systemctl stop ssh.socket ssh.service || systemctl stop ssh.service")?;
    let refused = stage.expect(4, &RECOVER)?;
    ensure!(refused.stderr.contains("backup-cipher"), "{}", refused.describe());
    ensure!(!stage.workdir.path("secrets.toml").exists(), "a refused recovery wrote a file");
    stage.expect(4, &["secrets", "recover", "--allow-missing"])?;
    let planned = stage.expect(1, &["plan"])?;
    ensure!(planned.stderr.contains("does not contain backup-cipher"), "{}", planned.describe());
    stage.lab.enter("nas", "systemctl start ssh.service").map(drop)
}

fn compare(lost: &Secrets, recovered: &Secrets) -> Result {
    for (name, value) in &lost.values {
        let is_same = recovered.value(name)? == value;
        ensure!(is_same == READ_BACK.contains(&name.as_str()), "{name}: same as before the loss: {is_same}");
    }
    READ_BACK.iter().try_for_each(|name| lost.value(name).map(drop))
}

/// Runs `apply` under write load and returns the longest downtime, in seconds.
fn apply_while_writing(stage: &mut Stage) -> Result<f64> {
    // As documented, the client trusts the CA file that the hosts had before this run.
    let ca = stage.workdir.write("clients.crt", &stage.lab.sh("node1", "cat /etc/hacluster/pki/ca.crt")?)?;
    let inserter = Inserter::start_as(stage, stage.sql()?.trusting(ca))?;
    let start = unix_time();
    stage.expect(0, &["apply", "--auto-approve"])?;
    inserter.wait_acks(unix_time(), 10, seconds(20))?;
    let log = inserter.finish()?;
    let (lost, gap) = (log.lost(start).0, log.longest_gap(start)?);
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    // The health check logs in to etcd with the reissued root password.
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    Ok(gap)
}

fn restore_old_backup(stage: &mut Stage) -> Result {
    let restored = stage.expect(0, &["restore", "before-the-loss", "--confirm", "cold"])?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    ensure!(query_primary(stage, COUNT_ROWS)? == "1000", "{}", restored.describe());
    Ok(())
}

/// Checks recovery from an outdated secrets file. That file still has the CA key, so a single
/// `apply` is enough to reset etcd's root password.
fn from_outdated_file(stage: &mut Stage) -> Result<f64> {
    let (before, outdated) = (stage.secrets()?, read(&stage.workdir.path("secrets.toml"))?);
    stage.expect(0, &["secrets", "rotate", "etcd.root", "postgres.replication"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let rotated = stage.secrets()?;
    stage.workdir.write("secrets.toml", &outdated)?;
    stage.expect(0, &RECOVER)?;
    let recovered = stage.secrets()?;
    ensure!(recovered.ca_pem == before.ca_pem, "the CA was replaced although its key is known");
    let name = "postgres.replication";
    ensure!(recovered.value(name)? == rotated.value(name)?, "{name} was not read back");
    let gap = apply_while_writing(stage)?;
    stage.expect_converged().map(|_| gap)
}
