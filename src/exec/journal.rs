//! The journal of a run: a JSON line, synced to disk, before and after each change to a host.
//!
//! The journal feeds the history and reports where an interrupted run stopped. It is only advisory,
//! because the hosts are the source of truth. It must never contain a secret.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::event::Outcome;
use super::provenance::Provenance;
use crate::base::format_version;

/// The format version of journals and operation records, stored in the first line of each file.
pub(super) const VERSION: u32 = 1;
pub(super) const KEPT_RUNS: usize = 5000;

/// One line of the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "record")]
pub(super) enum JournalRecord {
    RunStarted {
        #[serde(default = "format_version::first")]
        version: u32,
        run: String,
        cluster: String,
        time: u64,
        /// The text of the applied inventory, which refers to secrets only by name.
        #[serde(default)]
        text: String,
        /// The command that started the run, if that command was not `apply`.
        #[serde(default)]
        command: Option<String>,
        #[serde(default)]
        provenance: Provenance,
    },
    /// A batch of steps is about to run on a host, in one systemd unit.
    BatchStarted {
        host: String,
        unit: String,
        steps: Vec<String>,
        time: u64,
    },
    StepEnded {
        id: String,
        outcome: String,
        time: u64,
    },
    /// The exit codes of the steps that an earlier run left running on a host. An unknown exit code
    /// is `None`.
    Adopted {
        host: String,
        run: String,
        steps: BTreeMap<String, Option<i32>>,
        time: u64,
    },
    RunEnded {
        time: u64,
    },
}

/// An earlier run that did not finish.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InterruptedRun {
    pub run: String,
    /// The steps that started and have no recorded result.
    pub steps: Vec<String>,
}

/// The maximum number of unfinished steps that a message names. Further steps are only counted.
const MAX_LISTED: usize = 4;

impl InterruptedRun {
    /// Describes where the run stopped: the first unfinished step of each host, and a count of the
    /// rest.
    pub fn describe_position(&self) -> String {
        let mut hosts = BTreeSet::new();
        let first = self.steps.iter().filter(|step| hosts.insert(step.split('/').next()));
        let listed: Vec<&str> = first.take(MAX_LISTED).map(String::as_str).collect();
        match self.steps.len() - listed.len() {
            _ if listed.is_empty() => "between two steps".to_owned(),
            0 => listed.join(", "),
            more => format!("{} and {more} more", listed.join(", ")),
        }
    }
}

/// Keeps the newest runs. A journal that cannot be removed does not stop a run.
fn remove_oldest_journals(directory: &Path) {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut journals: Vec<_> = entries
        .filter(|entry| entry.path().extension().is_some_and(|extension| extension == "jsonl"))
        .filter_map(|entry| Some((entry.metadata().ok()?.modified().ok()?, entry.path())))
        .collect();
    journals.sort();
    for (_, path) in journals.iter().rev().skip(KEPT_RUNS) {
        let _ = fs::remove_file(path);
    }
}

/// The journal of one run.
#[derive(Debug)]
pub(super) struct Journal {
    file: File,
}

impl Journal {
    /// Opens `STATE/CLUSTER/runs/RUN.jsonl`, creating the file with mode 0600 and its directories
    /// with 0700.
    pub(super) fn open(state: &Path, cluster: &str, run: &str) -> io::Result<Self> {
        let dir = runs_dir(state, cluster);
        let mut builder = fs::DirBuilder::new();
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(&dir)?;
        let mut options = OpenOptions::new();
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = options.create(true).append(true).open(dir.join(format!("{run}.jsonl")))?;
        remove_oldest_journals(&dir);
        File::open(&dir)?.sync_all()?;
        Ok(Self { file })
    }

    /// Appends a record and waits until it and all earlier records are on disk.
    pub(super) fn write(&mut self, record: &JournalRecord) -> io::Result<()> {
        self.append_unsynced(record)?;
        self.commit()
    }

    /// Appends a record without syncing, so that the results of a batch can be committed together.
    pub(super) fn append_unsynced(&mut self, record: &JournalRecord) -> io::Result<()> {
        #[cfg(test)]
        kill::point();
        let mut line = serde_json::to_string(record).map_err(io::Error::other)?;
        line.push('\n');
        self.file.write_all(line.as_bytes())
    }

    pub(super) fn commit(&mut self) -> io::Result<()> {
        self.file.sync_data()?;
        #[cfg(test)]
        kill::point();
        Ok(())
    }
}

/// Simulates a killed process in tests, by parking the thread before a write or after a sync.
#[cfg(test)]
pub(super) mod kill {
    use std::cell::RefCell;
    use std::sync::mpsc::Sender;

    thread_local! {
        static REMAINING: RefCell<Option<(usize, Sender<bool>)>> = const { RefCell::new(None) };
    }

    /// Makes this thread stop at kill point number `point`, and signal `stopped` when it does. A
    /// kill point is the moment before a journal write or after a sync.
    pub(in crate::exec) fn at_point(point: usize, stopped: Sender<bool>) {
        REMAINING.set(Some((point, stopped)));
    }

    pub(super) fn point() {
        let over = REMAINING.with_borrow_mut(|left| match left {
            Some((0, stopped)) => stopped.send(true).is_ok(),
            Some((more, _)) => {
                *more -= 1;
                false
            }
            None => false,
        });
        if over {
            loop {
                std::thread::park();
            }
        }
    }
}

pub(super) fn runs_dir(state: &Path, cluster: &str) -> PathBuf {
    state.join(cluster).join("runs")
}

/// Returns the name under which the journal stores an outcome.
pub(super) fn outcome_name(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Changed => "changed",
        Outcome::Unchanged => "unchanged",
        Outcome::Failed { .. } => "failed",
        Outcome::Skipped { .. } => "skipped",
        Outcome::Deferred { .. } => "deferred",
    }
}

/// Returns the cluster's newest run if it did not finish. A journal without any record is skipped,
/// because that run changed nothing.
pub(super) fn last_interrupted_run(state: &Path, cluster: &str) -> Option<InterruptedRun> {
    let mut files: Vec<PathBuf> =
        fs::read_dir(runs_dir(state, cluster)).ok()?.flatten().map(|e| e.path()).collect();
    files.sort();
    let has_records = |bytes: &Vec<u8>| parse_records(bytes).next().is_some();
    let newest = files.iter().rev().filter_map(|file| fs::read(file).ok()).find(has_records)?;
    replay(&newest)
}

/// Parses the records of a journal, skipping torn or invalid lines.
pub(super) fn parse_records(bytes: &[u8]) -> impl Iterator<Item = JournalRecord> {
    bytes.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok())
}

/// Returns the run in a journal if it did not finish. The journal may be truncated or corrupt, so a
/// step counts as ended only if an intact record shows it.
pub fn replay(bytes: &[u8]) -> Option<InterruptedRun> {
    let mut found: Option<InterruptedRun> = None;
    for record in parse_records(bytes) {
        match record {
            JournalRecord::RunStarted { run, .. } => found = Some(InterruptedRun { run, steps: Vec::new() }),
            JournalRecord::BatchStarted { steps, .. } => {
                if let Some(interrupted) = &mut found {
                    interrupted.steps.extend(steps);
                }
            }
            JournalRecord::StepEnded { id, .. } => {
                if let Some(interrupted) = &mut found {
                    interrupted.steps.retain(|step| step != &id);
                }
            }
            JournalRecord::Adopted { .. } => {}
            JournalRecord::RunEnded { .. } => found = None,
        }
    }
    found
}

#[cfg(test)]
#[path = "journal_tests.rs"]
mod tests;
