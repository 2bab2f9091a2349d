//! The cluster of the tuning and extension drills.

use crate::command::{Output, Result, ensure};
use crate::lab::seconds;
use crate::stage::Stage;

pub(super) const MEMBERS: [&str; 2] = ["node1", "node2"];

/// Writes the inventory, with `rest` after the header of `[postgres]`.
pub(super) fn write_inventory(stage: &Stage, rest: &str) -> Result {
    let base = include_str!("cluster.toml").replace("LAB_CACHE", &stage.lab.cache.to_string_lossy());
    let backup = if rest.contains("[backup]") { "" } else { "backup.enabled = false\n" };
    stage.workdir.write("cluster.toml", &format!("{backup}{base}{rest}")).map(drop)
}

pub(super) fn converge(stage: &mut Stage) -> Result {
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged().map(drop)
}

/// Returns the primary and the replica.
pub(super) fn roles(stage: &Stage) -> Result<(&'static str, &'static str)> {
    let [first, second] = MEMBERS;
    Ok(if stage.cluster()?.leader(first)? == first { (first, second) } else { (second, first) })
}

/// Runs SQL statements on `host` as the superuser, and returns their output.
pub(super) fn query(stage: &Stage, host: &str, database: &str, sql: &str) -> Result<String> {
    let script = format!(
        "cd / && runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 {database} <<'SQL'\n{sql}\nSQL"
    );
    Ok(stage.lab.try_sh(host, seconds(90), &script)?.ok()?.stdout.trim().to_owned())
}

pub(super) fn ensure_mentions(output: &Output, expected: &str) -> Result {
    ensure!(output.combined().contains(expected), "no '{expected}' in {}", output.describe());
    Ok(())
}
