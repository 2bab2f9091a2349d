//! The record of a run that applies no plan, such as a restore.
//!
//! These records are stored separately from the journals, so that they never count as the last
//! apply.

use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};

use super::journal::VERSION;
use super::lock::new_run_id;
use super::provenance::Provenance;
use super::summary::now;
use crate::base::format_version;
use crate::base::replace::replace_file;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationOutcome {
    Succeeded,
    Failed,
    Interrupted,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    #[serde(default = "format_version::first")]
    version: u32,
    pub run: String,
    /// The command, with its resolved arguments.
    pub command: String,
    pub started: u64,
    /// The duration of the operation. Both `seconds` and `outcome` are `None` if the process was
    /// killed.
    pub seconds: Option<u64>,
    pub outcome: Option<OperationOutcome>,
    #[serde(flatten)]
    pub provenance: Provenance,
    #[serde(skip)]
    file: PathBuf,
}

impl Operation {
    pub fn start(state: &Path, cluster: &str, command: String, provenance: Provenance) -> io::Result<Self> {
        let (run, directory) = (new_run_id(), directory(state, cluster));
        fs::DirBuilder::new().mode(0o700).recursive(true).create(&directory)?;
        let file = directory.join(format!("{run}.json"));
        let operation = Self {
            version: VERSION,
            run,
            command,
            started: now(),
            seconds: None,
            outcome: None,
            provenance,
            file,
        };
        operation.save().map(|()| operation)
    }

    pub fn finish(mut self, outcome: OperationOutcome) -> io::Result<()> {
        (self.seconds, self.outcome) = (Some(now().saturating_sub(self.started)), Some(outcome));
        self.save()
    }

    fn save(&self) -> io::Result<()> {
        replace_file(&self.file, &serde_json::to_string(self)?)
    }
}

/// Returns the recorded operations, oldest first.
pub fn operations(state: &Path, cluster: &str) -> Vec<Operation> {
    let files = fs::read_dir(directory(state, cluster)).into_iter().flatten().flatten();
    let mut all: Vec<Operation> =
        files.filter_map(|file| serde_json::from_slice(&fs::read(file.path()).ok()?).ok()).collect();
    all.sort_by(|one, other| one.run.cmp(&other.run));
    all
}

pub(super) fn directory(state: &Path, cluster: &str) -> PathBuf {
    state.join(cluster).join("operations")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::history;

    #[test]
    fn an_operation_is_recorded_from_its_start_and_is_not_an_apply() {
        let state = tempfile::tempdir().unwrap();
        let outcomes = || operations(state.path(), "c").iter().map(|one| one.outcome).collect::<Vec<_>>();
        let operation =
            Operation::start(state.path(), "c", "restore latest".to_owned(), Provenance::default()).unwrap();
        assert_eq!(outcomes(), [None]);
        operation.finish(OperationOutcome::Failed).unwrap();
        assert_eq!(outcomes(), [Some(OperationOutcome::Failed)]);
        assert_eq!(history(state.path(), "c"), []);
    }
}
