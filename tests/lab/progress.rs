//! Splits a long run into shards, and resumes it from a file of results.

use std::env;
use std::fs::{self, File};
use std::io::Write as _;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use crate::command::{Result, TimedCommand, ensure};
use crate::lab::{repository_root, seconds};

const RESULTS_VARIABLE: &str = "HACLUSTER_LAB_RESULTS";

/// The commit and a digest of the uncommitted changes. A result counts only for the same source.
/// Measurements are left out, because the run itself can record them.
static SOURCE: LazyLock<Result<String>> = LazyLock::new(|| {
    let script = r#"cd "$0" && git rev-parse --short HEAD && git diff HEAD -- ':!tests/lab/measurements.toml' | sha256sum | cut -c1-8"#;
    let command = TimedCommand::new(seconds(60), ["sh", "-c", script, &repository_root().to_string_lossy()]);
    Ok(command.run()?.ok()?.stdout.trim().replace('\n', "+"))
});

/// One line of the results file.
#[derive(Serialize, Deserialize)]
struct Record {
    source: String,
    drill: String,
    passed: bool,
    summary: String,
}

/// Returns the part of `drills` that `K/N` selects. Parts are contiguous, because neighbours share a snapshot.
pub fn shard<T: Clone>(drills: &[T], selector: &str) -> Result<Vec<T>> {
    let numbers =
        selector.split_once('/').and_then(|(part, parts)| part.parse().ok().zip(parts.parse().ok()));
    let (part, parts): (usize, usize) = numbers.unwrap_or_default();
    ensure!((1..=parts).contains(&part), "HACLUSTER_LAB_SHARD is K/N with K from 1 to N, not '{selector}'");
    Ok(drills[drills.len() * (part - 1) / parts..drills.len() * part / parts].to_vec())
}

/// Returns the summary of a drill whose last recorded run of this source passed.
pub fn earlier_pass(drill: &str) -> Option<String> {
    let path = env::var_os(RESULTS_VARIABLE)?;
    let (source, text) = (SOURCE.as_ref().ok()?, fs::read_to_string(path).ok()?);
    let mut records = text.lines().filter_map(|line| serde_json::from_str::<Record>(line).ok());
    let last = records.rfind(|record| record.drill == drill && record.source == *source)?;
    last.passed.then_some(last.summary)
}

pub fn record(drill: &str, passed: bool, summary: &str) -> Result {
    let Some(path) = env::var_os(RESULTS_VARIABLE) else { return Ok(()) };
    let record =
        Record { source: SOURCE.clone()?, drill: drill.to_owned(), passed, summary: summary.to_owned() };
    let line = serde_json::to_string(&record).map_err(|error| error.to_string())? + "\n";
    let file = File::options().create(true).append(true).open(&path);
    file.and_then(|mut file| file.write_all(line.as_bytes()))
        .map_err(|error| format!("{}: {error}", path.display()))
}
