//! Runs scripts on individual hosts, and holds a host's lock only while its script runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::apply;
use crate::error::{Failure, Reason};
use crate::exec::LockedHosts;
use crate::transport::Connection;

/// Connections to hosts that stay unlocked between scripts.
pub(super) struct UnlockedHosts {
    /// The connections to the hosts that were reachable when the command started.
    pub(super) links: BTreeMap<String, Arc<Connection>>,
    /// The command name that other runs see while a host is locked.
    pub(super) command: &'static str,
}

impl UnlockedHosts {
    /// Fails if another run holds the lock on any host.
    pub(super) async fn check_unlocked(&self) -> Result<(), Failure> {
        LockedHosts::lock(&self.links, self.command).await.map(drop).map_err(apply::failure)
    }

    /// Locks `host`, runs `script` on it and returns the script's stdout.
    pub(super) async fn run(&self, host: &str, script: &str, timeout: Duration) -> Result<String, Failure> {
        let matching = self.links.iter().filter(|(name, _)| *name == host);
        let host_link = matching.map(|(name, link)| (name.clone(), Arc::clone(link))).collect();
        let hosts = LockedHosts::lock(&host_link, self.command).await.map_err(apply::failure)?;
        let failed = |why: String| Failure::new(Reason::Host, format!("{host}: {why}"));
        let output = hosts.run(host, script, timeout).await.map_err(failed)?;
        if output.success() {
            Ok(output.stdout_text().into_owned())
        } else {
            Err(failed(output.redacted_stderr()))
        }
    }
}
