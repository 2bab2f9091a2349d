//! Decides from the record which drills are due first, and estimates how long they take.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::command::{Result, ensure};
use crate::drills;
use crate::fixture::StartState;
use crate::lab::repository_root;
use crate::operator_dir::read;
use crate::recorder::git;
use crate::run_record::{DrillRecord, RunRecord, Verdict};
use crate::runner::Drill;
use crate::tier::Tier;

/// The time to restore a fixture or to start new hosts, for a drill without a record.
const SETUP_SECONDS: f64 = 25.0;

/// The time to build a fixture that no record shows.
const BUILD_SECONDS: f64 = 150.0;

/// The reason to run a drill. Smaller values run first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    Failed,
    NotRun,
    /// The drill has passed in this hour, such as `2026-12-22T09`.
    Passed(String),
}

pub struct Backlog {
    record: RunRecord,
    /// The commits whose results count, or `None` if all do.
    recent_commits: Option<BTreeSet<String>>,
    /// The guessed seconds of drills that differ from others with their start state.
    guesses: BTreeMap<String, f64>,
}

impl Backlog {
    /// Reads the record of the run's tier. Results from before the commit `since` count as not run.
    pub fn read(since: Option<&str>) -> Result<Self> {
        // A result of the soak tier also counts for the full tier, because it is at least as thorough.
        let record =
            if Tier::of_run() == Tier::Soak { RunRecord::read(Tier::Soak) } else { RunRecord::newest() }?;
        let path = repository_root().join("tests/lab/results/estimates.toml");
        let guesses: BTreeMap<String, f64> =
            toml::from_str(&read(&path)?).map_err(|error| format!("{}: {error}", path.display()))?;
        let all = drills::all();
        for name in record.drills.keys().chain(guesses.keys()) {
            ensure!(
                all.iter().any(|drill| drill.name == name),
                "tests/lab/results names the unknown drill {name}"
            );
        }
        let recent_commits = since.map(|since| commits_since(since, &record)).transpose()?;
        Ok(Self { record, recent_commits, guesses })
    }

    /// Creates a backlog from the name, verdict, commit and date of each result, in which only `recent_commits` count.
    pub fn of(results: &[(&str, Verdict, &str, &str)], recent_commits: Option<&[&str]>) -> Self {
        let record = |&(name, verdict, commit, date): &(&str, Verdict, &str, &str)| {
            let (commit, date) = (commit.to_owned(), date.to_owned());
            (name.to_owned(), DrillRecord { verdict, commit, date, ..DrillRecord::default() })
        };
        Self {
            record: RunRecord { drills: results.iter().map(record).collect() },
            recent_commits: recent_commits.map(|commits| commits.iter().map(|&one| one.to_owned()).collect()),
            guesses: BTreeMap::new(),
        }
    }

    pub fn urgency(&self, drill: &Drill) -> Urgency {
        let is_recent = |record: &&DrillRecord| {
            self.recent_commits.as_ref().is_none_or(|commits| commits.contains(&record.commit))
        };
        match self.record.drills.get(drill.name).filter(is_recent) {
            None => Urgency::NotRun,
            Some(record) if record.verdict == Verdict::Passed => {
                Urgency::Passed(record.date.chars().take("2026-12-22T09".len()).collect())
            }
            Some(_) => Urgency::Failed,
        }
    }

    /// Returns the record of a complete run. A failed drill may have stopped early.
    fn passed(&self, drill: &Drill) -> Option<&DrillRecord> {
        self.record.drills.get(drill.name).filter(|record| record.verdict == Verdict::Passed)
    }

    /// Returns the expected duration of a drill, with its set-up.
    pub fn estimate(&self, drill: &Drill) -> Duration {
        let usual = match drill.start_state {
            StartState::FreshWithContainers => 500.0,
            state if state.has_phases() => 350.0,
            StartState::Bare | StartState::Bookworm | StartState::Forky | StartState::Fresh => 350.0,
            _ if drill.modifies_hosts => 150.0,
            _ => 45.0,
        };
        let guess = self.guesses.get(drill.name).copied().unwrap_or(usual);
        // A recorded set-up may include the building of a fixture, which later drills do not repeat.
        let setup = if drill.modifies_hosts { SETUP_SECONDS } else { 0.0 };
        Duration::from_secs_f64(setup + self.passed(drill).map_or(guess, |record| record.run_seconds))
    }

    /// Returns the expected duration of `drills` in one lab, which builds each fixture once.
    fn sum(&self, drills: &[Drill], is_counted: fn(&Drill) -> bool) -> Duration {
        let drills = drills.iter().filter(|drill| is_counted(drill));
        let mut builds = BTreeMap::new();
        for drill in drills.clone().filter(|drill| drill.start_state.fixture().is_some()) {
            let seconds = builds.entry(drill.start_state).or_insert(BUILD_SECONDS);
            *seconds = self.passed(drill).map_or(0.0, |record| record.setup_seconds).max(*seconds);
        }
        drills
            .map(|drill| self.estimate(drill))
            .chain(builds.into_values().map(Duration::from_secs_f64))
            .sum()
    }

    /// Returns the expected duration of `drills` in `lab_count` labs.
    fn total(&self, drills: &[Drill], lab_count: usize) -> Duration {
        let shared =
            self.sum(drills, |drill| !drills::runs_alone(drill)) / u32::try_from(lab_count).unwrap_or(1);
        self.sum(drills, drills::runs_alone) + shared.max(self.sum(drills, drills::is_heavy))
    }

    /// Prints the drills of `tier` that have failed or not run, and the time that they and the whole tier need.
    pub fn print(&self, tier: &[Drill], lab_count: usize) {
        let mut left = tier.to_vec();
        left.retain(|drill| !matches!(self.urgency(drill), Urgency::Passed(_)));
        left.sort_by_key(|drill| self.urgency(drill));
        let mut text = String::new();
        for drill in &left {
            let state = match self.record.drills.get(drill.name) {
                Some(record) if self.urgency(drill) == Urgency::Failed => {
                    format!("failed: {}", record.failure)
                }
                Some(record) => format!("not run since {}", record.commit),
                None => "not run".to_owned(),
            };
            text += &format!(
                "{:32} {:3} min  {state}\n",
                drill.name,
                self.estimate(drill).as_secs().div_ceil(60)
            );
        }
        for (label, drills) in [("left", &left[..]), ("whole tier", tier)] {
            let minutes = self.total(drills, lab_count).as_secs().div_ceil(60);
            let guessed = drills.iter().filter(|drill| self.passed(drill).is_none()).count();
            let (count, hours, minutes) = (drills.len(), minutes / 60, minutes % 60);
            text += &format!(
                "{label}: {count} drills, about {hours} h {minutes} min; {guessed} of the times are guesses\n"
            );
        }
        // One write, so that a pager that quits early causes no panic.
        print!("{text}");
    }
}

/// Returns the commits of `record` that are `since` or descend from it.
fn commits_since(since: &str, record: &RunRecord) -> Result<BTreeSet<String>> {
    let since = git(&["rev-parse", "--verify", "--end-of-options", &format!("{since}^{{commit}}")])
        .map_err(|_| format!("'{since}' is not a commit of this repository"))?;
    let mut commits: BTreeSet<String> = record.drills.values().map(|record| record.commit.clone()).collect();
    commits
        .retain(|commit| git(&["merge-base", "--is-ancestor", &since, commit.trim_end_matches('+')]).is_ok());
    Ok(commits)
}
