//! Generates and checks `docs/reference/guarantees.md` from `tests/promises.toml` and the drill measurements.
//!
//! `HACLUSTER_CASES=update cargo test --test integration promises` rewrites the page.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::measurement_file::{DrillMeasurements, MeasurementsByDrill};
use crate::reference::assert_page_is_current;

const PAGE_HEADER: &str = "# Availability and durability guarantees

Each guarantee is tested by a drill, which injects the failure into a running test cluster. Results show the median and
the range of the recorded samples. All test nodes share two CPU cores. `tests/all` runs some of these drills, and runs
all of them with `HACLUSTER_LAB=full`. This page is generated from the recorded results.

| Scenario | Guarantee | Drill | Result | Last run |
|---|---|---|---|---|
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
    /// The name of the drill's measurement, or `None` if the drill only has to pass.
    measurement: Option<String>,
    /// The name under which the page shows the measurement. Defaults to `measurement`.
    label: Option<String>,
}

/// A guarantee that hacluster cannot give, with the reason.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UnsupportedPromise {
    expectation: String,
    reason: String,
}

/// Formats the median, minimum and maximum of a measurement over all runs.
fn format_measurement(label: &str, runs: &[f64]) -> String {
    let mut runs = runs.to_vec();
    runs.sort_by(f64::total_cmp);
    let digits = usize::from(runs[runs.len() - 1] < 10.0);
    let [median, min, max] = [runs[runs.len() / 2], runs[0], runs[runs.len() - 1]];
    match runs.len() {
        1 => format!("{label}: {median:.digits$} s (1 sample)"),
        count => {
            format!("{label}: {median:.digits$} s ({min:.digits$} to {max:.digits$} s, {count} samples)")
        }
    }
}

fn render_row(promise: &Promise, seen: Option<&DrillMeasurements>) -> String {
    let Promise { scenario, guarantee, drill, measurement, label } = promise;
    let runs = |name: &str| seen?.seconds.get(name).filter(|runs| !runs.is_empty());
    let cell = match (measurement, runs("took")) {
        (Some(name), _) => runs(name).map(|runs| format_measurement(label.as_ref().unwrap_or(name), runs)),
        (None, took) => took.map(|took| format!("Passed (runs: {})", took.len())),
    };
    let cell = cell.unwrap_or_else(|| "No recorded run".to_owned());
    let last = seen.map_or("", |seen| &seen.last);
    format!("| {scenario} | {guarantee} | `{drill}` | {cell} | {last} |\n")
}

fn read_toml<T: DeserializeOwned>(path: &str) -> T {
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap();
    toml::from_str(&text).unwrap()
}

fn render_page() -> String {
    let promises: Promises = read_toml("tests/promises.toml");
    let measurements: MeasurementsByDrill = read_toml("tests/lab/measurements.toml");
    let mut page = PAGE_HEADER.to_owned();
    for promise in &promises.promise {
        page += &render_row(promise, measurements.get(&promise.drill));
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

/// Each promise must name an existing drill and, optionally, one of the drills' measurements.
#[test]
fn every_promise_names_its_drill() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/lab");
    let files = rust_files_below(&root.join("drills")).into_iter().chain([root.join("observed.rs")]);
    let source: String = files.map(|path| fs::read_to_string(path).unwrap()).collect();
    let promises: Promises = read_toml("tests/promises.toml");
    for Promise { drill, measurement, .. } in promises.promise {
        for name in [Some(drill), measurement].into_iter().flatten() {
            assert!(source.contains(&format!("\"{name}\"")), "no drill contains {name:?}");
        }
    }
}

fn rust_files_below(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let (dirs, files): (Vec<_>, Vec<_>) = entries.partition(|path| path.is_dir());
    let below = dirs.iter().flat_map(|dir| rust_files_below(dir));
    files.into_iter().filter(|path| path.extension().is_some_and(|end| end == "rs")).chain(below).collect()
}

/// A row of `guarantees.md` that names an unknown measurement could never be filled in.
#[test]
fn every_promised_measurement_is_taken_by_a_drill() {
    let drills: String = crate::architecture::rust_files("tests").into_iter().map(|(_, text)| text).collect();
    let promises: Promises = read_toml("tests/promises.toml");
    for Promise { drill, measurement, .. } in &promises.promise {
        assert!(drills.contains(&format!("\"{drill}\"")), "there is no drill {drill}");
        let Some(measurement) = measurement else { continue };
        assert!(
            drills.contains(&format!("record_measurement(\"{measurement}\"")),
            "no drill measures {measurement:?}"
        );
    }
}
