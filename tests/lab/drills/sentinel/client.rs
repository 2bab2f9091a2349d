//! A Redis client that discovers the primary through Sentinel.

use std::time::{Duration, Instant};

use crate::command::{Result, ensure};
use crate::lab::{HOSTS, Lab, address, seconds};
use crate::stage::Stage;

/// An application that writes numbered keys to the Redis primary and counts the acknowledged
/// writes.
pub(super) struct SentinelClient {
    lab: Lab,
    ca: String,
    password: String,
    /// The address of the last known primary.
    pub(super) primary_address: String,
    pub(super) written: usize,
}

impl SentinelClient {
    pub(super) fn new(stage: &Stage) -> Result<Self> {
        let secrets = stage.secrets()?;
        let ca = stage.workdir.write("ca.crt", &secrets.ca_pem)?.to_string_lossy().into_owned();
        let password = secrets.value("redis")?.to_owned();
        let mut client =
            Self { lab: stage.lab.clone(), ca, password, primary_address: String::new(), written: 0 };
        client.primary_address = client.discover_primary()?;
        Ok(client)
    }

    /// Passes the password on standard input, because the scanner reports a secret in any environment.
    fn run_command(&self, address: &str, port: &str, args: &[&str]) -> Result<String> {
        let call = ["redis-cli", "--tls", "--cacert", &self.ca, "-h", address, "-p", port];
        let input = format!("auth {}\n{}\n", self.password, args.join(" "));
        let output = self.lab.in_network(seconds(1), &call).stdin(input).run()?.combined();
        Ok(output.strip_prefix("OK\n").unwrap_or(&output).trim().to_owned())
    }

    /// Returns the primary's address according to the first Sentinel that responds.
    pub(super) fn discover_primary(&self) -> Result<String> {
        let call = ["sentinel", "get-master-addr-by-name", "cold"];
        let query = |host: &&str| self.run_command(address(host), "26379", &call).ok();
        let parse_address = |response: String| {
            response.lines().next().filter(|line| line.starts_with("192.")).map(str::to_owned)
        };
        HOSTS
            .iter()
            .find_map(|host| query(host).and_then(parse_address))
            .ok_or("no Sentinel answers".to_owned())
    }

    pub(super) fn write(&mut self) -> Result {
        let number = self.written.to_string();
        let response =
            self.run_command(&self.primary_address, "6379", &["set", &format!("key{number}"), &number]);
        if response.as_deref() != Ok("OK") {
            self.primary_address = self.discover_primary()?;
            return Err(format!("{response:?}"));
        }
        self.written += 1;
        Ok(())
    }

    /// Writes continuously and returns the longest downtime. If writes are failing when `duration`
    /// ends, it continues until they succeed again.
    pub(super) fn write_for(&mut self, duration: Duration) -> Result<Duration> {
        let (started, mut last_write, mut gap) = (Instant::now(), Instant::now(), Duration::ZERO);
        while started.elapsed() < duration || last_write.elapsed() > seconds(1) {
            ensure!(last_write.elapsed() < seconds(60), "no write for a minute: {:?}", self.write());
            if self.write().is_ok() {
                gap = gap.max(last_write.elapsed());
                last_write = Instant::now();
            }
        }
        Ok(gap)
    }

    pub(super) fn ensure_no_writes_lost(&self) -> Result {
        let count = self.run_command(&self.primary_address, "6379", &["dbsize"])?;
        ensure!(count == self.written.to_string(), "{} were acknowledged, {count} are there", self.written);
        Ok(())
    }

    /// Returns the host name of the last known primary.
    pub(super) fn primary_host(&self) -> Result<&'static str> {
        HOSTS
            .into_iter()
            .find(|host| address(host) == self.primary_address)
            .ok_or("the primary is an unknown host".to_owned())
    }
}
