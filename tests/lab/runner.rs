//! Runs drills in order, one thread per lane, and collects and reports their results.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::thread;
use std::time::{Duration, Instant};

use crate::artifacts;
use crate::command::Result;
use crate::figures;
use crate::matrix;
use crate::observed::{self, observed};
use crate::stage::{Ground, Stage};
use crate::table::{self, word};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tier {
    /// Runs in every CI run.
    Quick,
    /// Runs only if the full tier is selected, because the drill is slow.
    Full,
    /// Runs only if `HACLUSTER_LAB_ARTIFACTS` provides the required programs.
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
    pub ground: Ground,
    /// Whether the drill leaves the hosts in a different state even if it passes.
    pub disturbs: bool,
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
pub struct Row {
    pub drill: Drill,
    pub seen: String,
    pub took: Duration,
    pub verdict: Verdict,
    /// The named measurements in seconds, for `docs/promises.md`.
    pub figures: Vec<(&'static str, f64)>,
}

/// Returns whether `HACLUSTER_LAB_KEEP=1` requests that the lab stay up after the run.
pub fn kept() -> bool {
    std::env::var("HACLUSTER_LAB_KEEP").is_ok_and(|v| v == "1")
}

/// Returns a message for each fault matrix case that is not covered exactly once, and for each
/// drill that is not monitored as required.
pub fn misplaced(drills: &[Drill]) -> Vec<String> {
    let claims = drills.iter().flat_map(|drill| drill.cases.iter().map(|case| (drill.name, *case)));
    let mut wrong =
        matrix::wrong(&claims.collect::<Vec<_>>()).unwrap_or_else(|error| vec![error.to_string()]);
    wrong.extend(observed::wrong(drills));
    wrong
}

/// Runs each lane's drills in a separate lab, skips those outside the tier, and prints the results.
/// Returns whether no drill failed.
pub fn run(lanes: &[Vec<Drill>], tier: Tier, whole: bool) -> bool {
    let start = Instant::now();
    let stages: Result<Vec<_>> = (0..lanes.len()).map(Stage::new).collect();
    let rows = match stages {
        Ok(stages) => side_by_side(stages, lanes, tier),
        Err(why) => {
            eprintln!("lab suite: {why}");
            return false;
        }
    };
    table::drills(&rows);
    table::cases(&rows, whole);
    let count = |verdict| rows.iter().filter(|r| r.verdict == verdict).count();
    let (passed, failed, skipped) = (count(Verdict::Passed), count(Verdict::Failed), count(Verdict::Skipped));
    println!("\nlab suite: {:.0} s", start.elapsed().as_secs_f64());
    println!("{passed} passed, {failed} failed, {skipped} skipped");
    failed == 0
}

fn side_by_side(stages: Vec<Stage>, lanes: &[Vec<Drill>], tier: Tier) -> Vec<Row> {
    thread::scope(|scope| {
        let lanes = stages.into_iter().zip(lanes);
        let jobs: Vec<_> =
            lanes.map(|(stage, drills)| scope.spawn(move || lane(stage, drills, tier))).collect();
        // A panic inside a drill has already become its result. Any other panic is propagated,
        // because results would be missing.
        jobs.into_iter().flat_map(|job| job.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
    })
}

/// Runs the drills of one lane in sequence, and then shuts down its lab unless it is to be kept.
fn lane(mut stage: Stage, drills: &[Drill], tier: Tier) -> Vec<Row> {
    let rows = drills.iter().map(|drill| row(&mut stage, *drill, tier)).collect();
    if kept() {
        println!("the lab stays up (HACLUSTER_LAB_KEEP=1); end it with tests/lab/lab down");
        println!("its cluster.toml and secrets.toml: {}", stage.folder.path("").display());
    } else if let Err(why) = stage.lab.down() {
        eprintln!("the lab did not go down: {why}");
    }
    rows
}

fn row(stage: &mut Stage, drill: Drill, tier: Tier) -> Row {
    let left_out = match drill.tier {
        Tier::Full if tier == Tier::Quick => Some("full tier only"),
        Tier::Artifacts if artifacts::folder().is_none() => Some("no HACLUSTER_LAB_ARTIFACTS"),
        _ => None,
    };
    if let Some(seen) = left_out.map(str::to_owned) {
        return Row { drill, seen, took: Duration::ZERO, verdict: Verdict::Skipped, figures: Vec::new() };
    }
    let told_before = stage.broken().map(str::to_owned);
    let before = Instant::now();
    let prepared = guarded(|| stage.prepare(drill.ground, drill.disturbs));
    let waited = before.elapsed();
    let start = Instant::now();
    let result = match prepared {
        Ok(()) => guarded(|| observed(stage, &drill)),
        Err(why) => Err(format!("could not be prepared: {why}")),
    };
    let took = start.elapsed();
    let (verdict, seen) = match result {
        Ok(seen) => (Verdict::Passed, seen),
        Err(why) => stopped(stage, drill.name, &why, told_before.is_none()),
    };
    if drill.disturbs || verdict != Verdict::Passed {
        stage.disturbed();
    }
    println!(
        "{} {} ({:.1} s, prepared in {:.1} s): {seen}",
        word(verdict),
        drill.name,
        took.as_secs_f64(),
        waited.as_secs_f64()
    );
    let row = Row { drill, seen, took, verdict, figures: std::mem::take(&mut stage.figures) };
    figures::record(&row).unwrap_or_else(|why| eprintln!("not recorded: {why}"));
    row
}

/// Returns the verdict and summary of a drill that ended with an error, and prints diagnostics for
/// a failure if `should_report` is set.
fn stopped(stage: &Stage, name: &str, why: &str, news: bool) -> (Verdict, String) {
    // `tests/lab/lib/vagrant.sh` prints this message for an operation that Vagrant does not
    // support.
    if let Some(lacking) = why.lines().find(|line| line.starts_with("lab: Vagrant's machines have no ")) {
        return (Verdict::Skipped, lacking.to_owned());
    }
    if news {
        report(stage, name, why);
    }
    (Verdict::Failed, why.lines().next().unwrap_or_default().chars().take(150).collect())
}

/// Runs `work` and converts a panic into an error, so that the lab is still shut down afterwards.
pub fn guarded<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let said = panic.downcast_ref::<String>().cloned();
        let said = said.or_else(|| panic.downcast_ref::<&str>().map(|s| (*s).to_owned()));
        Err(format!("panicked: {}", said.unwrap_or_default()))
    })
}

fn report(stage: &Stage, name: &str, why: &str) {
    eprintln!("\n##### {name} failed\n{why}");
    if let Some(last) = &stage.last {
        eprintln!("\n##### the last command of the product\n{}", last.describe());
    }
    match stage.lab.status() {
        Ok(Some(status)) => {
            eprintln!("\n##### the hosts\n{status}\n{}", stage.lab.journals());
        }
        Ok(None) => eprintln!("\n##### the lab is down"),
        Err(why) => eprintln!("\n##### {why}"),
    }
}
