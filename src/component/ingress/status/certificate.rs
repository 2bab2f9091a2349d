//! Reports when the ingress certificate expires and how to renew it.

use jiff::Timestamp;
use serde::Serialize;

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::facts::Fact;
use crate::inventory::Inventory;
use crate::inventory::product::ingress::Certificate;
use crate::report::section::{HealthFindings, LineSeverity, StatusContext, StatusSection};
use crate::secrets::pki;

/// The certificate file that Traefik reads on each node, unless cert-manager manages the
/// certificate.
pub(super) const CERTIFICATE_PATH: &str = "/etc/hacluster/ingress/tls.crt";
const DAY: u64 = 86_400;
/// The number of days before expiry at which `status` starts to warn.
const RENEWAL_DAYS: u64 = 30;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct CertificateExpiry {
    /// The certificate's expiry date, such as `2027-03-19`.
    #[serde(rename = "expires")]
    ends: String,
    days_left: u64,
    expired: bool,
    /// The renewal advice for the operator, if the certificate is due for renewal.
    renew: Option<&'static str>,
}

/// Returns whether cert-manager renews the ingress certificate. If the ingress has no hostnames,
/// cert-manager has no certificate to renew.
pub(super) fn is_managed_by_cert_manager(inventory: &Inventory) -> bool {
    inventory.ingress.certificate.is_acme() && !inventory.ingress.hostnames.is_empty()
}

impl CertificateExpiry {
    /// Returns the earliest expiry of the ingress certificates, and adds missing or unreadable
    /// certificates to `findings`.
    pub(super) fn assess(cluster: &StatusContext<'_>, findings: &mut HealthFindings) -> Option<Self> {
        let advice = match cluster.inventory.ingress.certificate {
            _ if is_managed_by_cert_manager(cluster.inventory) => {
                return Self::from_cert_manager(cluster, findings);
            }
            Certificate::Dns01 | Certificate::Http01 => return None,
            Certificate::SelfSigned => static_message!("run `{HACLUSTER} apply` to renew the certificate"),
            Certificate::Provided => "provide a new certificate",
        };
        Self::from_files(cluster, advice, findings)
    }

    fn from_cert_manager(cluster: &StatusContext<'_>, findings: &mut HealthFindings) -> Option<Self> {
        let now = cluster.view.now;
        let Some(issued) = cluster.view.services.kubernetes.certificate else {
            findings.unknown.push("the expiry date of the ingress certificate is unknown".to_owned());
            return None;
        };
        let Some(ends) = issued.expires else {
            findings.problems.push("cert-manager has not issued the ingress certificate yet".to_owned());
            return None;
        };
        let due = issued.renewal.map_or(ends.saturating_sub(RENEWAL_DAYS * DAY), |renewal| renewal + DAY);
        Some(Self::new(ends, now, (now > due).then_some("cert-manager did not renew the certificate")))
    }

    fn from_files(
        cluster: &StatusContext<'_>,
        advice: &'static str,
        findings: &mut HealthFindings,
    ) -> Option<Self> {
        let mut ends = Vec::new();
        // Unreachable hosts are skipped because they are reported elsewhere.
        for (name, facts) in
            cluster.hosts_with_role("ingress").filter_map(|host| cluster.facts.get_key_value(&host.name))
        {
            match facts.contents.get(CERTIFICATE_PATH) {
                Some(Fact::Present(text)) => match pki::parse_certificate(text) {
                    Some(certificate) => ends.push(certificate.not_after),
                    None => {
                        findings.problems.push(format!("{CERTIFICATE_PATH} on {name} is not a certificate"));
                    }
                },
                Some(Fact::Absent) => {
                    findings.problems.push(format!("the ingress has no certificate on {name}"));
                }
                _ => findings.unknown.push(format!("{CERTIFICATE_PATH} on {name} could not be read")),
            }
        }
        let now = cluster.view.now;
        let is_due = |ends: u64| ends <= now + RENEWAL_DAYS * DAY;
        ends.into_iter().min().map(|ends| Self::new(ends, now, is_due(ends).then_some(advice)))
    }

    fn new(ends: u64, now: u64, renew: Option<&'static str>) -> Self {
        let date = i64::try_from(ends).ok().and_then(|seconds| Timestamp::from_second(seconds).ok());
        let ends_on = date.map_or_default(|date| date.strftime("%Y-%m-%d").to_string());
        Self { ends: ends_on, days_left: ends.saturating_sub(now) / DAY, expired: ends <= now, renew }
    }

    pub(super) fn add_to_section(&self, section: &mut StatusSection) {
        let ends = &self.ends;
        let (text, severity) = match self.renew {
            Some(renew) if self.expired => (format!("expired on {ends}: {renew}"), LineSeverity::Critical),
            None if self.expired => (format!("expired on {ends}"), LineSeverity::Critical),
            Some(renew) => (format!("expires on {ends}: {renew}"), LineSeverity::Warning),
            None => (format!("valid until {ends}"), LineSeverity::Normal),
        };
        section.lines.push(("ingress cert", text, severity));
        if self.expired {
            section.findings.problems.push(format!("the ingress certificate expired on {ends}"));
        }
    }
}
