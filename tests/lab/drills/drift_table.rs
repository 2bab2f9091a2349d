//! Drill that makes all the manual changes of `drift_table.toml` at once.
//!
//! `drift-check` must report each change, and a single `apply` must repair all of them.

use std::fmt::Write as _;

use serde::Deserialize;
use serde_json::Value;

use crate::command::{Result, ensure};
use crate::lab::HOSTS;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "drift-table",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: false,
    expected: "all kinds named, one apply mends them, nothing left",
    run: drift_table,
}];

/// A manual change on one host, and the strings that a single finding for that host must contain.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Kind {
    name: String,
    host: String,
    by_hand: String,
    named: Vec<String>,
}

#[derive(Deserialize)]
struct Table {
    kind: Vec<Kind>,
}

/// The minimum number of changes for the table to be representative.
const LEAST: usize = 30;

fn drift_table(stage: &mut Stage) -> Result<String> {
    let Table { kind: kinds } =
        toml::from_str(include_str!("drift_table.toml")).map_err(|why| format!("drift_table.toml: {why}"))?;
    ensure!(kinds.len() >= LEAST, "only {} kinds", kinds.len());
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
    let unseen: Vec<&str> =
        kinds.iter().filter(|kind| !named(kind, &findings)).map(|kind| &*kind.name).collect();
    ensure!(unseen.is_empty(), "drift-check does not name {unseen:?}: {}", checked.describe());
    let applied = stage.expect(0, &["apply", "--auto-approve", "--adopt", "all"])?;
    stage.expect(0, &["drift-check"])?;
    stage.expect_converged()?;
    Ok(format!("{} kinds named, mended in {:.0} s", kinds.len(), applied.took.as_secs_f64()))
}

fn named(kind: &Kind, findings: &[Value]) -> bool {
    findings.iter().any(|finding| {
        let what = finding["what"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let text =
            format!("{} {}", finding["id"].as_str().unwrap_or_default(), what.collect::<Vec<_>>().join("; "));
        finding["type"] == "drift"
            && finding["host"] == *kind.host
            && kind.named.iter().all(|word| text.contains(&**word))
    })
}
