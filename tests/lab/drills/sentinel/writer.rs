//! A background Redis writer that measures downtime and lost writes while a drill injects faults.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle, sleep};
use std::time::Duration;

use super::client::SentinelClient;
use super::{MAX_LOSS_WINDOW, redis_script};
use crate::command::{Result, ensure, wait_for};
use crate::inserter::unix_time;
use crate::lab::seconds;
use crate::stage::Stage;

const WRITE_INTERVAL: Duration = Duration::from_millis(100);
/// The minimum time between two faults, in seconds. Lost writes that are closer together belong to
/// the same fault.
const MIN_FAULT_SPACING_SECS: f64 = 10.0;

/// A Redis client that writes continuously in its own thread.
pub(in crate::drills) struct BackgroundRedisWriter {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<Vec<f64>>>,
}

/// Stops the thread even if the drill fails.
impl Drop for BackgroundRedisWriter {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

impl BackgroundRedisWriter {
    pub(in crate::drills) fn start(stage: &Stage) -> Result<Self> {
        let mut client = SentinelClient::new(stage)?;
        let stop = Arc::new(AtomicBool::new(false));
        let should_stop = Arc::clone(&stop);
        let thread = thread::spawn(move || {
            let mut ack_times = Vec::new();
            while !should_stop.load(Ordering::Relaxed) {
                if client.write().is_ok() {
                    ack_times.push(unix_time());
                }
                sleep(WRITE_INTERVAL);
            }
            ack_times
        });
        Ok(Self { stop, thread: Some(thread) })
    }

    /// Waits until the primary reports both replicas as online.
    pub(in crate::drills) fn wait_for_replicas(stage: &Stage) -> Result {
        wait_for("two followers of Redis", seconds(60), seconds(1), || {
            let leader = SentinelClient::new(stage)?.primary_host()?;
            let info = stage.lab.sh(leader, &redis_script("redis info replication"))?;
            ensure!(info.matches("state=online").count() == 2, "{info}");
            Ok(())
        })
    }

    /// Stops writing and returns the number of acknowledged writes, the number of lost writes and
    /// the longest downtime in seconds.
    ///
    /// Fails if the writes lost in any one fault span more than `MAX_LOSS_WINDOW`.
    pub(in crate::drills) fn finish(mut self, stage: &Stage) -> Result<(usize, usize, f64)> {
        self.stop.store(true, Ordering::Relaxed);
        let thread = self.thread.take().ok_or("it has ended already")?;
        let ack_times = thread.join().map_err(|_| "the writer panicked")?;
        let keys =
            stage.lab.sh(SentinelClient::new(stage)?.primary_host()?, &redis_script("redis keys 'key*'"))?;
        let keys: BTreeSet<&str> = keys.lines().collect();
        let is_lost = |(number, _): &(usize, &f64)| !keys.contains(&*format!("key{number}"));
        let lost: Vec<f64> = ack_times.iter().enumerate().filter(is_lost).map(|(_, at)| *at).collect();
        for fault in lost.chunk_by(|previous, next| next - previous < MIN_FAULT_SPACING_SECS) {
            let span = fault[fault.len() - 1] - fault[0];
            ensure!(
                span <= MAX_LOSS_WINDOW.as_secs_f64(),
                "one fault lost {} writes, of {span:.1} s",
                fault.len()
            );
        }
        let gap = ack_times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max);
        Ok((ack_times.len(), lost.len(), gap))
    }
}
