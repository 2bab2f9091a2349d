//! Carries an SSH connection over the standard input and output of a local command.

use std::io;
use std::pin::Pin;
use std::process::Stdio;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, ReadBuf};
use tokio::process::{Child, ChildStdout, Command};

use super::pipe::BoxedStream;

/// Starts the command, which is killed when the stream is dropped. Its errors go to hacluster's stderr.
pub(super) fn spawn(command: &str) -> io::Result<BoxedStream> {
    // The terminal sends Ctrl-C to the command too, but running steps need their connections to finish.
    let mut child = Command::new("/bin/sh")
        .args(["-c", &format!("trap '' INT; exec {command}")])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let (stdin, stdout) = child.stdin.take().zip(child.stdout.take()).ok_or(io::ErrorKind::BrokenPipe)?;
    Ok(Box::new(tokio::io::join(ProxyOutput { stdout, _child: child }, stdin)))
}

struct ProxyOutput {
    stdout: ChildStdout,
    _child: Child,
}

impl AsyncRead for ProxyOutput {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stdout).poll_read(context, buffer)
    }
}
