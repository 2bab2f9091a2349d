//! Checks the user's own server certificate before any node receives it.
//!
//! Members and poolers verify the primary's certificate, and they reload one at a time. A run is
//! therefore safe only if the old and the new certificate are both trusted before and after it.

use std::collections::BTreeMap;

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::base::problem::Problem;
use crate::facts::{Facts, Needs};
use crate::inventory::{Host, Inventory, SecretName};
use crate::secrets::Secrets;
use crate::secrets::pki::{chains_to_root, parse_certificate, split_bundle};

/// The certificate that PostgreSQL presents.
pub(crate) const CERTIFICATE_PATH: &str = "/etc/patroni/tls/pg.crt";
/// The cluster's CA and `tls_ca`. The file exists only if `tls_ca` is set.
const TRUST_PATH: &str = "/etc/patroni/tls/server-ca.crt";

pub(crate) fn add_needs(host: &Host, needs: &mut Needs) {
    if host.has("patroni") {
        needs.contents.extend([CERTIFICATE_PATH, TRUST_PATH].map(str::to_owned));
    }
}

/// The values of `tls_ca`, `tls_certificate` and `tls_key`.
pub(crate) struct ServerCertificate<'a> {
    inventory: &'a Inventory,
    secrets: &'a Secrets,
    ca: Option<&'a str>,
    chain: Option<&'a str>,
    key: Option<&'a str>,
}

impl<'a> ServerCertificate<'a> {
    pub(crate) fn new(inventory: &'a Inventory, secrets: &'a Secrets) -> Self {
        let value = |name: Option<&SecretName>| Some(secrets.get(name?.name())?.expose());
        let postgres = &inventory.postgres;
        let [ca, chain, key] =
            [&postgres.tls_ca, &postgres.tls_certificate, &postgres.tls_key].map(Option::as_ref).map(value);
        Self { inventory, secrets, ca, chain, key }
    }

    /// Returns the first reason why the values cannot be applied to these hosts.
    pub(crate) fn problem(&self, hosts: &BTreeMap<String, Facts>, now: u64) -> Option<Problem> {
        let members = hosts.iter().filter_map(|(host, facts)| {
            let file = |path: &str| facts.contents.get(path)?.present().map(String::as_str);
            Some((host, file(CERTIFICATE_PATH)?, file(TRUST_PATH)))
        });
        // Once a member has the new state, the others must be able to catch up, such as after an outage.
        let transition = || {
            let problem = members
                .clone()
                .find_map(|(host, presented, trusted)| self.transition_problem(host, presented, trusted));
            problem.filter(|_| {
                !members.clone().any(|(_, presented, trusted)| self.is_applied(presented, trusted))
            })
        };
        self.format_problem()
            .or_else(|| self.key_problem())
            .or_else(|| self.chain_problem(now))
            .or_else(transition)
    }

    /// Returns whether a member's files already hold the declared certificate and CAs.
    fn is_applied(&self, presented: &str, trusted: Option<&str>) -> bool {
        let wanted = self.ca.map(|ca| split_bundle(&(self.secrets.trust_bundle() + ca)));
        trusted.map(split_bundle) == wanted && self.chain.is_none_or(|chain| chain.trim() == presented.trim())
    }

    fn invalid(&self, key: &str, reason: &str, help: &str) -> Problem {
        let path = format!("postgres.{key}");
        self.inventory.problem("HAC-E192", &path, format!("`{path}` {reason}")).help(help)
    }

    fn format_problem(&self) -> Option<Problem> {
        [("tls_ca", self.ca), ("tls_certificate", self.chain)].into_iter().find_map(|(key, pem)| {
            // These files are world-readable on the nodes, so they must not contain a private key.
            let count = split_bundle(pem?).len();
            let is_valid = count > 0 && count == pem?.matches("-----BEGIN ").count();
            let help = static_message!(
                "store the certificates, without a private key, with `{HACLUSTER} secrets set NAME < FILE`"
            );
            (!is_valid).then(|| self.invalid(key, "must consist of certificates in PEM format", help))
        })
    }

    fn key_problem(&self) -> Option<Problem> {
        let (reason, help) = match parse_certificate(self.chain?)?.matches_key(self.key?) {
            Some(true) => return None,
            Some(false) => (
                "does not match the first certificate in `tls_certificate`",
                "store the matching key, and put the server's certificate before the intermediate ones",
            ),
            None => (
                "is not an unencrypted PKCS #8 key of type RSA (2048 to 4096 bits), P-256 or P-384",
                "convert the key with `openssl pkey -in FILE`",
            ),
        };
        Some(self.invalid("tls_key", reason, help))
    }

    fn chain_problem(&self, now: u64) -> Option<Problem> {
        let leaf = parse_certificate(self.chain?)?;
        let invalid = |reason: &str, help: &str| Some(self.invalid("tls_certificate", reason, help));
        if leaf.not_after <= now {
            return invalid(
                "has expired",
                static_message!("store a renewed certificate with `{HACLUSTER} secrets set NAME < FILE`"),
            );
        }
        if !leaf.supports_channel_binding() {
            return invalid(
                "has an Ed25519 signature, with which SCRAM logins fail",
                "use a CA with an RSA or ECDSA key",
            );
        }
        if !chains_to_root(self.chain?, self.ca?) {
            return invalid(
                "does not lead to a root certificate in `tls_ca`",
                "append the intermediate certificates to the certificate, and put the root in `tls_ca`",
            );
        }
        let name = self.inventory.postgres.tls_san.iter().find(|name| !leaf.covers(name))?;
        invalid(
            &format!("is not valid for {name}"),
            "have the certificate reissued, or remove the name from `tls_san`",
        )
    }

    /// Checks the change on a member that now presents `presented` and trusts the CAs in `trusted`.
    fn transition_problem(&self, host: &str, presented: &str, trusted: Option<&str>) -> Option<Problem> {
        let problem = |path: &str, message: String, help: &str| {
            Some(self.inventory.problem("HAC-E193", path, message).help(help))
        };
        if self.chain.is_some_and(|chain| {
            chain.trim() != presented.trim() && !chains_to_root(chain, trusted.unwrap_or_default())
        }) {
            return problem(
                "postgres.tls_certificate",
                format!("{host} does not trust the CA of the new certificate yet"),
                "apply the new `tls_ca` first, and change `tls_certificate` and `tls_key` in a second run",
            );
        }
        let wanted = self.secrets.trust_bundle() + self.ca.unwrap_or_default();
        if chains_to_root(presented, trusted?) && !chains_to_root(presented, &wanted) {
            return problem(
                "postgres.tls_ca",
                format!("{host} still presents a certificate from a CA that is no longer in `tls_ca`"),
                "keep the old CA in `tls_ca` until a run has replaced the certificate on every node",
            );
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Fact;
    use crate::secrets::pki::{CertificateAuthority, LeafSpec};

    const NOW: u64 = 1_790_000_000;

    fn issue(ca: &CertificateAuthority, name: &str, days: u64) -> (String, String) {
        let leaf = LeafSpec { common_name: None, names: vec![name.to_owned()], usages: Vec::new(), days };
        let (certificate, key) = ca.issue(&leaf, NOW).unwrap();
        (certificate, key.expose().to_owned())
    }

    /// Returns the error code for the declared CA, certificate and key. Each member is given as the
    /// certificate that it presents and the additional CA that it trusts.
    fn code(
        secrets: &Secrets,
        [ca, chain, key]: [Option<&str>; 3],
        members: &[(&str, Option<&str>)],
    ) -> Option<&'static str> {
        let text = include_str!("../../../inventories/lab.toml")
            .replace("[postgres]\n", "[postgres]\ntls_san = [\"db.example.org\"]\n");
        let inventory = &crate::inventory::parse("lab.toml", text.as_bytes()).unwrap();
        let hosts = members.iter().enumerate().map(|(index, (presented, ca))| {
            let trusted = ca.map_or(Fact::Absent, |ca| Fact::Present(secrets.trust_bundle() + ca));
            let contents = [
                (CERTIFICATE_PATH.to_owned(), Fact::Present((*presented).to_owned())),
                (TRUST_PATH.to_owned(), trusted),
            ];
            (format!("node{index}"), Facts { contents: contents.into(), ..Facts::default() })
        });
        ServerCertificate { inventory, secrets, ca, chain, key }
            .problem(&hosts.collect(), NOW)
            .map(|problem| problem.code)
    }

    #[test]
    fn only_a_complete_and_valid_certificate_is_accepted() {
        let secrets = Secrets::generate("cold", NOW).unwrap();
        let ca = CertificateAuthority::generate("company", NOW).unwrap();
        let check = |(chain, key): &(String, String)| {
            code(&secrets, [Some(&ca.cert_pem), Some(chain), Some(key)], &[])
        };
        let (chain, key) = issue(&ca, "*.example.org", 9);
        assert_eq!(check(&(chain.clone(), key.clone())), None);
        for invalid in [
            issue(&ca, "db.example.org", 0),
            issue(&ca, "*.org", 9),
            issue(&secrets.authority, "db.example.org", 9),
            (chain.clone(), ca.key_pem.expose().to_owned()),
            (chain.clone(), "password".to_owned()),
            (chain + &key, key),
        ] {
            assert_eq!(check(&invalid), Some("HAC-E192"));
        }
    }

    #[test]
    fn a_ca_is_trusted_before_and_while_its_certificate_is_presented() {
        let secrets = Secrets::generate("cold", NOW).unwrap();
        let company = CertificateAuthority::generate("company", NOW).unwrap();
        let ((own, key), (issued, _)) =
            (issue(&company, "db.example.org", 9), issue(&secrets.authority, "node", 9));
        let ca = Some(&*company.cert_pem);
        let stages = [[None; 3], [ca, None, None], [ca, Some(&*own), Some(&*key)]];
        let members = [(&*issued, None), (&*issued, ca), (&*own, ca)];
        for (to, declared) in stages.into_iter().enumerate() {
            for (from, member) in members.into_iter().enumerate() {
                let expected = (from.abs_diff(to) > 1).then_some("HAC-E193");
                assert_eq!(code(&secrets, declared, &[member]), expected, "from {from} to {to}");
                assert_eq!(code(&secrets, declared, &[member, members[to]]), None, "a member can catch up");
            }
        }
    }
}
