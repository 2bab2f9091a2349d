//! Reports the certificates of the cluster's CA that are missing, have expired or expire soon.

use std::collections::BTreeMap;

use crate::base::printed_command::HACLUSTER;
use crate::facts::{Fact, Needs};
use crate::inventory::Date;
use crate::plan::ObservedState;
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Certificate, Kind};
use crate::report::section::{LineSeverity, StatusSection};
use crate::secrets::pki::{parse_certificate, split_bundle};

const CA: &str = "/etc/hacluster/pki/ca.crt";
const DAY: u64 = 86_400;
/// The remaining days at which an expiry makes the cluster unhealthy.
const URGENT_DAYS: u64 = 90;
/// The remaining days of the CA at which `status` suggests a rotation.
const CA_NOTICE_DAYS: u64 = 4 * 365;

fn certificates(resources: &[Resource]) -> impl Iterator<Item = (&Resource, &str, &Certificate)> {
    resources.iter().filter_map(|resource| match &resource.kind {
        // The ingress reports its own certificate, whoever has issued it.
        Kind::Certificate(certificate) if resource.playbook != "ingress" => {
            Some((resource, resource.host()?, &**certificate))
        }
        _ => None,
    })
}

pub(super) fn add_needs(resources: &[Resource], host: &str, needs: &mut Needs) {
    for (.., certificate) in certificates(resources).filter(|(_, on, _)| *on == host) {
        needs.contents.extend([certificate.cert.clone(), CA.to_owned()]);
    }
}

fn describe_expiry(end: u64, now: u64) -> String {
    format!("{} on {}", if end <= now { "expired" } else { "will expire" }, Date::at(end))
}

pub(super) fn section(resources: &[Resource], observed: &ObservedState) -> StatusSection {
    let (mut section, now) = (StatusSection::default(), observed.view.now);
    let mut paths: BTreeMap<(&str, String), Vec<&str>> = BTreeMap::new();
    for (resource, host, certificate) in certificates(resources) {
        let limit = now + URGENT_DAYS.min(certificate.renew_before_days) * DAY;
        let end = match observed.facts.get(host).and_then(|facts| facts.contents.get(&certificate.cert)) {
            Some(Fact::Present(pem)) => parse_certificate(pem).map(|found| found.not_after),
            Some(Fact::Absent) if observed.is_applied(host, &resource.id) => None,
            _ => continue,
        };
        if end.is_none_or(|end| end < limit) {
            let state = end.map_or_else(|| "cannot be read".to_owned(), |end| describe_expiry(end, now));
            paths.entry((host, state)).or_default().push(&certificate.cert);
        }
    }
    for ((host, state), paths) in paths {
        let subject = if paths.len() == 1 { "a certificate" } else { "certificates" };
        section
            .findings
            .problems
            .push(format!("{subject} of {host} {state}: {}; run `{HACLUSTER} apply`", paths.join(", ")));
    }
    let bundles = observed.facts.values().filter_map(|facts| facts.contents.get(CA)?.present());
    let last_end = |bundle: &String| {
        split_bundle(bundle).iter().filter_map(|pem| Some(parse_certificate(pem)?.not_after)).max()
    };
    if let Some(end) = bundles.filter_map(last_end).min().filter(|end| *end < now + CA_NOTICE_DAYS * DAY) {
        let text = format!(
            "the cluster's CA {}; run `{HACLUSTER} secrets rotate authority`",
            describe_expiry(end, now)
        );
        if end < now + 2 * URGENT_DAYS * DAY {
            section.findings.problems.push(text);
        } else {
            section.lines.push(("certificates", text, LineSeverity::Warning));
        }
    }
    section
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::secrets::pki::{CertificateAuthority, LeafSpec};

    #[test]
    fn expiry_is_reported_in_time_and_not_within_five_years_of_an_apply() {
        const START: u64 = 1_790_000_000;
        let resources =
            load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into()).resources;
        assert!(
            certificates(&resources)
                .all(|(.., one)| one.renew_before_days >= 5 * 365 && one.days > one.renew_before_days)
        );
        let ca = CertificateAuthority::generate("cold", START).unwrap();
        let spec = LeafSpec { common_name: None, names: Vec::new(), usages: Vec::new(), days: 825 };
        let mut observed = ObservedState::default();
        let files =
            [(CA, ca.cert_pem.clone()), ("/etc/patroni/tls/pg.crt", ca.issue(&spec, START).unwrap().0)];
        observed
            .facts
            .entry("node1".into())
            .or_default()
            .contents
            .extend(files.map(|(path, pem)| (path.to_owned(), Fact::Present(pem))));
        let problems = [734, 736, 7200].map(|day| {
            observed.view.now = START + day * DAY;
            section(&resources, &observed).findings.problems
        });
        assert_eq!(problems.each_ref().map(Vec::len), [0, 1, 2]);
        assert!(
            problems[1][0].contains("will expire on 2028-12-24")
                && problems[2][0].contains("expired on 2028-12-24"),
            "{problems:?}"
        );
    }
}
