//! Requests to the script on the monitoring nodes. They take no lock, so they also work during an `apply`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::de::DeserializeOwned;

use super::facts::{PROGRAM, ROLE};
use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::inventory::Host;
use crate::report::error::{Failure, Reason};
use crate::transport::Connection;

/// The timeout of one request. A test notification waits up to a minute for its receivers.
const TIMEOUT: Duration = Duration::from_secs(90);
/// The prefix of the error for an invalid request, which every other node would reject too.
const REJECTED: &str = "rejected: ";

/// The reachable monitoring nodes.
pub(crate) struct MonitoringNodes(Vec<(String, Arc<Connection>)>);

impl MonitoringNodes {
    pub(crate) fn new(hosts: &[Host], links: &BTreeMap<String, Arc<Connection>>) -> Self {
        let link = |host: &Host| Some((host.name.clone(), Arc::clone(links.get(&host.name)?)));
        Self(hosts.iter().filter(|host| host.has(ROLE)).filter_map(link).collect())
    }

    /// Returns the first response to `arguments`, and tries the next node if one fails.
    pub(crate) async fn request<T: DeserializeOwned>(&self, arguments: &[&str]) -> Result<T, Failure> {
        let mut errors = Vec::new();
        for (name, link) in &self.0 {
            match run(link, arguments).await {
                Ok(response) => return Ok(response),
                Err(error) => match error.trim().strip_prefix(REJECTED) {
                    Some(reason) => return Err(Failure::new(Reason::Usage, reason.to_owned())),
                    None => errors.push(format!("{name}: {}", error.trim())),
                },
            }
        }
        let failure = Failure::new(Reason::Unreachable, "no Alertmanager responds");
        Err(errors.into_iter().fold(failure, Failure::hint).hint(format!("check `{HACLUSTER} status`")))
    }

    /// Returns the response or the error of each node, with the node's name.
    pub(crate) async fn request_all<T: DeserializeOwned>(
        &self,
        arguments: &[&str],
    ) -> Vec<(&str, Result<T, String>)> {
        let mut responses = Vec::new();
        for (name, link) in &self.0 {
            responses.push((name.as_str(), run(link, arguments).await));
        }
        responses
    }
}

async fn run<T: DeserializeOwned>(link: &Connection, arguments: &[&str]) -> Result<T, String> {
    let output =
        link.run_checked(&node_package::command(PROGRAM, arguments.iter().copied()), TIMEOUT).await?;
    serde_json::from_str(&output).map_err(|error| format!("unexpected response: {error}"))
}
