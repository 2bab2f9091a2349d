//! The environment in which a drill runs: the lab, the operator's directory, and the state of the
//! hosts. Brings the hosts into each drill's start state, from a snapshot if possible.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::cluster::ClusterClient;
use crate::command::{Output, Result, RunningCommand, ensure};
use crate::fixture::{Fixture, StartState};
use crate::lab::{HOSTS, HostOs, Lab, seconds};
use crate::observed::OutageLimits;
use crate::operator_dir::{OperatorDir, Secrets, read};
use crate::saved_fixtures::SavedFixture;
use crate::secret_scanner::SecretScanner;

/// The time after which a hacluster command counts as hung. It allows for the longest first `apply`, that of
/// `three-nodes.toml` with Kubernetes and monitoring, which takes over ten minutes on two slow cores.
pub const APPLY_TIMEOUT: Duration = Duration::from_mins(15);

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
    pub measurements: BTreeMap<String, Vec<f64>>,
    /// The fixture's servers outside the hosts. They stop when the hosts are replaced.
    pub servers: Vec<RunningCommand>,
    /// The state of the hosts, or `None` if a drill has changed them.
    state: Option<StartState>,
    /// Whether this run has started the lab. Until then, it may hold the leftovers of a demo or a crashed run.
    is_up: bool,
    /// The fixtures of which the running lab has a snapshot.
    snapshots: BTreeMap<StartState, SavedFixture>,
    /// Whether a fixture that another hacluster binary has built is updated with `apply`, instead of built again.
    can_update_fixtures: bool,
    /// The errors of the fixtures that could not be built. No drill tries to build them again.
    broken_fixtures: BTreeMap<StartState, String>,
    /// The output of the most recent hacluster command.
    pub last_output: Option<Output>,
}

impl Stage {
    /// Prepares this machine and creates the drill environment for the lab with this number.
    pub fn new(number: usize, can_update_fixtures: bool) -> Result<Self> {
        let lab = Lab::new(number);
        lab.run(seconds(900), &["prepare"])?;
        Ok(Self {
            workdir: OperatorDir::new(&lab)?,
            lab,
            scanner: SecretScanner::start(),
            outage_limits: OutageLimits::default(),
            measurements: BTreeMap::new(),
            servers: Vec::new(),
            state: None,
            is_up: false,
            snapshots: BTreeMap::new(),
            can_update_fixtures,
            broken_fixtures: BTreeMap::new(),
            last_output: None,
        })
    }

    /// Returns the state of the hosts, unless a drill has changed them.
    pub fn state(&self) -> Option<StartState> {
        self.state
    }

    pub fn is_broken(&self, fixture: StartState) -> bool {
        self.broken_fixtures.contains_key(&fixture)
    }

    /// Records that the hosts are no longer in the state that the last `prepare` produced.
    pub fn mark_modified(&mut self) {
        self.state = None;
    }

    /// Records that a drill has applied the lab's inventory, so that the next drills can use the cluster.
    pub fn mark_applied(&mut self) {
        self.state = Some(StartState::Applied);
    }

    /// Starts spare hosts. The next drill does not see them.
    pub fn add_hosts(&mut self, hosts: &[&str]) -> Result {
        self.mark_modified();
        self.lab.control(&[&["up"], hosts].concat()).map(drop)
    }

    /// Brings the hosts into a drill's start state.
    pub fn prepare(&mut self, state: StartState) -> Result {
        self.last_output = None;
        let Some(fixture) = state.fixture() else { return self.renew_hosts(state) };
        if let Some(error) = self.broken_fixtures.get(&state) {
            return Err(error.clone());
        }
        if self.state != Some(state) && state.has_phases() {
            self.build(state, &fixture)?;
        } else if self.state != Some(state) {
            self.leave_hosts(state.host_os())?;
            if self.load_snapshot(state)? {
                self.restore(state, &fixture).inspect_err(|_| SavedFixture::forget(&self.lab, &fixture))?;
            } else {
                self.build(state, &fixture)?;
                self.take_snapshot(state, &fixture)?;
            }
        }
        self.state = Some(state);
        if state == StartState::Synchronous {
            self.cluster()?.wait_for_sync_standby("node1")?;
        }
        Ok(())
    }

    fn build(&mut self, state: StartState, fixture: &Fixture) -> Result {
        self.prepare(fixture.parent)?;
        self.mark_modified();
        // A snapshot would hide a leak from the drills that restore it.
        let built = (fixture.build)(self).and_then(|()| self.ensure_no_leaks());
        built.inspect_err(|error| {
            let summary = format!("no fixture {}: {}", fixture.name, crate::failure::summarize(error));
            self.broken_fixtures.insert(state, summary);
        })
    }

    /// Selects the system of the next hosts. Removes the lab if it cannot be used for them.
    fn leave_hosts(&mut self, next: HostOs) -> Result {
        self.servers.clear();
        // Hosts that run containers need another kind of store.
        if !self.is_up || [self.lab.os, next].contains(&HostOs::TrixieWithContainers) {
            self.shut_down()?;
        }
        (self.state, self.is_up, self.lab.os) = (None, true, next);
        Ok(())
    }

    fn renew_hosts(&mut self, state: StartState) -> Result {
        self.leave_hosts(state.host_os())?;
        self.lab.control(&["clear"])?;
        self.lab.up()?;
        // A new cluster gets new secrets. An old CA would also work with new hosts, but a ledger
        // without its secrets is an error by design.
        self.workdir = OperatorDir::new(&self.lab)?;
        Ok(())
    }

    /// Removes the lab with its snapshots.
    pub fn shut_down(&mut self) -> Result {
        (self.state, self.is_up) = (None, false);
        self.servers.clear();
        self.snapshots.clear();
        self.lab.down().map(drop)
    }

    /// Runs `apply` and waits until the cluster is healthy.
    pub fn apply(&mut self) -> Result<Output> {
        let output = self.expect(0, &["apply", "--auto-approve"])?;
        self.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
        Ok(output)
    }

    fn take_snapshot(&mut self, state: StartState, fixture: &Fixture) -> Result {
        self.lab.control(&["off"])?;
        self.lab.control(&["snapshot", fixture.name])?;
        let [inventory, secrets] =
            ["cluster.toml", "secrets.toml"].map(|name| read(&self.workdir.path(name)));
        let saved = SavedFixture::new(&self.lab, inventory?, secrets?, self.snapshots.get(&fixture.parent))?;
        saved.save(&self.lab, fixture)?;
        self.snapshots.insert(state, saved);
        self.boot()
    }

    /// Loads the saved snapshots of a fixture and its parent into the lab. Returns false if there are none.
    fn load_snapshot(&mut self, state: StartState) -> Result<bool> {
        let Some(fixture) = state.fixture().filter(|_| !self.snapshots.contains_key(&state)) else {
            return Ok(true);
        };
        let saved = SavedFixture::find(&self.lab, &fixture);
        let saved = saved.filter(|saved| self.can_update_fixtures || saved.is_built_by_tested_binary());
        let Some(saved) = saved else { return Ok(false) };
        if !self.load_snapshot(fixture.parent)? {
            return Ok(false);
        }
        self.lab.control(&["load", fixture.name])?;
        self.snapshots.insert(state, saved);
        Ok(true)
    }

    fn restore(&mut self, state: StartState, fixture: &Fixture) -> Result {
        let saved = self.snapshots[&state].clone();
        self.lab.control(&["restore", fixture.name])?;
        self.workdir = OperatorDir::new(&self.lab)?;
        self.workdir.write("cluster.toml", &saved.inventory)?;
        self.workdir.write("secrets.toml", &saved.secrets)?;
        self.boot()?;
        if saved.is_built_by_tested_binary() { Ok(()) } else { self.apply().map(drop) }
    }

    /// Fails if a secret has leaked since the current drill's set-up began.
    pub fn ensure_no_leaks(&self) -> Result {
        let leaks = self.scanner.find_new_leaks(&self.lab, &self.workdir)?;
        ensure!(leaks.is_empty(), "a secret has leaked: {}", leaks.join("\n"));
        Ok(())
    }

    fn boot(&self) -> Result {
        self.lab.control(&["boot"])?;
        self.cluster()?.wait_healthy(&HOSTS, seconds(90)).map(drop)
    }

    /// Records a measurement in seconds under the name that `tests/promises.toml` uses for it. All samples of one
    /// name must measure the same fault.
    pub fn record_measurement(&mut self, name: &str, seconds: f64) {
        self.measurements.entry(name.to_owned()).or_default().push((seconds * 100.0).round() / 100.0);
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
