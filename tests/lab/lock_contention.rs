//! Tests mutual exclusion of the host lock. Three contenders race for the lock from one process
//! inside the lab's network, each over its own persistent SSH connections.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};

use hacluster::exec::lock::acquire;
use hacluster::exec::{ApplyError, connect};
use hacluster::transport::identity::{KeyFile, read_key_file};
use hacluster::transport::{Connection, Keyring, SshTarget};

use crate::lab::{HOSTS, address};

/// The timeout of the whole lock contention test.
const TIMEOUT: Duration = Duration::from_mins(6);

/// Counters that all tasks competing for the lock share.
#[derive(Debug, Default)]
struct LockStats {
    holders: AtomicU64,
    acquired: AtomicU64,
    busy: AtomicU64,
    violations: AtomicU64,
    /// The duration of the slowest successful acquisition, in milliseconds.
    slowest_ms: AtomicU64,
}

/// Implements `contend CACHE TIMES`. Prints the number of acquisitions, of attempts that found the
/// lock busy and of exclusion violations, and the slowest acquisition in milliseconds.
pub fn main(cache: &str, times: u64) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    runtime.map_err(|e| e.to_string())?.block_on(async {
        let stats = Arc::new(LockStats::default());
        let mut contenders = Vec::new();
        for name in ["one", "two", "three"] {
            let connections = connect_to_hosts(Path::new(cache)).await?;
            contenders.push(tokio::spawn(contend(name, connections, Arc::clone(&stats), times)));
        }
        for contender in contenders {
            contender.await.map_err(|e| e.to_string())??;
        }
        let count = |number: &AtomicU64| number.load(SeqCst);
        println!(
            "{} {} {} {}",
            count(&stats.acquired),
            count(&stats.busy),
            count(&stats.violations),
            count(&stats.slowest_ms)
        );
        Ok(())
    })
}

async fn connect_to_hosts(cache: &Path) -> Result<BTreeMap<String, Arc<Connection>>, String> {
    let Ok(KeyFile::Open(identity)) = read_key_file(&cache.join("id_ed25519")) else {
        return Err("the lab's key cannot be read".to_owned());
    };
    let keyring = Arc::new(Keyring { identities: vec![identity], ..Keyring::default() });
    let target = |host: &str| SshTarget {
        name: host.to_owned(),
        address: address(host).to_owned(),
        port: 22,
        user: "root".to_owned(),
        keyring: Arc::clone(&keyring),
        known_hosts: vec![cache.join("known_hosts")],
        accept_new: false,
        connect_timeout: Duration::from_secs(10),
        probe_timeout: Duration::ZERO,
        via: None,
        proxy_command: None,
        key_alias: None,
    };
    let reached = connect(&HOSTS.map(target), &()).await;
    if reached.failed.is_empty() { Ok(reached.ok) } else { Err(format!("{:?}", reached.failed)) }
}

/// Acquires the lock repeatedly. While it holds the lock, the contender creates and removes a
/// marker directory on a host; the marker must not exist already.
async fn contend(
    name: &str,
    connections: BTreeMap<String, Arc<Connection>>,
    stats: Arc<LockStats>,
    times: u64,
) -> Result<(), String> {
    let deadline = Instant::now() + TIMEOUT;
    let host = connections.get("node1").ok_or("no node1")?;
    while stats.acquired.load(SeqCst) < times {
        if Instant::now() > deadline {
            return Err(format!("only {} times in {TIMEOUT:?}", stats.acquired.load(SeqCst)));
        }
        let start = Instant::now();
        let lock = match acquire(&connections, name, &()).await {
            Ok(lock) => lock,
            Err(ApplyError::Locked(_)) => {
                stats.busy.fetch_add(1, SeqCst);
                continue;
            }
            Err(error) => return Err(error.to_string()),
        };
        let took = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
        stats.slowest_ms.fetch_max(took, SeqCst);
        let is_only_holder = stats.holders.fetch_add(1, SeqCst) == 0;
        let mark = "mkdir /run/drill-held && rmdir /run/drill-held";
        let marked = host.run(mark, Duration::from_secs(10), None).await.map_err(|e| e.to_string())?;
        stats.violations.fetch_add(u64::from(!is_only_holder || !marked.success()), SeqCst);
        stats.acquired.fetch_add(1, SeqCst);
        stats.holders.fetch_sub(1, SeqCst);
        drop(lock);
    }
    Ok(())
}
