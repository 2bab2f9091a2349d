//! Runs scripts on individual hosts, and holds a host's lock only while its script runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::checkout::{self, UnlistedPolicy};
use crate::exec::LockedHosts;
use crate::report::error::Failure;
use crate::report::ui::Ui;
use crate::transport::Connection;
use crate::workspace::Workspace;

/// Connections to hosts that stay unlocked between scripts.
pub(crate) struct UnlockedHosts {
    /// The connections to the hosts that were reachable when the command started.
    pub(crate) links: BTreeMap<String, Arc<Connection>>,
    /// The command name that other runs see while a host is locked.
    command: &'static str,
}

impl UnlockedHosts {
    /// Compares the checkout with the cluster, and keeps the connections.
    pub(crate) async fn new(
        ui: &Ui,
        workspace: &Workspace,
        links: BTreeMap<String, Arc<Connection>>,
        command: &'static str,
        policy: UnlistedPolicy<'_>,
    ) -> Result<Self, Failure> {
        checkout::check(ui, workspace, &links, policy).await?;
        Ok(Self { links, command })
    }

    /// Fails if another run holds the lock on any host.
    pub(crate) async fn check_unlocked(&self) -> Result<(), Failure> {
        LockedHosts::lock(&self.links, self.command).await.map(drop).map_err(Failure::from)
    }

    /// Locks `host`, runs `script` on it and returns the script's stdout.
    pub(crate) async fn run_checked(
        &self,
        host: &str,
        script: &str,
        timeout: Duration,
    ) -> Result<String, Failure> {
        let matching = self.links.iter().filter(|(name, _)| *name == host);
        let host_link = matching.map(|(name, link)| (name.clone(), Arc::clone(link))).collect();
        Ok(LockedHosts::lock(&host_link, self.command).await?.run_checked(host, script, timeout).await?)
    }
}
