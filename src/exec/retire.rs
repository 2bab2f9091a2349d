//! Takes a host out of service: under the cluster lock, hands over its leader roles, and stops and
//! disables its units. The caller must check that this is safe.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::error::ApplyError;
use super::locked_hosts::LockedHosts;
use crate::group::GroupId;
use crate::resource::Script;
use crate::shell::words;
use crate::transport::Connection;

/// The time limit for each script. A clean PostgreSQL shutdown ends with a checkpoint, for which
/// its unit allows 120 s.
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(5);

/// A host that is being taken out of service, together with the lock on all hosts.
#[derive(Debug)]
pub struct Retirement {
    host: String,
    hosts: LockedHosts,
}

impl Retirement {
    /// Locks all hosts, or returns `None` if `host` is unreachable and nothing can be stopped.
    /// `command` is shown to other runs that find the hosts locked.
    pub async fn begin(
        links: &BTreeMap<String, Arc<Connection>>,
        host: &str,
        command: &str,
    ) -> Result<Option<Self>, ApplyError> {
        if !links.contains_key(host) {
            return Ok(None);
        }
        let hosts = LockedHosts::lock(links, command).await?;
        Ok(Some(Self { host: host.to_owned(), hosts }))
    }

    /// Prepares all hosts for a handover from this host. See [`LockedHosts::announce_handover`].
    pub async fn announce_handover(&self, group: GroupId) -> Vec<String> {
        self.hosts.announce_handover(group, &self.host).await
    }

    /// Runs `script` on the host to hand over its leadership.
    pub async fn hand_over(&self, script: &Script) -> Result<(), ApplyError> {
        self.run(&handover_script(script)).await
    }

    /// Stops and disables `units` in the given order. The host's data is not touched.
    pub async fn stop(&self, units: &[String]) -> Result<(), ApplyError> {
        self.run(&stop_units_script(units)).await
    }

    async fn run(&self, script: &str) -> Result<(), ApplyError> {
        let failed = |why: String| ApplyError::NotRetired { host: self.host.clone(), why };
        let output = self.hosts.run(&self.host, script, SCRIPT_TIMEOUT).await.map_err(failed)?;
        if output.success() { Ok(()) } else { Err(failed(output.redacted_error_text())) }
    }
}

pub(super) fn handover_script(script: &Script) -> String {
    format!("(\nset -eu\n{}\n) </dev/null", script.expose())
}

pub(super) fn stop_units_script(units: &[String]) -> String {
    let units = words(units.iter().map(String::as_str));
    format!(
        "for unit in {units}; do\n  systemctl cat \"$unit\" >/dev/null 2>&1 || continue\n  \
         systemctl disable --now \"$unit\" || exit 1\ndone\n"
    )
}
