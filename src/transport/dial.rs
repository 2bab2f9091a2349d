//! Connects to hosts, directly or through jump hosts. All hosts behind a jump host share one
//! connection to it.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use russh::Channel;
use russh::ChannelOpenFailure::AdministrativelyProhibited;
use russh::client::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::error::{TransportError, unreachable_error};
use super::handshake::{self, HostKeyGuard};
use super::notes::ConnectionNotes;
use super::pipe::BoxedStream;
use super::socket::{LowLatencySocket, TCP_CONNECT_TIMEOUT};
use super::target::SshTarget;
use super::{auth, proxy_command};

/// A connection to a jump host, which lives as long as its [`Dialer`].
struct JumpConnection {
    handle: Handle<HostKeyGuard>,
}

type SharedJumpFuture = Shared<BoxFuture<'static, Result<Arc<JumpConnection>, TransportError>>>;

/// Opens SSH connections and holds the state that they share. Clones share the same state.
#[derive(Clone)]
pub struct Dialer {
    handshakes: Arc<Semaphore>,
    /// The jump host connections, keyed by [`SshTarget::route`].
    jumps: Arc<Mutex<HashMap<String, SharedJumpFuture>>>,
    notes: ConnectionNotes,
}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Dialer").finish_non_exhaustive()
    }
}

impl Default for Dialer {
    /// Creates a dialer that allows two concurrent handshakes per core, because a handshake is
    /// bound by the local CPU (about 25 ms each).
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(2, std::num::NonZero::get);
        Self {
            handshakes: Arc::new(Semaphore::new(2 * cores)),
            jumps: Arc::default(),
            notes: ConnectionNotes::default(),
        }
    }
}

impl Dialer {
    /// Removes and returns the notices about newly pinned host keys.
    pub fn take_notes(&self) -> Vec<String> {
        self.notes.take()
    }

    /// Connects, checks the host key, and logs in.
    pub(super) async fn login(&self, target: &SshTarget) -> Result<Handle<HostKeyGuard>, TransportError> {
        let limit = target.connect_timeout;
        // Connect before taking a handshake permit, because jump hosts need permits for their own
        // logins.
        let pipe = self.open_stream(target).await?;
        let _permit = self.handshakes.acquire().await;
        let login = async {
            let mut handle = handshake::connect(target, pipe, Some(&self.notes)).await?;
            auth::login(&mut handle, target).await?;
            Ok(handle)
        };
        let Ok(login) = timeout(limit, login).await else {
            return Err(unreachable_error(
                target,
                &format!("SSH login timed out after {} s", limit.as_secs_f32()),
            ));
        };
        login
    }

    /// Opens a byte stream to the SSH port of `target`, without starting the SSH protocol.
    pub(super) async fn open_stream(&self, target: &SshTarget) -> Result<BoxedStream, TransportError> {
        if let Some(command) = &target.proxy_command {
            let failure = |error| unreachable_error(target, &format!("cannot start ProxyCommand: {error}"));
            return proxy_command::spawn(command).map_err(failure);
        }
        let Some(via) = &target.via else { return Ok(Box::new(LowLatencySocket::connect(target).await?)) };
        let jump = self.jump_connection(via).await.map_err(|why| TransportError::Jump {
            node: target.name.clone(),
            jump: via.name.clone(),
            why: Box::new(why),
        })?;
        jump.open_tunnel(target, via).await
    }

    /// Returns the connection to a jump host, reusing one that is open or being opened. All callers
    /// that wait for the same attempt share its failure.
    fn jump_connection(&self, via: &Arc<SshTarget>) -> SharedJumpFuture {
        let mut jumps = self.jumps.lock().unwrap_or_else(PoisonError::into_inner);
        let is_usable = |opening: &&SharedJumpFuture| match opening.peek() {
            None => true,
            Some(Ok(jump)) => !jump.handle.is_closed(),
            Some(Err(_)) => false,
        };
        if let Some(opening) = jumps.get(&via.route()).filter(is_usable) {
            return opening.clone();
        }
        let (dialer, target) = (self.clone(), Arc::clone(via));
        let opening =
            async move { dialer.login(&target).await.map(|handle| Arc::new(JumpConnection { handle })) };
        let opening = opening.boxed().shared();
        jumps.insert(via.route(), opening.clone());
        opening
    }
}

impl JumpConnection {
    /// Opens a tunnel to `target` through this jump host. The SSH session to the target is end to
    /// end, so no agent or key is forwarded.
    async fn open_tunnel(
        self: Arc<Self>,
        target: &SshTarget,
        via: &SshTarget,
    ) -> Result<BoxedStream, TransportError> {
        let (address, port) = (target.address.clone(), u32::from(target.port));
        // A channel that opens after the timeout must still be closed. A channel does not close on
        // drop but a stream does, so a separate task converts the channel to a stream.
        let opening = tokio::spawn(async move {
            let channel = self.handle.channel_open_direct_tcpip(address, port, "127.0.0.1", 0).await;
            channel.map(Channel::into_stream)
        });
        let jump = &via.name;
        let why = match timeout(TCP_CONNECT_TIMEOUT, opening).await {
            Ok(Ok(Ok(stream))) => return Ok(Box::new(stream)),
            Err(_) => format!(
                "the connection from jump host {jump} timed out after {} s",
                TCP_CONNECT_TIMEOUT.as_secs()
            ),
            Ok(Ok(Err(russh::Error::ChannelOpenFailure(AdministrativelyProhibited)))) => {
                format!(
                    "jump host {jump} forbids forwarding (AllowTcpForwarding or PermitOpen in sshd_config)"
                )
            }
            Ok(Ok(Err(russh::Error::ChannelOpenFailure(_)))) => {
                format!("jump host {jump} cannot connect: connection refused or no route to node")
            }
            Ok(_) => format!("the connection to jump host {jump} was lost"),
        };
        Err(unreachable_error(target, &why))
    }
}
