//! Reports in `status` when K3s's certificates expire. K3s renews them only when it starts, so they
//! expire on a node that runs for a year.

use jiff::Timestamp;
use serde::Serialize;
use serde_json::json;

use crate::facts::{Fact, Needs};
use crate::inventory::Host;
use crate::report::section::{LineSeverity, StatusContext, StatusSection};
use crate::secrets::pki;

const DATA: &str = "/var/lib/rancher/k3s";
/// A certificate of each group that K3s issues together, relative to its data directory. An agent
/// has only the files in `agent`.
const FILES: [&str; 7] = [
    "agent/client-kubelet.crt",
    "agent/serving-kubelet.crt",
    "server/tls/client-admin.crt",
    "server/tls/serving-kube-apiserver.crt",
    "server/tls/etcd/client.crt",
    "server/tls/client-ca.crt",
    "server/tls/server-ca.crt",
];
const DAY: u64 = 86_400;
/// The days before expiry from which K3s renews a certificate when it starts.
const RENEWAL_DAYS: u64 = 120;
/// The days before expiry from which a certificate makes the cluster unhealthy.
const PROBLEM_DAYS: u64 = 30;

/// The certificate that expires first on one host.
#[derive(Serialize)]
struct K3sCertificate<'a> {
    host: &'a str,
    path: String,
    /// The expiry date, such as `2027-03-19`.
    expires: String,
    days_left: u64,
    expired: bool,
    /// The action that renews the certificate.
    #[serde(skip)]
    renewal: &'static str,
}

impl<'a> K3sCertificate<'a> {
    fn new(host: &'a Host, path: String, not_after: u64, now: u64) -> Self {
        let renewal = if path.ends_with("-ca.crt") {
            "rotate the CA with `k3s certificate rotate-ca --path DIR`, as root on a K3s server"
        } else if host.has("k3s") {
            "run `systemctl restart k3s` on the affected servers, one at a time"
        } else {
            "run `systemctl restart k3s-agent` there"
        };
        let time = i64::try_from(not_after).ok().and_then(|seconds| Timestamp::from_second(seconds).ok());
        let expires = time.map_or_default(|time| time.strftime("%Y-%m-%d").to_string());
        let days_left = not_after.saturating_sub(now) / DAY;
        Self { host: &host.name, path, expires, days_left, expired: not_after <= now, renewal }
    }

    fn warning(&self) -> String {
        let Self { host, expires, renewal, .. } = self;
        let verb = if self.expired { "expired" } else { "expires" };
        format!("a K3s certificate on {host} {verb} on {expires}: {renewal}")
    }

    fn summary(&self) -> (String, LineSeverity) {
        match self.days_left {
            _ if self.expired => (self.warning(), LineSeverity::Critical),
            ..RENEWAL_DAYS => (self.warning(), LineSeverity::Warning),
            _ => (format!("valid until {}", self.expires), LineSeverity::Normal),
        }
    }
}

fn paths(host: &Host) -> impl Iterator<Item = String> {
    let is_on_host = |file: &&str| host.has("k3s") || (host.has("k3s_agent") && file.starts_with("agent/"));
    FILES.into_iter().filter(is_on_host).map(|file| format!("{DATA}/{file}"))
}

pub(super) fn add_needs(host: &Host, needs: &mut Needs) {
    needs.contents.extend(paths(host));
}

/// Adds the earliest expiry, and a problem for each host whose certificates expire soon.
pub(super) fn add_to_section(cluster: &StatusContext<'_>, section: &mut StatusSection) {
    let mut earliest = Vec::new();
    for host in cluster.hosts {
        let Some(facts) = cluster.facts.get(&host.name) else { continue };
        let mut expiries = Vec::new();
        for path in paths(host) {
            let certificate = match facts.contents.get(&path) {
                // The files are missing until K3s has started, which `status` already reports.
                None | Some(Fact::Absent) => continue,
                Some(fact) => fact.present().and_then(|text| pki::parse_certificate(text)),
            };
            match certificate {
                Some(certificate) => expiries.push((certificate.not_after, path)),
                None => section.findings.unknown.push(format!("{path} on {} could not be read", host.name)),
            }
        }
        let first = expiries.into_iter().min();
        earliest.extend(first.map(|(time, path)| K3sCertificate::new(host, path, time, cluster.view.now)));
    }
    if let Some(first) = earliest.iter().min_by_key(|one| (!one.expired, one.days_left)) {
        let (text, severity) = first.summary();
        section.lines.push(("K3s certs", text, severity));
    }
    let urgent = earliest.iter().filter(|one| one.days_left < PROBLEM_DAYS);
    section.findings.problems.extend(urgent.map(K3sCertificate::warning));
    section.values.insert("k3s_certificates", json!(earliest));
}
