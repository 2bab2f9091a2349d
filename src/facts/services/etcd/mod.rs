//! The probe of an etcd member, and the facts that the probe returns.

mod response;
mod view;

pub use view::EtcdView;

pub(crate) use response::parse_fact;

use std::path::Path;

use crate::base::shell::{quote, words};
use crate::facts::services::rest::{CONNECT_SECONDS, REST_SECONDS, WRITE_STATUS};
use crate::facts::task::Task;

/// The URLs, data directory and credentials needed to probe an etcd member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EtcdEndpoint {
    /// The client URL, such as `https://192.168.15.101:2479`.
    pub client_url: String,
    /// The metrics URL, such as `http://127.0.0.1:2481`.
    pub metrics_url: String,
    /// The peer URL. Empty if the member has no users.
    pub peer_url: String,
    pub data: String,
    /// The path of the client certificate and key, without the `.crt` or `.key` extension.
    pub identity: String,
    pub ca: String,
}

/// The state of an etcd member, as probed from its own host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub struct EtcdFact {
    /// Whether the data directory contains a WAL. A failed start leaves only `member/snap`.
    pub has_data: bool,
    /// Whether etcd crashes because its data is corrupt, or older than what it has acknowledged.
    pub is_damaged: bool,
    /// Whether the cluster was rebuilt from this member after a loss of quorum.
    pub is_rebuilt: bool,
    /// Whether `/health` on the metrics port returns true.
    pub is_healthy: bool,
    /// Whether the health check timed out, and no other response shows a fault.
    pub has_timed_out: bool,
    pub member_id: Option<String>,
    pub leader_id: Option<String>,
    pub cluster_id: Option<String>,
    /// The index of the last Raft log entry that the member applied.
    pub applied_index: u64,
    /// The member list according to this member, or empty if it does not respond.
    pub members: Vec<EtcdRow>,
    /// Whether authentication is enabled, or `None` if the member does not respond.
    pub is_auth_enabled: Option<bool>,
    /// The names of the alarms that block writes. Every member reports the alarms of the whole
    /// cluster.
    pub alarms: Vec<String>,
}

/// One entry in etcd's member list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EtcdRow {
    pub id: String,
    pub name: String,
    pub peer_urls: Vec<String>,
    pub is_learner: bool,
}

/// Returns the task that probes a local member and prints one response per line. An
/// unauthenticated read shows whether authentication is enabled, without needing a password.
pub(crate) fn probe_task(endpoint: &EtcdEndpoint) -> Task {
    let EtcdEndpoint { client_url, metrics_url, data, .. } = endpoint;
    let tls = curl_options(endpoint);
    let request = |path: &str, body: &str| {
        format!("{tls} -d {} {}", quote(body), quote(&format!("{client_url}{path}")))
    };
    let requests = format!(
        "curl -qs -m {REST_SECONDS} {WRITE_STATUS} {} --next {} --next {} --next {}",
        quote(&format!("{metrics_url}/health")),
        request("/v3/maintenance/status", "{}"),
        request("/v3/cluster/member/list", "{}"),
        request("/v3/kv/range", r#"{"key":"AA=="}"#),
    );
    // Since 3.5.28, the gateway wants a login, which needs a quorum. A certificate and the peer port do not.
    let requests = format!(
        "answers=$({requests}); failed=$?; printf '%s\\n' \"$answers\"\n\
         case $answers in *raftIndex*) ;; *'user name is empty'*)\n\
         {} endpoint status; curl -q --http1.1 {tls} {};; esac\n[ $failed = 0 ]",
        etcdctl(endpoint),
        quote(&format!("{}/members", endpoint.peer_url)),
    );
    let mark = |test, name, line| {
        Task::file_test(test, &format!("{data}/member/{name}")).and(&Task::print_line(line))
    };
    mark("-d", "wal", "data")
        .then(&mark("-e", "rebuilt", "rebuilt"))
        .then(&Task::shell(&requests).or(&Task::call("evaluate", [include_str!("damage.pl"), data])))
}

/// Returns the curl options for a member: the timeout, the certificates, and a newline after each
/// response.
pub(crate) fn curl_options(endpoint: &EtcdEndpoint) -> String {
    let EtcdEndpoint { identity, ca, .. } = endpoint;
    format!(
        "-s -m {REST_SECONDS} --cacert {} --cert {} --key {} -w '\\n'",
        quote(ca),
        quote(&format!("{identity}.crt")),
        quote(&format!("{identity}.key"))
    )
}

/// Returns the command that runs etcdctl as etcd's root user, with JSON output.
pub(crate) fn etcdctl(endpoint: &EtcdEndpoint) -> String {
    let root = Path::new(&endpoint.identity).with_file_name("etcdctl").display().to_string();
    let options = [
        format!("--endpoints={}", endpoint.client_url),
        format!("--cacert={}", endpoint.ca),
        format!("--cert={root}.crt"),
        format!("--key={root}.key"),
        format!("--command-timeout={REST_SECONDS}s"),
    ];
    // /usr/local/sbin has a wrapper for operators, whose variables would conflict with the options.
    format!("PATH=/usr/local/bin:/usr/bin etcdctl -w json {}", words(options.iter().map(String::as_str)))
}

/// Returns the script that checks the health of a member on another host. It gives up quickly if
/// the connection is not accepted.
pub(crate) fn remote_probe_script(endpoint: &EtcdEndpoint) -> String {
    let health = quote(&format!("{}/health", endpoint.client_url));
    format!("curl -q --connect-timeout {CONNECT_SECONDS} {} {health}", curl_options(endpoint))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A failed start leaves files but no WAL. If those files counted as data, the member would be
    /// mistaken for a learner, and the run would wait for a promotion that cannot happen.
    #[test]
    fn files_left_by_a_failed_start_do_not_count_as_data() {
        let dir = tempfile::tempdir().unwrap();
        let endpoint = EtcdEndpoint { data: dir.path().display().to_string(), ..EtcdEndpoint::default() };
        for (subdir, data) in [("member/snap", false), ("member/wal", true)] {
            std::fs::create_dir_all(dir.path().join(subdir)).unwrap();
            let script = format!("sub execute {{ 0 }}\n{}", probe_task(&endpoint));
            let process = std::process::Command::new("perl").args(["-e", &script]).output().unwrap();
            assert_eq!(parse_fact(&String::from_utf8_lossy(&process.stdout)).has_data, data, "{subdir}");
        }
    }
}
