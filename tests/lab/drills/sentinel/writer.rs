//! A background Redis writer that measures downtime and lost writes while a drill injects faults.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle, sleep};
use std::time::Duration;

use super::client::Client;
use super::{MOST_LOST, redis};
use crate::command::{Result, ensure, wait_for};
use crate::inserter::clock;
use crate::lab::seconds;
use crate::stage::Stage;

const EVERY: Duration = Duration::from_millis(100);
/// The minimum time between two faults, in seconds. Lost writes that are closer together belong to
/// the same fault.
const APART: f64 = 10.0;

/// A Redis client that writes continuously in its own thread.
pub(in crate::drills) struct Writer {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<Vec<f64>>>,
}

/// Stops the thread even if the drill fails.
impl Drop for Writer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

impl Writer {
    pub(in crate::drills) fn start(stage: &Stage) -> Result<Self> {
        let mut client = Client::new(stage)?;
        let stop = Arc::new(AtomicBool::new(false));
        let ends = Arc::clone(&stop);
        let thread = thread::spawn(move || {
            let mut answered = Vec::new();
            while !ends.load(Ordering::Relaxed) {
                if client.write().is_ok() {
                    answered.push(clock());
                }
                sleep(EVERY);
            }
            answered
        });
        Ok(Self { stop, thread: Some(thread) })
    }

    /// Waits until the primary reports both replicas as online.
    pub(in crate::drills) fn followed(stage: &Stage) -> Result {
        wait_for("two followers of Redis", seconds(60), seconds(1), || {
            let leader = Client::new(stage)?.host()?;
            let said = stage.lab.sh(leader, &redis("redis info replication"))?;
            ensure!(said.matches("state=online").count() == 2, "{said}");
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
        let answered = thread.join().map_err(|_| "the writer panicked")?;
        let kept = stage.lab.sh(Client::new(stage)?.host()?, &redis("redis keys 'key*'"))?;
        let kept: BTreeSet<&str> = kept.lines().collect();
        let is_lost = |(number, _): &(usize, &f64)| !kept.contains(&*format!("key{number}"));
        let lost: Vec<f64> = answered.iter().enumerate().filter(is_lost).map(|(_, at)| *at).collect();
        for fault in lost.chunk_by(|one, next| next - one < APART) {
            let span = fault[fault.len() - 1] - fault[0];
            ensure!(span <= MOST_LOST.as_secs_f64(), "one fault lost {} writes, of {span:.1} s", fault.len());
        }
        let gap = answered.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max);
        Ok((answered.len(), lost.len(), gap))
    }
}
