//! The byte stream that carries SSH: a TCP socket, a tunnel through a jump host, or a proxy command.

use tokio::io::{AsyncRead, AsyncWrite};

/// A bidirectional byte stream that can carry an SSH connection.
pub trait DuplexStream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> DuplexStream for S {}
pub type BoxedStream = Box<dyn DuplexStream>;
