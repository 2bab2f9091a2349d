//! Splits a long run into shards, resumes it from a file of results, and publishes its record.

use std::env;
use std::fs::{self, File};
use std::io::Write as _;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use crate::command::{Result, TimedCommand, ensure, slowdown_factor};
use crate::lab::{repository_root, seconds};
use crate::run_record::{DrillRecord, RunRecord, Verdict};
use crate::runner::{Drill, DrillResult};
use crate::tier::Tier;

const RESULTS_VARIABLE: &str = "HACLUSTER_LAB_RESULTS";

/// The last commit that changed the source, and a digest of the uncommitted changes if there are any. A result counts
/// only for the same source. The records and their pages are left out, so that a part of a run can be committed.
static SOURCE: LazyLock<Result<String>> = LazyLock::new(|| {
    let script = r#"cd "$0" &&
        set -- HEAD -- ':!tests/lab/results' ':!docs/reference/support.md' ':!docs/reference/guarantees.md' &&
        git log -1 --format=%h "$@" && { git diff --quiet "$@" || git diff "$@" | sha256sum | cut -c1-8; }"#;
    let command = TimedCommand::new(seconds(60), ["sh", "-c", script, &repository_root().to_string_lossy()]);
    Ok(command.run()?.ok()?.stdout.trim().replace('\n', "+"))
});

/// One line of the results file.
#[derive(Serialize, Deserialize)]
struct Line {
    source: String,
    tier: String,
    drill: String,
    passed: bool,
    summary: String,
    record: DrillRecord,
}

fn tier_name() -> String {
    format!("{:?}", Tier::of_run()).to_lowercase()
}

/// Returns the part of `drills` that `HACLUSTER_LAB_SHARD=K/N` selects, or all of them.
pub fn shard(drills: Vec<Drill>) -> Result<Vec<Drill>> {
    let Ok(selector) = env::var("HACLUSTER_LAB_SHARD") else { return Ok(drills) };
    let numbers =
        selector.split_once('/').and_then(|(part, parts)| part.parse().ok().zip(parts.parse().ok()));
    let (part, parts): (usize, usize) = numbers.unwrap_or_default();
    ensure!((1..=parts).contains(&part), "HACLUSTER_LAB_SHARD is K/N with K from 1 to N, not '{selector}'");
    let is_last = |drill: &Drill| crate::drills::LAST.iter().any(|last| last.name == drill.name);
    let in_part =
        drills.into_iter().enumerate().filter(|(index, drill)| index % parts == part - 1 || is_last(drill));
    Ok(in_part.map(|(_, drill)| drill).collect())
}

/// Returns the last result of a drill for this source, tier and slow-down factor, if it passed.
pub fn earlier_pass(drill: &Drill) -> Option<DrillResult> {
    let result = logged_result(drill).or_else(|| recorded_result(drill))?;
    (result.record.verdict == Verdict::Passed).then_some(result)
}

fn is_recording() -> bool {
    env::var("HACLUSTER_LAB_RECORD").is_ok_and(|value| value == "1")
}

/// Returns the record that this run continues, because it has the same source and slow-down factor.
fn continued_record() -> Option<RunRecord> {
    let run = RunRecord::read(&tier_name()).ok()?;
    let has_same_limits = run.drills.values().all(|record| record.slowdown == slowdown_factor());
    (is_recording() && SOURCE.as_ref() == Ok(&run.source) && has_same_limits).then_some(run)
}

fn recorded_result(drill: &Drill) -> Option<DrillResult> {
    let record = continued_record()?.drills.remove(drill.name)?;
    Some(DrillResult { drill: *drill, summary: "recorded before the run was resumed".to_owned(), record })
}

fn logged_result(drill: &Drill) -> Option<DrillResult> {
    let path = env::var_os(RESULTS_VARIABLE)?;
    let (source, text) = (SOURCE.as_ref().ok()?, fs::read_to_string(path).ok()?);
    let lines = text.lines().filter_map(|line| serde_json::from_str::<Line>(line).ok());
    let mut comparable = lines.filter(|line| line.source == *source && line.tier == tier_name());
    let last =
        comparable.rfind(|line| line.drill == drill.name && line.record.slowdown == slowdown_factor())?;
    let summary = format!("before the run was resumed: {}", last.summary);
    Some(DrillResult { drill: *drill, summary, record: last.record })
}

/// Appends a result to the file in `HACLUSTER_LAB_RESULTS`, if that is set.
pub fn append(result: &DrillResult) -> Result {
    let Some(path) = env::var_os(RESULTS_VARIABLE) else { return Ok(()) };
    let line = Line {
        source: SOURCE.clone()?,
        tier: tier_name(),
        drill: result.drill.name.to_owned(),
        passed: result.record.verdict == Verdict::Passed,
        summary: result.summary.clone(),
        record: result.record.clone(),
    };
    let line = serde_json::to_string(&line).map_err(|error| error.to_string())? + "\n";
    let file = File::options().create(true).append(true).open(&path);
    file.and_then(|mut file| file.write_all(line.as_bytes()))
        .map_err(|error| format!("{}: {error}", path.display()))
}

/// Writes the record of the tier if `HACLUSTER_LAB_RECORD=1` is set. Only the soak tier keeps measurements,
/// because the drills of the full tier share the machine.
pub fn publish(results: &[DrillResult]) -> Result {
    if !is_recording() {
        return Ok(());
    }
    ensure!(Tier::of_run() != Tier::Quick, "HACLUSTER_LAB_RECORD needs HACLUSTER_LAB=full or soak");
    let date = jiff::Timestamp::now().strftime("%F").to_string();
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let mut run =
        RunRecord { source: SOURCE.clone()?, date, cores, ..continued_record().unwrap_or_default() };
    for result in results.iter().filter(|result| result.record.verdict != Verdict::Skipped) {
        let mut record = result.record.clone();
        if Tier::of_run() != Tier::Soak {
            record.measurements.clear();
        }
        // A drill that ran more than once has failed if any of its runs has.
        let kept = run.drills.entry(result.drill.name.to_owned()).or_insert_with(|| record.clone());
        if record.verdict == Verdict::Failed {
            *kept = record;
        }
    }
    let (path, text) =
        (RunRecord::path(&tier_name()), toml::to_string(&run).map_err(|error| error.to_string())?);
    fs::write(&path, text).map_err(|error| format!("{}: {error}", path.display()))
}
