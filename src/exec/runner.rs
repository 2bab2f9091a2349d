//! Sends a batch to its host and collects the step results, reconnecting if the connection is lost.

use std::time::Duration;

use data_encoding::HEXLOWER;

use super::batch::{self, Step};
use super::event::{Event, Sink};
use super::links::Links;
use super::receipt::{Line, Reader, Receipt};
use crate::facts::Running;
use crate::secrets::Mask;
use crate::transport::{Connection, Output, TransportError};
use crate::veil::{Veil, veil};

/// The extra time to wait for a batch's output after its own time limit.
const GRACE: Duration = Duration::from_secs(30);
/// The number of attempts to restore a lost connection.
const RECONNECT_TRIES: u32 = 12;
const RECONNECT_PAUSE: Duration = if cfg!(test) { Duration::from_millis(20) } else { Duration::from_secs(5) };

/// The context that is needed to run batches on one host.
#[derive(Debug)]
pub(super) struct Lane<'a> {
    pub host: &'a str,
    pub links: &'a Links,
    pub run: &'a str,
    pub fence: Option<u64>,
    pub known: Mask,
    /// The proxy that the host uses for downloads.
    pub proxy: Option<String>,
    /// The time limit per step. A batch's limit is the sum over its steps.
    pub step_timeout: Duration,
}

impl Lane<'_> {
    /// Runs `steps` as one detached unit and returns one result per step.
    pub(super) async fn run(
        &self,
        unit: &str,
        steps: &[Step],
        sink: &dyn Sink,
    ) -> Result<Vec<Receipt>, TransportError> {
        let nonce = format!("hac-{}", HEXLOWER.encode(&rand::random::<[u8; 8]>()));
        let limit = self.step_timeout * u32::try_from(steps.len()).unwrap_or(u32::MAX);
        let running = Running {
            unit: unit.to_owned(),
            run: self.run.to_owned(),
            nonce: nonce.clone(),
            steps: steps.iter().map(|step| step.ids.clone()).collect(),
        };
        let body = batch::body(steps, &running, self.fence, self.proxy.as_deref());
        let script = batch::launch(&body, unit, limit.as_secs());
        let mut reader = Reader::new(&nonce, steps.len());
        match self.send(&script, limit + GRACE, &mut reader, sink).await {
            Ok(output) if !reader.over && reader.is_untouched() => {
                let why = self.mask(&output.complaint());
                reader.receipts.iter_mut().for_each(|r| r.lines = vec![why.clone()]);
            }
            Ok(_) => {}
            Err(lost @ TransportError::Disconnected { sent: true, .. }) => {
                let seen = "the connection was lost".to_owned();
                sink.event(Event::waiting(self.host, seen));
                reader = self.again(unit, &nonce, steps.len(), limit + GRACE).await.ok_or(lost)?;
            }
            Err(error) => return Err(error),
        }
        if !reader.over {
            reader.cut(limit.as_secs());
        }
        if !reader.stray.is_empty() {
            let stray = std::mem::take(&mut reader.stray);
            reader
                .receipts
                .iter_mut()
                .filter(|r| r.status.is_none())
                .for_each(|r| r.lines.extend(stray.clone()));
        }
        Ok(reader.receipts)
    }

    /// Redacts the cluster's known secrets from `text`, and anything else that looks like a secret.
    fn mask(&self, text: &str) -> String {
        veil(&self.known.hide(text))
    }

    /// Redacts the next line of a batch's output. A secret can span several lines, but never a
    /// marker line, so a marker resets the redactor.
    fn mask_next(&self, veil: &mut Veil, reader: &Reader, line: &str) -> String {
        if reader.is_own(line) {
            *veil = Veil::default();
        }
        veil.line(&self.known.hide(line))
    }

    /// Runs `script` and streams its output to `parser` and `sink`. If the connection was lost
    /// before the script was sent, reconnects and retries once.
    async fn send(
        &self,
        script: &str,
        limit: Duration,
        reader: &mut Reader,
        sink: &dyn Sink,
    ) -> Result<Output, TransportError> {
        let host = self.host;
        // Redact before the parser truncates, because a partial secret would not be recognized.
        let mut veil = Veil::default();
        let mut on_line = |line: &str| match reader.line(&self.mask_next(&mut veil, reader, line)) {
            Line::Said(line) => sink.event(Event::Output { host: host.to_owned(), line }),
            Line::Waits(what, seen) => sink.event(Event::waiting(format!("{what} on {host}"), seen)),
            Line::Free(what, millis) => sink.event(Event::Free { what: format!("{what} on {host}"), millis }),
            Line::Does(what) => sink.event(Event::Progress { host: host.to_owned(), what: self.mask(&what) }),
            Line::Began(_) | Line::Ended(_) | Line::Nothing => {}
        };
        let lost = || TransportError::Disconnected { node: self.host.to_owned(), sent: false };
        let link = self.links.get(self.host).ok_or_else(lost)?;
        match link.run(script, limit, Some(&mut on_line)).await {
            Err(TransportError::Disconnected { sent: false, .. }) => {
                let link = self.links.reopen(self.host).await.ok_or_else(lost)?;
                link.run(script, limit, Some(&mut on_line)).await
            }
            result => result,
        }
    }

    /// Reconnects and reads the output of `unit` from the start. Returns `None` if the outcome
    /// remains unknown, because the host stays unreachable or has lost the output in a reboot.
    async fn again(&self, unit: &str, nonce: &str, steps: usize, limit: Duration) -> Option<Reader> {
        for _ in 0..RECONNECT_TRIES {
            tokio::time::sleep(RECONNECT_PAUSE).await;
            let Some(connection) = self.links.reopen(self.host).await else { continue };
            let mut reader = Reader::new(nonce, steps);
            if let Some(found) = self.follow(&connection, unit, limit, &mut reader).await {
                return found.then_some(reader);
            }
        }
        None
    }

    /// Waits for `unit` and parses its output. Returns whether the output existed, or `None` if the
    /// host did not respond.
    async fn follow(
        &self,
        connection: &Connection,
        unit: &str,
        limit: Duration,
        reader: &mut Reader,
    ) -> Option<bool> {
        let mut veil = Veil::default();
        let mut on_line = |line: &str| drop(reader.line(&self.mask_next(&mut veil, reader, line)));
        let output = connection.run(&batch::follow(unit), limit, Some(&mut on_line)).await.ok()?;
        Some(output.success())
    }
}
