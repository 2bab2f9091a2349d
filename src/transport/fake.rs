//! A fake transport for tests, with canned responses, recorded calls and injected failures.

use std::fmt;
use std::panic::resume_unwind;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::bootstrap::{READY, Stdin};
use super::error::TransportError;
use super::held::{Held, Wires};
use super::local::Local;
use super::output::{Collector, OnLine, Output, Sink};
use super::probe;

type Answer = Box<dyn Fn(&str) -> Option<Output> + Send>;
/// Maps a held script to the script to run on the control machine instead, if any.
type Placed = Arc<dyn Fn(&str) -> Option<String> + Send + Sync>;

/// A simulated host. Clones share their rules and recorded calls.
#[derive(Clone, Default)]
pub struct Fake {
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    node: String,
    answers: Vec<Answer>,
    here: Option<Placed>,
    calls: Vec<String>,
    beats: Vec<String>,
    delay: Duration,
    cut_at: Option<usize>,
    deaf_at: Option<usize>,
    unprotected: bool,
}

impl fmt::Debug for Fake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fake").field("node", &self.state().node).finish_non_exhaustive()
    }
}

impl Fake {
    pub fn new(node: impl Into<String>) -> Self {
        let fake = Self::default();
        fake.state().node = node.into();
        fake
    }

    /// Responds with `output` to scripts that contain `text`. The first matching rule applies. If
    /// no rule matches, a script exits with status 0 and prints nothing.
    #[must_use]
    pub fn on(self, text: impl Into<String>, output: Output) -> Self {
        let text = text.into();
        self.on_script(move |script| script.contains(&text).then(|| output.clone()))
    }

    /// Responds to each script for which `respond` returns an output.
    #[must_use]
    pub fn on_script(self, answer: impl Fn(&str) -> Option<Output> + Send + 'static) -> Self {
        self.state().answers.push(Box::new(answer));
        self
    }

    /// Runs a held script in a real local shell if `rewrite` returns a script to run for it.
    #[must_use]
    pub fn held_here(self, placed: impl Fn(&str) -> Option<String> + Send + Sync + 'static) -> Self {
        self.state().here = Some(Arc::new(placed));
        self
    }

    /// Delays each response by `delay`.
    #[must_use]
    pub fn delay(self, delay: Duration) -> Self {
        self.state().delay = delay;
        self
    }

    /// Drops the connection permanently during call number `call`, counted from 0. The call is
    /// recorded, because on a real host it might have run.
    #[must_use]
    pub fn cut_at(self, call: usize) -> Self {
        self.state().cut_at = Some(call);
        self
    }

    /// Runs call number `call`, counted from 0, but loses its response. Later calls succeed.
    #[must_use]
    pub fn deaf_at(self, call: usize) -> Self {
        self.state().deaf_at = Some(call);
        self
    }

    /// Responds to probes like a host without mount namespaces.
    #[must_use]
    pub fn unprotected(self) -> Self {
        self.state().unprotected = true;
        self
    }

    /// Returns all scripts received so far, in order. Probes include their wrapper.
    pub fn calls(&self) -> Vec<String> {
        self.state().calls.clone()
    }

    /// Returns all lines sent to held scripts so far.
    pub fn beats(&self) -> Vec<String> {
        self.state().beats.clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a call and returns its response and delay.
    fn answer(&self, script: &str) -> Result<(Output, Duration), TransportError> {
        let mut state = self.state();
        let call = state.calls.len();
        let node = state.node.clone();
        let cut = |sent| TransportError::Disconnected { node: node.clone(), sent };
        match state.cut_at {
            Some(at) if call > at => return Err(cut(false)),
            Some(at) if call == at => {
                let error = cut(true);
                state.calls.push(script.to_owned());
                return Err(error);
            }
            _ => state.calls.push(script.to_owned()),
        }
        let output = state.answers.iter().find_map(|answer| answer(script)).unwrap_or_default();
        if state.deaf_at == Some(call) {
            return Err(cut(true));
        }
        Ok((output, state.delay))
    }

    pub(super) async fn run(
        &self,
        script: &str,
        stdin: Stdin,
        limit: Duration,
        on_line: Option<OnLine<'_>>,
    ) -> Result<Output, TransportError> {
        // A rule may run a real shell, which must not block the other hosts.
        let (fake, asked) = (self.clone(), script.to_owned());
        let answered = spawn_blocking(move || fake.answer(&asked)).await;
        let (mut output, delay) = answered.unwrap_or_else(|error| resume_unwind(error.into_panic()))?;
        let node = self.state().node.clone();
        if timeout(limit, sleep(delay)).await.is_err() {
            return Err(TransportError::Timeout { node, what: "a script".into(), after: limit });
        }
        if stdin == Stdin::Watched && !self.state().unprotected {
            probe::mark_read_only(&mut output.stdout);
        }
        let mut sink = Collector::new(on_line);
        for bytes in [READY.as_bytes(), b"\n", &output.stdout] {
            sink.stdout(bytes).map_err(|full| full.at(&node))?;
        }
        sink.stderr(&output.stderr).map_err(|full| full.at(&node))?;
        Ok(sink.finish(output.status))
    }

    /// Simulates a held process that prints the response's standard output and then runs until its
    /// input is closed.
    pub(super) async fn hold(&self, script: &str) -> Result<Held, TransportError> {
        let here = self.state().here.clone();
        if let Some(script) = here.and_then(|placed| placed(script)) {
            return Local::new("fake").hold(&script).await;
        }
        let (output, delay) = self.answer(script)?;
        let fake = self.clone();
        let node = self.state().node.clone();
        Held::start(&node, delay + Duration::from_secs(1), |Wires { mut sink, mut beats, first }| {
            drop(first);
            async move {
                sleep(delay).await;
                for bytes in [READY.as_bytes(), b"\n", &output.stdout] {
                    sink.stdout(bytes).map_err(|full| full.at("fake"))?;
                }
                while let Some(beat) = beats.recv().await {
                    fake.state().beats.push(String::from_utf8_lossy(&beat).trim_end().to_owned());
                }
                Ok(sink.finish(output.status))
            }
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::{Connection, ProbeText, Prober, Protection};

    const LIMIT: Duration = Duration::from_secs(5);

    fn says(text: &str) -> Output {
        Output { stdout: text.into(), ..Output::default() }
    }

    #[tokio::test]
    async fn answers_records_and_fails_as_told() {
        let fake = Fake::new("n1").on("uname", says("Linux\n")).delay(Duration::from_millis(20)).cut_at(3);
        let host = Connection::Fake(fake.clone());
        assert_eq!(host.run("uname -s", LIMIT, None).await.unwrap().stdout_text(), "Linux\n");
        assert!(host.run("true", LIMIT, None).await.unwrap().success());
        let slow = host.run("uname", Duration::from_millis(1), None).await;
        assert!(matches!(slow, Err(TransportError::Timeout { .. })), "{slow:?}");
        let cut = |sent| Err(TransportError::Disconnected { node: "n1".into(), sent });
        assert_eq!(host.run("reboot", LIMIT, None).await, cut(true));
        assert_eq!(host.run("true", LIMIT, None).await, cut(false));
        assert_eq!(fake.calls(), ["uname -s", "true", "uname", "reboot"]);
    }

    #[tokio::test]
    async fn probes_and_holds_follow_the_contract() {
        let fake = Fake::new("n1").on("id -un", says("root\n")).on("flock", says("locked\n"));
        let text = ProbeText::read_only("id -un");
        let prober = Prober::new(Arc::new(Connection::Fake(fake.clone())));
        let answer = prober.probe(&text, LIMIT).await.unwrap();
        assert_eq!((&*answer.output.stdout_text(), answer.protection), ("root\n", Protection::ReadOnly));
        let open = Prober::new(Arc::new(Connection::Fake(fake.clone().unprotected())));
        assert_ne!(open.probe(&text, LIMIT).await.unwrap().protection, Protection::ReadOnly);
        let mut held = Connection::Fake(fake.clone()).hold("flock 9").await.unwrap();
        assert_eq!(held.line().await.as_deref(), Some("locked"));
        held.beat("one").unwrap();
        assert!(held.close().await.unwrap().success());
        assert_eq!(fake.beats(), ["one"]);
    }
}
