//! Drill that makes all the manual changes of `drift_table.toml` at once.
//!
//! `drift-check` must report each change, and a single `apply` must repair all of them.

use std::fmt::Write as _;

use serde::Deserialize;
use serde_json::Value;

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::HOSTS;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "drift-table",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "all kinds named, one apply repairs them, nothing left",
    run: detect_and_repair_all,
}];

/// A manual change on one host, and the strings that a single finding for that host must contain.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ManualChange {
    name: String,
    host: String,
    by_hand: String,
    named: Vec<String>,
}

#[derive(Deserialize)]
struct ManualChangeTable {
    kind: Vec<ManualChange>,
}

/// The minimum number of changes for the table to be representative.
const MIN_CHANGES: usize = 30;

fn detect_and_repair_all(stage: &mut Stage) -> Result<String> {
    let ManualChangeTable { kind: kinds } =
        toml::from_str(include_str!("drift_table.toml")).map_err(|why| format!("drift_table.toml: {why}"))?;
    ensure!(kinds.len() >= MIN_CHANGES, "only {} kinds", kinds.len());
    for host in HOSTS {
        let mut script = String::new();
        for kind in kinds.iter().filter(|kind| kind.host == host) {
            let _ = writeln!(
                script,
                "( {}\n) >/dev/null || {{ echo \"not done: {}\" >&2; exit 1; }}",
                kind.by_hand, kind.name
            );
        }
        stage.lab.sh(host, &script)?;
    }
    let checked = stage.expect(2, &["drift-check", "--json"])?;
    let findings: Vec<Value> =
        checked.stdout.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let unreported: Vec<&str> =
        kinds.iter().filter(|kind| !is_reported(kind, &findings)).map(|kind| &*kind.name).collect();
    ensure!(unreported.is_empty(), "drift-check does not name {unreported:?}: {}", checked.describe());
    let applied = stage.expect(0, &["apply", "--auto-approve", "--adopt", "all"])?;
    stage.expect(0, &["drift-check"])?;
    stage.expect_converged()?;
    Ok(format!("{} kinds named, repaired in {:.0} s", kinds.len(), applied.took.as_secs_f64()))
}

fn is_reported(kind: &ManualChange, findings: &[Value]) -> bool {
    findings.iter().any(|finding| {
        let messages = finding["differences"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let text = format!(
            "{} {}",
            finding["id"].as_str().unwrap_or_default(),
            messages.collect::<Vec<_>>().join("; ")
        );
        finding["type"] == "drift"
            && finding["host"] == *kind.host
            && kind.named.iter().all(|expected| text.contains(&**expected))
    })
}
