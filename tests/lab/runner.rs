//! Runs drills in one or more labs, and collects and reports their results.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::thread;
use std::time::{Duration, Instant};

use crate::command::{Result, ensure, slowdown_factor};
use crate::fixture::StartState;
use crate::lab::is_vagrant;
use crate::observed::{self, run_with_checks};
use crate::plan::RunPlan;
use crate::priority::RaisedPriority;
use crate::queue::Queue;
use crate::run_record::{DrillRecord, Verdict};
use crate::stage::Stage;
use crate::table::{self, verdict_label};
use crate::tier::Tier;
use crate::{matrix, progress};

const OUT_OF_TIME: &str = "not started within HACLUSTER_LAB_MINUTES";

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
pub struct DrillResult {
    pub drill: Drill,
    pub summary: String,
    pub record: DrillRecord,
}

impl DrillResult {
    pub fn skipped(drill: Drill, reason: &str) -> Self {
        let record = DrillRecord {
            verdict: Verdict::Skipped,
            setup_seconds: 0.0,
            run_seconds: 0.0,
            slowdown: slowdown_factor(),
            measurements: BTreeMap::new(),
        };
        Self { drill, summary: reason.to_owned(), record }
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
pub fn run_suite(mut plan: RunPlan) -> Result<bool> {
    let start = Instant::now();
    let mut results = std::mem::take(&mut plan.settled);
    if !plan.alone.is_empty() || !plan.shared.is_empty() || !plan.last.is_empty() {
        results.extend(run_in_labs(&plan)?);
    }
    table::print_drills(&results);
    table::print_cases(&results, plan.is_whole_tier && Tier::of_run() == Tier::Full);
    progress::publish(&results)?;
    let count = |verdict| results.iter().filter(|result| result.record.verdict == verdict).count();
    let (passed, failed, skipped) = (count(Verdict::Passed), count(Verdict::Failed), count(Verdict::Skipped));
    println!("\nlab suite: {:.0} s", start.elapsed().as_secs_f64());
    println!("{passed} passed, {failed} failed, {skipped} skipped");
    let remaining = results.iter().filter(|result| result.summary == OUT_OF_TIME).count();
    ensure!(remaining == 0, "the run is incomplete: {remaining} drills were {OUT_OF_TIME}");
    Ok(failed == 0)
}

fn run_in_labs(plan: &RunPlan) -> Result<Vec<DrillResult>> {
    let mut stages = (0..plan.lab_count).map(Stage::new).collect::<Result<Vec<_>>>()?;
    let priority = RaisedPriority::acquire();
    let mut results: Vec<_> =
        plan.alone.iter().map(|drill| run_if_time_is_left(&mut stages[0], *drill, plan)).collect();
    // The other drills of the quick tier send too little load to need it.
    let _priority = priority.filter(|_| Tier::of_run() != Tier::Quick);
    let queue = &Queue::new(plan.shared.clone());
    thread::scope(|scope| {
        let start = |stage| scope.spawn(move || run_lab(stage, queue, plan));
        let jobs: Vec<_> = stages.into_iter().map(start).collect();
        // A panic inside a drill has already become its result. Any other panic is propagated,
        // because results would be missing.
        results
            .extend(jobs.into_iter().flat_map(|job| job.join().unwrap_or_else(|panic| resume_unwind(panic))));
    });
    Ok(results)
}

/// Runs drills from the queue and then the last ones, and shuts the lab down unless it is to be kept.
fn run_lab(mut stage: Stage, queue: &Queue, plan: &RunPlan) -> Vec<DrillResult> {
    let mut results = Vec::new();
    while let Some(drill) = queue.take(stage.state()) {
        results.push(run_if_time_is_left(&mut stage, drill, plan));
    }
    results.extend(plan.last.iter().map(|drill| run_drill(&mut stage, *drill)));
    if should_keep_lab() {
        println!("the lab stays up (HACLUSTER_LAB_KEEP=1); end it with tests/lab/lab down");
        println!("its cluster.toml and secrets.toml: {}", stage.workdir.path("").display());
    } else if let Err(error) = stage.shut_down() {
        eprintln!("the lab did not go down: {error}");
    }
    results
}

fn run_if_time_is_left(stage: &mut Stage, drill: Drill, plan: &RunPlan) -> DrillResult {
    if plan.has_time_left() { run_drill(stage, drill) } else { DrillResult::skipped(drill, OUT_OF_TIME) }
}

fn run_drill(stage: &mut Stage, drill: Drill) -> DrillResult {
    let was_reported = stage.is_broken(drill.start_state);
    let start = Instant::now();
    let prepared = catch_panic(|| stage.prepare(drill.start_state, drill.modifies_hosts));
    let setup_seconds = rounded(start.elapsed());
    let start = Instant::now();
    let result = match prepared {
        Ok(()) => catch_panic(|| run_with_checks(stage, &drill)),
        Err(error) => Err(format!("could not be prepared: {error}")),
    };
    let run_seconds = rounded(start.elapsed());
    let (verdict, summary) = match result {
        Ok(summary) => (Verdict::Passed, summary),
        Err(error) => handle_error(stage, drill.name, &error, !was_reported),
    };
    if drill.modifies_hosts || verdict != Verdict::Passed {
        stage.mark_modified();
    }
    let label = verdict_label(verdict);
    println!("{label} {} ({run_seconds:.1} s, prepared in {setup_seconds:.1} s): {summary}", drill.name);
    let measurements = std::mem::take(&mut stage.measurements);
    let record =
        DrillRecord { verdict, setup_seconds, run_seconds, slowdown: slowdown_factor(), measurements };
    let result = DrillResult { drill, summary, record };
    progress::append(&result).unwrap_or_else(|error| eprintln!("not recorded: {error}"));
    result
}

fn rounded(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 10.0).round() / 10.0
}

/// Returns the verdict and summary of a drill that ended with an error, and prints diagnostics for
/// a failure if `should_report` is set.
fn handle_error(stage: &Stage, name: &str, error: &str, should_report: bool) -> (Verdict, String) {
    // `tests/lab/lib/vagrant.sh` prints this message for an operation that Vagrant does not
    // support.
    let unsupported = error.lines().find(|line| line.starts_with("lab: Vagrant's machines have no "));
    if let Some(unsupported) = unsupported.filter(|_| is_vagrant()) {
        return (Verdict::Skipped, unsupported.to_owned());
    }
    if should_report {
        print_diagnostics(stage, name, error);
    }
    (Verdict::Failed, error.lines().next().unwrap_or_default().chars().take(150).collect())
}

/// Runs `work` and converts a panic into an error, so that the lab is still shut down afterwards.
pub fn catch_panic<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().cloned();
        let message = message.or_else(|| panic.downcast_ref::<&str>().map(|s| (*s).to_owned()));
        Err(format!("panicked: {}", message.unwrap_or_default()))
    })
}

fn print_diagnostics(stage: &Stage, name: &str, error: &str) {
    eprintln!("\n##### {name} failed\n{error}");
    if let Some(last) = &stage.last_output {
        eprintln!("\n##### the last command of the product\n{}", last.describe());
    }
    match stage.lab.status() {
        Ok(Some(status)) => {
            eprintln!("\n##### the hosts\n{status}\n{}", stage.lab.recent_logs());
        }
        Ok(None) => eprintln!("\n##### the lab is down"),
        Err(error) => eprintln!("\n##### {error}"),
    }
}
