//! Starts the recovery agent on one host, and reads the repository through it.
//!
//! When its session ends for any reason, the agent removes an unfinished recovery, restarts the
//! services that it stopped, and exits.

use jiff::Timestamp;
use serde_json::json;

use crate::component::pgbackrest::{Catalog, Instance};
use crate::connection::host_agent::HostAgent;
use crate::report::error::Failure;
use crate::transport::Connection;

pub(super) const PROGRAM: &str = "pgbackrest.session";

/// Starts an agent whose requests are the methods of the Python class `Restore`.
pub(crate) async fn start(host: &str, link: &Connection, instance: &Instance) -> Result<HostAgent, Failure> {
    start_program(host, link, instance, PROGRAM).await
}

pub(super) async fn start_program(
    host: &str,
    link: &Connection,
    instance: &Instance,
    program: &str,
) -> Result<HostAgent, Failure> {
    HostAgent::start("recovery agent", host, link, &instance.session_script(program)).await
}

/// Reads the repository. Timelines that began after `exact_since` get their exact start time.
pub(crate) async fn read_catalog(agent: &mut HostAgent, exact_since: Timestamp) -> Result<Catalog, Failure> {
    let report = agent.call("catalog", json!({ "exact_since": exact_since.as_second() })).await?;
    Catalog::parse(report).map_err(|cause| agent.failure(&cause))
}
