//! Adds each result to the committed record as soon as its drill ends, and regenerates the pages that show it.

use std::collections::BTreeSet;
use std::env;
use std::sync::{Mutex, PoisonError};

use crate::command::{Result, TimedCommand};
use crate::lab::{repository_root, seconds};
use crate::run_record::{RunRecord, Verdict};
use crate::runner::DrillResult;
use crate::tier::Tier;
use crate::{drills, pages};

/// The variables with which a run tests only a part of a drill, or another program than the checkout's.
const PARTIAL_RUNS: [&str; 3] = ["HACLUSTER_LAB_PHASES", "HACLUSTER_YEAR_STEPS", "HACLUSTER_LAB_BINARY"];

pub struct Recorder {
    /// The checkout's commit at the start of the run, or `None` if the run is not recorded.
    commit: Option<String>,
    /// The drills that have failed in this run. The lock also serializes the writes of parallel labs.
    failed: Mutex<BTreeSet<&'static str>>,
}

impl Recorder {
    /// The quick tier records nothing, so that CI leaves the checkout unchanged.
    pub fn new() -> Result<Self> {
        let variable = PARTIAL_RUNS.iter().find(|name| env::var_os(name).is_some());
        let commit = match (Tier::of_run(), variable) {
            (Tier::Quick, _) => None,
            (_, Some(name)) => {
                println!("the results are not recorded, because {name} is set");
                None
            }
            (_, None) => Some(current_commit()?),
        };
        Ok(Self { commit, failed: Mutex::default() })
    }

    pub fn add(&self, result: &DrillResult) -> Result {
        let Some(commit) = &self.commit else { return Ok(()) };
        let mut failed = self.failed.lock().unwrap_or_else(PoisonError::into_inner);
        // A drill that is repeated has failed if any of its runs has.
        if result.record.verdict == Verdict::Skipped || failed.contains(result.drill.name) {
            return Ok(());
        }
        if result.record.verdict == Verdict::Failed {
            failed.insert(result.drill.name);
        }
        let mut record = result.record.clone();
        record.commit.clone_from(commit);
        // The drills of the full tier share the machine, so their measurements do not count.
        if Tier::of_run() != Tier::Soak {
            record.measurements.clear();
        }
        let mut run = RunRecord::read(Tier::of_run())?;
        run.drills.insert(result.drill.name.to_owned(), record);
        run.write(Tier::of_run())?;
        pages::write(&drills::all())
    }
}

/// Returns the commit, followed by `+` if anything but the results and the manual has uncommitted changes.
fn current_commit() -> Result<String> {
    let commit = git(&["rev-parse", "--short=8", "HEAD"])?;
    let changes = git(&["status", "--porcelain", "--", ":!tests/lab/results", ":!docs", ":!*.md"])?;
    Ok(if changes.is_empty() { commit } else { commit + "+" })
}

pub fn git(arguments: &[&str]) -> Result<String> {
    let command = TimedCommand::new(seconds(60), [&["git"], arguments].concat()).dir(repository_root());
    Ok(command.run()?.ok()?.stdout.trim().to_owned())
}
