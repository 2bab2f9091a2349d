//! The deadline of a command's polling loop.

use std::time::{Duration, Instant};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadline {
    started: Instant,
    timeout: Duration,
    interval: Duration,
}

impl Deadline {
    /// Starts a wait that polls once a second.
    pub(crate) fn after(timeout: Duration) -> Self {
        Self { started: Instant::now(), timeout, interval: Duration::from_secs(1) }
    }

    pub(crate) fn with_interval(self, interval: Duration) -> Self {
        Self { interval, ..self }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Sleeps until the next poll. Returns false, without sleeping, if the deadline has passed.
    pub(crate) async fn pause(&self) -> bool {
        let has_time = self.elapsed() < self.timeout;
        if has_time {
            tokio::time::sleep(self.interval).await;
        }
        has_time
    }
}
