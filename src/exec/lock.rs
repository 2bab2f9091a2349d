//! The lock that excludes concurrent runs. On each host it is held by a process that exits when the
//! heartbeats from this machine stop.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::JoinHandle;
use tracing::debug;

use super::error::{ApplyError, LockConflict};
use super::event::{Event, EventSink};
use crate::base::login::user_name;
use crate::base::shell::quote;
use crate::facts::{LockHolder, RunningBatch};
use crate::transport::{Connection, HeldProcess, TransportError};

/// The interval between the heartbeats that keep a host's lock alive. A plain `flock` is not
/// enough, because sshd can keep the session of a vanished client alive for hours.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// The number of seconds without a heartbeat after which a host releases the lock.
const HEARTBEAT_TIMEOUT_SECONDS: u32 = 30;
const LOCK_SCRIPT: &str = include_str!("lock.sh");

pub(super) fn new_run_id() -> String {
    let stamp = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
    format!("{stamp}-{:04x}", rand::random::<u16>())
}

/// Returns the description of this process that other runs show when they find a host locked.
pub(super) fn describe_holder(command: &str, run: &str) -> String {
    format!("{}, hacluster {command}, run {run}, process {}", own_holder(), std::process::id())
}

/// Returns the user and the machine, as the description of a lock's holder has them.
pub(crate) fn own_holder() -> String {
    let user = user_name().unwrap_or_else(|| "someone".to_owned());
    format!("{user} on {}", rustix::system::uname().nodename().to_string_lossy())
}

/// The lock on all hosts of a run. Dropping it releases the hosts.
#[derive(Debug, Default)]
pub struct ClusterLock {
    /// The fencing token of each locked host. A host rejects batches that carry an older token.
    pub fences: BTreeMap<String, u64>,
    /// The batches that an earlier run left running, by host. Acquiring the lock waited for them to
    /// end.
    pub(super) adopted: BTreeMap<String, RunningBatch>,
    /// The hosts that had become unreachable when the lock was requested.
    pub(super) unreachable: BTreeMap<String, TransportError>,
    holders: Vec<HostLock>,
}

impl ClusterLock {
    /// Releases the lock on `host` and acquires it again over `connection`.
    pub(super) async fn reacquire(
        &mut self,
        host: &str,
        connection: Arc<Connection>,
        holder: &str,
    ) -> Result<(), ApplyError> {
        self.holders.retain(|lock| lock.host != host);
        let lock = acquire(&[(host.to_owned(), connection)].into(), holder, &()).await?;
        self.fences.extend(lock.fences);
        self.holders.extend(lock.holders);
        Ok(())
    }
}

/// The lock on one host and the heartbeat task that keeps it alive.
#[derive(Debug)]
struct HostLock {
    host: String,
    process: HeldProcess,
    heartbeat: JoinHandle<()>,
}

impl Drop for HostLock {
    fn drop(&mut self) {
        debug!(node = %self.host, "closing the lock session");
        self.heartbeat.abort();
    }
}

/// The result of locking one host.
struct AcquiredLock {
    lock: HostLock,
    fence: u64,
    adopted: Option<RunningBatch>,
}

pub(super) fn lock_script(holder: &str) -> String {
    format!("hac_who={} hac_silence={HEARTBEAT_TIMEOUT_SECONDS}\n{LOCK_SCRIPT}", quote(holder))
}

/// Locks one host. The inner error means that the host is unreachable, which does not abort the
/// run.
async fn lock_host(
    host: &str,
    connection: &Connection,
    holder: &str,
    sink: &dyn EventSink,
) -> Result<Result<AcquiredLock, TransportError>, ApplyError> {
    let lock_error = |why: String| ApplyError::NoLock { host: host.to_owned(), why };
    debug!(node = %host, "requesting the lock");
    let held = match connection.hold(&lock_script(holder)).await {
        Ok(held) => held,
        Err(error) if error.is_unreachable() => return Ok(Err(error)),
        Err(error) => return Err(lock_error(error.to_string())),
    };
    let mut host_lock = HostLock {
        host: host.to_owned(),
        heartbeat: held.spawn_heartbeat(HEARTBEAT_INTERVAL),
        process: held,
    };
    let (mut current_batch, mut adopted) = (None, None);
    loop {
        let line = host_lock.process.next_line().await.unwrap_or_default();
        match line.split_once(' ') {
            Some(("waits", what)) => {
                let running = RunningBatch::parse(what).unwrap_or_default();
                let text = format!("waiting for {host} to finish the steps of an earlier run: {running}");
                sink.event(Event::Note { text });
                adopted = Some(running);
            }
            Some(("held", fence)) => {
                let fence = fence.trim().parse().unwrap_or(0);
                debug!(node = %host, fence, "lock acquired");
                return Ok(Ok(AcquiredLock { lock: host_lock, fence, adopted }));
            }
            Some(("at", running)) => current_batch = RunningBatch::parse(running),
            Some(("busy", rest)) => {
                debug!(node = %host, "another run holds the lock");
                return Err(ApplyError::Locked(Box::new(parse_conflict(host, rest, current_batch))));
            }
            _ => return Err(lock_error("check whether /run is full or read-only on the node".to_owned())),
        }
    }
}

fn parse_conflict(host: &str, rest: &str, running: Option<RunningBatch>) -> LockConflict {
    let (seconds, by) = rest.split_once(' ').unwrap_or((rest, "unknown"));
    let holder = LockHolder { description: by.to_owned(), seconds: seconds.parse().unwrap_or(0), running };
    LockConflict { host: host.to_owned(), holder }
}

/// Locks all hosts in parallel, waiting for any batch that an interrupted run left running.
///
/// On a conflict, all locks are released and the attempt is repeated after a random delay, so that
/// two runs do not block each other.
pub async fn acquire(
    connections: &BTreeMap<String, Arc<Connection>>,
    holder: &str,
    sink: &dyn EventSink,
) -> Result<ClusterLock, ApplyError> {
    let mut tries = 3;
    loop {
        let taken = join_all(connections.iter().map(|(host, connection)| async move {
            lock_host(host, connection, holder, sink).await.map(|taken| (host.clone(), taken))
        }));
        match taken.await.into_iter().collect::<Result<Vec<_>, ApplyError>>() {
            Ok(taken) => return combine_host_locks(taken),
            Err(ApplyError::Locked(_)) if tries > 1 => tries -= 1,
            Err(error) => return Err(error),
        }
        tokio::time::sleep(Duration::from_millis(rand::random_range(200..800))).await;
    }
}

fn combine_host_locks(
    taken: Vec<(String, Result<AcquiredLock, TransportError>)>,
) -> Result<ClusterLock, ApplyError> {
    let mut lock = ClusterLock::default();
    for (host, taken) in taken {
        match taken {
            Ok(taken) => {
                lock.fences.insert(host.clone(), taken.fence);
                lock.holders.push(taken.lock);
                lock.adopted.extend(taken.adopted.map(|running| (host, running)));
            }
            Err(error) => drop(lock.unreachable.insert(host, error)),
        }
    }
    match lock.unreachable.iter().next() {
        Some((host, error)) if lock.fences.is_empty() => {
            Err(ApplyError::NoLock { host: host.clone(), why: error.to_string() })
        }
        _ => Ok(lock),
    }
}
