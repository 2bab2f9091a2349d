//! Sends a batch to its host and collects the step results, reconnecting if the connection is lost.

use std::time::Duration;

use data_encoding::HEXLOWER;

use super::BatchStep;
use super::step_result::{BatchLine, BatchOutputParser, StepResult};
use crate::exec::connections::RunConnections;
use crate::exec::event::{Event, EventSink};
use crate::facts::RunningBatch;
use crate::secrets::redact::{Redactor, SecretMask, redact_text};
use crate::transport::{Connection, Output, TransportError};

/// The extra time to wait for a batch's output after its own time limit.
const GRACE: Duration = Duration::from_secs(30);
/// The number of attempts to restore a lost connection.
const RECONNECT_TRIES: u32 = 12;
const RECONNECT_PAUSE: Duration = if cfg!(test) { Duration::from_millis(20) } else { Duration::from_secs(5) };

/// The context that is needed to run batches on one host.
#[derive(Debug)]
pub(crate) struct BatchRunner<'a> {
    pub host: &'a str,
    pub connections: &'a RunConnections,
    pub run: &'a str,
    pub fence: Option<u64>,
    pub known_secrets: SecretMask,
    /// The proxy that the host uses for downloads.
    pub proxy: Option<String>,
    /// The time limit per step. A batch's limit is the sum over its steps.
    pub step_timeout: Duration,
}

impl BatchRunner<'_> {
    /// Runs `steps` as one detached unit and returns one result per step.
    pub(crate) async fn run(
        &self,
        unit: &str,
        steps: &[BatchStep],
        sink: &dyn EventSink,
    ) -> Result<Vec<StepResult>, TransportError> {
        let nonce = format!("hac-{}", HEXLOWER.encode(&rand::random::<[u8; 8]>()));
        let limit = self.step_timeout * u32::try_from(steps.len()).unwrap_or(u32::MAX);
        let running = RunningBatch {
            unit: unit.to_owned(),
            run: self.run.to_owned(),
            nonce: nonce.clone(),
            steps: steps.iter().map(|step| step.ids.clone()).collect(),
        };
        let body = super::batch_script(steps, &running, self.fence, self.proxy.as_deref());
        let script = super::launch_script(&body, unit, limit.as_secs());
        let mut parser = BatchOutputParser::new(&nonce, steps.len());
        match self.send(&script, limit + GRACE, &mut parser, sink).await {
            Ok(output) if !parser.is_finished && parser.has_no_started_step() => {
                let why = self.redact(&output.redacted_error_text());
                parser.results.iter_mut().for_each(|r| r.lines = vec![why.clone()]);
            }
            Ok(_) => {}
            Err(lost @ TransportError::Disconnected { sent: true, .. }) => {
                let seen = "the connection was lost".to_owned();
                sink.event(Event::waiting(self.host, seen));
                parser = self
                    .reconnect_and_reattach(unit, &nonce, steps.len(), limit + GRACE)
                    .await
                    .ok_or(lost)?;
            }
            Err(error) => return Err(error),
        }
        if !parser.is_finished {
            parser.mark_interrupted(limit.as_secs());
        }
        if !parser.stray_lines.is_empty() {
            let stray = std::mem::take(&mut parser.stray_lines);
            let unfinished = parser.results.iter_mut().filter(|r| r.status.is_none());
            unfinished.for_each(|r| r.lines.extend(stray.clone()));
        }
        Ok(parser.results)
    }

    /// Redacts the cluster's known secrets from `text`, and anything else that looks like a secret.
    fn redact(&self, text: &str) -> String {
        redact_text(&self.known_secrets.redact(text))
    }

    /// Redacts the next line of a batch's output. A secret can span several lines, but never one of
    /// the marker lines that delimit steps, so a marker line resets the redactor.
    fn redact_line(&self, redactor: &mut Redactor, parser: &BatchOutputParser, line: &str) -> String {
        if parser.is_marker(line) {
            *redactor = Redactor::default();
        }
        redactor.redact_line(&self.known_secrets.redact(line))
    }

    /// Runs `script` and streams its output to `parser` and `sink`. If the connection was lost
    /// before the script was sent, reconnects and retries once.
    async fn send(
        &self,
        script: &str,
        limit: Duration,
        parser: &mut BatchOutputParser,
        sink: &dyn EventSink,
    ) -> Result<Output, TransportError> {
        let host = self.host;
        // Redact each line before the parser truncates it, because a partial secret would not be
        // recognized.
        let mut redactor = Redactor::default();
        let mut on_line = |line: &str| match parser.parse_line(&self.redact_line(&mut redactor, parser, line))
        {
            BatchLine::Output(line) => sink.event(Event::Output { host: host.to_owned(), line }),
            BatchLine::Waiting(what, seen) => sink.event(Event::waiting(format!("{what} on {host}"), seen)),
            BatchLine::Released(what, millis) => {
                sink.event(Event::Free { what: format!("{what} on {host}"), millis });
            }
            BatchLine::Progress(what) => {
                sink.event(Event::Progress { host: host.to_owned(), what: self.redact(&what) });
            }
            BatchLine::Began(_) | BatchLine::Ended(_) | BatchLine::Nothing => {}
        };
        let lost = || TransportError::Disconnected { node: self.host.to_owned(), sent: false };
        let link = self.connections.get(self.host).ok_or_else(lost)?;
        match link.run(script, limit, Some(&mut on_line)).await {
            Err(TransportError::Disconnected { sent: false, .. }) => {
                let link = self.connections.reopen(self.host).await.ok_or_else(lost)?;
                link.run(script, limit, Some(&mut on_line)).await
            }
            result => result,
        }
    }

    /// Reconnects and reads the output of `unit` from the start. Returns `None` if the outcome
    /// remains unknown, because the host stays unreachable or has lost the output in a reboot.
    async fn reconnect_and_reattach(
        &self,
        unit: &str,
        nonce: &str,
        steps: usize,
        limit: Duration,
    ) -> Option<BatchOutputParser> {
        for _ in 0..RECONNECT_TRIES {
            tokio::time::sleep(RECONNECT_PAUSE).await;
            let Some(connection) = self.connections.reopen(self.host).await else { continue };
            let mut parser = BatchOutputParser::new(nonce, steps);
            if let Some(found) = self.reattach(&connection, unit, limit, &mut parser).await {
                return found.then_some(parser);
            }
        }
        None
    }

    /// Waits for `unit` and parses its output. Returns whether the output existed, or `None` if the
    /// host did not respond.
    async fn reattach(
        &self,
        connection: &Connection,
        unit: &str,
        limit: Duration,
        parser: &mut BatchOutputParser,
    ) -> Option<bool> {
        let mut redactor = Redactor::default();
        let mut on_line =
            |line: &str| drop(parser.parse_line(&self.redact_line(&mut redactor, parser, line)));
        let output = connection.run(&super::reattach_script(unit), limit, Some(&mut on_line)).await.ok()?;
        Some(output.success())
    }
}
