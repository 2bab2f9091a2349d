//! Runs individual scripts outside a plan while all hosts are locked.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::announce::announce_handover;
use super::error::ApplyError;
use super::lock::{self, ClusterLock, describe_holder, new_run_id};
use crate::group::GroupId;
use crate::transport::{Connection, Output};

/// A set of hosts that no other run can change until this value is dropped.
#[derive(Debug)]
pub struct LockedHosts {
    connections: BTreeMap<String, Arc<Connection>>,
    _lock: ClusterLock,
}

impl LockedHosts {
    /// Locks all hosts. `command` is shown to other runs that find the hosts locked.
    pub async fn lock(links: &BTreeMap<String, Arc<Connection>>, command: &str) -> Result<Self, ApplyError> {
        let lock = lock::acquire(links, &describe_holder(command, &new_run_id()), &()).await?;
        Ok(Self { connections: links.clone(), _lock: lock })
    }

    /// Prepares all hosts for a handover from `leader`. Returns a warning for each preparation that
    /// failed.
    pub async fn announce_handover(&self, group: GroupId, leader: &str) -> Vec<String> {
        announce_handover(&self.connections, group, leader).await
    }

    /// Runs `script` on `host` and returns its output. An error means that the outcome is unknown.
    pub async fn run(&self, host: &str, script: &str, limit: Duration) -> Result<Output, String> {
        let link = self.connections.get(host).ok_or_else(|| format!("{host} is unreachable"))?;
        link.run(script, limit, None).await.map_err(|error| error.to_string())
    }
}
