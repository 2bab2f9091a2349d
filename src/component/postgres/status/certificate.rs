//! Reports the expiry of the user's own server certificate, which hacluster cannot renew.

use crate::base::printed_command::HACLUSTER;
use crate::component::postgres::server_certificate::CERTIFICATE_PATH;
use crate::facts::Needs;
use crate::inventory::Inventory;
use crate::report::section::{LineSeverity, StatusContext, StatusSection};
use crate::report::text::pluralize;
use crate::secrets::pki::parse_certificate;

/// The number of remaining days below which the certificate counts as a problem.
const MINIMUM_DAYS: usize = 14;

pub(super) fn add_needs(inventory: &Inventory, needs: &mut Needs) {
    if inventory.postgres.tls_certificate.is_some() {
        needs.contents.insert(CERTIFICATE_PATH.to_owned());
    }
}

pub(super) fn add_expiry(cluster: &StatusContext<'_>, section: &mut StatusSection) {
    let Some(secret) = &cluster.inventory.postgres.tls_certificate else { return };
    let expiries = cluster.hosts_with_role("patroni").filter_map(|host| {
        let pem = cluster.facts.get(&host.name)?.contents.get(CERTIFICATE_PATH)?.present()?;
        Some(parse_certificate(pem)?.not_after)
    });
    let Some(expiry) = expiries.min() else {
        section.findings.unknown.push("the expiry date of PostgreSQL's certificate is unknown".to_owned());
        return;
    };
    let days = expiry.checked_sub(cluster.view.now).and_then(|left| usize::try_from(left / 86_400).ok());
    let state = days
        .map_or_else(|| "has expired".to_owned(), |days| format!("expires in {}", pluralize(days, "day")));
    if days.is_some_and(|days| days >= MINIMUM_DAYS) {
        section.lines.push(("database TLS", format!("the certificate {state}"), LineSeverity::Normal));
    } else {
        section.findings.problems.push(format!(
            "PostgreSQL's certificate {state}, and replication depends on it: store a new one with `{HACLUSTER} secrets set {}` and apply",
            secret.name()
        ));
    }
}
