//! Runs drills in order, with one thread for each parallel lab, and collects and reports their
//! results.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::thread;
use std::time::{Duration, Instant};

use crate::artifacts;
use crate::command::Result;
use crate::lab::can_run_containers;
use crate::matrix;
use crate::measurements;
use crate::observed::{self, run_with_checks};
use crate::priority::RaisedPriority;
use crate::progress;
use crate::stage::{Stage, StartState};
use crate::table::{self, verdict_label};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tier {
    /// The drill runs in every CI run.
    Quick,
    /// The drill is slow, so it runs only if the full tier is selected.
    Full,
    /// The drill belongs to the full tier, and needs a machine whose lab hosts can run containers.
    Pods,
    /// The drill runs only if `HACLUSTER_LAB_ARTIFACTS` provides the required programs.
    Artifacts,
}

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

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    Failed,
    Skipped,
}

/// The outcome of one drill, which is one row of the results table.
pub struct DrillResult {
    pub drill: Drill,
    pub summary: String,
    pub took: Duration,
    pub verdict: Verdict,
    /// The named measurements in seconds, for `docs/reference/guarantees.md`.
    pub measurements: Vec<(&'static str, f64)>,
}

impl DrillResult {
    fn not_run(drill: Drill, verdict: Verdict, summary: String) -> Self {
        Self { drill, summary, took: Duration::ZERO, verdict, measurements: Vec::new() }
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

/// Runs each list of drills in a separate lab, skips the drills outside `tier`, and prints the
/// results. Returns whether no drill failed.
pub fn run_suite(lanes: &[Vec<Drill>], tier: Tier, is_full_run: bool) -> bool {
    let start = Instant::now();
    let _priority = (tier == Tier::Full).then(RaisedPriority::acquire);
    let stages: Result<Vec<_>> = (0..lanes.len()).map(Stage::new).collect();
    let results = match stages {
        Ok(stages) => run_lanes_in_parallel(stages, lanes, tier),
        Err(error) => {
            eprintln!("lab suite: {error}");
            return false;
        }
    };
    table::print_drills(&results);
    table::print_cases(&results, is_full_run);
    let count = |verdict| results.iter().filter(|r| r.verdict == verdict).count();
    let (passed, failed, skipped) = (count(Verdict::Passed), count(Verdict::Failed), count(Verdict::Skipped));
    println!("\nlab suite: {:.0} s", start.elapsed().as_secs_f64());
    println!("{passed} passed, {failed} failed, {skipped} skipped");
    failed == 0
}

fn run_lanes_in_parallel(stages: Vec<Stage>, lanes: &[Vec<Drill>], tier: Tier) -> Vec<DrillResult> {
    thread::scope(|scope| {
        let lanes = stages.into_iter().zip(lanes);
        let jobs: Vec<_> =
            lanes.map(|(stage, drills)| scope.spawn(move || run_lane(stage, drills, tier))).collect();
        // A panic inside a drill has already become its result. Any other panic is propagated,
        // because results would be missing.
        jobs.into_iter().flat_map(|job| job.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
    })
}

/// Runs drills in sequence in one lab, and then shuts the lab down unless it is to be kept.
fn run_lane(mut stage: Stage, drills: &[Drill], tier: Tier) -> Vec<DrillResult> {
    let mut earlier: Vec<_> = drills.iter().map(|drill| progress::earlier_pass(drill.name)).collect();
    // The last drill of a lane inspects the output of the others, so it runs again if any of them runs.
    let runs =
        |(drill, pass): (&Drill, &Option<String>)| pass.is_none() && skip_reason(drill, tier).is_none();
    if drills.iter().zip(&earlier).any(runs) {
        earlier[drills.len() - 1] = None;
    }
    let run = |(drill, pass): (&Drill, Option<String>)| match pass {
        Some(summary) => {
            DrillResult::not_run(*drill, Verdict::Passed, format!("in an earlier run: {summary}"))
        }
        None => run_drill(&mut stage, *drill, tier),
    };
    let results = drills.iter().zip(earlier).map(run).collect();
    if should_keep_lab() {
        println!("the lab stays up (HACLUSTER_LAB_KEEP=1); end it with tests/lab/lab down");
        println!("its cluster.toml and secrets.toml: {}", stage.workdir.path("").display());
    } else if let Err(error) = stage.lab.down() {
        eprintln!("the lab did not go down: {error}");
    }
    results
}

fn run_drill(stage: &mut Stage, drill: Drill, tier: Tier) -> DrillResult {
    if let Some(summary) = skip_reason(&drill, tier).map(str::to_owned) {
        return DrillResult::not_run(drill, Verdict::Skipped, summary);
    }
    let earlier_error = stage.setup_error().map(str::to_owned);
    let before = Instant::now();
    let prepared = catch_panic(|| stage.prepare(drill.start_state, drill.modifies_hosts));
    let waited = before.elapsed();
    let start = Instant::now();
    let result = match prepared {
        Ok(()) => catch_panic(|| run_with_checks(stage, &drill)),
        Err(error) => Err(format!("could not be prepared: {error}")),
    };
    let took = start.elapsed();
    let (verdict, summary) = match result {
        Ok(summary) => (Verdict::Passed, summary),
        Err(error) => handle_error(stage, drill.name, &error, earlier_error.is_none()),
    };
    if drill.modifies_hosts || verdict != Verdict::Passed {
        stage.mark_modified();
    }
    println!(
        "{} {} ({:.1} s, prepared in {:.1} s): {summary}",
        verdict_label(verdict),
        drill.name,
        took.as_secs_f64(),
        waited.as_secs_f64()
    );
    let row =
        DrillResult { drill, summary, took, verdict, measurements: std::mem::take(&mut stage.measurements) };
    progress::record(drill.name, verdict == Verdict::Passed, &row.summary)
        .and(measurements::record(&row))
        .unwrap_or_else(|error| eprintln!("not recorded: {error}"));
    row
}

/// Returns the reason why `drill` is skipped in a run of `tier`, or `None` if it runs.
fn skip_reason(drill: &Drill, tier: Tier) -> Option<&'static str> {
    match drill.tier {
        Tier::Full | Tier::Pods if tier == Tier::Quick => Some("full tier only"),
        Tier::Pods if !can_run_containers() => Some("pods need container hosts on a machine with cgroup v1"),
        Tier::Artifacts if artifacts::directory().is_none() => Some("no HACLUSTER_LAB_ARTIFACTS"),
        _ => None,
    }
}

/// Returns the verdict and summary of a drill that ended with an error, and prints diagnostics for
/// a failure if `should_report` is set.
fn handle_error(stage: &Stage, name: &str, error: &str, should_report: bool) -> (Verdict, String) {
    // `tests/lab/lib/vagrant.sh` prints this message for an operation that Vagrant does not
    // support.
    if let Some(unsupported) = error.lines().find(|line| line.starts_with("lab: Vagrant's machines have no "))
    {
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
