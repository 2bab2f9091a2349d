//! Tests mutual exclusion of the host lock. Three contenders race for the lock from one process
//! inside the lab's network, each over its own persistent SSH connections.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use hacluster::exec::lock::acquire;
use hacluster::exec::{ApplyError, connect};
use hacluster::transport::identity::{KeyFile, read};
use hacluster::transport::{Connection, Keyring, Target};

use crate::lab::{HOSTS, address};

/// The timeout of the whole test.
const LIMIT: Duration = Duration::from_mins(6);

/// Counters that all contenders share.
#[derive(Debug, Default)]
struct Seen {
    inside: AtomicU64,
    taken: AtomicU64,
    busy: AtomicU64,
    double: AtomicU64,
    /// The duration of the slowest successful acquisition, in milliseconds.
    slowest: AtomicU64,
}

/// Implements `contend CACHE TIMES`. Prints the number of acquisitions, of attempts that found the
/// lock busy and of exclusion violations, and the slowest acquisition in milliseconds.
pub fn main(cache: &str, times: u64) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    runtime.map_err(|e| e.to_string())?.block_on(async {
        let seen = Arc::new(Seen::default());
        let mut all = Vec::new();
        for name in ["one", "two", "three"] {
            let links = links(Path::new(cache)).await?;
            all.push(tokio::spawn(contend(name, links, Arc::clone(&seen), times)));
        }
        for contender in all {
            contender.await.map_err(|e| e.to_string())??;
        }
        let count = |number: &AtomicU64| number.load(SeqCst);
        println!(
            "{} {} {} {}",
            count(&seen.taken),
            count(&seen.busy),
            count(&seen.double),
            count(&seen.slowest)
        );
        Ok(())
    })
}

async fn links(cache: &Path) -> Result<BTreeMap<String, Arc<Connection>>, String> {
    let Ok(KeyFile::Open(identity)) = read(&cache.join("id_ed25519")) else {
        return Err("the lab's key cannot be read".to_owned());
    };
    let keyring = Arc::new(Keyring { identities: vec![identity], ..Keyring::default() });
    let target = |host: &str| Target {
        name: host.to_owned(),
        address: address(host).to_owned(),
        port: 22,
        user: "root".to_owned(),
        keyring: Arc::clone(&keyring),
        known_hosts: vec![cache.join("known_hosts")],
        accept_new: false,
        connect_timeout: Duration::from_secs(10),
        via: None,
    };
    let reached = connect(&HOSTS.map(target), &()).await;
    if reached.failed.is_empty() { Ok(reached.ok) } else { Err(format!("{:?}", reached.failed)) }
}

/// Acquires the lock repeatedly. While it holds the lock, the contender creates and removes a
/// marker directory on a host; the marker must not exist already.
async fn contend(
    name: &str,
    links: BTreeMap<String, Arc<Connection>>,
    seen: Arc<Seen>,
    times: u64,
) -> Result<(), String> {
    let end = Instant::now() + LIMIT;
    let host = links.get("node1").ok_or("no node1")?;
    while seen.taken.load(SeqCst) < times {
        if Instant::now() > end {
            return Err(format!("only {} times in {LIMIT:?}", seen.taken.load(SeqCst)));
        }
        let start = Instant::now();
        let lock = match acquire(&links, name, &()).await {
            Ok(lock) => lock,
            Err(ApplyError::Locked(_)) => {
                seen.busy.fetch_add(1, SeqCst);
                continue;
            }
            Err(error) => return Err(error.to_string()),
        };
        let took = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
        seen.slowest.fetch_max(took, SeqCst);
        let alone = seen.inside.fetch_add(1, SeqCst) == 0;
        let mark = "mkdir /run/drill-held && rmdir /run/drill-held";
        let marked = host.run(mark, Duration::from_secs(10), None).await.map_err(|e| e.to_string())?;
        seen.double.fetch_add(u64::from(!alone || !marked.success()), SeqCst);
        seen.taken.fetch_add(1, SeqCst);
        seen.inside.fetch_sub(1, SeqCst);
        drop(lock);
    }
    Ok(())
}
