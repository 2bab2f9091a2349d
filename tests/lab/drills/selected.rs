//! Drill for partial applies and saved plans.
//!
//! Changes outside the selection must be deferred. A saved plan must be applied exactly as it was
//! saved, and refused if its own resources have changed since.

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::operator_dir::plan_counts;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "targets-and-saved-plans",
    cases: &["F10"],
    tier: Tier::Full,
    start_state: StartState::Synchronous,
    modifies_hosts: false,
    expected: "one done, rest deferred; stale named",
    run: check_selection_and_saved_plans,
}];

/// A managed file that no unit reads, so repairing it restarts nothing.
const FILE: &str = "/etc/security/limits.d/60-hacluster.conf";

fn check_selection_and_saved_plans(stage: &mut Stage) -> Result<String> {
    for host in ["node2", "node3"] {
        add_drift(stage, host)?;
    }
    let plan_path = stage.workdir.path("kept.plan").display().to_string();
    let applied = stage.expect(0, &["apply", "--auto-approve", "--on", "node3"])?;
    let expected = ["1 of 2 changes selected (--on node3), 1 deferred", "1 changed, 0 removed, 1 deferred"];
    ensure!(expected.iter().all(|message| applied.stdout.contains(message)), "{}", applied.describe());
    ensure!(drifted_hosts(stage, &["node2", "node3"])? == ["node2"], "--on node3 did not repair node3 alone");

    add_drift(stage, "node1")?;
    let saved = stage.expect(2, &["plan", "--detailed-exitcode", "--out", &plan_path])?;
    ensure!(plan_counts(&saved.stdout)? == Some([0, 2, 0]), "{}", saved.describe());
    ensure_plan_is_private(stage, &plan_path)?;
    add_drift(stage, "node2")?;
    let refused = stage.expect(1, &["apply", &plan_path])?;
    let resource_id = format!("node2/file:{FILE}");
    ensure!(
        refused.combined().contains("stale") && refused.combined().contains(&resource_id),
        "{}",
        refused.describe()
    );
    let lines = stage.lab.sh("node2", &format!("grep -c drill {FILE}"))?;
    ensure!(lines.trim() == "2", "a stale plan wrote: {lines} lines of the drill are left");
    ensure!(drifted_hosts(stage, &["node1"])? == ["node1"], "a stale plan did that of it which is not stale");
    stage.expect(0, &["apply", "--auto-approve", "--on", "node1"])?;

    stage.expect(0, &["plan", "--out", &plan_path])?;
    add_drift(stage, "node1")?;
    let applied = stage.expect(0, &["apply", &plan_path])?;
    ensure!(applied.stdout.contains("1 changed, 0 removed, 1 deferred"), "{}", applied.describe());
    ensure!(drifted_hosts(stage, &["node1", "node2"])? == ["node1"], "the plan of node2 was not done alone");
    stage.expect(0, &["apply", "--auto-approve", "--target", &format!("file:{FILE}")])?;
    stage.expect_converged()?;
    Ok("1 of 2 done, 1 deferred; stale plan refused; unrelated change let be".to_owned())
}

/// Appends a line to `FILE` on `host`.
fn add_drift(stage: &Stage, host: &str) -> Result {
    stage.lab.sh(host, &format!("echo '# drill' >>{FILE}")).map(drop)
}

/// Returns the hosts among `hosts` on which `FILE` has drifted.
fn drifted_hosts(stage: &Stage, hosts: &[&'static str]) -> Result<Vec<&'static str>> {
    let found = stage.lab.on_all(hosts, &format!("grep -c drill {FILE} || :"))?;
    let pairs = hosts.iter().zip(found);
    Ok(pairs.filter(|(_, count)| count.trim() != "0").map(|(host, _)| *host).collect())
}

fn ensure_plan_is_private(stage: &Stage, path: &str) -> Result {
    let text = std::fs::read_to_string(path).map_err(|error| format!("{path}: {error}"))?;
    let secret_values = stage.secrets()?.sensitive_values();
    let leaked = secret_values.iter().find(|(_, value)| text.contains(value.as_str()));
    ensure!(leaked.is_none(), "the saved plan holds {:?}", leaked.map(|(name, _)| name));
    let mode = std::os::unix::fs::PermissionsExt::mode(
        &std::fs::metadata(path).map_err(|error| format!("{path}: {error}"))?.permissions(),
    );
    ensure!(mode & 0o777 == 0o600, "the saved plan has mode {:o}", mode & 0o777);
    Ok(())
}
