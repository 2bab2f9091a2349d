//! Checks for scheduled restore tests: `status` must show what was restored, and report a failed or
//! overdue test.

use super::restored::query_primary;
use crate::command::{Result, ensure};
use crate::stage::Stage;

/// The member that runs the restore test.
const HOST: &str = "node3";
const RUN_RESTORE_TEST: &str =
    "systemctl start pgbackrest-test || journalctl -q -o cat -n 40 -u pgbackrest-test -u postgres-beside";
/// Gives the restore test a file system of 2 MB around the live data directory.
const SHRINK_DISK: &str = "mkdir /run/systemd/system/pgbackrest-test.service.d
    printf '%s\\n' '[Service]' TemporaryFileSystem=/var/lib/postgresql/17:size=2M \
        BindPaths=/var/lib/postgresql/17/cold >/run/systemd/system/pgbackrest-test.service.d/small.conf
    systemctl daemon-reload";
const RESTORE_DISK: &str = "rm -r /run/systemd/system/pgbackrest-test.service.d; systemctl daemon-reload";

/// Runs the checks and returns the restore test's line from `status`. Backups and scheduled restore
/// tests must already be enabled.
pub fn check_restore_tests(stage: &mut Stage) -> Result<String> {
    query_primary(stage, "create table tried as select generate_series(1, 5000) as id")?;
    stage.lab.sh("nas", "systemctl start pgbackrest-backup@diff")?;
    for host in [HOST, "node1"] {
        let log = stage.lab.sh(host, RUN_RESTORE_TEST)?;
        ensure!(log.trim().is_empty(), "the restore test failed on {host}: {log}");
    }
    let status = stage.expect(0, &["status"])?.stdout;
    let status_line =
        |stanza: &str| status.lines().find(|line| line.starts_with("restore test") && line.contains(stanza));
    let line = status_line(" cold ").unwrap_or_default().to_owned();
    let rows = line.split(' ').zip(line.split(' ').skip(1)).find(|(_, next)| next.starts_with("rows"));
    let rows: u32 = rows.and_then(|(rows, _)| rows.parse().ok()).unwrap_or(0);
    ensure!(rows >= 5000, "{rows} rows came back: {status}");
    ensure!(status_line(" cold-timescaledb ").is_some(), "TimescaleDB was not tried: {status}");

    let output = stage.lab.sh(HOST, &format!("{SHRINK_DISK}\n{RUN_RESTORE_TEST}\n{RESTORE_DISK}"))?;
    ensure!(output.contains("nothing was restored: 2 MB are free"), "no refusal for lack of space: {output}");
    ensure_reported(stage, "pgbackrest-test.timer on node3 is running but fails its health check")?;
    stage.lab.sh(HOST, RUN_RESTORE_TEST)?;
    stage.expect(0, &["status"])?;

    let backdate_result = "cp -p /var/lib/pgbackrest/trial-cluster /root/trial; sed -i 's/^[0-9]*/1700000000/' /var/lib/pgbackrest/trial-cluster";
    stage.lab.sh(HOST, backdate_result)?;
    ensure_reported(stage, "no restore test of cold has passed for")?;
    stage.lab.sh(HOST, "mv /root/trial /var/lib/pgbackrest/trial-cluster")?;
    Ok(line)
}

fn ensure_reported(stage: &mut Stage, expected: &str) -> Result {
    for command in ["status", "drift-check"] {
        let output = stage.expect(2, &[command])?;
        ensure!(output.stdout.contains(expected), "{expected:?} is not in the output: {}", output.describe());
    }
    Ok(())
}
