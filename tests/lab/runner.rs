//! Runs drills in one or more labs, and collects and reports their results.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::thread;
use std::time::{Duration, Instant};

use crate::command::{Result, slowdown_factor};
use crate::fixture::StartState;
use crate::observed::{self, run_with_checks};
use crate::plan::{Batch, RunPlan};
use crate::priority::RaisedPriority;
use crate::queue::Queue;
use crate::recorder::Recorder;
use crate::run_record::{DrillRecord, Verdict};
use crate::secret_scanner::SecretScanner;
use crate::stage::Stage;
use crate::table::{self, verdict_label};
use crate::tier::Tier;
use crate::{drills, failure, matrix, signals};

const NO_TIME: &str = "no time left";

/// An end-to-end test scenario that runs on real hosts.
#[derive(Debug, Clone, Copy)]
pub struct Drill {
    pub name: &'static str,
    /// The IDs of the fault matrix cases that the drill covers.
    pub cases: &'static [&'static str],
    pub tier: Tier,
    /// The state that the hosts must be in when the drill starts.
    pub start_state: StartState,
    /// Whether the drill leaves the hosts in a different state even if it passes.
    pub modifies_hosts: bool,
    pub expected: &'static str,
    /// The function that runs the drill. It returns a summary of the observations, or the reason
    /// for the failure.
    pub run: fn(&mut Stage) -> Result<String>,
}

/// The outcome of one drill, which is one row of the results table.
#[derive(Clone)]
pub struct DrillResult {
    pub drill: Drill,
    pub summary: String,
    pub record: DrillRecord,
}

impl DrillResult {
    pub fn skipped(drill: Drill, reason: &str) -> Self {
        Self { drill, summary: reason.to_owned(), record: DrillRecord::default() }
    }
}

/// Returns whether `HACLUSTER_LAB_KEEP=1` requests that the lab stay up after the run.
pub fn should_keep_lab() -> bool {
    std::env::var("HACLUSTER_LAB_KEEP").is_ok_and(|v| v == "1")
}

/// Returns a message for each fault matrix case that is not covered exactly once, and for each
/// drill that is not monitored as required.
pub fn coverage_problems(drills: &[Drill]) -> Vec<String> {
    let claims = drills.iter().flat_map(|drill| drill.cases.iter().map(|case| (drill.name, *case)));
    let mut problems =
        matrix::find_problems(&claims.collect::<Vec<_>>()).unwrap_or_else(|error| vec![error.to_string()]);
    problems.extend(observed::find_problems(drills));
    problems
}

/// Runs the drills of `plan`, and prints the results. Returns whether no drill failed.
pub fn run_suite(plan: &RunPlan) -> Result<bool> {
    let start = Instant::now();
    let mut results = plan.skipped.clone();
    if !plan.batches.is_empty() {
        results.extend(run_in_labs(plan)?);
    }
    // A whole tier skips too many drills to list them.
    let is_shown = |result: &&DrillResult| !plan.is_whole_tier || result.record.verdict != Verdict::Skipped;
    let shown: Vec<_> = results.iter().filter(is_shown).cloned().collect();
    table::print_drills(&shown);
    table::print_cases(&shown, plan.is_whole_tier && Tier::of_run() == Tier::Full);
    table::print_skip_reasons(&results);
    let count = |verdict| results.iter().filter(|result| result.record.verdict == verdict).count();
    let (passed, failed, skipped) = (count(Verdict::Passed), count(Verdict::Failed), count(Verdict::Skipped));
    println!("\nlab suite: {:.0} s", start.elapsed().as_secs_f64());
    println!("{passed} passed, {failed} failed, {skipped} skipped");
    Ok(failed == 0)
}

fn run_in_labs(plan: &RunPlan) -> Result<Vec<DrillResult>> {
    let recorder = Recorder::new()?;
    crate::binary::tested_binary()?;
    let stages = (0..plan.lab_count).map(|number| Stage::new(number, !plan.is_whole_tier));
    let mut stages = stages.collect::<Result<Vec<_>>>()?;
    let mut results: Vec<DrillResult> = Vec::new();
    for batch in &plan.batches {
        // A passed drill is not repeated in place of a more urgent one that was too long.
        if batch.is_repetition && results.iter().any(|result| result.summary == NO_TIME) {
            results.extend(batch.drills.iter().map(|drill| DrillResult::skipped(*drill, NO_TIME)));
            continue;
        }
        let (used, idle) = stages.split_at_mut(batch.lab_count);
        idle.iter_mut().for_each(shut_down);
        results.extend(run_batch(used, batch, plan, &recorder));
    }
    for stage in &mut stages {
        if should_keep_lab() {
            println!("the lab stays up (HACLUSTER_LAB_KEEP=1); end it with tests/lab/lab down");
            println!("its cluster.toml and secrets.toml: {}", stage.workdir.path("").display());
        } else {
            shut_down(stage);
        }
    }
    Ok(results)
}

fn shut_down(stage: &mut Stage) {
    stage.shut_down().map_or_else(|error| eprintln!("the lab did not go down: {error}"), drop);
}

fn run_batch(stages: &mut [Stage], batch: &Batch, plan: &RunPlan, recorder: &Recorder) -> Vec<DrillResult> {
    // The other drills of the quick tier send too little load to need it.
    let needs_priority = Tier::of_run() != Tier::Quick || batch.drills.iter().any(drills::runs_alone);
    let _priority = needs_priority.then(RaisedPriority::acquire);
    let queue = Queue::new(batch.drills.clone());
    let drain = |number: usize, stage: &mut Stage| {
        let mut results = Vec::new();
        while let Some(drills) = queue.take(stage.state(), number == 0) {
            results.extend(drills.into_iter().map(|drill| {
                if plan.has_time_for(&drill) {
                    run_drill(stage, drill, recorder)
                } else {
                    DrillResult::skipped(drill, NO_TIME)
                }
            }));
        }
        results
    };
    thread::scope(|scope| {
        let labs = stages.iter_mut().enumerate();
        let jobs: Vec<_> = labs.map(|(number, stage)| scope.spawn(move || drain(number, stage))).collect();
        // A panic inside a drill has already become its result. Any other panic is propagated,
        // because results would be missing.
        jobs.into_iter().flat_map(|job| job.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
    })
}

fn run_drill(stage: &mut Stage, drill: Drill, recorder: &Recorder) -> DrillResult {
    let was_reported = stage.is_broken(drill.start_state);
    stage.scanner = SecretScanner::start();
    let start = Instant::now();
    let prepared = catch_panic(|| stage.prepare(drill.start_state));
    let setup_seconds = rounded(start.elapsed());
    let start = Instant::now();
    let result = match prepared {
        Ok(()) => run_and_scan(stage, &drill),
        Err(error) => Err(format!("could not be prepared: {error}")),
    };
    let run_seconds = rounded(start.elapsed());
    signals::stop_if_interrupted();
    let (verdict, summary) = match result {
        Ok(summary) => (Verdict::Passed, summary),
        Err(error) => handle_error(stage, drill.name, &error, !was_reported),
    };
    if drill.modifies_hosts || verdict != Verdict::Passed {
        stage.mark_modified();
    }
    let record = DrillRecord {
        verdict,
        failure: if verdict == Verdict::Failed { summary.clone() } else { String::new() },
        commit: String::new(),
        date: jiff::Timestamp::now().strftime("%FT%RZ").to_string(),
        setup_seconds,
        run_seconds,
        cores: thread::available_parallelism().map_or(0, usize::from),
        slowdown: slowdown_factor(),
        measurements: std::mem::take(&mut stage.measurements),
    };
    let mut result = DrillResult { drill, summary, record };
    if let Err(error) = recorder.add(&result) {
        (result.record.verdict, result.summary) = (Verdict::Failed, format!("not recorded: {error}"));
    }
    let (label, summary) = (verdict_label(result.record.verdict), &result.summary);
    println!("{label} {} ({run_seconds:.1} s, prepared in {setup_seconds:.1} s): {summary}", drill.name);
    result
}

/// Runs a drill, and fails it if it has leaked a secret.
fn run_and_scan(stage: &mut Stage, drill: &Drill) -> Result<String> {
    let result = catch_panic(|| run_with_checks(stage, drill));
    match (result, catch_panic(|| stage.ensure_no_leaks())) {
        (result, Ok(())) => result,
        (Ok(_), Err(leak)) => Err(leak),
        (Err(error), Err(leak)) => Err(format!("{error}\n{leak}")),
    }
}

fn rounded(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 10.0).round() / 10.0
}

/// Returns the verdict and summary of a drill that ended with an error, and prints diagnostics for
/// a failure if `should_report` is set.
fn handle_error(stage: &Stage, name: &str, error: &str, should_report: bool) -> (Verdict, String) {
    if should_report {
        print_diagnostics(stage, name, error);
    }
    (Verdict::Failed, failure::summarize(&stage.scanner.patterns().redact(error)))
}

/// Runs `work` and converts a panic into an error, so that the lab is still shut down afterwards.
pub fn catch_panic<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().cloned();
        let message = message.or_else(|| panic.downcast_ref::<&str>().map(|s| (*s).to_owned()));
        Err(format!("panicked: {}", message.unwrap_or_default()))
    })
}

/// Prints the error last, because CI services show only the end of a long log.
fn print_diagnostics(stage: &Stage, name: &str, error: &str) {
    match stage.lab.status() {
        Ok(Some(status)) => {
            eprintln!("\n##### the hosts\n{status}\n{}", stage.lab.recent_logs());
        }
        Ok(None) => eprintln!("\n##### the lab is down"),
        Err(error) => eprintln!("\n##### {error}"),
    }
    if let Some(last) = &stage.last_output {
        eprintln!("\n##### the last command of the product\n{}", last.describe());
    }
    eprintln!("\n##### {name} failed\n{error}");
}
