//! The `download` resource: a file, usually a program that no package provides, fetched by URL and
//! verified against a pinned checksum.

use std::iter;

use serde::{Deserialize, Serialize};

use super::change::{self, Change, Fields, Have};
use super::file::{attributes, own, root};
use super::paths::{owners, parents};
use super::retire::other_type;
use super::{Manage, Packed, Prerequisite, Removal, ResolveError, Resolver, Retire, Script, Turn};
use crate::facts::{Facts, Needs, PathType, View};
use crate::shell::words;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Download {
    pub path: String,
    #[serde(default = "mode")]
    pub mode: String,
    #[serde(default = "root")]
    pub owner: String,
    #[serde(default = "root")]
    pub group: String,
    /// Whether to take over an existing file that hacluster does not manage.
    #[serde(default)]
    pub replaces: bool,
    /// The pinned version to install, or an empty string if there is only one.
    #[serde(default)]
    pub version: String,
    /// The pinned files, one for each version and architecture.
    pub files: Vec<Pinned>,
    /// The pinned file that was selected for this host.
    #[serde(skip)]
    pub chosen: Option<Pinned>,
}

/// A downloadable file, pinned by its checksum and size.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pinned {
    #[serde(default)]
    pub version: String,
    /// The architecture as `uname -m` prints it, such as `x86_64` or `aarch64`. An empty string
    /// matches all architectures.
    #[serde(default)]
    pub arch: String,
    pub url: String,
    /// The SHA-256 of the download, in lower-case hex.
    pub sha256: String,
    /// The size in bytes.
    pub size: u64,
    /// The single file to extract, if the download is an archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unpack: Option<Member>,
}

/// A file inside an archive that `tar` can read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    pub path: String,
    /// The SHA-256 of the extracted file, in lower-case hex.
    pub sha256: String,
}

fn mode() -> String {
    "0755".to_owned()
}

/// Returns whether `change` requires a download. A change of only the mode or owner does not.
fn fetches(change: &Change) -> bool {
    !matches!(change, Change::Update(_)) || change.to("content").or(change.to("type")).is_some()
}

impl Pinned {
    /// Returns the SHA-256 of the file that ends up on the host.
    fn digest(&self) -> &String {
        self.unpack.as_ref().map_or(&self.sha256, |member| &member.sha256)
    }

    /// Returns an error message if a checksum or the URL is malformed.
    fn fault(&self) -> Option<String> {
        let hex = |c: char| c.is_ascii_digit() || ('a'..='f').contains(&c);
        let wrong = |sha256: &&String| sha256.len() != 64 || !sha256.chars().all(hex);
        let mut all = iter::once(&self.sha256).chain(self.unpack.as_ref().map(|member| &member.sha256));
        if let Some(sha256) = all.find(wrong) {
            return Some(format!("{sha256:?} is not a valid SHA-256 checksum for {}", self.url));
        }
        let known = ["https://", "http://"].iter().any(|scheme| self.url.starts_with(scheme));
        (!known).then(|| format!("{:?} is not an http:// or https:// URL", self.url))
    }
}

impl Download {
    /// Returns an error message if a pinned file is malformed or no file is pinned for the version.
    /// This check needs no facts.
    pub fn fault(&self) -> Option<String> {
        self.files.iter().find_map(Pinned::fault).or_else(|| {
            let templated = self.version.contains("{{");
            let there = templated || self.files.iter().any(|file| file.version == self.version);
            (!there).then(|| format!("no file is pinned for version {:?}", self.version))
        })
    }

    /// Returns the pinned files of the selected version, for all architectures.
    pub fn needed(&self) -> impl Iterator<Item = &Pinned> {
        self.files.iter().filter(|file| file.version == self.version)
    }

    fn lacks(&self, host: &Facts) -> String {
        let has = |file: &Pinned| format!("{} {}", file.version, file.arch).trim().to_owned();
        format!(
            "no file is pinned for {} {}: the playbook has {}",
            self.version,
            host.identity.arch,
            self.files.iter().map(has).collect::<Vec<_>>().join(", ")
        )
    }
}

impl Manage for Download {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn needs(&self, needs: &mut Needs) {
        needs.file(&self.path);
    }

    fn want(&self) -> Option<Fields> {
        let mut want = attributes(&self.group, &self.mode, &self.owner);
        want.extend(self.chosen.as_ref().map(|file| ("content".to_owned(), file.digest().clone())));
        Some(want)
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        super::file::found(&self.path, host)
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        if self.chosen.is_none() {
            return Change::Refused(self.lacks(host));
        }
        change::compare(self.want(), self.have(host, cluster))
    }

    fn packed(&self, change: &Change) -> Vec<Packed> {
        let chosen = self.chosen.iter().filter(|_| fetches(change));
        chosen.map(|file| Packed { file: file.sha256.clone(), from: file.url.clone() }).collect()
    }

    fn apply(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            return Script::new(format!("hac_drop {}", words([&*self.path])));
        }
        if !fetches(change) {
            return own(&self.path, &self.mode, &self.owner, &self.group);
        }
        let Some(Pinned { url, sha256, size, unpack, .. }) = &self.chosen else {
            return Script::new("false");
        };
        let size = size.to_string();
        let all = [&*self.path, &self.mode, &self.owner, &self.group, sha256, &size, url];
        let member = unpack.iter().flat_map(|member| [&*member.path, &*member.sha256]);
        Script::new(format!("hac_download {}", words(all.into_iter().chain(member))))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let arch = &with.facts().identity.arch;
        let fits =
            |file: &&Pinned| file.version == self.version && (file.arch.is_empty() || file.arch == *arch);
        self.chosen = self.files.iter().find(fits).cloned();
        Ok(())
    }

    fn after(&self) -> Vec<Prerequisite> {
        parents(&self.path).into_iter().chain(owners(&self.owner, &self.group)).collect()
    }
}

impl Retire for Download {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Things)
    }

    fn left(&self, host: &Facts, _cluster: &View) -> Option<Have> {
        other_type(host, &self.path, PathType::File)
    }
}
