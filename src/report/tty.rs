//! The reporter for terminals. It shows one spinner per host with the current activity and elapsed
//! time, one spinner for the current wait, and permanent log lines above them.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};

use super::busy::Busy;
use super::clean::clean_line;
use super::lines::{self, Detail};
use super::ui::Paint;
use crate::exec::Event;

const TICK: Duration = Duration::from_millis(120);

pub struct Tty {
    detail: Detail,
    paint: Paint,
    multi: MultiProgress,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    hosts: BTreeMap<String, ProgressBar>,
    waits: Option<ProgressBar>,
    busy: Busy,
}

impl std::fmt::Debug for Tty {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tty").field("detail", &self.detail).finish_non_exhaustive()
    }
}

impl Tty {
    pub(super) fn new(detail: Detail, paint: Paint) -> Self {
        Self { detail, paint, multi: MultiProgress::new(), state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn event(&self, event: &Event) {
        match event {
            Event::Connecting { host } => self.busy(host, "connecting"),
            Event::Connected { host, .. } => self.busy(host, "gathering facts"),
            Event::Probed { host, .. } => self.idle(host),
            Event::BatchStarted { .. }
            | Event::Progress { .. }
            | Event::StepEnded { .. }
            | Event::Unreachable { .. } => {
                self.turn(event);
            }
            Event::Waiting { what, seen, .. } => self.waits(what, seen),
            Event::Healthy { .. } | Event::Free { .. } => self.done_waiting(),
            Event::Output { host, line } if !self.detail.verbose => self.busy_still(host, line),
            _ => {}
        }
        if let Some(line) = lines::lasting(event, self.detail, self.paint) {
            let _ = self.multi.println(line);
        }
    }

    pub(super) fn finish(&self) {
        let mut state = self.state();
        for bar in state.hosts.values().chain(&state.waits) {
            bar.finish_and_clear();
        }
        *state = State::default();
        let _ = self.multi.clear();
    }

    /// Updates a host's spinner when a batch starts, a step progresses or ends, or the host becomes
    /// unreachable.
    fn turn(&self, event: &Event) {
        let (host, what) = {
            let mut state = self.state();
            let Some(host) = state.busy.take(event) else { return };
            (host, state.busy.of(host))
        };
        match (what, event) {
            (None, _) => self.idle(host),
            (Some(what), Event::BatchStarted { .. }) => self.busy(host, &what),
            (Some(what), _) => {
                if let Some(bar) = self.state().hosts.get(host) {
                    bar.set_message(what);
                }
            }
        }
    }

    fn busy(&self, host: &str, what: &str) {
        let mut state = self.state();
        if let Some(old) = state.hosts.remove(host) {
            old.finish_and_clear();
        }
        let bar = self.bar(host, what);
        state.hosts.insert(host.to_owned(), bar);
    }

    /// Shows the latest output line of a step next to the host's activity.
    fn busy_still(&self, host: &str, line: &str) {
        if let Some(bar) = self.state().hosts.get(host) {
            let message = bar.message();
            let what = message.split(" | ").next().unwrap_or_default();
            bar.set_message(format!("{what} | {}", clean_line(line)));
        }
    }

    fn idle(&self, host: &str) {
        if let Some(bar) = self.state().hosts.remove(host) {
            bar.finish_and_clear();
        }
    }

    /// Shows the current wait. Its subject goes in the spinner's prefix, which is never truncated.
    fn waits(&self, what: &str, seen: &str) {
        let mut state = self.state();
        let prefix = format!("waiting for {what}:");
        match &state.waits {
            Some(bar) => {
                bar.set_prefix(clean_line(&prefix));
                bar.set_message(clean_line(seen));
            }
            None => state.waits = Some(self.bar(&prefix, seen)),
        }
    }

    fn done_waiting(&self) {
        if let Some(bar) = self.state().waits.take() {
            bar.finish_and_clear();
        }
    }

    fn bar(&self, prefix: &str, message: &str) -> ProgressBar {
        let bar = self.multi.add(ProgressBar::new_spinner());
        if let Ok(style) = ProgressStyle::with_template("{spinner} {prefix} {wide_msg} [{elapsed}]") {
            bar.set_style(style);
        }
        bar.set_prefix(clean_line(prefix));
        bar.set_message(clean_line(message));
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
    use crate::component::patroni::facts::PatroniRow;
    use crate::facts::View;

    /// A fake terminal with 80 columns that records everything written to it.
    #[derive(Debug, Clone, Default)]
    struct Screen(Arc<Mutex<String>>);

    impl Screen {
        fn add(&self, text: &str) {
            self.0.lock().unwrap().push_str(text);
        }
    }

    impl TermLike for Screen {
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
    fn both_hosts_that_are_waited_for_are_seen_at_80_columns() {
        let mut view = View::default();
        for (host, state) in [("node1", "streaming"), ("node2", "in archive recovery"), ("node3", "starting")]
        {
            let (name, state) = (host.to_owned(), state.to_owned());
            view.services.patroni.asked.insert(name.clone());
            let own =
                json!({ "state": "running", "role": "replica", "timeline": 1, "replication_state": state });
            view.services.patroni.own.insert(name.clone(), own);
            view.services.patroni.members.push(PatroniRow { name, state, ..PatroniRow::default() });
        }
        let seen = crate::group::GroupId::PATRONI.seen(&view);
        let screen = Screen::default();
        let multi = MultiProgress::with_draw_target(ProgressDrawTarget::term_like(Box::new(screen.clone())));
        let tty = Tty { multi, ..Tty::new(Detail { verbose: false }, Paint::default()) };
        tty.event(&Event::waiting("patroni without nas", seen));
        std::thread::sleep(3 * TICK);
        let drawn = screen.0.lock().unwrap().clone();
        assert!(drawn.contains("waiting for patroni without nas: node2, node3 ("), "{drawn}");
    }
}
