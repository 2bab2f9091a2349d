//! Generates `docs/reference/guarantees.md` from `tests/promises.toml` and the recorded results.

use std::collections::BTreeSet;

use serde::Deserialize;

use crate::command::{Result, ensure};
use crate::lab::repository_root;
use crate::operator_dir::read;
use crate::run_record::{DrillRecord, RunRecord, Verdict};
use crate::runner::Drill;
use crate::tier::Tier;

const PAGE_HEADER: &str = "# Availability and durability guarantees

Each guarantee is tested by a drill, which injects the failure into a running test cluster, and which `tests/promises.toml`
names. Each row shows the latest
[recorded result](../../CONTRIBUTING.md#the-record) of its drill.
The times come from the soak tier, in which one cluster runs at a time and its nodes share CORES CPU cores.
A drill that repeats its failure shows the median and the range.

| Scenario | Guarantee | Result |
|---|---|---|
";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Promises {
    promise: Vec<Promise>,
    unsupported: Vec<UnsupportedPromise>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Promise {
    scenario: String,
    guarantee: String,
    drill: String,
    /// The names of the drill's measurements. Empty if the drill only has to pass.
    #[serde(default)]
    measurements: Vec<String>,
}

/// A guarantee that hacluster cannot give, with the reason.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UnsupportedPromise {
    expectation: String,
    reason: String,
}

fn read_promises() -> Result<Promises> {
    let text = read(&repository_root().join("tests/promises.toml"))?;
    toml::from_str(&text).map_err(|error| format!("tests/promises.toml: {error}"))
}

/// Returns the drills whose results the page shows.
pub fn promised_drills() -> Result<Vec<String>> {
    Ok(read_promises()?.promise.into_iter().map(|promise| promise.drill).collect())
}

pub fn render(drills: &[Drill]) -> Result<String> {
    let (promises, soak, newest) = (read_promises()?, RunRecord::read(Tier::Soak)?, RunRecord::newest()?);
    let cores: BTreeSet<String> = soak.drills.values().map(|record| record.cores.to_string()).collect();
    let mut page = PAGE_HEADER.replace("CORES", &Vec::from_iter(cores).join(" or "));
    for promise in &promises.promise {
        let name = &promise.drill;
        let drill = drills.iter().find(|drill| drill.name == name);
        let drill = drill.ok_or(format!("tests/promises.toml names the unknown drill {name}"))?;
        let (soaked, newest) = (soak.drills.get(name), newest.drills.get(name));
        // A pass in the full tier has no measurements, and does not undo a failure in the soak tier.
        let has_passed = newest.is_some_and(|record| record.verdict == Verdict::Passed);
        let prefers_soak = has_passed && (soaked.is_some() || drill.tier == Tier::Repeated);
        page += &render_row(promise, if prefers_soak { soaked } else { newest })?;
    }
    page += "\n## What is not guaranteed\n\n| Expectation | Reason |\n|---|---|\n";
    for UnsupportedPromise { expectation, reason } in &promises.unsupported {
        page += &format!("| {expectation} | {reason} |\n");
    }
    Ok(page)
}

fn render_row(promise: &Promise, record: Option<&DrillRecord>) -> Result<String> {
    let Promise { scenario, guarantee, drill, measurements } = promise;
    let result = match record {
        None => "Not run".to_owned(),
        Some(record) if record.verdict != Verdict::Passed => format!("**Failed:** {}", record.failure_cell()),
        Some(record) if record.measurements.is_empty() => "Passed".to_owned(),
        Some(record) => {
            let mut parts = vec!["Passed".to_owned()];
            for name in measurements {
                ensure!(record.measurements.contains_key(name), "{drill} has not measured {name:?}");
                parts.push(format_measurement(name, &record.measurements[name]));
            }
            parts.join("; ")
        }
    };
    Ok(format!("| {scenario} | {guarantee} | {result} |\n"))
}

/// Formats the median, minimum and maximum of the samples of a measurement.
fn format_measurement(label: &str, runs: &[f64]) -> String {
    let mut runs = runs.to_vec();
    runs.sort_by(f64::total_cmp);
    let digits = usize::from(runs[runs.len() - 1] < 10.0);
    let [median, min, max] = [runs[runs.len() / 2], runs[0], runs[runs.len() - 1]];
    match runs.len() {
        1 => format!("{label}: {median:.digits$} s"),
        count => {
            format!("{label}: {median:.digits$} s ({min:.digits$} to {max:.digits$} s, {count} samples)")
        }
    }
}
