//! The environment in which a drill runs: the lab, the operator's directory, and the state of the
//! hosts. Brings the hosts into each drill's start state, from a snapshot if possible.

use std::sync::Arc;
use std::time::Duration;

use crate::artifacts;
use crate::cluster::ClusterClient;
use crate::command::{Output, Result};
use crate::lab::{HOSTS, HostOs, Lab, can_run_containers, seconds};
use crate::observed::OutageLimits;
use crate::operator_dir::{OperatorDir, Secrets, read};
use crate::secret_scanner::SecretScanner;

/// The state of the hosts at the start of a drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartState {
    /// Freshly installed hosts.
    Fresh,
    /// Freshly installed hosts that can run containers, if this machine supports that.
    FreshWithContainers,
    /// Freshly installed Debian 12 hosts.
    Bookworm,
    /// The whole inventory has been applied and the cluster is healthy.
    Applied,
    /// Like `Applied`, with synchronous replication: a write is acknowledged only after a standby
    /// has it.
    Synchronous,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum HostState {
    Unknown,
    Fresh,
    Applied,
    /// A drill has changed the hosts, so they must be restored or reset before the next drill.
    Modified,
}

/// The edits that enable synchronous replication. Each pair is a line of the lab's inventory and
/// the line to insert after it. The NAS may become the primary only with asynchronous replication.
const SYNCHRONOUS_SETTINGS: [(&str, &str); 2] =
    [("preset  = \"fast\"", "synchronous = true"), ("etcd_members = 2", "failover_priority = 0")];
/// The timeout of a hacluster command. It allows for a first `apply` on two cores, half of which is
/// spent installing packages on four hosts.
pub const APPLY_TIMEOUT: Duration = Duration::from_mins(7);

/// The environment that consecutive drills share: a lab, an operator's directory and a secret
/// scanner.
#[derive(Debug)]
pub struct Stage {
    pub lab: Lab,
    pub workdir: OperatorDir,
    pub scanner: Arc<SecretScanner>,
    /// The outages that the current drill allows.
    pub outage_limits: OutageLimits,
    /// The named measurements of the current drill, in seconds.
    pub measurements: Vec<(&'static str, f64)>,
    host_state: HostState,
    /// The configuration that was applied last: `Applied` or `Synchronous`.
    applied: StartState,
    /// The start states for which a snapshot exists.
    snapshots: Vec<StartState>,
    /// The contents of `secrets.toml` when the last snapshot was taken.
    snapshot_secrets: String,
    /// The error from a failed attempt to create the cluster. Once it is set, no drill tries again.
    setup_error: Option<String>,
    /// The output of the most recent hacluster command.
    pub last_output: Option<Output>,
}

impl Stage {
    /// Prepares this machine and creates the drill environment for the lab with the number `lane`.
    pub fn new(lane: usize) -> Result<Self> {
        let lab = Lab::new(lane);
        lab.run(seconds(900), &["prepare"])?;
        let workdir = OperatorDir::new(&lab)?;
        let has_snapshot = lane == 0 && workdir.import_kept_lab_secrets()?;
        Ok(Self {
            snapshot_secrets: if has_snapshot { read(&workdir.path("secrets.toml"))? } else { String::new() },
            lab,
            workdir,
            scanner: SecretScanner::start(),
            outage_limits: OutageLimits::default(),
            measurements: Vec::new(),
            host_state: if has_snapshot { HostState::Modified } else { HostState::Unknown },
            applied: StartState::Applied,
            snapshots: if has_snapshot { vec![StartState::Applied] } else { Vec::new() },
            setup_error: None,
            last_output: None,
        })
    }

    /// Returns the error that prevented the creation of the cluster, if any.
    pub fn setup_error(&self) -> Option<&str> {
        self.setup_error.as_deref()
    }

    /// Records that the hosts are no longer in the state that the last `prepare` produced.
    pub fn mark_modified(&mut self) {
        if self.host_state != HostState::Unknown {
            self.host_state = HostState::Modified;
        }
    }

    /// Starts spare hosts. The next drill gets a new lab, so that it does not see them.
    pub fn add_hosts(&mut self, hosts: &[&str]) -> Result {
        self.host_state = HostState::Unknown;
        self.lab.control(&[&["up"], hosts].concat()).map(drop)
    }

    /// Brings the hosts into a drill's start state, and takes a snapshot if the drill may modify
    /// them.
    pub fn prepare(&mut self, state: StartState, modifies_hosts: bool) -> Result {
        self.use_os(match state {
            StartState::Bookworm => HostOs::Bookworm,
            StartState::FreshWithContainers if artifacts::directory().is_some() || can_run_containers() => {
                HostOs::TrixieWithContainers
            }
            _ => HostOs::Trixie,
        });
        if matches!(state, StartState::Fresh | StartState::FreshWithContainers | StartState::Bookworm) {
            return self.reset_hosts();
        }
        if let Some(error) = &self.setup_error {
            return Err(error.clone());
        }
        match self.host_state {
            HostState::Applied => {}
            HostState::Modified if !self.snapshots.is_empty() => self.restore(state)?,
            _ => {
                if self.host_state != HostState::Fresh {
                    self.reset_hosts()?;
                }
                self.apply().inspect_err(|error| self.setup_error = Some(summarize_setup_error(error)))?;
            }
        }
        // A drill that covers cases of the fault matrix normally undoes its changes, but needs a
        // snapshot in case it fails.
        let needs_snapshot = modifies_hosts || state == StartState::Synchronous;
        if needs_snapshot && self.snapshots.is_empty() {
            self.switch_replication(StartState::Applied)?;
            self.take_snapshot()?;
        }
        self.switch_replication(state)?;
        if needs_snapshot && !self.snapshots.contains(&state) {
            self.take_snapshot()?;
        }
        if state == StartState::Synchronous {
            self.cluster()?.wait_for_sync_standby("node1").map(drop)
        } else {
            Ok(())
        }
    }

    fn switch_replication(&mut self, state: StartState) -> Result {
        if self.applied == state {
            return Ok(());
        }
        self.edit_replication_settings(state)?;
        self.apply()?;
        self.applied = state;
        Ok(())
    }

    /// Edits `cluster.toml` to switch from the other replication mode to the one that `state`
    /// requires.
    fn edit_replication_settings(&self, state: StartState) -> Result {
        SYNCHRONOUS_SETTINGS.into_iter().try_for_each(|(without, extra)| {
            let with = format!("{without}\n{extra}");
            let (from, to) =
                if state == StartState::Synchronous { (without, &*with) } else { (&*with, without) };
            self.workdir.edit(from, to)
        })
    }

    /// Selects the operating system of the hosts. A change requires new hosts, so existing
    /// snapshots are no longer usable.
    fn use_os(&mut self, os: HostOs) {
        if self.lab.os != os {
            self.scanner.scan_journals(&self.lab);
            self.lab.os = os;
            self.host_state = HostState::Unknown;
        }
    }

    fn reset_hosts(&mut self) -> Result {
        if ![HostState::Unknown, HostState::Fresh].contains(&self.host_state) {
            self.scanner.scan_journals(&self.lab);
        }
        if self.host_state == HostState::Unknown || !self.snapshots.is_empty() {
            // Remove the leftovers of a demo or a crashed run, and the snapshots, which are layered
            // on one another.
            self.lab.down()?;
            self.lab.up()?;
        } else if self.host_state != HostState::Fresh {
            self.lab.control(&["latency", "off"])?;
            self.lab.control(&["isolate", "off"])?;
            self.lab.control(&[&["reset"][..], &HOSTS].concat())?;
        }
        // A new cluster gets new secrets. An old CA would also work with new hosts, but a ledger
        // without its secrets is an error by design.
        self.workdir = OperatorDir::new(&self.lab)?;
        self.applied = StartState::Applied;
        self.snapshots.clear();
        self.host_state = HostState::Fresh;
        Ok(())
    }

    /// Runs `apply` and waits until the cluster is healthy.
    pub fn apply(&mut self) -> Result<Output> {
        let output = self.expect(0, &["apply", "--auto-approve"])?;
        self.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
        self.host_state = HostState::Applied;
        Ok(output)
    }

    fn take_snapshot(&mut self) -> Result {
        self.scanner.scan_journals(&self.lab);
        self.host_state = HostState::Modified;
        self.lab.control(&["off"])?;
        self.lab.control(&["snapshot", snapshot_name(self.applied)])?;
        self.snapshots.push(self.applied);
        self.snapshot_secrets = read(&self.workdir.path("secrets.toml"))?;
        self.boot()
    }

    /// Restores the snapshot of `state`, or the `Applied` snapshot if `state` has none.
    fn restore(&mut self, state: StartState) -> Result {
        self.scanner.scan_journals(&self.lab);
        let state = if self.snapshots.contains(&state) { state } else { StartState::Applied };
        self.lab.control(&["restore", snapshot_name(state)])?;
        self.workdir.revert(&self.lab, &self.snapshot_secrets)?;
        if state == StartState::Synchronous {
            self.edit_replication_settings(state)?;
        }
        self.applied = state;
        self.boot()
    }

    fn boot(&mut self) -> Result {
        self.lab.control(&["boot"])?;
        self.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
        self.host_state = HostState::Applied;
        Ok(())
    }

    pub fn secrets(&self) -> Result<Secrets> {
        self.workdir.secrets()
    }

    pub fn cluster(&self) -> Result<ClusterClient> {
        let secrets = self.secrets()?;
        let ca = self.workdir.write("ca.crt", &secrets.ca_pem)?;
        Ok(ClusterClient::new(self.lab.clone(), ca, secrets.value("etcd.root")?.to_owned()))
    }
}

/// Returns the name of the snapshot for a start state.
fn snapshot_name(state: StartState) -> &'static str {
    if state == StartState::Synchronous { "synchronous" } else { "applied" }
}

fn summarize_setup_error(error: &str) -> String {
    format!("no cluster: {}", error.lines().next().unwrap_or_default())
}
