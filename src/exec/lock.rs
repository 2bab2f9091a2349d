//! The lock that excludes concurrent runs. On each host it is held by a process that exits when the
//! heartbeats from this machine stop.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::JoinHandle;

use super::error::{ApplyError, Busy};
use super::event::{Event, Sink};
use crate::facts::{Holder, Running};
use crate::shell::quote;
use crate::transport::{Connection, Held, TransportError};

/// The interval between heartbeats. A plain `flock` is not enough, because sshd can keep the
/// session of a vanished client alive for hours.
const BEAT: Duration = Duration::from_secs(5);
/// The number of seconds without a heartbeat after which a host releases the lock.
const SILENCE_SECONDS: u32 = 30;
const HOLD: &str = include_str!("lock.sh");

pub(super) fn run_id() -> String {
    let stamp = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
    format!("{stamp}-{:04x}", rand::random::<u16>())
}

/// Returns the description of this process that other runs show when they find a host locked.
pub(super) fn who(command: &str, run: &str) -> String {
    let name = |path: &str| std::fs::read_to_string(path).unwrap_or_default().trim().to_owned();
    let user = std::env::var("USER").unwrap_or_else(|_| "someone".to_owned());
    let machine = name("/proc/sys/kernel/hostname");
    format!("{user} on {machine}, hacluster {command}, run {run}, process {}", std::process::id())
}

/// The lock on all hosts of a run. Dropping it releases the hosts.
#[derive(Debug, Default)]
pub struct Lock {
    /// The fencing token of each locked host. A host rejects batches that carry an older token.
    pub fences: BTreeMap<String, u64>,
    /// The batches that an earlier run left running, by host. They have ended by now.
    pub(super) adopted: BTreeMap<String, Running>,
    /// The hosts that had become unreachable when the lock was requested.
    pub(super) lost: BTreeMap<String, TransportError>,
    holders: Vec<Kept>,
}

/// The lock on one host and the heartbeat task that keeps it alive.
#[derive(Debug)]
struct Kept {
    held: Held,
    pulse: JoinHandle<()>,
}

impl Drop for Kept {
    fn drop(&mut self) {
        self.pulse.abort();
    }
}

/// The result of locking one host.
struct Taken {
    kept: Kept,
    fence: u64,
    adopted: Option<Running>,
}

pub(super) fn script(who: &str) -> String {
    format!("hac_who={} hac_silence={SILENCE_SECONDS}\n{HOLD}", quote(who))
}

/// Locks one host. The inner error means that the host is unreachable, which does not abort the
/// run.
async fn take(
    host: &str,
    connection: &Connection,
    who: &str,
    sink: &dyn Sink,
) -> Result<Result<Taken, TransportError>, ApplyError> {
    let not = |why: String| ApplyError::NoLock { host: host.to_owned(), why };
    let held = match connection.hold(&script(who)).await {
        Ok(held) => held,
        Err(error) if error.is_unreachable() => return Ok(Err(error)),
        Err(error) => return Err(not(error.to_string())),
    };
    let mut kept = Kept { pulse: held.pulse(BEAT), held };
    let (mut at, mut adopted) = (None, None);
    loop {
        let line = kept.held.line().await.unwrap_or_default();
        match line.split_once(' ') {
            Some(("waits", what)) => {
                let running = Running::parse(what).unwrap_or_default();
                let text = format!("waiting for {host} to finish the steps of an earlier run: {running}");
                sink.event(Event::Note { text });
                adopted = Some(running);
            }
            Some(("held", fence)) => {
                let fence = fence.trim().parse().unwrap_or(0);
                return Ok(Ok(Taken { kept, fence, adopted }));
            }
            Some(("at", running)) => at = Running::parse(running),
            Some(("busy", rest)) => return Err(ApplyError::Locked(Box::new(busy(host, rest, at)))),
            _ => return Err(not("check whether /run is full or read-only on the node".to_owned())),
        }
    }
}

fn busy(host: &str, rest: &str, running: Option<Running>) -> Busy {
    let (seconds, by) = rest.split_once(' ').unwrap_or((rest, "unknown"));
    let holder = Holder { by: by.to_owned(), seconds: seconds.parse().unwrap_or(0), running };
    Busy { host: host.to_owned(), holder }
}

/// Locks all hosts in parallel, waiting for any batch that an interrupted run left running.
///
/// On a conflict, all locks are released and the attempt is repeated after a random delay, so that
/// two runs do not block each other.
pub async fn acquire(
    connections: &BTreeMap<String, Arc<Connection>>,
    who: &str,
    sink: &dyn Sink,
) -> Result<Lock, ApplyError> {
    let mut tries = 3;
    loop {
        let taken = join_all(connections.iter().map(|(host, connection)| async move {
            take(host, connection, who, sink).await.map(|taken| (host.clone(), taken))
        }));
        match taken.await.into_iter().collect::<Result<Vec<_>, ApplyError>>() {
            Ok(taken) => return settle(taken),
            Err(ApplyError::Locked(_)) if tries > 1 => tries -= 1,
            Err(error) => return Err(error),
        }
        tokio::time::sleep(Duration::from_millis(rand::random_range(200..800))).await;
    }
}

fn settle(taken: Vec<(String, Result<Taken, TransportError>)>) -> Result<Lock, ApplyError> {
    let mut lock = Lock::default();
    for (host, taken) in taken {
        match taken {
            Ok(taken) => {
                lock.fences.insert(host.clone(), taken.fence);
                lock.holders.push(taken.kept);
                lock.adopted.extend(taken.adopted.map(|running| (host, running)));
            }
            Err(error) => drop(lock.lost.insert(host, error)),
        }
    }
    match lock.lost.iter().next() {
        Some((host, error)) if lock.fences.is_empty() => {
            Err(ApplyError::NoLock { host: host.clone(), why: error.to_string() })
        }
        _ => Ok(lock),
    }
}
