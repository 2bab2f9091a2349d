//! An SSH connection to one host, with a limit on busy channels and one spare channel opened in
//! advance.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use russh::client::Handle;
use russh::{ChannelOpenFailure, Disconnect};
use tokio::sync::{Mutex, OnceCell, Semaphore, mpsc};
use tokio::time::{sleep, timeout};
use tracing::debug;

use super::bootstrap::{self, Elevation, StdinMode};
use super::channel::{ChannelLease, CommandEnd, run_command};
use super::dial::Dialer;
use super::error::TransportError;
use super::handshake::HostKeyGuard;
use super::held_process::{HeldProcess, PumpChannels};
use super::missing_privilege::MissingPrivilege;
use super::output::{DataCallback, LineCallback, Output, OutputCollector};
use super::pipe::BoxedStream;
use super::sudo;
use super::target::SshTarget;

/// The maximum number of busy session channels per host.
///
/// The default `MaxSessions` of sshd is 10, but sshd releases sessions late. In measurements, 5
/// concurrent channels were never refused and 6 sometimes were.
const MAX_BUSY_CHANNELS: usize = 4;
/// The delays between attempts to open a channel, 5.1 s in total.
const RETRY_DELAYS_MS: [u64; 9] = [10, 20, 40, 80, 160, 320, 640, 1280, 2560];
/// The additional time for the verification of a sudo password. PAM delays each failure by some seconds.
const PAM_DELAY: Duration = Duration::from_secs(10);

/// An open, authenticated connection to one host. It is cheap to clone.
#[derive(Clone)]
pub struct SshSession {
    inner: Arc<SshSessionInner>,
}

struct SshSessionInner {
    target: SshTarget,
    /// The dialer, kept to hold jump host connections open and to reconnect.
    dialer: Dialer,
    handle: Handle<HostKeyGuard>,
    channel_permits: Arc<Semaphore>,
    /// A channel opened in advance, which reduces a command from two round trips to one.
    ///
    /// The mutex is held while the channel opens, so that a script waits for it instead of
    /// requesting a second channel. Nagle's algorithm in sshd would delay that second response by
    /// 40 ms.
    spare: Mutex<Option<ChannelLease>>,
    /// The way in which scripts become root, which is determined before the first script.
    elevation: OnceCell<Elevation>,
}

/// Returns whether a command failed because of the missing privilege `lack`.
fn lacks(result: &Result<Output, TransportError>, lack: MissingPrivilege) -> bool {
    matches!(result, Err(TransportError::NoRoot(error)) if error.lack == lack)
}

impl std::fmt::Debug for SshSession {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Session").field("node", &self.inner.target.name).finish_non_exhaustive()
    }
}

impl SshSession {
    pub(super) fn target(&self) -> &SshTarget {
        &self.inner.target
    }

    /// Connects, checks the host key, logs in, and opens the spare channel in
    /// the background.
    pub async fn open(target: &SshTarget, dialer: &Dialer) -> Result<Self, TransportError> {
        let node = &target.name;
        debug!(%node, route = %target.route(), "connecting");
        let login = dialer.login(target).await;
        let handle = login.inspect_err(|error| debug!(%node, %error, "connection failed"))?;
        debug!(%node, "connected");
        let inner = Arc::new(SshSessionInner {
            handle,
            target: target.clone(),
            dialer: dialer.clone(),
            channel_permits: Arc::new(Semaphore::new(MAX_BUSY_CHANNELS)),
            spare: Mutex::new(None),
            elevation: OnceCell::new(),
        });
        tokio::spawn(SshSessionInner::refill_spare(Arc::clone(&inner)));
        Ok(Self { inner })
    }

    /// Opens a new connection to the same target over the same route.
    pub(super) async fn reopen(&self) -> Result<Self, TransportError> {
        Self::open(&self.inner.target, &self.inner.dialer).await
    }

    /// Opens a TCP connection from the host to `address`.
    pub(super) async fn forward(&self, address: SocketAddr) -> Result<BoxedStream, String> {
        let (ip, port) = (address.ip().to_string(), address.port().into());
        match self.inner.handle.channel_open_direct_tcpip(ip, port, "127.0.0.1", 0).await {
            Ok(channel) => Ok(Box::new(channel.into_stream())),
            Err(russh::Error::ChannelOpenFailure(ChannelOpenFailure::AdministrativelyProhibited)) => {
                Err("sshd forbids forwarding; see AllowTcpForwarding, and the options of your key".to_owned())
            }
            Err(error) => Err(format!("cannot connect to {address}: {error}")),
        }
    }

    /// Runs `script` as root. The timeout starts once a channel is available.
    pub(super) async fn run(
        &self,
        script: &str,
        stdin: StdinMode,
        limit: Duration,
        on_line: Option<LineCallback<'_>>,
    ) -> Result<Output, TransportError> {
        let (command, payload) = self.prepare(script, stdin).await?;
        debug!(node = %self.inner.target.name, bytes = script.len(), ?limit, "running a script");
        self.exec(command, payload, stdin, limit, OutputCollector::new(on_line)).await
    }

    pub(super) async fn stream(
        &self,
        script: &str,
        limit: Duration,
        on_data: DataCallback<'_>,
    ) -> Result<Output, TransportError> {
        let (command, payload) = self.prepare(script, StdinMode::Empty).await?;
        self.exec(command, payload, StdinMode::Empty, limit, OutputCollector::streaming(on_data)).await
    }

    /// Returns the command that runs `script` as root, and the bytes to send to that command.
    async fn prepare(&self, script: &str, stdin: StdinMode) -> Result<(String, Vec<u8>), TransportError> {
        let elevation = *self.inner.elevation.get_or_try_init(|| Box::pin(self.find_elevation())).await?;
        let payload = bootstrap::payload(script);
        let command = bootstrap::exec_command(elevation, stdin, payload.len());
        Ok(match &self.inner.target.keyring.sudo_password {
            Some(password) if elevation == Elevation::SudoWithPassword => {
                (command, [password.line(), payload].concat())
            }
            _ => (command, payload),
        })
    }

    /// Determines whether sudo requires the password, and if so verifies it. The verification sends nothing
    /// but the password, because after a wrong one sudo would read the lines of a script as further attempts.
    async fn find_elevation(&self) -> Result<Elevation, TransportError> {
        let SshTarget { name: node, user, keyring, connect_timeout, .. } = &self.inner.target;
        let Some(password) = keyring.sudo_password.as_ref().filter(|_| user != "root") else {
            return Ok(if user == "root" { Elevation::None } else { Elevation::Sudo });
        };
        if password.is_rejected_by(node) {
            return Err(sudo::no_root_error(node, user, MissingPrivilege::WrongPassword));
        }
        let (test, limit) = (bootstrap::PASSWORDLESS_TEST.to_owned(), *connect_timeout + PAM_DELAY);
        let without_password =
            self.exec(test, Vec::new(), StdinMode::Empty, limit, OutputCollector::new(None)).await;
        if !lacks(&without_password, MissingPrivilege::PasswordRequired) {
            return without_password.map(|_| Elevation::Sudo);
        }
        let command = bootstrap::PASSWORD_TEST.to_owned();
        let with_password =
            self.exec(command, password.line(), StdinMode::Empty, limit, OutputCollector::new(None)).await;
        if lacks(&with_password, MissingPrivilege::WrongPassword) {
            password.record_rejection(node);
        }
        with_password.map(|_| Elevation::SudoWithPassword)
    }

    async fn exec(
        &self,
        command: String,
        payload: Vec<u8>,
        stdin: StdinMode,
        limit: Duration,
        mut sink: OutputCollector<'_>,
    ) -> Result<Output, TransportError> {
        let SshTarget { name: node, user, .. } = &self.inner.target;
        let lease = self.inner.lease_channel().await?;
        let (input, receiver) = mpsc::unbounded_channel();
        // Sending cannot fail because the receiver is still in scope.
        let _ = input.send(payload);
        let keep_open = (stdin == StdinMode::Watched).then_some(input);
        let end = timeout(limit, run_command(lease, command, receiver, &mut sink)).await;
        drop(keep_open);
        let Ok(end) = end else {
            return Err(TransportError::Timeout {
                node: node.clone(),
                what: "a script".into(),
                after: limit,
            });
        };
        let output = sink.finish(exit_status(node, &end)?);
        sudo::check_for_failure(node, user, &output)?;
        Ok(output)
    }

    pub(super) async fn hold(&self, script: &str) -> Result<HeldProcess, TransportError> {
        let inner = Arc::clone(&self.inner);
        let (command, payload) = self.prepare(script, StdinMode::Lines).await?;
        let lease = inner.lease_channel().await?;
        HeldProcess::start(
            &self.inner.target.name,
            inner.target.connect_timeout,
            |PumpChannels { mut sink, input: beats, script_sender: first }| {
                let _ = first.send(payload);
                drop(first);
                async move {
                    let end = run_command(lease, command, beats, &mut sink).await;
                    let SshTarget { name: node, user, .. } = &inner.target;
                    let output = sink.finish(exit_status(node, &end)?);
                    sudo::check_for_failure(node, user, &output)?;
                    Ok(output)
                }
            },
        )
        .await
    }

    /// Disconnects from the host. Scripts that are still running there continue.
    pub async fn close(self) {
        let _ = self.inner.handle.disconnect(Disconnect::ByApplication, "", "").await;
    }
}

fn exit_status(node: &str, end: &CommandEnd) -> Result<i32, TransportError> {
    let node = node.to_owned();
    match end {
        CommandEnd::Status(status) => Ok(*status),
        &CommandEnd::Lost { sent } => Err(TransportError::Disconnected { node, sent }),
        CommandEnd::Overflow(overflow) => Err(overflow.into_error(&node)),
        CommandEnd::Refused => Err(TransportError::Io {
            node,
            what: "run a script".into(),
            why: "sshd refused the command (check for ForceCommand or a subsystem-only account)".into(),
        }),
    }
}

impl SshSessionInner {
    /// Waits for a permit and returns the spare channel, or a new channel if there is no spare.
    async fn lease_channel(self: &Arc<Self>) -> Result<ChannelLease, TransportError> {
        let permit = Arc::clone(&self.channel_permits).acquire_owned().await.ok();
        let spare = timeout(self.target.connect_timeout, self.spare.lock())
            .await
            .ok()
            .and_then(|mut spare| spare.take());
        let mut lease = match spare {
            Some(lease) if !self.handle.is_closed() => lease,
            _ => self.open_channel().await?,
        };
        lease.permit = permit;
        tokio::spawn(Self::refill_spare(Arc::clone(self)));
        Ok(lease)
    }

    /// Opens the spare channel if there is none. Errors are ignored because the next script then
    /// opens its own channel and reports the failure.
    async fn refill_spare(self: Arc<Self>) {
        let mut spare = self.spare.lock().await;
        if spare.is_some() || self.handle.is_closed() {
            return;
        }
        *spare = self.handle.channel_open_session().await.ok().map(ChannelLease::new);
    }

    /// Opens a channel in a separate task, so that a cancelled caller cannot leak an open channel.
    async fn open_channel(self: &Arc<Self>) -> Result<ChannelLease, TransportError> {
        let inner = Arc::clone(self);
        let opening = tokio::spawn(async move { inner.open_with_retries().await });
        let lost = || TransportError::Disconnected { node: self.target.name.clone(), sent: false };
        // The timeout must exceed the sum of `RETRY_DELAYS_MS`.
        let limit = self.target.connect_timeout.max(Duration::from_secs(6));
        match timeout(limit, opening).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(lost()),
            Err(_) => Err(TransportError::Io {
                node: self.target.name.clone(),
                what: "open an SSH channel".into(),
                why: format!("timed out after {} s", limit.as_secs_f32()),
            }),
        }
    }

    async fn open_with_retries(&self) -> Result<ChannelLease, TransportError> {
        let mut delays = RETRY_DELAYS_MS.iter();
        loop {
            let refusal = match self.handle.channel_open_session().await {
                Ok(channel) => return Ok(ChannelLease::new(channel)),
                Err(russh::Error::ChannelOpenFailure(reason)) => reason,
                Err(_) => {
                    return Err(TransportError::Disconnected { node: self.target.name.clone(), sent: false });
                }
            };
            let Some(delay) = delays.next() else { return Err(self.channel_refused_error(&refusal)) };
            sleep(Duration::from_millis(*delay)).await;
        }
    }

    fn channel_refused_error(&self, reason: &ChannelOpenFailure) -> TransportError {
        let why = format!(
            "sshd refused a new session ({reason:?}): earlier scripts may still be running, or MaxSessions is below {}",
            MAX_BUSY_CHANNELS + 1
        );
        TransportError::Io { node: self.target.name.clone(), what: "open an SSH channel".into(), why }
    }
}
