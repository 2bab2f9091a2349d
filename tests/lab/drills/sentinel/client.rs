//! A Redis client that discovers the primary through Sentinel.

use std::time::{Duration, Instant};

use crate::command::{Result, ensure};
use crate::lab::{HOSTS, Lab, address, seconds};
use crate::stage::Stage;

/// An application that writes numbered keys to the Redis primary and counts the acknowledged
/// writes.
pub(super) struct Client {
    lab: Lab,
    ca: String,
    password: String,
    /// The address of the last known primary.
    pub(super) leader: String,
    pub(super) written: usize,
}

impl Client {
    pub(super) fn new(stage: &Stage) -> Result<Self> {
        let secrets = stage.secrets()?;
        let ca = stage.folder.write("ca.crt", &secrets.authority)?.to_string_lossy().into_owned();
        let password = secrets.value("redis")?.to_owned();
        let mut client = Self { lab: stage.lab.clone(), ca, password, leader: String::new(), written: 0 };
        client.leader = client.leads()?;
        Ok(client)
    }

    fn ask(&self, address: &str, port: &str, words: &[&str]) -> Result<String> {
        let tls = ["redis-cli", "--tls", "--cacert", &self.ca, "--no-auth-warning"];
        let call = [&tls[..], &["-h", address, "-p", port], words].concat();
        let call = self.lab.inside(seconds(1), &call).env("REDISCLI_AUTH", &self.password);
        Ok(call.run()?.both().trim().to_owned())
    }

    /// Returns the primary's address according to the first Sentinel that responds.
    pub(super) fn leads(&self) -> Result<String> {
        let call = ["sentinel", "get-master-addr-by-name", "cold"];
        let said = |host: &&str| self.ask(address(host), "26379", &call).ok();
        let known =
            |said: String| said.lines().next().filter(|line| line.starts_with("192.")).map(str::to_owned);
        HOSTS.iter().find_map(|host| said(host).and_then(known)).ok_or("no Sentinel answers".to_owned())
    }

    pub(super) fn write(&mut self) -> Result {
        let number = self.written.to_string();
        let said = self.ask(&self.leader, "6379", &["set", &format!("key{number}"), &number]);
        if said.as_deref() != Ok("OK") {
            self.leader = self.leads()?;
            return Err(format!("{said:?}"));
        }
        self.written += 1;
        Ok(())
    }

    /// Writes continuously and returns the longest downtime. If writes are failing when `duration`
    /// ends, it continues until they succeed again.
    pub(super) fn write_for(&mut self, time: Duration) -> Result<Duration> {
        let (started, mut last, mut gap) = (Instant::now(), Instant::now(), Duration::ZERO);
        while started.elapsed() < time || last.elapsed() > seconds(1) {
            ensure!(last.elapsed() < seconds(60), "no write for a minute: {:?}", self.write());
            if self.write().is_ok() {
                gap = gap.max(last.elapsed());
                last = Instant::now();
            }
        }
        Ok(gap)
    }

    pub(super) fn kept(&self) -> Result {
        let count = self.ask(&self.leader, "6379", &["dbsize"])?;
        ensure!(count == self.written.to_string(), "{} were acknowledged, {count} are there", self.written);
        Ok(())
    }

    /// Returns the host name of the last known primary.
    pub(super) fn host(&self) -> Result<&'static str> {
        HOSTS.into_iter().find(|host| address(host) == self.leader).ok_or("a stranger leads".to_owned())
    }
}
