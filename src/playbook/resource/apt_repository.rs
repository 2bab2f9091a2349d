//! The `apt_repository` resource: a vendor's package repository, trusted by key fingerprint and limited
//! to named packages.
//!
//! The pin is a fingerprint and not the key's bytes, because vendors extend a key under the same
//! fingerprint.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::file::sha256;
use super::{
    Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver, ResourceKind, Script, provenance,
};
use crate::base::shell::words;
use crate::facts::{Fact, Facts, Needs, View};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AptRepository {
    pub name: String,
    pub url: String,
    /// The suite, or an empty string for the code name of the node's release.
    #[serde(default)]
    pub suite: String,
    #[serde(default = "main_component")]
    pub components: Vec<String>,
    pub key_url: String,
    /// The fingerprints of the trusted primary keys. One string can hold several, separated by spaces.
    pub fingerprints: Vec<String>,
    /// The only packages that apt may install from the repository.
    pub packages: BTreeSet<String>,
    /// The Unix time at which the resource was resolved.
    #[serde(skip)]
    now: u64,
}

fn main_component() -> Vec<String> {
    vec!["main".to_owned()]
}

/// Shortens a SHA-256 checksum for display in a plan.
fn short_checksum(sha256: &str) -> String {
    sha256.chars().take(32).collect()
}

fn is_made_of(text: &str, punctuation: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c))
}

/// Returns the host of an HTTP or HTTPS URL that has no credentials and needs no quoting.
fn url_host(url: &str) -> Option<&str> {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"))?;
    rest.split(['/', ':']).next().filter(|_| is_made_of(rest, "-._~:/%+?=&"))
}

impl AptRepository {
    fn keyring_path(&self) -> String {
        format!("/etc/apt/keyrings/hacluster-{}.gpg", self.name)
    }

    /// Returns the field name, path and content of the two files that configure apt.
    fn apt_files(&self) -> [(&'static str, String, String); 2] {
        let Self { name, url, suite, .. } = self;
        let (components, keyring) = (self.components.join(" "), self.keyring_path());
        let sources = format!(
            "# Managed by hacluster.\nTypes: deb\nURIs: {url}\nSuites: {suite}\nComponents: {components}\nSigned-By: {keyring}\n"
        );
        let pin = format!("Pin: origin \"{}\"\nPin-Priority:", url_host(url).unwrap_or_default());
        let packages = self.packages.iter().map(String::as_str).collect::<Vec<_>>().join(" ");
        let preferences =
            format!("# Managed by hacluster.\nPackage: {packages}\n{pin} 600\n\nPackage: *\n{pin} -1\n");
        [
            ("sources", format!("/etc/apt/sources.list.d/hacluster-{name}.sources"), sources),
            ("preferences", format!("/etc/apt/preferences.d/hacluster-{name}.pref"), preferences),
        ]
    }

    /// Returns the fingerprints in upper case, sorted and separated by spaces.
    fn fingerprint_list(&self) -> String {
        let all = self.fingerprints.iter().flat_map(|text| text.split_whitespace());
        let sorted: BTreeSet<String> = all.map(str::to_ascii_uppercase).collect();
        sorted.into_iter().collect::<Vec<_>>().join(" ")
    }

    /// Adds the packages of `other` if it is the same repository, and returns whether it is.
    pub fn merge(&mut self, other: &Self) -> bool {
        let is_same = *self == Self { packages: self.packages.clone(), ..other.clone() };
        if is_same {
            self.packages.extend(other.packages.iter().cloned());
        }
        is_same
    }

    /// Returns an error message if a value of the rendered step is malformed.
    pub fn validation_error(&self) -> Option<String> {
        let fingerprints = self.fingerprint_list();
        let is_fingerprint = |text: &str| text.len() == 40 && text.chars().all(|c| c.is_ascii_hexdigit());
        if let Some(text) = fingerprints.split(' ').find(|text| !is_fingerprint(text)) {
            return Some(format!("{text:?} is not a key fingerprint of 40 hexadecimal digits"));
        }
        if let Some(url) = [&self.url, &self.key_url].into_iter().find(|url| url_host(url).is_none()) {
            return Some(format!("{url:?} is not an http:// or https:// URL without credentials"));
        }
        if !is_made_of(&self.name, "-_") {
            return Some(format!("the name {:?} may contain only letters, digits, - and _", self.name));
        }
        if self.packages.is_empty() || self.components.is_empty() {
            return Some("`packages` and `components` must not be empty".to_owned());
        }
        let suite = Some(&self.suite).filter(|suite| !suite.is_empty());
        let mut names = self.packages.iter().chain(&self.components).chain(suite);
        let invalid = names.find(|name| !is_made_of(name, "-_.+/"))?;
        Some(format!("{invalid:?} is not the name of a package, suite or component"))
    }

    /// Returns the fingerprints that the node verified, or the reason why the key must be fetched again.
    fn installed_key(&self, host: &Facts) -> Result<String, String> {
        let record = provenance::recorded_source(&self.keyring_path(), host)?;
        let Some((expiry, fingerprints)) = record.and_then(|record| record.split_once(' ')) else {
            return Ok("unverified".to_owned());
        };
        let is_expired = expiry.parse().is_ok_and(|expiry: u64| expiry <= self.now);
        Ok(if is_expired { "expired" } else { fingerprints }.to_owned())
    }

    fn actual_fields(&self, host: &Facts) -> Result<Option<Fields>, String> {
        let hash = |path: &str| match host.hashes.get(path) {
            Some(Fact::Unreadable(why)) => Err(why.clone()),
            found => Ok(found.and_then(Fact::present)),
        };
        let mut have = Fields::new();
        for (field, path, _) in self.apt_files() {
            have.extend(hash(&path)?.map(|hash| (field.to_owned(), short_checksum(hash))));
        }
        if hash(&self.keyring_path())?.is_some() {
            have.insert("key".to_owned(), self.installed_key(host)?);
        }
        Ok(Some(have).filter(|have| !have.is_empty()))
    }
}

impl ResourceKind for AptRepository {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn add_needs(&self, needs: &mut Needs) {
        for (_, path, _) in self.apt_files() {
            needs.add_file(&path);
        }
        needs.add_file(&self.keyring_path());
        provenance::add_needs(&self.keyring_path(), needs);
    }

    fn desired_state(&self) -> Option<Fields> {
        let mut want = fields([("key", &self.fingerprint_list())]);
        want.extend(
            self.apt_files().map(|(field, _, text)| (field.to_owned(), short_checksum(&sha256(&text)))),
        );
        Some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match self.actual_fields(host) {
            Ok(have) => have.map_or(ActualState::Absent, ActualState::Fields),
            Err(why) => ActualState::Unreadable(why),
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        let keyring = self.keyring_path();
        let [(_, sources_path, sources), (_, preferences_path, preferences)] = self.apt_files();
        if matches!(change, Change::Remove) {
            let drop = [&sources_path, &preferences_path, &keyring]
                .map(|path| format!("hac_drop {}\n", words([&**path])));
            return Script::new(format!("{}hac_record {}", drop.concat(), words([&*keyring])));
        }
        let host = url_host(&self.url).unwrap_or_default();
        let fingerprints = self.fingerprint_list();
        let key = [host, &self.key_url, &fingerprints, &keyring];
        let files = [&*sources_path, &sources, &preferences_path, &preferences];
        Script::new(format!("hac_repository {}", words(key.into_iter().chain(files))))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        self.now = resolver.now();
        if self.suite.is_empty() {
            self.suite.clone_from(&resolver.facts().identity.codename);
        }
        Ok(())
    }
}

impl Removable for AptRepository {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }
}
