//! Runs individual scripts outside a plan while all hosts are locked.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::announce::announce_handover;
use super::batch::BatchStep;
use super::batch::runner::BatchRunner;
use super::batch::step_result::failure_message;
use super::connections::RunConnections;
use super::error::{ApplyError, HostError};
use super::event::{Event, EventSink};
use super::lock::{self, ClusterLock, describe_holder, new_run_id};
use crate::playbook::group::GroupId;
use crate::playbook::resource::Script;
use crate::secrets::redact::SecretMask;
use crate::transport::{Connection, Output};

/// A set of hosts that no other run can change until this value is dropped.
#[derive(Debug)]
pub struct LockedHosts {
    connections: BTreeMap<String, Arc<Connection>>,
    lock: ClusterLock,
    run: String,
    /// The description of this run that other runs see.
    holder: String,
}

/// A script that runs like a step of a plan: in its own systemd unit, which outlives the SSH session.
#[derive(Debug)]
pub struct DetachedStep {
    /// The name of the step in progress and lock messages.
    pub name: &'static str,
    pub script: Script,
    pub timeout: Duration,
    /// The proxy that the host uses for downloads.
    pub proxy: Option<String>,
    pub known_secrets: SecretMask,
}

impl LockedHosts {
    /// Locks all hosts. `command` is shown to other runs that find the hosts locked.
    pub async fn lock(links: &BTreeMap<String, Arc<Connection>>, command: &str) -> Result<Self, ApplyError> {
        let run = new_run_id();
        let holder = describe_holder(command, &run);
        let lock = lock::acquire(links, &holder, &()).await?;
        Ok(Self { connections: links.clone(), lock, run, holder })
    }

    pub fn connections(&self) -> &BTreeMap<String, Arc<Connection>> {
        &self.connections
    }

    /// Locks `host` again over a new connection, after a reboot or a lost connection has released its lock.
    pub async fn relock(&mut self, host: &str, connection: Arc<Connection>) -> Result<(), ApplyError> {
        self.lock.reacquire(host, Arc::clone(&connection), &self.holder).await?;
        self.connections.insert(host.to_owned(), connection);
        Ok(())
    }

    /// Runs `step` on `host`. If this process exits first, the next run that locks the host waits for the step.
    pub async fn run_detached(
        &self,
        host: &str,
        step: DetachedStep,
        sink: &dyn EventSink,
    ) -> Result<(), String> {
        let runner = BatchRunner {
            host,
            connections: &RunConnections::new(self.connections.clone()),
            run: &self.run,
            fence: self.lock.fences.get(host).copied(),
            known_secrets: step.known_secrets,
            proxy: step.proxy,
            step_timeout: step.timeout,
        };
        let (id, unit) = (format!("{host}/{}", step.name), format!("hacluster-{}", new_run_id()));
        sink.event(Event::BatchStarted { host: host.to_owned(), steps: vec![id.clone()] });
        let results = runner.run(&unit, &[BatchStep::new(id, step.script)], sink).await;
        let result = results.map_err(|error| error.to_string())?.pop().unwrap_or_default();
        if result.status == Some(0) { Ok(()) } else { Err(failure_message(Some(&result), result.status)) }
    }

    /// Prepares all hosts for a handover from `leader`. Returns a warning for each preparation that
    /// failed.
    pub async fn announce_handover(&self, group: GroupId, leader: &str) -> Result<Vec<String>, String> {
        announce_handover(&self.connections, group, leader).await
    }

    /// Runs `script` on `host` and returns its standard output. Any exit status but zero is an error.
    pub async fn run_checked(&self, host: &str, script: &str, limit: Duration) -> Result<String, HostError> {
        let result = self.run(host, script, limit).await.and_then(Output::into_result);
        result.map_err(|cause| HostError { host: host.to_owned(), cause })
    }

    /// Runs `script` on `host` and returns its output. An error means that the outcome is unknown.
    pub async fn run(&self, host: &str, script: &str, limit: Duration) -> Result<Output, String> {
        let link = self.connections.get(host).ok_or_else(|| format!("{host} is unreachable"))?;
        link.run(script, limit, None).await.map_err(|error| error.to_string())
    }
}
