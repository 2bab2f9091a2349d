//! Reports when the ingress certificate expires and how to renew it.

use jiff::Timestamp;
use serde::Serialize;

use crate::facts::Fact;
use crate::inventory::{Certificate, Inventory};
use crate::pki;
use crate::report::section::{Cluster, Condition, Tone};

/// The certificate file that Traefik reads on each node, unless cert-manager manages the
/// certificate.
pub(super) const FILE: &str = "/etc/hacluster/ingress/tls.crt";
const DAY: u64 = 86_400;
/// The number of days before expiry at which `status` starts to warn and `apply` renews the
/// certificate.
const SOON: u64 = 30;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Expiry {
    /// The expiry date, such as `2027-03-19`.
    ends: String,
    days_left: u64,
    expired: bool,
    /// Advice for the operator, if renewal is due.
    renew: Option<&'static str>,
}

/// Returns whether cert-manager renews the certificate. It has no certificate if the ingress has no
/// hostnames.
pub(super) fn by_cert_manager(inventory: &Inventory) -> bool {
    inventory.ingress.certificate == Certificate::Dns01 && !inventory.ingress.hostnames.is_empty()
}

impl Expiry {
    /// Returns the earliest expiry, together with the problems about missing or unreadable
    /// certificates.
    pub(super) fn read(cluster: &Cluster<'_>) -> (Option<Self>, Condition) {
        match cluster.inventory.ingress.certificate {
            Certificate::Dns01 if by_cert_manager(cluster.inventory) => Self::issued(cluster),
            Certificate::Dns01 => (None, Condition::default()),
            Certificate::SelfSigned => Self::of_files(cluster, "run `hacluster apply` to renew it"),
            Certificate::Provided => Self::of_files(cluster, "provide a new certificate"),
        }
    }

    fn issued(cluster: &Cluster<'_>) -> (Option<Self>, Condition) {
        let (mut found, now) = (Condition::default(), cluster.view.now);
        let Some(known) = cluster.view.services.kubernetes.certificate else {
            found.unknown.push("the expiry date of the ingress certificate is unknown".to_owned());
            return (None, found);
        };
        let Some(ends) = known.ends else {
            found.wrong.push("cert-manager has not issued the ingress certificate yet".to_owned());
            return (None, found);
        };
        let due = known.renewal.map_or(ends.saturating_sub(SOON * DAY), |renewal| renewal + DAY);
        (Some(Self::new(ends, now, (now > due).then_some("cert-manager did not renew it"))), found)
    }

    fn of_files(cluster: &Cluster<'_>, way: &'static str) -> (Option<Self>, Condition) {
        let (mut found, mut ends) = (Condition::default(), Vec::new());
        // Unreachable hosts are skipped because they are reported elsewhere.
        for (name, facts) in
            cluster.with("ingress").filter_map(|host| cluster.facts.get_key_value(&host.name))
        {
            match facts.contents.get(FILE) {
                Some(Fact::Present(text)) => match pki::describe(text) {
                    Some(certificate) => ends.push(certificate.not_after),
                    None => found.wrong.push(format!("{FILE} on {name} is not a certificate")),
                },
                Some(Fact::Absent) => found.wrong.push(format!("the ingress has no certificate on {name}")),
                _ => found.unknown.push(format!("{FILE} on {name} could not be read")),
            }
        }
        let now = cluster.view.now;
        let soon = |ends: u64| ends <= now + SOON * DAY;
        (ends.into_iter().min().map(|ends| Self::new(ends, now, soon(ends).then_some(way))), found)
    }

    fn new(ends: u64, now: u64, renew: Option<&'static str>) -> Self {
        let date = i64::try_from(ends).ok().and_then(|seconds| Timestamp::from_second(seconds).ok());
        let ends_on = date.map(|date| date.strftime("%Y-%m-%d").to_string()).unwrap_or_default();
        Self { ends: ends_on, days_left: ends.saturating_sub(now) / DAY, expired: ends <= now, renew }
    }

    pub(super) fn words(&self) -> (String, Tone) {
        let ends = &self.ends;
        match self.renew {
            Some(renew) if self.expired => (format!("expired on {ends}: {renew}"), Tone::Alarm),
            None if self.expired => (format!("expired on {ends}"), Tone::Alarm),
            Some(renew) => (format!("expires on {ends}: {renew}"), Tone::Warning),
            None => (format!("valid until {ends}"), Tone::Calm),
        }
    }

    pub(super) fn condition(&self) -> Condition {
        let says = || format!("the ingress certificate expired on {}", self.ends);
        Condition { wrong: self.expired.then(says).into_iter().collect(), unknown: Vec::new() }
    }
}
