//! The setup and the checks that the patch drills share.

use crate::command::{Result, RunningCommand, ensure};
use crate::lab::seconds;
use crate::stage::Stage;

pub(super) const BOOT_ID: &str = "cat /proc/sys/kernel/random/boot_id";

/// Applies the single-node inventory with `more_tables` appended.
pub(super) fn create_cluster(stage: &mut Stage, more_tables: &str) -> Result {
    write_inventory(stage, more_tables)?;
    stage.expect(0, &["apply", "--auto-approve"]).map(drop)
}

pub(super) fn write_inventory(stage: &Stage, more_tables: &str) -> Result {
    let text =
        include_str!("cluster.toml").replace("~/.cache/hacluster-lab", &stage.lab.cache.to_string_lossy());
    let is_single_node = !more_tables.contains("[[node]]");
    let text = if is_single_node { text.replace("[cluster]\n", "[cluster]\nha = false\n") } else { text };
    stage.workdir.write("cluster.toml", &(text + more_tables)).map(drop)
}

/// Offers a version with the suffix `+hac1` of each of the space-separated `packages`.
pub fn publish_updates(stage: &Stage, hosts: &[&str], packages: &str) -> Result {
    stage.lab.on_all(hosts, &format!("set -- {packages}\n{}", include_str!("publish.sh"))).map(drop)
}

/// Returns the names of the packages on `host` that have the version from `publish_updates`.
pub(super) fn updated_packages(stage: &Stage, host: &str) -> Result<String> {
    Ok(stage.lab.sh(host, "dpkg -l | awk '/^ii.*[+]hac1/ { print $2 }' | xargs")?.trim().to_owned())
}

/// Starts hacluster with the space-separated `arguments` in the background.
pub(super) fn start(stage: &Stage, arguments: &str) -> Result<RunningCommand> {
    stage.workdir.hacluster(&stage.lab, seconds(900), &arguments.split(' ').collect::<Vec<_>>()).start()
}

/// Runs hacluster with the space-separated `arguments`, and requires `status` and `text` in the output.
pub(super) fn expect_text(stage: &mut Stage, status: i32, arguments: &str, text: &str) -> Result {
    let output = stage.expect(status, &arguments.split(' ').collect::<Vec<_>>())?;
    ensure!(output.combined().contains(text), "{text:?} is missing: {}", output.describe());
    Ok(())
}
