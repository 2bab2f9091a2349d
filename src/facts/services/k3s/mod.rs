//! The probe of a K3s server, which checks its embedded etcd member and the readiness of its API.

pub(crate) mod kubernetes;

use crate::base::shell::quote;
use crate::facts::services::etcd::{self, EtcdEndpoint, EtcdFact};
use crate::facts::services::rest::{REST_SECONDS, WRITE_STATUS, timeouts};
use crate::facts::task::Task;

/// The display name of the etcd cluster embedded in K3s.
pub(crate) const K3S_ETCD: &str = "K3s etcd";

/// The settings needed to probe the local K3s server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct K3sEndpoint {
    /// The data directory, such as `/var/lib/rancher/k3s`.
    pub data: String,
    /// The port of the Kubernetes API.
    pub port: String,
    /// Additional API paths to query for reports.
    pub extra_paths: Vec<&'static str>,
}

impl K3sEndpoint {
    /// Returns the endpoint of the embedded etcd member. K3s has no option to change its ports.
    fn etcd(&self) -> EtcdEndpoint {
        let server = format!("{}/server", self.data);
        EtcdEndpoint {
            peer_url: String::new(),
            client_url: "https://127.0.0.1:2382".to_owned(),
            metrics_url: "http://127.0.0.1:2381".to_owned(),
            data: format!("{server}/db/etcd"),
            identity: format!("{server}/tls/etcd/client"),
            ca: format!("{server}/tls/etcd/server-ca.crt"),
        }
    }
}

/// Returns the task that probes etcd and then the API's `/readyz`, which responds with `ok`.
pub(crate) fn probe_task(endpoint: &K3sEndpoint) -> Task {
    let K3sEndpoint { data, port, extra_paths } = endpoint;
    let tls = |name: &str| quote(&format!("{data}/server/tls/{name}"));
    let url = |path: &str| quote(&format!("https://127.0.0.1:{port}{path}"));
    // The Kubernetes API spreads its JSON over many lines for user agents such as curl, so send a
    // different user agent.
    let table_options = format!(" --fail-early -A hacluster -H {}", quote(kubernetes::AS_TABLE));
    let urls: Vec<String> = std::iter::once(&"/readyz").chain(extra_paths).map(|path| url(path)).collect();
    let requests = format!(
        "curl -qs -m {REST_SECONDS}{} --cacert {} --cert {} --key {} {WRITE_STATUS} {}",
        if extra_paths.is_empty() { "" } else { &table_options },
        tls("server-ca.crt"),
        tls("client-admin.crt"),
        tls("client-admin.key"),
        urls.join(" "),
    );
    let ca_hash = Task::call("print_match", [&format!("{data}/server/token"), "^(K10[0-9a-f]{64})::"]);
    etcd::probe_task(&endpoint.etcd()).then(&ca_hash).then(&Task::shell(&requests))
}

/// Returns the hash of the cluster's CA, with which the server's full token starts.
pub(crate) fn parse_ca_hash(body: &str) -> Option<String> {
    body.lines().find_map(|line| line.strip_prefix("K10")).map(str::to_owned)
}

/// Parses the probe's output. K3s appends eight characters to a node's name to form its member
/// name, and this suffix is removed.
pub(crate) fn parse_fact(body: &str) -> EtcdFact {
    let mut fact = etcd::parse_fact(body);
    // The first status is that of etcd's health check, and the second that of the API's.
    fact.has_timed_out |= fact.is_healthy && timeouts(body).nth(1) == Some(true);
    fact.is_healthy &= body.lines().any(|line| line == "ok");
    for row in &mut fact.members {
        if let Some((node, _)) = row.name.rsplit_once('-') {
            row.name = node.to_owned();
        }
    }
    fact
}
