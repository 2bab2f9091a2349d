//! A deadline with progress messages and a failure.

use std::time::{Duration, Instant};

use crate::exec::Deadline;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;

/// The interval between the messages of a long wait.
const NOTE_INTERVAL: Duration = Duration::from_secs(15);

pub(crate) struct Wait {
    goal: String,
    deadline: Deadline,
    /// The reason of the failure after the timeout.
    reason: Reason,
    last_note: Instant,
}

impl Wait {
    pub(crate) fn new(goal: String, timeout: Duration, reason: Reason) -> Self {
        Self { goal, deadline: Deadline::after(timeout), reason, last_note: Instant::now() }
    }

    /// Sleeps until the next poll, or fails with the last observed `state` after the timeout.
    pub(crate) async fn pause(&mut self, ui: &Ui, state: &str) -> Result<(), Failure> {
        let (goal, seconds) = (&self.goal, self.deadline.elapsed().as_secs());
        if !self.deadline.pause().await {
            return Err(Failure::new(
                self.reason,
                format!("timed out after {seconds} s waiting for {goal}: {state}"),
            ));
        }
        if self.last_note.elapsed() > NOTE_INTERVAL {
            ui.note(&format!(
                "waiting for {goal} ({seconds} s): {}",
                state.lines().next().unwrap_or_default()
            ));
            self.last_note = Instant::now();
        }
        Ok(())
    }
}
