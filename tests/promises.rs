//! Generates and checks `docs/reference/guarantees.md` from `tests/promises.toml` and the recorded run of the soak tier.
//!
//! `HACLUSTER_CASES=update cargo test --test integration promises` rewrites the page.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::reference::assert_page_is_current;
use crate::run_record::{DrillRecord, RunRecord, Verdict};

const PAGE_HEADER: &str = "# Availability and durability guarantees

Each guarantee is tested by a drill, which injects the failure into a running test cluster. The results are those of one
run of the [soak tier](../../CONTRIBUTING.md#the-lab) at one commit. RUN
A drill that repeats its failure shows the median and the range.

| Scenario | Guarantee | Drill | Result |
|---|---|---|---|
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

fn render_row(promise: &Promise, record: Option<&DrillRecord>) -> String {
    let Promise { scenario, guarantee, drill, measurements } = promise;
    let result = match record.map(|record| (record.verdict, &record.measurements)) {
        None | Some((Verdict::Skipped, _)) => "Not run".to_owned(),
        Some((Verdict::Failed, _)) => "**Failed**".to_owned(),
        Some((Verdict::Passed, samples)) => {
            let values = measurements.iter().map(|name| format_measurement(name, &samples[name]));
            ["Passed".to_owned()].into_iter().chain(values).collect::<Vec<_>>().join("; ")
        }
    };
    format!("| {scenario} | {guarantee} | `{drill}` | {result} |\n")
}

fn read_toml<T: DeserializeOwned>(path: &str) -> T {
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap();
    toml::from_str(&text).unwrap()
}

fn render_page() -> String {
    let promises: Promises = read_toml("tests/promises.toml");
    let run = RunRecord::read("soak").unwrap();
    let mut page = PAGE_HEADER.replace("RUN", &run.describe());
    for promise in &promises.promise {
        page += &render_row(promise, run.drills.get(&promise.drill));
    }
    page += "\n## What is not guaranteed\n\n| Expectation | Reason |\n|---|---|\n";
    for UnsupportedPromise { expectation, reason } in &promises.unsupported {
        let _ = writeln!(page, "| {expectation} | {reason} |");
    }
    page
}

#[test]
fn the_promises_page_is_up_to_date() {
    assert_page_is_current("reference/guarantees.md", &render_page());
}

/// A row that names an unknown measurement could never be filled in. The lab suite checks the names of the drills.
#[test]
fn every_promised_measurement_is_taken_by_a_drill() {
    let files = crate::architecture::rust_files("tests/lab");
    let source: String = files.into_iter().map(|(_, text)| text).collect();
    let promises: Promises = read_toml("tests/promises.toml");
    for name in promises.promise.iter().flat_map(|promise| &promise.measurements) {
        assert!(source.contains(&format!("\"{name}\"")), "no drill measures {name:?}");
    }
}
