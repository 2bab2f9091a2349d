//! Records commands that change the cluster without a plan, such as a switchover, in the history.

use std::io;

use crate::exec::{Operation, OperationOutcome, Provenance};
use crate::project::cluster::Cluster;
use crate::project::state_dir::inventory_state_dir;
use crate::report::error::{Exit, Failure};
use crate::report::ui::Ui;

/// The history entry of a running command. If `finish` is never called, the command is listed as
/// unfinished.
///
/// A failure to write the entry is only a warning, because a full disk on this machine must not prevent
/// a repair of the cluster.
pub(crate) struct HistoryEntry {
    ui: Ui,
    operation: Option<Operation>,
}

impl HistoryEntry {
    /// Records the start of `command`, whose text must not contain secrets. Call this after the
    /// confirmation and before the first change.
    pub(crate) fn start(ui: &Ui, cluster: &Cluster, command: impl Into<String>) -> Self {
        let (state, provenance) = (inventory_state_dir(&cluster.file), Provenance::detect(&cluster.file));
        let operation = Operation::start(&state, cluster.name(), command.into(), provenance);
        Self { ui: ui.clone(), operation: operation.inspect_err(|error| warn(ui, error)).ok() }
    }

    pub(crate) fn run_id(&self) -> Option<&str> {
        self.operation.as_ref().map(|operation| operation.run.as_str())
    }

    /// Records whether the command succeeded, and returns `result`.
    pub(crate) fn finish<T>(self, result: Result<T, Failure>) -> Result<T, Failure> {
        self.record(if result.is_ok() { OperationOutcome::Succeeded } else { OperationOutcome::Failed });
        result
    }

    /// Like `finish`, for a command that reports an interruption or an error in its exit status.
    pub(crate) fn finish_with_exit(self, result: Result<Exit, Failure>) -> Result<Exit, Failure> {
        self.record(match result {
            Ok(Exit::Interrupted | Exit::Aborted) => OperationOutcome::Interrupted,
            Ok(Exit::Error) | Err(_) => OperationOutcome::Failed,
            Ok(_) => OperationOutcome::Succeeded,
        });
        result
    }

    fn record(self, outcome: OperationOutcome) {
        if let Some(Err(error)) = self.operation.map(|operation| operation.finish(outcome)) {
            warn(&self.ui, &error);
        }
    }
}

fn warn(ui: &Ui, error: &io::Error) {
    ui.print_error(&format!("warning: cannot record this run in the history: {error}"));
}
