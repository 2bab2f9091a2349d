//! The reporter for non-terminal output, which prints log lines and a heartbeat every 10 seconds.

use std::io::Write as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use super::activity::ActivityTracker;
use super::event_text::{self, Verbosity};
use super::text::truncate_line;
use super::ui::OutputStyle;
use crate::exec::Event;

/// The interval between heartbeats, as in Terraform's `Still creating... [10s elapsed]`.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct PlainReporter {
    detail: Verbosity,
    paint: OutputStyle,
    state: Mutex<HeartbeatState>,
}

#[derive(Debug)]
struct HeartbeatState {
    start: Instant,
    activity: ActivityTracker,
    /// What the run is waiting for, and its last observed state.
    current_wait: Option<(String, String)>,
    /// The number of steps that have ended, and of those that the plan announced.
    ended: usize,
    planned: usize,
    is_running: bool,
}

impl PlainReporter {
    pub(super) fn new(detail: Verbosity, paint: OutputStyle) -> Arc<Self> {
        let state = HeartbeatState {
            start: Instant::now(),
            activity: ActivityTracker::default(),
            current_wait: None,
            ended: 0,
            planned: 0,
            is_running: false,
        };
        Arc::new(Self { detail, paint, state: Mutex::new(state) })
    }

    fn state(&self) -> MutexGuard<'_, HeartbeatState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn event(&self, event: &Event) {
        self.state().record(event);
        if let Some(line) = event_text::format_event(event, self.detail, self.paint) {
            write_stderr(&line);
        }
    }

    fn heartbeat(&self) -> Option<String> {
        self.state().heartbeat_line().map(|line| truncate_line(&line, self.paint.progress_width()))
    }

    /// Prints a heartbeat every 10 seconds until the reporter is dropped. Requires a tokio runtime.
    pub(super) fn spawn_heartbeat(plain: &Arc<Self>) {
        let weak: Weak<Self> = Arc::downgrade(plain);
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(HEARTBEAT_INTERVAL).await;
                let Some(plain) = weak.upgrade() else { return };
                let heartbeat = plain.heartbeat();
                if let Some(line) = heartbeat {
                    write_stderr(&line);
                }
            }
        });
    }
}

impl HeartbeatState {
    fn record(&mut self, event: &Event) {
        self.activity.record(event);
        match event {
            Event::RunStarted { total, .. } => {
                (self.ended, self.planned) = (0, *total);
                self.start = Instant::now();
                self.is_running = true;
                // The run has started, so any wait that was reported during planning has ended.
                self.current_wait = None;
            }
            Event::StepEnded { host, .. } => {
                self.ended += 1;
                // A wait on another busy host continues. Any other wait is reported again if it does.
                self.current_wait.take_if(|(what, _)| {
                    let waiting_host = what.rsplit_once(" on ").map(|(_, name)| name);
                    waiting_host
                        .is_none_or(|name| name == host || self.activity.describe_host(name).is_none())
                });
            }
            Event::RunEnded { .. } => self.is_running = false,
            Event::Waiting { what, seen, .. } => {
                self.current_wait = Some((what.clone(), seen.clone()));
            }
            Event::Healthy { .. } | Event::Free { .. } => self.current_wait = None,
            _ => {}
        }
    }

    /// Returns a line such as `Still applying... [10s elapsed] 12 of 40 steps done; busy: node1`, or `None`
    /// outside a run.
    fn heartbeat_line(&self) -> Option<String> {
        if !self.is_running {
            return None;
        }
        // A step that was only known after apply can raise the count above the plan's.
        let count = format!("{} of {} steps done", self.ended, self.planned.max(self.ended));
        // The hosts come last, because the end of a long line is cut off.
        let wait = self.current_wait.iter().map(|(what, seen)| format!("waiting for {what} ({seen})"));
        let parts: Vec<String> =
            [count].into_iter().chain(wait).chain(self.activity.describe_busy_hosts()).collect();
        let description = super::sanitize::sanitize_line(&parts.join("; "));
        Some(format!("Still applying... [{}s elapsed] {description}", self.start.elapsed().as_secs()))
    }
}

/// Writes a line to standard error. Errors are ignored, because a closed stream must not fail the
/// run.
fn write_stderr(line: &str) {
    let _ = writeln!(std::io::stderr().lock(), "{line}");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::Outcome;

    #[test]
    fn a_wait_on_one_host_outlasts_the_steps_of_other_hosts() {
        let plain = PlainReporter::new(Verbosity { verbose: false }, OutputStyle::default());
        let mut state = plain.state();
        state.record(&Event::RunStarted { run: "r1".into(), total: 2 });
        state.record(&Event::BatchStarted { host: "n2".into(), steps: vec!["n2/package:a".into()] });
        state.record(&Event::waiting("apt on n2", "held by dpkg"));
        for (host, is_waiting) in [("n1", true), ("n2", false)] {
            let (id, outcome) = (format!("{host}/package:a"), Outcome::Changed);
            state.record(&Event::StepEnded { host: host.into(), id, outcome, deed: None, millis: 1 });
            assert_eq!(state.heartbeat_line().unwrap().contains("held by dpkg"), is_waiting);
        }
    }

    #[test]
    fn heartbeat_counts_the_steps() {
        let plain = PlainReporter::new(Verbosity { verbose: false }, OutputStyle::default());
        assert_eq!(plain.state().heartbeat_line(), None);
        plain.state().record(&Event::waiting("the network", "who has 10.0.0.9?"));
        plain.state().record(&Event::RunStarted { run: "r1".into(), total: 2 });
        let line = "Still applying... [0s elapsed] 0 of 2 steps done";
        assert_eq!(plain.state().heartbeat_line().as_deref(), Some(line));
        let batch =
            |host: &str| Event::BatchStarted { host: host.into(), steps: vec![format!("{host}/package:a")] };
        for event in [
            Event::RunStarted { run: "r1".into(), total: 2 },
            batch("n1"),
            batch("n2"),
            Event::StepEnded {
                host: "n3".into(),
                id: "n3/file:b".into(),
                outcome: Outcome::Changed,
                deed: None,
                millis: 1,
            },
            Event::Progress { host: "n1".into(), what: "patroni, 12 of 125".into() },
            Event::waiting("etcd", "1 of 3"),
        ] {
            plain.state().record(&event);
        }
        let heartbeat = plain.state().heartbeat_line();
        let line = "Still applying... [0s elapsed] 1 of 2 steps done; waiting for etcd (1 of 3); busy: n1 (patroni, 12 of 125), n2";
        assert_eq!(heartbeat.as_deref(), Some(line));
        (3..64).for_each(|number| plain.state().record(&batch(&format!("n{number}"))));
        assert_eq!(plain.heartbeat().unwrap().chars().count(), 159);
    }
}
