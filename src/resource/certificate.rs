//! The `certificate` resource: a leaf certificate issued by the cluster's CA, and its private key.
//!
//! Certificates are compared by their attributes, not by their bytes, so a plan from a fresh clone
//! of the cluster directory shows no change.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::change::{Change, Field, Fields, Have, fields};
use super::paths::{owners, parents};
use super::{Manage, Prerequisite, Removal, ResolveError, Resolver, Retire, Script, Turn, file};
use crate::facts::{Fact, Facts, Needs, View};
use crate::pki::{self, Authority, Described, LeafSpec};
use crate::secrets::Stage;
use crate::shell::{quote, words};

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
    #[serde(default = "days")]
    pub days: u64,
    /// The number of remaining days at which the certificate is renewed.
    #[serde(default = "renew")]
    pub renew: u64,
    #[serde(skip)]
    pub authority: Option<Authority>,
    /// The other trusted CA during a CA rotation.
    #[serde(skip)]
    pub other: Option<Authority>,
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

fn renew() -> u64 {
    30
}

impl Certificate {
    fn leaf(&self) -> LeafSpec {
        // Normalize addresses to the form in which they are read back: `fd00:0::1` becomes
        // `fd00::1`.
        let plain = |name: &str| name.parse::<IpAddr>().map_or_else(|_| name.to_owned(), |ip| ip.to_string());
        let mut names: Vec<String> =
            self.names.iter().flat_map(|names| names.split_whitespace()).map(plain).collect();
        names.sort();
        names.dedup();
        let mut usages = self.usages.clone();
        usages.sort();
        LeafSpec { common_name: self.common_name.clone(), names, usages, days: self.days }
    }

    /// Returns whether the certificate file or the key file still exists.
    fn remains(&self, host: &Facts) -> Have {
        for path in [&self.cert, &self.key] {
            match host.paths.get(path) {
                Some(Fact::Present(_)) => return Have::Fields(fields([("path", path)])),
                Some(Fact::Unreadable(why)) => return Have::Unreadable(why.clone()),
                _ => {}
            }
        }
        Have::Absent
    }

    fn describe(&self, found: &Described, host: &Facts, now: u64) -> Fields {
        let left = found.not_after.saturating_sub(now) / 86_400;
        let fits = host.public_keys.get(&self.key).and_then(Fact::present) == Some(&found.public_key);
        let mut known = self.authority.iter().chain(&self.other);
        let ours = self.authority.is_none() || known.any(|authority| authority.signed(found));
        let valid = if left > self.renew { "yes".to_owned() } else { format!("{left} days left") };
        fields([
            ("issuer", if ours { "this cluster" } else { "another authority" }),
            ("authority", found.authority.as_deref().unwrap_or("none")),
            ("common_name", found.common_name.as_deref().unwrap_or("none")),
            ("names", &found.names.join(", ")),
            ("usages", &found.usages.join(", ")),
            ("valid", &valid),
            ("key", if fits { "fits" } else { "does not fit" }),
        ])
    }
}

impl Manage for Certificate {
    fn name(&self) -> String {
        self.cert.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.cert, &self.key]
    }

    fn needs(&self, needs: &mut Needs) {
        needs.contents.insert(self.cert.clone());
        needs.public_keys.insert(self.key.clone());
        needs.path(&self.cert);
        needs.path(&self.key);
    }

    fn want(&self) -> Option<Fields> {
        let leaf = self.leaf();
        let mut want = fields([
            ("issuer", "this cluster"),
            ("common_name", leaf.common_name.as_deref().unwrap_or("none")),
            ("names", &leaf.names.join(", ")),
            ("usages", &leaf.usages.join(", ")),
            ("valid", "yes"),
            ("key", "fits"),
            ("cert_file", &format!("0644 {}:{}", self.owner, self.group)),
            ("key_file", &format!("{} {}:{}", file::octal(&self.mode), self.owner, self.group)),
        ]);
        // The expected CA is known only if the secrets are available.
        let id = self.authority.as_ref().filter(|_| !self.accepts_other).and_then(Authority::id);
        want.extend(id.map(|id| ("authority".to_owned(), id)));
        Some(want)
    }

    fn have(&self, host: &Facts, cluster: &View) -> Have {
        let text = match host.contents.get(&self.cert) {
            None => return Have::Unreadable(format!("{} was not probed", self.cert)),
            Some(Fact::Unreadable(why)) => return Have::Unreadable(why.clone()),
            Some(Fact::Absent) => return Have::Absent,
            Some(Fact::Present(text)) => text,
        };
        if let Some(Fact::Unreadable(why)) = host.public_keys.get(&self.key) {
            return Have::Unreadable(why.clone());
        }
        let Some(found) = pki::describe(text) else {
            return Have::Fields(fields([("issuer", "no certificate")]));
        };
        let mut have = self.describe(&found, host, cluster.now);
        for (field, path) in [("cert_file", &self.cert), ("key_file", &self.key)] {
            match host.paths.get(path) {
                Some(Fact::Present(file)) => {
                    have.insert(field.to_owned(), format!("{} {}:{}", file.mode, file.owner, file.group));
                }
                Some(Fact::Unreadable(why)) => return Have::Unreadable(why.clone()),
                _ => {}
            }
        }
        Have::Fields(have)
    }

    fn apply(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            return Script::new(format!("hac_drop {}\nhac_drop {}", quote(&self.key), quote(&self.cert)));
        }
        let key_file = words([&*self.key, &self.mode, &self.owner, &self.group]);
        let cert_file = words([&*self.cert, "0644", &self.owner, &self.group]);
        let there = |f: &Field| f.name.ends_with("_file") && !f.from.is_empty();
        if matches!(change, Change::Update(fields) if fields.iter().all(there)) {
            return Script::new(format!("hac_own {cert_file}\nhac_own {key_file}"));
        }
        let issued = self.authority.as_ref().map(|authority| authority.issue(&self.leaf(), self.now));
        let Some(Ok((cert, key))) = issued else {
            return Script::new("echo 'cannot issue the certificate: the CA is not available' >&2; exit 1");
        };
        Script::new(format!(
            "printf %s {} | hac_put {key_file}\nprintf %s {} | hac_put {cert_file}",
            quote(key.expose()),
            quote(&cert)
        ))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = with.secrets().ok_or(ResolveError::NoSecrets)?;
        self.authority = Some(secrets.authority.clone());
        self.other = secrets.other_authority().cloned();
        self.accepts_other = secrets.stage() == Some(Stage::Recover);
        self.now = with.now();
        Ok(())
    }

    fn after(&self) -> Vec<Prerequisite> {
        parents(&self.key).into_iter().chain(owners(&self.owner, &self.group)).collect()
    }
}

impl Retire for Certificate {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Things)
    }

    fn left(&self, host: &Facts, _cluster: &View) -> Option<Have> {
        Some(self.remains(host))
    }
}
