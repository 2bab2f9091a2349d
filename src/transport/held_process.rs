//! Long-running processes on a host, such as the lock holder, that exchange lines with hacluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::mpsc::{self, Receiver, Sender, UnboundedReceiver, UnboundedSender};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::bootstrap::READY;
use super::error::TransportError;
use super::output::{LineSplitter, OUTPUT_LIMIT, Output, OutputOverflow, OutputSink};

/// The maximum number of lines queued for [`HeldProcess::next_line`]. The lock holder prints only a
/// few.
const MAX_QUEUED_LINES: usize = 10_000;
/// The maximum number of lines searched for [`READY`], to skip the output of a login shell.
const MAX_LOGIN_LINES: usize = 100;
/// The maximum number of bytes of standard error kept for error messages.
const STDERR_LIMIT: usize = 64 << 10;
/// The time that [`HeldProcess::close`] waits for the process to exit after closing its input.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The exit status and standard error of a [`HeldProcess`] that has ended.
pub(super) type HeldProcessResult = Result<Output, TransportError>;

/// A process on a host whose standard input stays open.
///
/// Dropping this value only closes that input. The script must therefore exit by itself at end of
/// input. It must also exit if heartbeats stop, because a client that vanishes closes nothing.
#[derive(Debug)]
pub struct HeldProcess {
    node: String,
    lines: Receiver<String>,
    input: UnboundedSender<Vec<u8>>,
    pump: JoinHandle<HeldProcessResult>,
    received_bytes: Arc<AtomicUsize>,
}

/// The channel ends through which a transport's background task exchanges data with a
/// [`HeldProcess`].
pub(super) struct PumpChannels {
    pub(super) sink: LineSink,
    pub(super) input: UnboundedReceiver<Vec<u8>>,
    /// A sender for `input`, used to send the script before anything else.
    pub(super) script_sender: UnboundedSender<Vec<u8>>,
}

impl HeldProcess {
    /// Spawns `pump`, which moves the process's input and output, and waits until the script has
    /// started.
    pub(super) async fn start<F>(
        node: &str,
        limit: Duration,
        pump: impl FnOnce(PumpChannels) -> F,
    ) -> Result<Self, TransportError>
    where
        F: Future<Output = HeldProcessResult> + Send + 'static,
    {
        let (input_sender, input_receiver) = mpsc::unbounded_channel();
        let (line_sender, lines) = mpsc::channel(MAX_QUEUED_LINES);
        let received_bytes = Arc::new(AtomicUsize::new(0));
        let sink = LineSink {
            lines: LineSplitter::default(),
            received_bytes: Arc::clone(&received_bytes),
            sender: line_sender,
            stderr: Vec::new(),
        };
        let pump = tokio::spawn(pump(PumpChannels {
            sink,
            input: input_receiver,
            script_sender: input_sender.clone(),
        }));
        let mut held = Self { node: node.to_owned(), lines, input: input_sender, pump, received_bytes };
        match timeout(limit, held.wait_until_ready()).await {
            Ok(true) => Ok(held),
            Ok(false) => Err(held.into_start_error().await),
            Err(_) => {
                let what = "a long-running script to start".to_owned();
                Err(TransportError::Timeout { node: node.to_owned(), what, after: limit })
            }
        }
    }

    /// Skips any login shell output and returns whether the [`READY`] line arrived.
    async fn wait_until_ready(&mut self) -> bool {
        for _ in 0..MAX_LOGIN_LINES {
            match self.next_line().await {
                Some(line) if line == READY => return true,
                Some(_) => {}
                None => return false,
            }
        }
        false
    }

    async fn into_start_error(self) -> TransportError {
        let node = self.node.clone();
        match self.close().await {
            Err(error) => error,
            Ok(output) => TransportError::Io {
                node,
                what: "start a long-running script".into(),
                why: format!(
                    "the script exited with status {}: {}",
                    output.status,
                    output.redacted_error_text()
                ),
            },
        }
    }

    /// Returns the next line of standard output without its newline, or `None` once the process has
    /// ended or the connection is lost.
    pub async fn next_line(&mut self) -> Option<String> {
        self.lines.recv().await
    }

    /// Starts counting the output toward its limit from zero, for a process that responds to many requests.
    pub fn reset_output_count(&self) {
        self.received_bytes.store(0, Ordering::Relaxed);
    }

    /// Sends one line to the process without waiting for delivery.
    pub fn send_line(&mut self, text: &str) -> Result<(), TransportError> {
        self.send(format!("{text}\n").into_bytes())
    }

    /// Sends raw bytes to the process without waiting for delivery. The queue is unbounded, so the
    /// caller should wait for a response from time to time.
    pub fn send(&mut self, bytes: Vec<u8>) -> Result<(), TransportError> {
        let lost = || TransportError::Disconnected { node: self.node.clone(), sent: true };
        if self.pump.is_finished() {
            return Err(lost());
        }
        self.input.send(bytes).map_err(|_| lost())
    }

    /// Spawns a task that sends a heartbeat at each `interval` until it is aborted or the process
    /// ends. Standard input stays open while the task runs.
    pub fn spawn_heartbeat(&self, interval: Duration) -> JoinHandle<()> {
        let sender = self.input.clone();
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(interval).await;
                if sender.send(b"alive\n".to_vec()).is_err() {
                    return;
                }
            }
        })
    }

    /// Closes standard input and waits up to 10 s for the process to exit. The result contains
    /// standard error and any unread lines of standard output.
    pub async fn close(self) -> Result<Output, TransportError> {
        let Self { node, mut lines, input: beats, pump, .. } = self;
        drop(beats);
        let mut output = match timeout(CLOSE_TIMEOUT, pump).await {
            Ok(Ok(ended)) => ended?,
            Ok(Err(_)) => return Err(TransportError::Disconnected { node, sent: true }),
            Err(_) => {
                let what = "a long-running script to exit after its input was closed".to_owned();
                return Err(TransportError::Timeout { node, what, after: CLOSE_TIMEOUT });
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
    lines: LineSplitter,
    /// The number of bytes received on standard output since the last reset.
    received_bytes: Arc<AtomicUsize>,
    sender: Sender<String>,
    stderr: Vec<u8>,
}

impl LineSink {
    pub(super) fn finish(mut self, status: i32) -> Output {
        let line_sender = self.sender;
        self.lines.finish(|line| drop(line_sender.try_send(line.to_owned())));
        Output { status, stdout: Vec::new(), stderr: self.stderr }
    }
}

impl OutputSink for LineSink {
    fn stdout(&mut self, bytes: &[u8]) -> Result<(), OutputOverflow> {
        if self.received_bytes.fetch_add(bytes.len(), Ordering::Relaxed) + bytes.len() > OUTPUT_LIMIT {
            return Err(OutputOverflow { stream: "standard output", limit: OUTPUT_LIMIT });
        }
        let mut is_full = false;
        self.lines.feed(bytes, |line| {
            let sent = self.sender.try_send(line.to_owned());
            is_full |= matches!(sent, Err(mpsc::error::TrySendError::Full(_)));
        });
        if is_full {
            return Err(OutputOverflow { stream: "standard output (unread lines)", limit: MAX_QUEUED_LINES });
        }
        Ok(())
    }

    fn stderr(&mut self, bytes: &[u8]) -> Result<(), OutputOverflow> {
        let kept_len = STDERR_LIMIT.saturating_sub(self.stderr.len()).min(bytes.len());
        self.stderr.extend_from_slice(&bytes[..kept_len]);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sink(received: usize) -> (LineSink, mpsc::Receiver<String>) {
        let (line_sender, lines) = mpsc::channel(2);
        (
            LineSink {
                lines: LineSplitter::default(),
                received_bytes: Arc::new(received.into()),
                sender: line_sender,
                stderr: Vec::new(),
            },
            lines,
        )
    }

    #[test]
    fn total_output_and_unread_lines_are_limited() {
        let (mut nearly_full, _lines) = sink(OUTPUT_LIMIT - 1);
        assert!(nearly_full.stdout(b"x").is_ok() && nearly_full.stdout(b"x").is_err());
        let (mut unread, mut lines) = sink(0);
        assert!(unread.stdout(b"one\ntwo\n").is_ok() && unread.stdout(b"three\n").is_err());
        assert_eq!([lines.try_recv().unwrap(), lines.try_recv().unwrap()], ["one", "two"]);
    }
}
