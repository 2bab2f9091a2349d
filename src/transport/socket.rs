//! The TCP socket under an SSH connection, tuned for low latency.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::error::{TransportError, unreachable_error};
use super::target::SshTarget;

/// The timeout for establishing a TCP connection.
///
/// The kernel sends a SYN at 0, 1 and 3 s, and a host that answers none of them counts as
/// unreachable. The login has a separate timeout.
pub(super) const TCP_CONNECT_TIMEOUT: Duration = Duration::from_secs(4);

/// A TCP socket that sends and acknowledges without delay.
///
/// `TCP_NODELAY` reduces a command from 44 ms to 2 ms. Immediate acknowledgements matter because
/// sshd leaves Nagle's algorithm on for sessions without a terminal, so its second small packet
/// waits for the client's delayed ACK. That delay slows the first command after each login from 33
/// ms to 76 ms.
pub(super) struct LowLatencySocket(TcpStream);

impl LowLatencySocket {
    pub(super) async fn connect(target: &SshTarget) -> Result<Self, TransportError> {
        let limit = TCP_CONNECT_TIMEOUT.min(target.connect_timeout);
        let connecting = timeout(limit, TcpStream::connect((target.address.as_str(), target.port)));
        let Ok(connected) = connecting.await else {
            return Err(unreachable_error(
                target,
                &format!("connection timed out after {} s", limit.as_secs_f32()),
            ));
        };
        let stream = connected.and_then(|stream| stream.set_nodelay(true).map(|()| stream));
        stream.map(Self).map_err(|error| match error.kind() {
            io::ErrorKind::NetworkUnreachable => {
                TransportError::NoRoute { node: target.name.clone(), peer: target.peer() }
            }
            _ => unreachable_error(target, &error.to_string()),
        })
    }

    /// Enables `TCP_QUICKACK`. The kernel resets the option by itself, so it is set after each
    /// read.
    #[cfg(target_os = "linux")]
    fn acknowledge(&self) {
        // `TCP_QUICKACK` is only an optimization, so errors are ignored.
        let _ = socket2::SockRef::from(&self.0).set_tcp_quickack(true);
    }

    #[cfg(not(target_os = "linux"))]
    #[expect(clippy::unused_self, reason = "only Linux has TCP_QUICKACK")]
    fn acknowledge(&self) {}
}

impl AsyncRead for LowLatencySocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.0).poll_read(context, buffer);
        if read.is_ready() {
            self.acknowledge();
        }
        read
    }
}

impl AsyncWrite for LowLatencySocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}
