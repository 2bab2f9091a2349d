//! Long-running processes on a host, such as the lock holder, that exchange lines with hacluster.

use std::time::Duration;

use tokio::sync::mpsc::{self, Receiver, Sender, UnboundedReceiver, UnboundedSender};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::bootstrap::READY;
use super::error::TransportError;
use super::output::{Lines, OUTPUT_LIMIT, Output, Sink, TooMuch};

/// The maximum number of lines queued for [`HeldProcess::next_line`]. The lock holder prints only a
/// few.
const WAITING_LINES: usize = 10_000;
/// The maximum number of lines searched for [`READY`], to skip the output of a login shell.
const NOISE: usize = 100;
/// The maximum number of bytes of standard error kept for error messages.
const STDERR_LIMIT: usize = 64 << 10;
/// The time that [`HeldProcess::close`] waits for the process to exit after closing its input.
const CLOSE_LIMIT: Duration = Duration::from_secs(10);

/// The exit status and standard error of a held process that has ended.
pub(super) type Ended = Result<Output, TransportError>;

/// A process on a host whose standard input stays open.
///
/// Dropping this value only closes that input. The script must therefore exit by itself at end of
/// input. It must also exit if heartbeats stop, because a client that vanishes closes nothing.
#[derive(Debug)]
pub struct Held {
    node: String,
    lines: Receiver<String>,
    beats: UnboundedSender<Vec<u8>>,
    pump: JoinHandle<Ended>,
}

/// The channel ends through which a transport's background task exchanges data with a
/// [`HeldProcess`].
pub(super) struct Wires {
    pub(super) sink: LineSink,
    pub(super) beats: UnboundedReceiver<Vec<u8>>,
    /// A sender for `input`, used to send the script before anything else.
    pub(super) first: UnboundedSender<Vec<u8>>,
}

impl Held {
    /// Spawns `pump`, which moves the process's input and output, and waits until the script has
    /// started.
    pub(super) async fn start<F>(
        node: &str,
        limit: Duration,
        pump: impl FnOnce(Wires) -> F,
    ) -> Result<Self, TransportError>
    where
        F: Future<Output = Ended> + Send + 'static,
    {
        let (beats, heard) = mpsc::unbounded_channel();
        let (shown, lines) = mpsc::channel(WAITING_LINES);
        let sink = LineSink { lines: Lines::default(), heard: 0, shown, stderr: Vec::new() };
        let pump = tokio::spawn(pump(Wires { sink, beats: heard, first: beats.clone() }));
        let mut held = Self { node: node.to_owned(), lines, beats, pump };
        match timeout(limit, held.begins()).await {
            Ok(true) => Ok(held),
            Ok(false) => Err(held.why_not_ready().await),
            Err(_) => {
                let what = "a long-running script to start".to_owned();
                Err(TransportError::Timeout { node: node.to_owned(), what, after: limit })
            }
        }
    }

    /// Skips any login shell output and returns whether the [`READY`] line arrived.
    async fn begins(&mut self) -> bool {
        for _ in 0..NOISE {
            match self.line().await {
                Some(line) if line == READY => return true,
                Some(_) => {}
                None => return false,
            }
        }
        false
    }

    async fn why_not_ready(self) -> TransportError {
        let node = self.node.clone();
        match self.close().await {
            Err(error) => error,
            Ok(output) => TransportError::Io {
                node,
                what: "start a long-running script".into(),
                why: format!("it exited with status {}: {}", output.status, output.complaint()),
            },
        }
    }

    /// Returns the next line of standard output without its newline, or `None` once the process has
    /// ended or the connection is lost.
    pub async fn line(&mut self) -> Option<String> {
        self.lines.recv().await
    }

    /// Sends one line to the process without waiting for delivery.
    pub fn beat(&mut self, text: &str) -> Result<(), TransportError> {
        self.send(format!("{text}\n").into_bytes())
    }

    /// Sends raw bytes to the process without waiting for delivery. The queue is unbounded, so the
    /// caller should wait for a response from time to time.
    pub fn send(&mut self, bytes: Vec<u8>) -> Result<(), TransportError> {
        let lost = || TransportError::Disconnected { node: self.node.clone(), sent: true };
        if self.pump.is_finished() {
            return Err(lost());
        }
        self.beats.send(bytes).map_err(|_| lost())
    }

    /// Spawns a task that sends a heartbeat at each `interval` until it is aborted or the process
    /// ends. Standard input stays open while the task runs.
    pub fn pulse(&self, every: Duration) -> JoinHandle<()> {
        let beats = self.beats.clone();
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(every).await;
                if beats.send(b"alive\n".to_vec()).is_err() {
                    return;
                }
            }
        })
    }

    /// Closes standard input and waits up to 10 s for the process to exit. The result contains
    /// standard error and any unread lines of standard output.
    pub async fn close(self) -> Result<Output, TransportError> {
        let Self { node, mut lines, beats, pump } = self;
        drop(beats);
        let mut output = match timeout(CLOSE_LIMIT, pump).await {
            Ok(Ok(ended)) => ended?,
            Ok(Err(_)) => return Err(TransportError::Disconnected { node, sent: true }),
            Err(_) => {
                let what = "a long-running script to exit after its input was closed".to_owned();
                return Err(TransportError::Timeout { node, what, after: CLOSE_LIMIT });
            }
        };
        while let Ok(line) = lines.try_recv() {
            output.stdout.extend_from_slice(line.as_bytes());
            output.stdout.push(b'\n');
        }
        Ok(output)
    }
}

/// A sink that forwards each line of standard output to a channel as it arrives.
pub(super) struct LineSink {
    lines: Lines,
    /// The total number of bytes received on standard output.
    heard: usize,
    shown: Sender<String>,
    stderr: Vec<u8>,
}

impl LineSink {
    pub(super) fn finish(mut self, status: i32) -> Output {
        let shown = self.shown;
        self.lines.finish(|line| drop(shown.try_send(line.to_owned())));
        Output { status, stdout: Vec::new(), stderr: self.stderr }
    }
}

impl Sink for LineSink {
    fn stdout(&mut self, bytes: &[u8]) -> Result<(), TooMuch> {
        self.heard += bytes.len();
        if self.heard > OUTPUT_LIMIT {
            return Err(TooMuch { stream: "standard output", limit: OUTPUT_LIMIT });
        }
        let mut full = false;
        self.lines.feed(bytes, |line| {
            let sent = self.shown.try_send(line.to_owned());
            full |= matches!(sent, Err(mpsc::error::TrySendError::Full(_)));
        });
        if full {
            return Err(TooMuch { stream: "standard output (unread lines)", limit: WAITING_LINES });
        }
        Ok(())
    }

    fn stderr(&mut self, bytes: &[u8]) -> Result<(), TooMuch> {
        let room = STDERR_LIMIT.saturating_sub(self.stderr.len()).min(bytes.len());
        self.stderr.extend_from_slice(&bytes[..room]);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sink(heard: usize) -> (LineSink, mpsc::Receiver<String>) {
        let (shown, lines) = mpsc::channel(2);
        (LineSink { lines: Lines::default(), heard, shown, stderr: Vec::new() }, lines)
    }

    #[test]
    fn there_is_a_limit_to_what_is_printed_and_to_what_nobody_reads() {
        let (mut most, _lines) = sink(OUTPUT_LIMIT - 1);
        assert!(most.stdout(b"x").is_ok() && most.stdout(b"x").is_err());
        let (mut unread, mut lines) = sink(0);
        assert!(unread.stdout(b"one\ntwo\n").is_ok() && unread.stdout(b"three\n").is_err());
        assert_eq!([lines.try_recv().unwrap(), lines.try_recv().unwrap()], ["one", "two"]);
    }
}
