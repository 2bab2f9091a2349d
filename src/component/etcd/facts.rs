//! Owns what a member of etcd is asked on its host, and what it answers: by curl, never
//! by a program of its own. Must not know other groups.

mod answer;
mod view;

pub use view::EtcdView;

pub(crate) use answer::read;

use crate::component::rest::{CONNECT_SECONDS, REST_SECONDS};
use crate::shell::quote;

/// How to reach one local etcd member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EtcdEndpoint {
    /// `https://192.168.15.101:2479`
    pub client_url: String,
    /// `http://127.0.0.1:2481`
    pub metrics_url: String,
    pub data: String,
    /// Path stem of a client certificate: `STEM.crt`, `STEM.key`.
    pub identity: String,
    pub ca: String,
}

/// One etcd member as its own host sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EtcdFact {
    /// The data directory holds a member's log. A start that failed leaves only `member/snap`.
    pub data: bool,
    /// `/health` on the metrics port says true.
    pub healthy: bool,
    pub member_id: Option<String>,
    pub leader_id: Option<String>,
    pub cluster_id: Option<String>,
    /// How many entries of the log it has applied.
    pub applied: u64,
    /// What the member knows of the cluster; empty when it does not answer.
    pub members: Vec<EtcdRow>,
    /// Authentication is on; `None` when the member does not answer.
    pub auth: Option<bool>,
    /// What stops etcd's writes, in its own words; every member knows all of them.
    pub alarms: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EtcdRow {
    pub id: String,
    pub name: String,
    pub peer_urls: Vec<String>,
    pub learner: bool,
}

/// One connection, three questions, each answer on a line of its own. The
/// unauthenticated read tells whether authentication is on without a password.
pub(crate) fn question(endpoint: &EtcdEndpoint) -> String {
    let EtcdEndpoint { client_url, metrics_url, data, .. } = endpoint;
    let tls = tls(endpoint);
    let ask = |path: &str, body: &str| {
        format!("{tls} -d {} {}", quote(body), quote(&format!("{client_url}{path}")))
    };
    format!(
        "{{\nif [ -d {}/member/wal ]; then echo data; fi\ncurl -qs -m {REST_SECONDS} -w '\\n' {} --next {} --next {} --next {}\n}}",
        quote(data),
        quote(&format!("{metrics_url}/health")),
        ask("/v3/maintenance/status", "{}"),
        ask("/v3/cluster/member/list", "{}"),
        ask("/v3/kv/range", r#"{"key":"AA=="}"#),
    )
}

/// How curl comes to a member: limits, certificates, an answer a line.
pub(crate) fn tls(endpoint: &EtcdEndpoint) -> String {
    let EtcdEndpoint { identity, ca, .. } = endpoint;
    format!(
        "-s -m {REST_SECONDS} --cacert {} --cert {} --key {} -w '\\n'",
        quote(ca),
        quote(&format!("{identity}.crt")),
        quote(&format!("{identity}.key"))
    )
}

/// A member of another host: whether it is healthy. Whoever does not take the
/// connection at once is not asked on.
pub(crate) fn from_outside(endpoint: &EtcdEndpoint) -> String {
    let health = quote(&format!("{}/health", endpoint.client_url));
    format!("curl -q --connect-timeout {CONNECT_SECONDS} {} {health}", tls(endpoint))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// It passed for a learner with data, whose promotion was then waited for in vain.
    #[test]
    fn what_a_failed_start_leaves_is_no_data() {
        let folder = tempfile::tempdir().unwrap();
        let endpoint = EtcdEndpoint { data: folder.path().display().to_string(), ..EtcdEndpoint::default() };
        for (made, data) in [("member/snap", false), ("member/wal", true)] {
            std::fs::create_dir_all(folder.path().join(made)).unwrap();
            let script = format!("curl() {{ :; }}\n{}", question(&endpoint));
            let said = std::process::Command::new("sh").args(["-c", &script]).output().unwrap();
            assert_eq!(read(&String::from_utf8_lossy(&said.stdout)).data, data, "{made}");
        }
    }
}
