//! Runs scripts on the control machine, with the same behaviour as over SSH.
//!
//! Scripts run as the user who started hacluster, never through sudo.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::time::timeout;

use crate::transport::bootstrap::{self, StdinMode};
use crate::transport::error::TransportError;
use crate::transport::held_process::{HeldProcess, PumpChannels};
use crate::transport::output::{LineCallback, Output, OutputCollector, OutputOverflow, OutputSink};

/// The time that a local shell may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection to the control machine itself.
#[derive(Debug, Clone)]
pub struct LocalConnection {
    node: String,
}

impl LocalConnection {
    pub fn new(node: impl Into<String>) -> Self {
        Self { node: node.into() }
    }

    pub(in crate::transport) async fn run(
        &self,
        script: &str,
        stdin: StdinMode,
        limit: Duration,
        on_line: Option<LineCallback<'_>>,
    ) -> Result<Output, TransportError> {
        let payload = bootstrap::payload(script);
        let child = self.spawn(stdin, payload.len())?;
        let (input, receiver) = mpsc::unbounded_channel();
        // Sending cannot fail because the receiver is still in scope.
        let _ = input.send(payload);
        let keep_open = (stdin == StdinMode::Watched).then_some(input);
        let mut sink = OutputCollector::new(on_line);
        let end = timeout(limit, run_child(child, receiver, &mut sink)).await;
        drop(keep_open);
        match end {
            Ok(Ok(end)) => Ok(sink.finish(end.map_err(|overflow| overflow.into_error(&self.node))?)),
            Ok(Err(error)) => Err(self.io_error("communicate with a script", &error)),
            Err(_) => {
                let what = "a script".to_owned();
                Err(TransportError::Timeout { node: self.node.clone(), what, after: limit })
            }
        }
    }

    pub(in crate::transport) async fn hold(&self, script: &str) -> Result<HeldProcess, TransportError> {
        let payload = bootstrap::payload(script);
        let child = self.spawn(StdinMode::Lines, payload.len())?;
        let local = self.clone();
        HeldProcess::start(
            &self.node,
            START_TIMEOUT,
            |PumpChannels { mut sink, input: beats, script_sender: first }| {
                let _ = first.send(payload);
                drop(first);
                async move {
                    let end = run_child(child, beats, &mut sink).await;
                    let end = end
                        .map_err(|error| local.io_error("communicate with a long-running script", &error))?;
                    Ok(sink.finish(end.map_err(|overflow| overflow.into_error(&local.node))?))
                }
            },
        )
        .await
    }

    fn spawn(&self, stdin: StdinMode, bytes: usize) -> Result<Child, TransportError> {
        Command::new(bootstrap::ENV)
            .args(bootstrap::env_arguments(&std::env::var("HOME").unwrap_or_default(), stdin, bytes))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // A separate process group keeps the terminal's Ctrl-C from reaching the script, so
            // that hacluster handles the signal as it does over SSH.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| self.io_error("start sh", &error))
    }

    fn io_error(&self, action: &str, error: &io::Error) -> TransportError {
        TransportError::Io { node: self.node.clone(), what: action.into(), why: error.to_string() }
    }
}

/// Writes `input` to the child, reads both output streams to their end, and returns the exit
/// status. This is the local counterpart of `channel::run_command`.
async fn run_child(
    mut child: Child,
    input: UnboundedReceiver<Vec<u8>>,
    sink: &mut dyn OutputSink,
) -> io::Result<Result<i32, OutputOverflow>> {
    let writing = write_stdin(child.stdin.take(), input);
    let streams = (child.stdout.take(), child.stderr.take());
    let reading = read_to_end(streams.0, streams.1, sink);
    tokio::pin!(writing, reading);
    let mut written = false;
    let overflow = loop {
        tokio::select! {
            () = &mut writing, if !written => written = true,
            overflow = &mut reading => break overflow?,
        }
    };
    if let Some(overflow) = overflow {
        return Ok(Err(overflow));
    }
    Ok(Ok(exit_code(child.wait().await?)))
}

/// Writes `input` to standard input and then closes it. Write errors are ignored because a script
/// may exit without reading all of its input.
async fn write_stdin(stdin: Option<ChildStdin>, mut input: UnboundedReceiver<Vec<u8>>) {
    let Some(mut stdin) = stdin else { return };
    while let Some(bytes) = input.recv().await {
        if stdin.write_all(&bytes).await.is_err() {
            return;
        }
    }
}

async fn read_to_end(
    stdout: Option<impl AsyncRead + Unpin>,
    stderr: Option<impl AsyncRead + Unpin>,
    sink: &mut dyn OutputSink,
) -> io::Result<Option<OutputOverflow>> {
    let (Some(mut stdout), Some(mut stderr)) = (stdout, stderr) else { return Ok(None) };
    let (mut out, mut err) = (vec![0; 64 << 10], vec![0; 8 << 10]);
    let (mut out_open, mut err_open) = (true, true);
    while out_open || err_open {
        let result = tokio::select! {
            read = stdout.read(&mut out), if out_open => {
                let read = read?;
                out_open = read > 0;
                sink.stdout(&out[..read])
            }
            read = stderr.read(&mut err), if err_open => {
                let read = read?;
                err_open = read > 0;
                sink.stderr(&err[..read])
            }
        };
        if let Err(overflow) = result {
            return Ok(Some(overflow));
        }
    }
    Ok(None)
}

fn exit_code(status: ExitStatus) -> i32 {
    status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(5);

    #[tokio::test]
    async fn local_script_reports_status_output_and_timeout() {
        let local = LocalConnection::new("control");
        let mut lines = Vec::new();
        let mut on_line = |line: &str| lines.push(line.to_owned());
        let script = "cat; echo a; echo b >&2; kill -9 $$";
        let output = local.run(script, StdinMode::Empty, LIMIT, Some(&mut on_line)).await.unwrap();
        assert_eq!((output.status, &*output.stdout_text(), &*output.stderr_text()), (137, "a\n", "b\n"));
        assert_eq!(lines, ["a"]);
        let slow = local.run("sleep 5", StdinMode::Empty, Duration::from_millis(50), None).await;
        assert!(matches!(slow, Err(TransportError::Timeout { .. })), "{slow:?}");
    }

    #[tokio::test]
    async fn held_process_receives_lines_until_closed() {
        let script = "while IFS= read -r beat; do echo got $beat; done; echo left; exit 3";
        let mut held = LocalConnection::new("control").hold(script).await.unwrap();
        held.send_line("one").unwrap();
        assert_eq!(held.next_line().await.as_deref(), Some("got one"));
        let end = held.close().await.unwrap();
        assert_eq!((end.status, &*end.stdout_text()), (3, "left\n"));
    }
}
