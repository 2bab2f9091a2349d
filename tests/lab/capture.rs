//! Captures every packet on the lab's bridge and searches the capture for secrets.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, thread};

use tempfile::TempDir;

use crate::command::{Result, RunningCommand, TimedCommand, ensure, wait_for};
use crate::lab::{Lab, seconds};
use crate::secret_patterns::SecretPatterns;

/// The timeout of `tcpdump`, which is longer than any drill that captures packets.
const TIMEOUT: Duration = Duration::from_mins(20);

#[derive(Debug)]
pub struct PacketCapture {
    running: RunningCommand,
    dir: TempDir,
}

/// A packet capture that has been stopped and can be searched.
#[derive(Debug)]
pub struct FinishedCapture {
    pub packets: u64,
    dir: TempDir,
}

fn pcap_path(dir: &TempDir) -> PathBuf {
    dir.path().join("bridge.pcap")
}

impl PacketCapture {
    /// Starts capturing on the bridge, which carries all traffic between hosts, and between hosts
    /// and this machine.
    pub fn start(lab: &Lab) -> Result<Self> {
        let dir =
            tempfile::Builder::new().prefix("hacluster-capture-").tempdir().map_err(|e| e.to_string())?;
        let file = pcap_path(&dir);
        let tcpdump = ["tcpdump", "-n", "-i", "br0", "-s", "0", "-B", "65536", "-U", "-Z", "root", "-w"];
        let running =
            lab.in_network(TIMEOUT, &[&tcpdump[..], &[&file.to_string_lossy()]].concat()).start()?;
        let capture = Self { running, dir };
        // Wait for the 24-byte capture file header, which `tcpdump` writes as soon as it is listening.
        let check_started = || match fs::metadata(&file) {
            Ok(data) if data.len() >= 24 => Ok(()),
            _ => Err("nothing yet".to_owned()),
        };
        wait_for("the capture begins", seconds(10), Duration::from_millis(100), check_started)?;
        Ok(capture)
    }

    /// Stops the capture. Fails if the kernel dropped a packet, because that packet could have
    /// contained a secret.
    pub fn stop(self) -> Result<FinishedCapture> {
        // Wait for the last packets, because the kernel passes packets to `tcpdump` only once per second.
        thread::sleep(seconds(3));
        let output = self.running.terminate()?;
        let count = |suffix: &str| {
            let line = output.stderr.lines().find(|line| line.ends_with(suffix))?;
            line.split(' ').next()?.parse::<u64>().ok()
        };
        let (Some(packets), Some(dropped)) = (count(" captured"), count(" dropped by kernel")) else {
            return Err(format!("tcpdump printed no packet count: {}", output.describe()));
        };
        ensure!(dropped == 0, "{dropped} of {packets} packets were not seen");
        Ok(FinishedCapture { packets, dir: self.dir })
    }
}

impl FinishedCapture {
    /// Returns the names of the secrets that were sent unencrypted.
    pub fn find_secrets(&self, patterns: &SecretPatterns) -> Result<BTreeSet<String>> {
        let file = pcap_path(&self.dir);
        let call = TimedCommand::new(seconds(300), ["grep", "-aoFf", "-", &file.to_string_lossy()]);
        let found = call.stdin(patterns.lines()).run()?;
        ensure!(found.status < 2, "{}", found.describe());
        Ok(patterns.find_in(&found.stdout).into_iter().map(str::to_owned).collect())
    }
}
