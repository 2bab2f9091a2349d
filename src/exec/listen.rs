//! Runs a long-lived script on each host and collects its output lines, restarting the script after
//! an outage.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::time::sleep;

use crate::transport::Connection;

/// The connection counts as lost if no line arrives for this long.
const SILENCE: Duration = Duration::from_secs(3);
const RETRY: Duration = Duration::from_millis(300);
const LIMIT: Duration = Duration::from_hours(1);

/// A line of output from a host, with its arrival time.
#[derive(Debug, Clone, PartialEq)]
pub struct Said {
    pub host: String,
    /// The arrival time, in seconds since the listener was created.
    pub at: f64,
    pub line: String,
}

/// A collector of timestamped output lines from several hosts.
#[derive(Debug)]
pub struct Listener {
    begun: Instant,
    said: Mutex<Vec<Said>>,
}

impl Default for Listener {
    fn default() -> Self {
        Self { begun: Instant::now(), said: Mutex::default() }
    }
}

impl Listener {
    /// Returns the seconds since the listener was created.
    pub fn now(&self) -> f64 {
        self.begun.elapsed().as_secs_f64()
    }

    /// Returns all lines received so far, oldest first.
    pub fn said(&self) -> Vec<Said> {
        self.said.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Runs `script` on every host until the future is dropped. The script must print a line at
    /// least once a second, and must exit when its output is closed.
    pub async fn listen(&self, links: &BTreeMap<String, Arc<Connection>>, script: &str) {
        join_all(links.iter().map(|(host, link)| self.follow(host, link, script))).await;
    }

    async fn follow(&self, host: &str, link: &Arc<Connection>, script: &str) {
        let mut link = Arc::clone(link);
        loop {
            let heard = Mutex::new(Instant::now());
            let mut hear = |line: &str| {
                *heard.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
                let said = Said { host: host.to_owned(), at: self.now(), line: line.to_owned() };
                self.said.lock().unwrap_or_else(PoisonError::into_inner).push(said);
            };
            tokio::select! {
                _ = link.run(script, LIMIT, Some(&mut hear)) => {}
                () = silence(&heard) => {}
            }
            link = loop {
                sleep(RETRY).await;
                if let Ok(new) = link.reopen().await {
                    break new;
                }
            };
        }
    }
}

async fn silence(heard: &Mutex<Instant>) {
    while heard.lock().unwrap_or_else(PoisonError::into_inner).elapsed() < SILENCE {
        sleep(RETRY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::local::Local;

    #[test]
    fn its_seconds_go_on() {
        let listener = Listener::default();
        let before = listener.now();
        std::thread::sleep(Duration::from_millis(2));
        assert!(before < listener.now() && before < 1.0);
    }

    /// A script ends when its host reboots, for example.
    #[tokio::test]
    async fn a_host_that_comes_back_is_heard_again() {
        let links = [("node1".to_owned(), Arc::new(Connection::Local(Local::new("node1"))))].into();
        let listener = Listener::default();
        let twice = async {
            while listener.said().len() < 4 {
                sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::select! {
            () = listener.listen(&links, "echo one; echo two") => {}
            () = twice => {}
        }
        let told: Vec<String> = listener.said().into_iter().map(|said| said.line).collect();
        assert_eq!(told[..4], ["one", "two", "one", "two"]);
    }
}
