//! The probe of a Patroni member, and the facts that the probe returns.

mod pending;
mod view;

pub use view::{PatroniRow, PatroniView};
pub(crate) use view::{is_leader, is_primary};

use serde_json::Value;

use crate::base::shell::quote;
use crate::facts::services::rest::{CONNECT_SECONDS, REST_SECONDS, WRITE_STATUS, json_responses, timeouts};
use crate::facts::task::Task;
use crate::inventory::Tables;

/// The settings needed to probe a Patroni member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PatroniEndpoint {
    /// The URL of the REST API, such as `https://127.0.0.1:8008`.
    pub url: String,
    pub ca: String,
    pub data: String,
}

impl PatroniEndpoint {
    /// Returns the endpoint of a node's own member, for a command that has not expanded the playbooks.
    pub(crate) fn local(tables: &Tables) -> Self {
        Self {
            url: format!("https://127.0.0.1:{}", tables.postgres.rest_port),
            ca: "/etc/hacluster/pki/ca.crt".to_owned(),
            data: tables.postgres.data.as_deref().unwrap_or_default().to_owned(),
        }
    }
}

/// The state of a Patroni member as probed from its own host: the responses of three REST
/// endpoints.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PatroniFact {
    /// Whether the data directory contains a database cluster.
    pub has_data: bool,
    /// Whether the request for the member's status timed out.
    pub has_timed_out: bool,
    pub member: Option<Value>,
    pub cluster: Option<Value>,
    pub config: Option<Value>,
}

impl PatroniFact {
    /// Returns the major version of the running server. A `server_version` of `150020` is 15.20.
    pub(crate) fn major_version(&self) -> Option<u32> {
        let version = self.member.as_ref()?.get("server_version")?.as_u64()?;
        u32::try_from(version / 10_000).ok()
    }
}

/// Returns the task that queries `/patroni`, `/cluster` and `/config` over one connection.
///
/// If PostgreSQL does not respond, `/patroni` retries after a second or two. With `no_wait`, the
/// task uses `/health`, which returns the same document immediately (see Patroni's `api.py`).
pub(crate) fn probe_task(endpoint: &PatroniEndpoint, no_wait: bool) -> Task {
    let PatroniEndpoint { url, ca, data } = endpoint;
    let request = |path: &str| {
        format!(
            "-s -m {REST_SECONDS} --cacert {} {WRITE_STATUS} {}",
            quote(ca),
            quote(&format!("{url}{path}"))
        )
    };
    let requests = format!(
        "curl -q {} --next {} --next {}",
        request(if no_wait { "/health" } else { "/patroni" }),
        request("/cluster"),
        request("/config"),
    );
    let has_data = Task::file_test("-e", &format!("{data}/PG_VERSION"));
    has_data.and(&Task::print_line("data")).then(&Task::shell(&requests))
}

/// Returns the script that queries the member status of a Patroni on another host.
pub(crate) fn remote_probe_script(endpoint: &PatroniEndpoint) -> String {
    let PatroniEndpoint { url, ca, .. } = endpoint;
    let (ca, page) = (quote(ca), quote(&format!("{url}/patroni")));
    format!("curl -q --connect-timeout {CONNECT_SECONDS} -s -m {REST_SECONDS} --cacert {ca} -w '\\n' {page}")
}

/// Parses the responses of `/patroni`, `/cluster` and `/config`, in any order.
pub(crate) fn parse_fact(body: &str) -> PatroniFact {
    let mut fact = PatroniFact { has_data: body.lines().any(|l| l == "data"), ..PatroniFact::default() };
    fact.has_timed_out = timeouts(body).next() == Some(true);
    for json in json_responses(body) {
        if json.get("members").is_some_and(Value::is_array) {
            fact.cluster = Some(json);
        } else if json.get("patroni").is_some() {
            fact.member = Some(json);
        } else if json.get("ttl").is_some() {
            fact.config = Some(json);
        }
    }
    fact
}
