//! The progress events of a run. Reporters decide how to display them, so events must never contain
//! a secret.

use crate::playbook::group::{Refusal, RefusalReason};
use serde::Serialize;

use super::step_action::StepAction;
use crate::plan::UnreachableKind;

/// The way in which a step ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "outcome")]
pub enum Outcome {
    Changed,
    Unchanged,
    Failed {
        #[serde(rename = "message")]
        why: String,
    },
    /// The step was skipped because a dependency failed or could not be run.
    Skipped {
        #[serde(rename = "message")]
        because: String,
    },
    /// The step was not selected, or its host is unreachable.
    Deferred {
        #[serde(rename = "message")]
        because: String,
    },
}

/// A progress report from connecting to hosts, probing them or applying a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "event")]
pub enum Event {
    Connecting {
        host: String,
    },
    Connected {
        host: String,
        millis: u64,
    },
    Unreachable {
        host: String,
        #[serde(rename = "cause")]
        kind: UnreachableKind,
        #[serde(rename = "message")]
        why: String,
    },
    Probed {
        host: String,
        millis: u64,
    },
    /// A run has started. `total` is the number of steps that have a change.
    RunStarted {
        run: String,
        total: usize,
    },
    /// The previous run was interrupted at `step`.
    Resumed {
        run: String,
        step: String,
    },
    Locked {
        hosts: Vec<String>,
    },
    /// A batch of steps has started on a host.
    BatchStarted {
        host: String,
        steps: Vec<String>,
    },
    /// A step printed a line. Secrets are redacted.
    Output {
        host: String,
        line: String,
    },
    /// A host's current step reported its progress, such as `patroni, 12 of 125`.
    Progress {
        host: String,
        #[serde(rename = "subject")]
        what: String,
    },
    StepEnded {
        host: String,
        id: String,
        outcome: Outcome,
        /// The action that the step performed, if it changed anything.
        #[serde(rename = "action")]
        deed: Option<StepAction>,
        millis: u64,
    },
    /// The run is waiting for `what`, such as a host or a group, whose current state is `seen`.
    Waiting {
        #[serde(rename = "subject")]
        what: String,
        #[serde(rename = "state")]
        seen: String,
        /// The category of the refusal, if the run is waiting because a group cannot tolerate the
        /// loss of a member.
        #[serde(rename = "cause", skip_serializing_if = "Option::is_none")]
        reason: Option<RefusalReason>,
    },
    /// A gate or health check has passed.
    Healthy {
        #[serde(rename = "subject")]
        what: String,
        millis: u64,
    },
    /// Another process has released the lock that a step was waiting for.
    Free {
        #[serde(rename = "subject")]
        what: String,
        millis: u64,
    },
    /// A named part of the work on `subject` has ended, such as the build of an image.
    Phase {
        subject: String,
        phase: &'static str,
        host: String,
        millis: u64,
    },
    RunEnded {
        changed: usize,
        failed: usize,
        skipped: usize,
        deferred: usize,
        millis: u64,
    },
    Note {
        text: String,
    },
}

impl Event {
    pub(crate) fn waiting(what: impl Into<String>, seen: impl Into<String>) -> Self {
        Self::Waiting { what: what.into(), seen: seen.into(), reason: None }
    }

    /// Creates the `Waiting` event for a group that cannot yet tolerate the loss of the member
    /// named by `what`.
    pub(super) fn refused(what: String, why: Refusal) -> Self {
        Self::Waiting { what, seen: why.message, reason: Some(why.reason) }
    }
}

/// A receiver of events.
pub trait EventSink: Send + Sync {
    fn event(&self, event: Event);

    /// Receives the id of a step that ended without an event, because it had nothing to do.
    fn step_needed_no_change(&self, _id: &str) {}

    /// Writes any output that the sink has buffered. Call this method after the run has ended.
    fn flush(&self) {}
}

/// Discards all events.
impl EventSink for () {
    fn event(&self, _event: Event) {}
}
