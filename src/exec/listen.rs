//! Runs a long-lived script on each host and collects its output lines, restarting the script after
//! an outage.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::time::sleep;

use crate::transport::Connection;

/// The connection counts as lost if no line arrives for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_millis(300);
const SCRIPT_TIMEOUT: Duration = Duration::from_hours(1);

/// A line of output from a host, with its arrival time.
#[derive(Debug, Clone, PartialEq)]
pub struct ReceivedLine {
    pub host: String,
    /// The arrival time, in seconds since the listener was created.
    pub at: f64,
    pub line: String,
}

/// A collector of timestamped output lines from several hosts.
#[derive(Debug)]
pub struct Listener {
    started_at: Instant,
    lines: Mutex<Vec<ReceivedLine>>,
}

impl Default for Listener {
    fn default() -> Self {
        Self { started_at: Instant::now(), lines: Mutex::default() }
    }
}

impl Listener {
    /// Returns the seconds since the listener was created.
    pub fn elapsed_seconds(&self) -> f64 {
        self.started_at.elapsed().as_secs_f64()
    }

    /// Returns all lines received so far, oldest first.
    pub fn lines(&self) -> Vec<ReceivedLine> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Runs `script` on every host until the future is dropped. The script must print a line at
    /// least once a second, and must exit when its output is closed.
    pub async fn listen(&self, links: &BTreeMap<String, Arc<Connection>>, script: &str) {
        join_all(links.iter().map(|(host, link)| self.follow(host, link, script))).await;
    }

    async fn follow(&self, host: &str, link: &Arc<Connection>, script: &str) {
        let mut link = Arc::clone(link);
        loop {
            let last_line_at = Mutex::new(Instant::now());
            let mut on_line = |line: &str| {
                *last_line_at.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
                let received =
                    ReceivedLine { host: host.to_owned(), at: self.elapsed_seconds(), line: line.to_owned() };
                self.lines.lock().unwrap_or_else(PoisonError::into_inner).push(received);
            };
            tokio::select! {
                _ = link.run(script, SCRIPT_TIMEOUT, Some(&mut on_line)) => {}
                () = wait_for_idle_timeout(&last_line_at) => {}
            }
            link = loop {
                sleep(RETRY_INTERVAL).await;
                if let Ok(new) = link.reopen().await {
                    break new;
                }
            };
        }
    }
}

async fn wait_for_idle_timeout(last_line_at: &Mutex<Instant>) {
    while last_line_at.lock().unwrap_or_else(PoisonError::into_inner).elapsed() < IDLE_TIMEOUT {
        sleep(RETRY_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::tests::local::LocalConnection;

    #[test]
    fn elapsed_time_starts_near_zero_and_increases() {
        let listener = Listener::default();
        let before = listener.elapsed_seconds();
        std::thread::sleep(Duration::from_millis(2));
        assert!(before < listener.elapsed_seconds() && before < 1.0);
    }

    /// The listener restarts a script that has ended, for example because its host rebooted.
    #[tokio::test]
    async fn script_is_restarted_after_it_ends() {
        let links = [("node1".to_owned(), Arc::new(Connection::Local(LocalConnection::new("node1"))))].into();
        let listener = Listener::default();
        let twice = async {
            while listener.lines().len() < 4 {
                sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::select! {
            () = listener.listen(&links, "echo one; echo two") => {}
            () = twice => {}
        }
        let received: Vec<String> = listener.lines().into_iter().map(|entry| entry.line).collect();
        assert_eq!(received[..4], ["one", "two", "one", "two"]);
    }
}
