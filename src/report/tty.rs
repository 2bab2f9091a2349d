//! The progress reporter for terminals. It shows one spinner per host with the current activity and elapsed
//! time, and one spinner for the condition that the run is waiting for. Log lines are printed above the
//! spinners.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};

use super::activity::ActivityTracker;
use super::event_text::{self, Verbosity};
use super::sanitize::sanitize_line;
use super::text::truncate_line;
use super::ui::OutputStyle;
use crate::exec::Event;

const TICK: Duration = Duration::from_millis(120);
/// The columns that the spinner, the elapsed time and the spaces between the parts need.
const DECORATION_WIDTH: usize = 10;

#[derive(Debug)]
pub struct TtyReporter {
    detail: Verbosity,
    paint: OutputStyle,
    multi: MultiProgress,
    state: Mutex<SpinnerState>,
}

#[derive(Debug, Default)]
struct SpinnerState {
    hosts: BTreeMap<String, ProgressBar>,
    wait_spinner: Option<ProgressBar>,
    activity: ActivityTracker,
}

impl TtyReporter {
    pub(super) fn new(detail: Verbosity, paint: OutputStyle) -> Self {
        Self { detail, paint, multi: MultiProgress::new(), state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, SpinnerState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn event(&self, event: &Event) {
        match event {
            Event::Connecting { host } => self.start_host_spinner(host, "connecting"),
            Event::Connected { host, .. } => self.start_host_spinner(host, "gathering facts"),
            Event::Probed { host, .. } => self.clear_host_spinner(host),
            Event::BatchStarted { .. }
            | Event::Progress { .. }
            | Event::StepEnded { .. }
            | Event::Unreachable { .. } => {
                self.update_host_spinner(event);
            }
            Event::Waiting { what, seen, .. } => self.show_wait(what, seen),
            Event::Healthy { .. } | Event::Free { .. } => self.clear_wait(),
            Event::Output { host, line } if !self.detail.verbose => self.show_output_line(host, line),
            _ => {}
        }
        if let Some(line) = event_text::format_event(event, self.detail, self.paint) {
            let _ = self.multi.println(line);
        }
    }

    pub(super) fn finish(&self) {
        let mut state = self.state();
        for bar in state.hosts.values().chain(&state.wait_spinner) {
            bar.finish_and_clear();
        }
        *state = SpinnerState::default();
        let _ = self.multi.clear();
    }

    /// Updates a host's spinner when a batch starts, a step progresses or ends, or the host becomes
    /// unreachable.
    fn update_host_spinner(&self, event: &Event) {
        let (host, what) = {
            let mut state = self.state();
            let Some(host) = state.activity.record(event) else { return };
            (host, state.activity.describe_host(host))
        };
        match (what, event) {
            (None, _) => self.clear_host_spinner(host),
            (Some(what), Event::BatchStarted { .. }) => self.start_host_spinner(host, &what),
            (Some(what), _) => {
                if let Some(bar) = self.state().hosts.get(host) {
                    bar.set_message(what);
                }
            }
        }
    }

    fn start_host_spinner(&self, host: &str, what: &str) {
        let mut state = self.state();
        if let Some(old) = state.hosts.remove(host) {
            old.finish_and_clear();
        }
        let bar = self.add_spinner(host, what);
        state.hosts.insert(host.to_owned(), bar);
    }

    /// Shows the latest output line of a step next to the host's activity.
    fn show_output_line(&self, host: &str, line: &str) {
        if let Some(bar) = self.state().hosts.get(host) {
            let message = bar.message();
            let what = message.split(" | ").next().unwrap_or_default();
            bar.set_message(format!("{what} | {}", sanitize_line(line)));
        }
    }

    fn clear_host_spinner(&self, host: &str) {
        if let Some(bar) = self.state().hosts.remove(host) {
            bar.finish_and_clear();
        }
    }

    /// Shows the condition that the run is waiting for. `what` goes in the spinner's prefix, which is
    /// truncated last.
    fn show_wait(&self, what: &str, seen: &str) {
        let mut state = self.state();
        let prefix = format!("waiting for {what}:");
        match &state.wait_spinner {
            Some(bar) => {
                bar.set_prefix(self.fit_prefix(&prefix));
                bar.set_message(sanitize_line(seen));
            }
            None => state.wait_spinner = Some(self.add_spinner(&prefix, seen)),
        }
    }

    fn clear_wait(&self) {
        if let Some(bar) = self.state().wait_spinner.take() {
            bar.finish_and_clear();
        }
    }

    /// Shortens a spinner's prefix to the terminal width, because indicatif shortens only the message.
    fn fit_prefix(&self, prefix: &str) -> String {
        truncate_line(&sanitize_line(prefix), self.paint.progress_width().saturating_sub(DECORATION_WIDTH))
    }

    fn add_spinner(&self, prefix: &str, message: &str) -> ProgressBar {
        let bar = self.multi.add(ProgressBar::new_spinner());
        if let Ok(style) = ProgressStyle::with_template("{spinner} {prefix} {wide_msg} [{elapsed}]") {
            bar.set_style(style);
        }
        bar.set_prefix(self.fit_prefix(prefix));
        bar.set_message(sanitize_line(message));
        bar.enable_steady_tick(TICK);
        bar
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::Arc;

    use indicatif::{ProgressDrawTarget, TermLike};
    use serde_json::json;

    use super::*;
    use crate::facts::View;
    use crate::facts::services::patroni::PatroniRow;

    /// A fake terminal with 80 columns that records everything written to it.
    #[derive(Debug, Clone, Default)]
    struct FakeTerminal(Arc<Mutex<String>>);

    impl FakeTerminal {
        fn add(&self, text: &str) {
            self.0.lock().unwrap().push_str(text);
        }
    }

    impl TermLike for FakeTerminal {
        fn width(&self) -> u16 {
            80
        }
        fn move_cursor_up(&self, _: usize) -> io::Result<()> {
            Ok(())
        }
        fn move_cursor_down(&self, _: usize) -> io::Result<()> {
            Ok(())
        }
        fn move_cursor_right(&self, _: usize) -> io::Result<()> {
            Ok(())
        }
        fn move_cursor_left(&self, _: usize) -> io::Result<()> {
            Ok(())
        }
        fn write_line(&self, text: &str) -> io::Result<()> {
            self.add(text);
            Ok(())
        }
        fn write_str(&self, text: &str) -> io::Result<()> {
            self.add(text);
            Ok(())
        }
        fn clear_line(&self) -> io::Result<()> {
            self.add("\n");
            Ok(())
        }
        fn flush(&self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn awaited_hosts_are_visible_at_80_columns() {
        let mut view = View::default();
        for (host, state) in [("node1", "streaming"), ("node2", "in archive recovery"), ("node3", "starting")]
        {
            let (name, state) = (host.to_owned(), state.to_owned());
            view.services.patroni.probed_hosts.insert(name.clone());
            let status =
                json!({ "state": "running", "role": "replica", "timeline": 1, "replication_state": state });
            view.services.patroni.statuses.insert(name.clone(), status);
            view.services.patroni.members.push(PatroniRow { name, state, ..PatroniRow::default() });
        }
        let seen = crate::playbook::group::GroupId::PATRONI.describe_members(&view);
        let screen = FakeTerminal::default();
        let multi = MultiProgress::with_draw_target(ProgressDrawTarget::term_like(Box::new(screen.clone())));
        let tty =
            TtyReporter { multi, ..TtyReporter::new(Verbosity { verbose: false }, OutputStyle::default()) };
        tty.event(&Event::waiting("patroni without nas", seen));
        std::thread::sleep(3 * TICK);
        let drawn = screen.0.lock().unwrap().clone();
        assert!(drawn.contains("waiting for patroni without nas: node2, node3 ("), "{drawn}");
    }
}
