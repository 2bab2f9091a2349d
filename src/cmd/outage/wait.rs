//! The deadline of a polling loop, and its progress messages.

use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The interval between the messages of a long wait.
const NOTE_INTERVAL: Duration = Duration::from_secs(15);

pub(crate) struct Wait {
    goal: String,
    timeout: Duration,
    /// The reason of the failure after the timeout.
    reason: Reason,
    started: Instant,
    last_note: Instant,
}

impl Wait {
    pub(crate) fn new(goal: String, timeout: Duration, reason: Reason) -> Self {
        Self { goal, timeout, reason, started: Instant::now(), last_note: Instant::now() }
    }

    /// Sleeps until the next poll, or fails with the last observed `state` after the timeout.
    pub(crate) async fn pause(&mut self, ui: &Ui, state: &str) -> Result<(), Failure> {
        let (goal, seconds) = (&self.goal, self.started.elapsed().as_secs());
        if self.started.elapsed() > self.timeout {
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
        sleep(POLL_INTERVAL).await;
        Ok(())
    }
}
