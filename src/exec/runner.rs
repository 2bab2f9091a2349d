//! Owns sending a batch to its host and bringing its receipts home, also over
//! a connection that was lost on the way. Must not know resources.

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

/// How much longer than a unit may run we wait to hear of its end.
const GRACE: Duration = Duration::from_secs(30);
/// How long a lost connection is tried again for.
const RECONNECT_TRIES: u32 = 12;
const RECONNECT_PAUSE: Duration = if cfg!(test) { Duration::from_millis(20) } else { Duration::from_secs(5) };

/// Everything about one host that a batch needs.
#[derive(Debug)]
pub(super) struct Lane<'a> {
    pub host: &'a str,
    pub links: &'a Links,
    pub run: &'a str,
    pub fence: Option<u64>,
    pub known: Mask,
    /// Through which the host downloads.
    pub proxy: Option<String>,
    /// What one step may take.
    pub step_timeout: Duration,
}

impl Lane<'_> {
    /// Runs the steps as one detached unit; one receipt a step.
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

    /// What a host printed, without the secrets, known ones and others.
    fn mask(&self, text: &str) -> String {
        veil(&self.known.hide(text))
    }

    /// The next line of a batch's output, likewise. Secrets have more than one line; those
    /// that the batch itself writes are never part of one.
    fn mask_next(&self, veil: &mut Veil, reader: &Reader, line: &str) -> String {
        if reader.is_own(line) {
            *veil = Veil::default();
        }
        veil.line(&self.known.hide(line))
    }

    /// A connection that was lost while nobody used it is made anew, once.
    async fn send(
        &self,
        script: &str,
        limit: Duration,
        reader: &mut Reader,
        sink: &dyn Sink,
    ) -> Result<Output, TransportError> {
        let host = self.host;
        // Masked before it is cut: half a secret is not known for one.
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

    /// Finds the unit again over a new connection. `None` where its outcome
    /// stays unknown: the host is gone, or it came up without the unit's output.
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

    /// Whether the unit's output was there; `None` where the host did not answer.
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
