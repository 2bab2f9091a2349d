//! Checks for scheduled restore tests: `status` must show what was restored, and report a failed or
//! overdue test.

use super::restored::sql;
use crate::command::{Result, ensure};
use crate::stage::Stage;

/// The member that runs the restore test.
const HOST: &str = "node3";
const TRY: &str = "systemctl start pgbackrest-test || journalctl -q -o cat -n 20 -u pgbackrest-test";
/// A script that installs a fake `df`, which reports a nearly full disk.
const FULL: &str =
    "printf '#!/bin/sh\\necho Avail\\necho 2048\\n' >/usr/local/bin/df; chmod 755 /usr/local/bin/df";

/// Runs the checks and returns the restore test's line from `status`. Backups and scheduled restore
/// tests must already be enabled.
pub fn tried(stage: &mut Stage) -> Result<String> {
    sql(stage, "create table tried as select generate_series(1, 5000) as id")?;
    stage.lab.sh("nas", "systemctl start pgbackrest-backup@diff")?;
    stage.lab.sh(HOST, TRY)?;
    stage.lab.sh("node1", TRY)?;
    let well = stage.expect(0, &["status"])?.stdout;
    let tried = |of: &str| well.lines().find(|line| line.starts_with("trial restore") && line.contains(of));
    let line = tried(" cold ").unwrap_or_default().to_owned();
    let rows = line.split(' ').zip(line.split(' ').skip(1)).find(|(_, next)| next.starts_with("rows"));
    let rows: u32 = rows.and_then(|(rows, _)| rows.parse().ok()).unwrap_or(0);
    ensure!(rows >= 5000, "{rows} rows came back: {well}");
    ensure!(tried(" cold-timescaledb ").is_some(), "TimescaleDB was not tried: {well}");

    let said = stage.lab.sh(HOST, &format!("{FULL}\n{TRY}\nrm /usr/local/bin/df"))?;
    ensure!(said.contains("nothing was restored: there are 2 MB"), "{said}");
    told(stage, "pgbackrest-test.timer on node3 runs and fails its check")?;
    stage.lab.sh(HOST, TRY)?;
    stage.expect(0, &["status"])?;

    let old = "cp -p /var/lib/pgbackrest/trial-cluster /root/trial; sed -i 's/^[0-9]*/1700000000/' /var/lib/pgbackrest/trial-cluster";
    stage.lab.sh(HOST, old)?;
    told(stage, "no backup of cold was restored on trial for")?;
    stage.lab.sh(HOST, "mv /root/trial /var/lib/pgbackrest/trial-cluster")?;
    Ok(line)
}

fn told(stage: &mut Stage, words: &str) -> Result {
    for command in ["status", "drift-check"] {
        let said = stage.expect(2, &[command])?;
        ensure!(said.stdout.contains(words), "{words:?} is not said: {}", said.describe());
    }
    Ok(())
}
