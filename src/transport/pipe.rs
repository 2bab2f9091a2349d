//! The byte stream that carries SSH: a TCP socket or a tunnel through a jump host.

use tokio::io::{AsyncRead, AsyncWrite};

/// A bidirectional byte stream that can carry an SSH connection.
pub(super) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}
pub(super) type Pipe = Box<dyn Stream>;
