//! A fake transport for tests, with canned responses, recorded calls and injected failures.

use std::fmt;
use std::panic::resume_unwind;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::local::LocalConnection;
use crate::transport::bootstrap::{READY, StdinMode};
use crate::transport::error::TransportError;
use crate::transport::held_process::{HeldProcess, PumpChannels};
use crate::transport::output::{LineCallback, Output, OutputCollector, OutputSink};
use crate::transport::probe;

type ResponseRule = Box<dyn Fn(&str) -> Option<Output> + Send>;
/// Maps a long-running script, started with `hold`, to the script to run on the control machine
/// instead, if any.
type LocalScriptRule = Arc<dyn Fn(&str) -> Option<String> + Send + Sync>;

/// A simulated host. Clones share their rules and recorded calls.
#[derive(Clone, Default)]
pub struct FakeConnection {
    state: Arc<Mutex<FakeConnectionState>>,
}

#[derive(Default)]
struct FakeConnectionState {
    node: String,
    rules: Vec<ResponseRule>,
    local_rule: Option<LocalScriptRule>,
    calls: Vec<String>,
    received_lines: Vec<String>,
    delay: Duration,
    disconnect_at: Option<usize>,
    lose_response_at: Option<usize>,
    is_unprotected: bool,
}

impl fmt::Debug for FakeConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fake").field("node", &self.state().node).finish_non_exhaustive()
    }
}

impl FakeConnection {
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
    pub fn on_script(self, respond: impl Fn(&str) -> Option<Output> + Send + 'static) -> Self {
        self.state().rules.push(Box::new(respond));
        self
    }

    /// Runs a long-running script, started with `hold`, in a real local shell if `rewrite` returns
    /// a replacement for it.
    #[must_use]
    pub fn hold_locally(self, rewrite: impl Fn(&str) -> Option<String> + Send + Sync + 'static) -> Self {
        self.state().local_rule = Some(Arc::new(rewrite));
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
    pub fn disconnect_at(self, call: usize) -> Self {
        self.state().disconnect_at = Some(call);
        self
    }

    /// Runs call number `call`, counted from 0, but loses its response. Later calls succeed.
    #[must_use]
    pub fn lose_response_at(self, call: usize) -> Self {
        self.state().lose_response_at = Some(call);
        self
    }

    /// Responds to probes like a host without mount namespaces.
    #[must_use]
    pub fn unprotected(self) -> Self {
        self.state().is_unprotected = true;
        self
    }

    /// Returns all scripts received so far, in order. Probes include their wrapper.
    pub fn calls(&self) -> Vec<String> {
        self.state().calls.clone()
    }

    /// Returns all lines sent so far to the long-running scripts that `hold` started.
    pub fn received_lines(&self) -> Vec<String> {
        self.state().received_lines.clone()
    }

    fn state(&self) -> MutexGuard<'_, FakeConnectionState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a call and returns its response and delay.
    fn respond(&self, script: &str) -> Result<(Output, Duration), TransportError> {
        let mut state = self.state();
        let call = state.calls.len();
        let node = state.node.clone();
        let disconnected = |sent| TransportError::Disconnected { node: node.clone(), sent };
        match state.disconnect_at {
            Some(at) if call > at => return Err(disconnected(false)),
            Some(at) if call == at => {
                let error = disconnected(true);
                state.calls.push(script.to_owned());
                return Err(error);
            }
            _ => state.calls.push(script.to_owned()),
        }
        let output = state.rules.iter().find_map(|rule| rule(script)).unwrap_or_default();
        if state.lose_response_at == Some(call) {
            return Err(disconnected(true));
        }
        Ok((output, state.delay))
    }

    pub(in crate::transport) async fn run(
        &self,
        script: &str,
        stdin: StdinMode,
        limit: Duration,
        on_line: Option<LineCallback<'_>>,
    ) -> Result<Output, TransportError> {
        // Compute the response on a blocking thread, because it may run a real shell, which must not block
        // the other fake hosts.
        let (fake, owned_script) = (self.clone(), script.to_owned());
        let response = spawn_blocking(move || fake.respond(&owned_script)).await;
        let (mut output, delay) = response.unwrap_or_else(|error| resume_unwind(error.into_panic()))?;
        let node = self.state().node.clone();
        if timeout(limit, sleep(delay)).await.is_err() {
            return Err(TransportError::Timeout { node, what: "a script".into(), after: limit });
        }
        if stdin == StdinMode::Watched && !self.state().is_unprotected {
            probe::mark_read_only(&mut output.stdout);
        }
        let mut sink = OutputCollector::new(on_line);
        for bytes in [READY.as_bytes(), b"\n", &output.stdout] {
            sink.stdout(bytes).map_err(|overflow| overflow.into_error(&node))?;
        }
        sink.stderr(&output.stderr).map_err(|overflow| overflow.into_error(&node))?;
        Ok(sink.finish(output.status))
    }

    /// Simulates a long-running process that prints the canned standard output and then runs until
    /// its input is closed.
    pub(in crate::transport) async fn hold(&self, script: &str) -> Result<HeldProcess, TransportError> {
        let rule = self.state().local_rule.clone();
        if let Some(script) = rule.and_then(|rewrite| rewrite(script)) {
            return LocalConnection::new("fake").hold(&script).await;
        }
        let (output, delay) = self.respond(script)?;
        let fake = self.clone();
        let node = self.state().node.clone();
        HeldProcess::start(
            &node,
            delay + Duration::from_secs(1),
            |PumpChannels { mut sink, input: mut beats, script_sender: first }| {
                drop(first);
                async move {
                    sleep(delay).await;
                    for bytes in [READY.as_bytes(), b"\n", &output.stdout] {
                        sink.stdout(bytes).map_err(|overflow| overflow.into_error("fake"))?;
                    }
                    while let Some(line) = beats.recv().await {
                        fake.state()
                            .received_lines
                            .push(String::from_utf8_lossy(&line).trim_end().to_owned());
                    }
                    Ok(sink.finish(output.status))
                }
            },
        )
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::{Connection, ProbeScript, Prober, WriteProtection};

    const LIMIT: Duration = Duration::from_secs(5);

    fn output_with(text: &str) -> Output {
        Output { stdout: text.into(), ..Output::default() }
    }

    #[tokio::test]
    async fn responds_records_and_fails_as_configured() {
        let fake = FakeConnection::new("n1")
            .on("uname", output_with("Linux\n"))
            .delay(Duration::from_millis(20))
            .disconnect_at(3);
        let host = Connection::Fake(fake.clone());
        assert_eq!(host.run("uname -s", LIMIT, None).await.unwrap().stdout_text(), "Linux\n");
        assert!(host.run("true", LIMIT, None).await.unwrap().success());
        let slow = host.run("uname", Duration::from_millis(1), None).await;
        assert!(matches!(slow, Err(TransportError::Timeout { .. })), "{slow:?}");
        let disconnected = |sent| Err(TransportError::Disconnected { node: "n1".into(), sent });
        assert_eq!(host.run("reboot", LIMIT, None).await, disconnected(true));
        assert_eq!(host.run("true", LIMIT, None).await, disconnected(false));
        assert_eq!(fake.calls(), ["uname -s", "true", "uname", "reboot"]);
    }

    #[tokio::test]
    async fn supports_probes_and_held_processes() {
        let fake = FakeConnection::new("n1")
            .on("id -un", output_with("root\n"))
            .on("flock", output_with("locked\n"));
        let text = ProbeScript::read_only("id -un");
        let prober = Prober::new(Arc::new(Connection::Fake(fake.clone())));
        let response = prober.probe(&text, LIMIT).await.unwrap();
        assert_eq!(
            (&*response.output.stdout_text(), response.protection),
            ("root\n", WriteProtection::ReadOnly)
        );
        let open = Prober::new(Arc::new(Connection::Fake(fake.clone().unprotected())));
        assert_ne!(open.probe(&text, LIMIT).await.unwrap().protection, WriteProtection::ReadOnly);
        let mut held = Connection::Fake(fake.clone()).hold("flock 9").await.unwrap();
        assert_eq!(held.next_line().await.as_deref(), Some("locked"));
        held.send_line("one").unwrap();
        assert!(held.close().await.unwrap().success());
        assert_eq!(fake.received_lines(), ["one"]);
    }
}
