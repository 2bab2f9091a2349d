//! Runs individual scripts outside a plan while all hosts are locked.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::announce::announce;
use super::error::ApplyError;
use super::lock::{self, Lock, run_id, who};
use crate::group::GroupId;
use crate::transport::{Connection, Output};

/// A set of hosts that no other run can change until this value is dropped.
#[derive(Debug)]
pub struct LockedHosts {
    links: BTreeMap<String, Arc<Connection>>,
    _lock: Lock,
}

impl LockedHosts {
    /// Locks all hosts. `command` is shown to other runs that find the hosts locked.
    pub async fn lock(links: &BTreeMap<String, Arc<Connection>>, command: &str) -> Result<Self, ApplyError> {
        let lock = lock::acquire(links, &who(command, &run_id()), &()).await?;
        Ok(Self { links: links.clone(), _lock: lock })
    }

    /// Prepares all hosts for a handover from `leader`. Returns a warning for each preparation that
    /// failed.
    pub async fn announce(&self, group: GroupId, leader: &str) -> Vec<String> {
        announce(&self.links, group, leader).await
    }

    /// Runs `script` on `host` and returns its output. An error means that the outcome is unknown.
    pub async fn run(&self, host: &str, script: &str, limit: Duration) -> Result<Output, String> {
        let link = self.links.get(host).ok_or_else(|| format!("{host} is unreachable"))?;
        link.run(script, limit, None).await.map_err(|error| error.to_string())
    }
}
