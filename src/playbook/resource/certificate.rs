//! The `certificate` resource: a leaf certificate issued by the cluster's CA, and its private key.
//!
//! Certificates are compared by their attributes, not by their bytes, so a plan from a fresh clone
//! of the cluster directory shows no change.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, FieldChange, Fields, fields};
use super::ownership::Ownership;
use super::paths::{owner_prerequisites, parent_prerequisites};
use super::{
    Prerequisite, Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver, ResourceKind, Script, file,
};
use crate::base::shell::{quote, words};
use crate::facts::{Fact, Facts, Needs, View};
use crate::secrets::CaRotationStage;
use crate::secrets::pki::{self, CertificateAuthority, CertificateInfo, LeafSpec};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Certificate {
    pub cert: String,
    pub key: String,
    #[serde(default)]
    pub common_name: Option<String>,
    /// The DNS names and IP addresses. One string may contain several, separated by spaces.
    pub names: Vec<String>,
    pub usages: Vec<String>,
    #[serde(default = "file::root")]
    pub owner: String,
    #[serde(default = "file::root")]
    pub group: String,
    /// The mode of the key file. The certificate file always has mode 0644.
    #[serde(default = "mode")]
    pub mode: String,
    /// The number of days for which a new certificate is valid.
    #[serde(default = "days", deserialize_with = "crate::base::duration::days")]
    pub days: u64,
    /// The number of remaining days at which the certificate is renewed.
    #[serde(default = "renew_before_days", deserialize_with = "crate::base::duration::days")]
    pub renew_before_days: u64,
    #[serde(skip)]
    pub authority: Option<CertificateAuthority>,
    /// The second CA that is trusted while the cluster's CA is being rotated.
    #[serde(skip)]
    pub other: Option<CertificateAuthority>,
    /// Whether a certificate issued by `other` is kept, because some hosts do not trust `authority`
    /// yet.
    #[serde(skip)]
    pub accepts_other: bool,
    /// The current Unix time, set when the resource is resolved.
    #[serde(skip)]
    pub now: u64,
}

fn mode() -> String {
    "0640".to_owned()
}

fn days() -> u64 {
    825
}

fn renew_before_days() -> u64 {
    30
}

impl Certificate {
    fn leaf_spec(&self) -> LeafSpec {
        // Normalize addresses to the form in which they are read back: `fd00:0::1` becomes
        // `fd00::1`.
        let normalize =
            |name: &str| name.parse::<IpAddr>().map_or_else(|_| name.to_owned(), |ip| ip.to_string());
        let mut names: Vec<String> =
            self.names.iter().flat_map(|names| names.split_whitespace()).map(normalize).collect();
        names.sort();
        names.dedup();
        let mut usages = self.usages.clone();
        usages.sort();
        LeafSpec { common_name: self.common_name.clone(), names, usages, days: self.days }
    }

    /// Returns the state of a certificate being removed: whether the certificate file or the key
    /// file still exists.
    fn leftover_state(&self, host: &Facts) -> ActualState {
        for path in [&self.cert, &self.key] {
            match host.paths.get(path) {
                Some(Fact::Present(_)) => return ActualState::Fields(fields([("path", path)])),
                Some(Fact::Unreadable(why)) => return ActualState::Unreadable(why.clone()),
                _ => {}
            }
        }
        ActualState::Absent
    }

    fn certificate_fields(&self, found: &CertificateInfo, host: &Facts, now: u64) -> Fields {
        let days_left = found.not_after.saturating_sub(now) / 86_400;
        let key_matches = host.public_keys.get(&self.key).and_then(Fact::present) == Some(&found.public_key);
        let mut known = self.authority.iter().chain(&self.other);
        let is_from_cluster_ca =
            self.authority.is_none() || known.any(|authority| authority.has_signed(found));
        let is_valid = days_left > self.renew_before_days;
        let valid = if is_valid { "yes".to_owned() } else { format!("{days_left} days left") };
        fields([
            ("issuer", if is_from_cluster_ca { "this cluster" } else { "another authority" }),
            ("authority", found.ca_id.as_deref().unwrap_or("none")),
            ("common_name", found.common_name.as_deref().unwrap_or("none")),
            ("names", &found.names.join(", ")),
            ("usages", &found.usages.join(", ")),
            ("valid", &valid),
            ("key", if key_matches { "fits" } else { "does not fit" }),
        ])
    }
}

impl ResourceKind for Certificate {
    fn name(&self) -> String {
        self.cert.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.cert, &self.key]
    }

    fn add_needs(&self, needs: &mut Needs) {
        Ownership(&self.owner, &self.group).add_needs(needs);
        needs.contents.insert(self.cert.clone());
        needs.public_keys.insert(self.key.clone());
        needs.add_path(&self.cert);
        needs.add_path(&self.key);
    }

    fn routine_reason(&self, change: &Change) -> Option<&'static str> {
        let is_renewal =
            matches!(change, Change::Update(fields) if fields.iter().all(|field| field.name == "valid"));
        is_renewal.then_some("because it is due for renewal")
    }

    fn desired_state(&self) -> Option<Fields> {
        let leaf = self.leaf_spec();
        let mut want = fields([
            ("issuer", "this cluster"),
            ("common_name", leaf.common_name.as_deref().unwrap_or("none")),
            ("names", &leaf.names.join(", ")),
            ("usages", &leaf.usages.join(", ")),
            ("valid", "yes"),
            ("key", "fits"),
            ("cert_file", &format!("0644 {}:{}", self.owner, self.group)),
            ("key_file", &format!("{} {}:{}", file::normalize_mode(&self.mode), self.owner, self.group)),
        ]);
        // The expected CA is known only if the secrets are available.
        let id = self.authority.as_ref().filter(|_| !self.accepts_other).and_then(CertificateAuthority::id);
        want.extend(id.map(|id| ("authority".to_owned(), id)));
        Some(want)
    }

    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState {
        let text = match host.contents.get(&self.cert) {
            None => return ActualState::Unreadable(format!("{} was not probed", self.cert)),
            Some(Fact::Unreadable(why)) => return ActualState::Unreadable(why.clone()),
            Some(Fact::Absent) => return ActualState::Absent,
            Some(Fact::Present(text)) => text,
        };
        if let Some(Fact::Unreadable(why)) = host.public_keys.get(&self.key) {
            return ActualState::Unreadable(why.clone());
        }
        let Some(found) = pki::parse_certificate(text) else {
            return ActualState::Fields(fields([("issuer", "no certificate")]));
        };
        let mut have = self.certificate_fields(&found, host, cluster.now);
        for (field, path) in [("cert_file", &self.cert), ("key_file", &self.key)] {
            match host.paths.get(path) {
                Some(Fact::Present(file)) => {
                    let wanted = Ownership(&self.owner, &self.group);
                    let (owner, group) = (wanted.actual_owner(file, host), wanted.actual_group(file, host));
                    have.insert(field.to_owned(), format!("{} {owner}:{group}", file.mode));
                }
                Some(Fact::Unreadable(why)) => return ActualState::Unreadable(why.clone()),
                _ => {}
            }
        }
        ActualState::Fields(have)
    }

    fn apply_script(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            return Script::new(format!("hac_drop {}\nhac_drop {}", quote(&self.key), quote(&self.cert)));
        }
        let key_file = words([&*self.key, &self.mode, &self.owner, &self.group]);
        let cert_file = words([&*self.cert, "0644", &self.owner, &self.group]);
        let is_attribute_change = |f: &FieldChange| f.name.ends_with("_file") && !f.from.is_empty();
        if matches!(change, Change::Update(fields) if fields.iter().all(is_attribute_change)) {
            return Script::new(format!("hac_own {cert_file}\nhac_own {key_file}"));
        }
        let issued = self.authority.as_ref().map(|authority| authority.issue(&self.leaf_spec(), self.now));
        let Some(Ok((cert, key))) = issued else {
            return Script::new("echo 'cannot issue the certificate: the CA is not available' >&2; exit 1");
        };
        Script::new(format!(
            "printf %s {} | hac_put {key_file}\nprintf %s {} | hac_put {cert_file}",
            quote(key.expose()),
            quote(&cert)
        ))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = resolver.secrets().ok_or(ResolveError::NoSecrets)?;
        self.authority = Some(secrets.authority.clone());
        self.other = secrets.other_ca().cloned();
        self.accepts_other = secrets.ca_rotation_stage() == Some(CaRotationStage::Recover);
        self.now = resolver.now();
        Ok(())
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        parent_prerequisites(&self.key)
            .into_iter()
            .chain(owner_prerequisites(&self.owner, &self.group))
            .collect()
    }
}

impl Removable for Certificate {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }

    fn state_to_remove(&self, host: &Facts, _cluster: &View) -> Option<ActualState> {
        Some(self.leftover_state(host))
    }
}
