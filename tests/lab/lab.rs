//! Wraps the `tests/lab/lab` script, which controls the power, disks and network of the lab's hosts
//! and runs commands on them.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, thread};

use crate::command::{Output, Result, RunningCommand, TimedCommand};

pub const HOSTS: [&str; 4] = ["node1", "node2", "node3", "nas"];
pub const NODES: [&str; 3] = ["node1", "node2", "node3"];
pub const VIP: &str = "192.168.15.200";

/// Returns the IP address of a lab host. An unknown name gets the address of the NAS.
pub fn address(host: &str) -> &'static str {
    match host {
        "node1" => "192.168.15.101",
        "node2" => "192.168.15.102",
        "node3" => "192.168.15.103",
        "witness" => "192.168.15.51",
        "node4" => "192.168.15.104",
        _ => "192.168.15.50",
    }
}

pub fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// The operating system variant that lab hosts run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostOs {
    /// A minimal Debian 13 (trixie).
    BareTrixie,
    /// Debian 13 with the packages of the database stack.
    Trixie,
    /// Like `Trixie`, with support for running containers.
    TrixieWithContainers,
    Bookworm,
    /// Debian testing.
    Forky,
}

/// A handle to one lab: the control script, its directories and its network namespace.
#[derive(Debug, Clone)]
pub struct Lab {
    script: PathBuf,
    pub cache: PathBuf,
    /// The directory of the host images, which all parallel labs share.
    images: PathBuf,
    /// The name of the lab's network namespace.
    namespace: String,
    /// The operating system of hosts that are created from now on.
    pub os: HostOs,
}

impl Lab {
    /// Returns the lab with this number. Lab 0 is the machine's default lab, and every other
    /// lab has its own network namespace and disks.
    pub fn new(number: usize) -> Self {
        let home = env::var_os("HOME").map_or_else(|| PathBuf::from("/root"), PathBuf::from);
        let base_cache = env::var_os("HACLUSTER_LAB_CACHE")
            .map_or_else(|| home.join(".cache/hacluster-lab"), PathBuf::from);
        let images = env::var_os("HACLUSTER_LAB_IMAGES").map_or_else(|| base_cache.clone(), PathBuf::from);
        let base_namespace = env::var("HACLUSTER_LAB_NAMESPACE").unwrap_or_else(|_| "hac-lab".to_owned());
        let (cache, namespace) = match number {
            0 => (base_cache, base_namespace),
            _ => (base_cache.join(format!("lab-{number}")), format!("{base_namespace}-{number}")),
        };
        Self { script: repository_root().join("tests/lab/lab"), cache, images, namespace, os: HostOs::Trixie }
    }

    /// Adds the environment variables that select this lab to a command.
    pub fn with_lab_env(&self, call: TimedCommand) -> TimedCommand {
        let (os, containers) = match self.os {
            HostOs::BareTrixie | HostOs::Trixie => ("trixie", "0"),
            HostOs::TrixieWithContainers => ("trixie", "1"),
            HostOs::Bookworm => ("bookworm", "0"),
            HostOs::Forky => ("forky", "0"),
        };
        // A disk in memory would count against the memory limit of a host that runs containers.
        let call = if containers == "1" { call.env("HACLUSTER_LAB_STORE", "volume") } else { call };
        call.env("HACLUSTER_LAB_CACHE", &self.cache)
            .env("HACLUSTER_LAB_IMAGES", &self.images)
            .env("HACLUSTER_LAB_NAMESPACE", &self.namespace)
            .env("HACLUSTER_LAB_OS", os)
            .env("HACLUSTER_LAB_INSTALLED", if self.os == HostOs::BareTrixie { "0" } else { "1" })
            .env("HACLUSTER_LAB_CONTAINERS", containers)
    }

    /// Builds a command of the `lab` script without starting it.
    pub fn command(&self, limit: Duration, args: &[&str]) -> TimedCommand {
        let script = self.script.to_string_lossy();
        self.with_lab_env(TimedCommand::new(limit, [&[script.as_ref()], args].concat()))
    }

    /// Runs a command of the `lab` script and fails if its exit status is not 0.
    pub fn run(&self, limit: Duration, args: &[&str]) -> Result<Output> {
        self.command(limit, args).run()?.ok()
    }

    /// Runs a short `lab` command, such as a power or snapshot operation, with a three-minute
    /// timeout.
    pub fn control(&self, args: &[&str]) -> Result<Output> {
        self.run(seconds(180), args)
    }

    /// Starts all hosts. The long timeout allows for building the image on a machine that has none.
    pub fn up(&self) -> Result<Output> {
        self.run(seconds(900), &[&["up"][..], &HOSTS].concat())
    }

    pub fn down(&self) -> Result<Output> {
        self.control(&["down"])
    }

    /// Returns the output of `lab status`, or `None` if the lab is down.
    pub fn status(&self) -> Result<Option<String>> {
        let stdout = self.control(&["status"])?.stdout;
        Ok((!stdout.contains("lab is down")).then_some(stdout))
    }

    /// Builds a command that runs on this machine, inside the lab's network namespace.
    pub fn in_network(&self, limit: Duration, args: &[&str]) -> TimedCommand {
        self.command(limit, &[&["run"], args].concat())
    }

    /// Runs a shell script on a host over SSH and returns its output for any exit status.
    pub fn try_sh(&self, host: &str, limit: Duration, text: &str) -> Result<Output> {
        self.command(limit, &["sh", host, "sh", "-s"]).stdin(text).run()
    }

    /// Runs a shell script on a host without using the host's network, and returns its stdout.
    /// Fails if the exit status is not 0.
    pub fn enter(&self, host: &str, text: &str) -> Result<String> {
        let call = self.command(seconds(30), &["enter", host, "sh", "-s"]).stdin(text);
        Ok(call.run()?.ok()?.stdout)
    }

    /// Like `try_sh`, for a query that is polled. It enters a container directly, because an SSH login costs more
    /// CPU time than most queries.
    pub fn query(&self, host: &str, text: &str) -> Result<Output> {
        self.command(seconds(20), &["enter", host, "sh", "-s"]).stdin(text).run()
    }

    /// Starts a shell script on a host in the background, with a two-minute timeout.
    pub fn start(&self, host: &str, text: &str) -> Result<RunningCommand> {
        self.command(seconds(120), &["sh", host, "sh", "-s"]).stdin(text).start()
    }

    /// Runs a shell script on a host over SSH and returns its stdout. Fails if the exit status is
    /// not 0.
    pub fn sh(&self, host: &str, text: &str) -> Result<String> {
        Ok(self.try_sh(host, seconds(60), text)?.ok()?.stdout)
    }

    /// Runs a shell script on all `hosts` in parallel and returns each stdout, in the order of
    /// `hosts`.
    pub fn on_all(&self, hosts: &[&str], text: &str) -> Result<Vec<String>> {
        thread::scope(|scope| {
            let jobs: Vec<_> = hosts.iter().map(|host| scope.spawn(|| self.sh(host, text))).collect();
            let join = |job: thread::ScopedJoinHandle<'_, Result<String>>| {
                job.join().unwrap_or_else(|_| Err("a thread ended badly".to_owned()))
            };
            jobs.into_iter().map(join).collect()
        })
    }

    /// Returns the recent service logs, Kubernetes warnings and failed units of every host,
    /// for the report of a failed drill.
    pub fn recent_logs(&self) -> String {
        let script =
            "journalctl --no-pager -q -o cat -n 2 -u 'etcd-patroni@*' -g '\"level\":\"(panic|fatal)\"'
            journalctl --no-pager -q -o short-precise -n 15 -u 'etcd-patroni@*'
            journalctl --no-pager -q -o short-precise -n 15 -u patroni
            journalctl --no-pager -q -o short-precise -n 8 -u keepalived
            journalctl --no-pager -q -o short-precise -n 15 -u k3s
            tail -qn 8 /var/log/pods/metallb-system_speaker-*/speaker/*.log 2>/dev/null
            timeout 8 kubectl events -A --types=Warning | tail -n 12
            for unit in $(systemctl --failed --no-legend --plain | cut -d' ' -f1); do
                echo failed unit: $unit; journalctl --no-pager -q -o short-precise -n 8 -u $unit
            done";
        let script = format!("{{ {script}; }} 2>/dev/null | cut -c-240");
        let tail = |host: &str| match self.try_sh(host, seconds(20), &script) {
            Ok(output) => format!("=== {host}\n{}", output.combined()),
            Err(error) => format!("=== {host}: {error}\n"),
        };
        HOSTS.iter().map(|host| tail(host)).collect()
    }
}

/// Returns a path of the running suite, which stays valid if a build replaces the file.
pub fn suite_binary() -> PathBuf {
    format!("/proc/{}/exe", std::process::id()).into()
}

/// Returns the root directory of the repository.
pub fn repository_root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
