//! The summary of a finished run, which is the input of the final report.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use super::step_action::StepAction;
use crate::playbook::expand::Resource;

/// The reason given for work that was not started or not awaited because the run was stopped.
pub(super) const STOPPED: &str = "the run was interrupted";

/// The result of a run. Each pair of strings is a resource id and a reason.
#[derive(Debug, Default)]
pub struct RunSummary {
    pub run: String,
    pub changed: usize,
    /// The action performed on each changed resource, by id.
    pub actions: BTreeMap<String, StepAction>,
    pub failed: Vec<(String, String)>,
    pub skipped: Vec<(String, String)>,
    /// The number of skipped steps in each playbook.
    pub skipped_by_playbook: BTreeMap<String, usize>,
    pub deferred: Vec<(String, String)>,
    /// The ids of resources that still differ after they were applied. Each entry indicates a bug.
    pub unconverged: Vec<String>,
    /// Whether a selected host or one that a selected change needs was unreachable, or a resource could not be
    /// probed after the run.
    pub unreachable: bool,
    pub interrupted: bool,
    /// Whether the run returned without waiting for running work or for its final phase.
    pub aborted: bool,
    pub millis: u64,
}

impl RunSummary {
    pub(super) fn record_skipped(&mut self, step: &Resource, because: &str) {
        *self.skipped_by_playbook.entry(step.playbook.to_string()).or_default() += 1;
        self.skipped.push((step.id.to_string(), because.to_owned()));
    }

    /// Returns whether the resource is listed as failed, skipped or deferred.
    pub(super) fn explains(&self, id: &str) -> bool {
        self.failed.iter().chain(&self.skipped).chain(&self.deferred).any(|(other, _)| other == id)
    }

    /// Returns the numbers of added, changed and removed resources, counted as in the plan.
    pub fn counts(&self) -> [usize; 3] {
        let mut counts = [0; 3];
        self.actions.values().for_each(|action| counts[action.count_index()] += 1);
        counts
    }
}

/// Returns the current Unix time in seconds.
pub fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_secs())
}
