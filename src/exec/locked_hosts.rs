//! Owns work that is no plan's: one script on one host, under the lock of all hosts. Must
//! not know what it does.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::announce::announce;
use super::error::ApplyError;
use super::lock::{self, Lock, run_id, who};
use crate::group::GroupId;
use crate::transport::{Connection, Output};

/// Hosts that no other run works on meanwhile.
#[derive(Debug)]
pub struct LockedHosts {
    links: BTreeMap<String, Arc<Connection>>,
    _lock: Lock,
}

impl LockedHosts {
    /// `command` is shown to whoever finds them locked.
    pub async fn lock(links: &BTreeMap<String, Arc<Connection>>, command: &str) -> Result<Self, ApplyError> {
        let lock = lock::acquire(links, &who(command, &run_id()), &()).await?;
        Ok(Self { links: links.clone(), _lock: lock })
    }

    /// Tells all that `leader` is about to hand over. Returns a sentence for each host that
    /// did not get ready.
    pub async fn announce(&self, group: GroupId, leader: &str) -> Vec<String> {
        announce(&self.links, group, leader).await
    }

    /// How `script` ended; an error where that is not known.
    pub async fn run(&self, host: &str, script: &str, limit: Duration) -> Result<Output, String> {
        let link = self.links.get(host).ok_or_else(|| format!("{host} does not answer"))?;
        link.run(script, limit, None).await.map_err(|error| error.to_string())
    }
}
