//! The `download` resource: a file, usually a program that no package provides, fetched by URL and
//! verified against a pinned checksum.

use std::iter;

use serde::{Deserialize, Serialize};

use super::change::{self, ActualState, Change, Fields};
use super::file::{attribute_fields, root, set_attributes_script};
use super::paths::{owner_prerequisites, parent_prerequisites};
use super::removable::absent_if_other_type;
use super::{
    BundleFile, Prerequisite, Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver, ResourceKind,
    Script,
};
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
    pub overwrite: bool,
    /// The pinned version to install, or an empty string if only one version is pinned.
    #[serde(default)]
    pub version: String,
    /// The pinned files, one for each version and architecture.
    pub files: Vec<PinnedFile>,
    /// The pinned file that was selected for this host.
    #[serde(skip)]
    pub chosen: Option<PinnedFile>,
}

/// A downloadable file, pinned by its checksum and size.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PinnedFile {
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
    pub unpack: Option<ArchiveMember>,
}

/// A file inside an archive that `tar` can read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveMember {
    pub path: String,
    /// The SHA-256 of the extracted file, in lower-case hex.
    pub sha256: String,
}

fn mode() -> String {
    "0755".to_owned()
}

/// Returns whether `change` requires a download. A change of only the mode or owner does not.
fn needs_download(change: &Change) -> bool {
    !matches!(change, Change::Update(_)) || change.new_value("content").or(change.new_value("type")).is_some()
}

impl PinnedFile {
    /// Returns the SHA-256 of the file that ends up on the host.
    fn installed_sha256(&self) -> &String {
        self.unpack.as_ref().map_or(&self.sha256, |member| &member.sha256)
    }

    /// Returns an error message if a checksum or the URL is malformed.
    fn validation_error(&self) -> Option<String> {
        let is_hex = |c: char| c.is_ascii_digit() || ('a'..='f').contains(&c);
        let is_invalid = |sha256: &&String| sha256.len() != 64 || !sha256.chars().all(is_hex);
        let mut all = iter::once(&self.sha256).chain(self.unpack.as_ref().map(|member| &member.sha256));
        if let Some(sha256) = all.find(is_invalid) {
            return Some(format!("{sha256:?} is not a valid SHA-256 checksum for {}", self.url));
        }
        let is_http = ["https://", "http://"].iter().any(|scheme| self.url.starts_with(scheme));
        (!is_http).then(|| format!("{:?} is not an http:// or https:// URL", self.url))
    }
}

impl Download {
    /// Returns an error message if a pinned file is malformed or no file is pinned for the version.
    /// This check needs no facts.
    pub fn validation_error(&self) -> Option<String> {
        self.files.iter().find_map(PinnedFile::validation_error).or_else(|| {
            let templated = self.version.contains("{{");
            let is_pinned = templated || self.files.iter().any(|file| file.version == self.version);
            (!is_pinned).then(|| format!("no file is pinned for version {:?}", self.version))
        })
    }

    /// Returns the pinned files of the selected version, for all architectures.
    pub fn files_for_version(&self) -> impl Iterator<Item = &PinnedFile> {
        self.files.iter().filter(|file| file.version == self.version)
    }

    fn no_matching_file_message(&self, host: &Facts) -> String {
        let describe = |file: &PinnedFile| format!("{} {}", file.version, file.arch).trim().to_owned();
        format!(
            "no file is pinned for {} {}: the playbook has {}",
            self.version,
            host.identity.arch,
            self.files.iter().map(describe).collect::<Vec<_>>().join(", ")
        )
    }
}

impl ResourceKind for Download {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.add_file(&self.path);
    }

    fn desired_state(&self) -> Option<Fields> {
        let mut want = attribute_fields(&self.group, &self.mode, &self.owner);
        want.extend(self.chosen.as_ref().map(|file| ("content".to_owned(), file.installed_sha256().clone())));
        Some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        super::file::actual_file_state(&self.path, host)
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        if self.chosen.is_none() {
            return Change::Refused(self.no_matching_file_message(host));
        }
        change::compare(self.desired_state(), self.actual_state(host, cluster))
    }

    fn required_bundle_files(&self, change: &Change) -> Vec<BundleFile> {
        let chosen = self.chosen.iter().filter(|_| needs_download(change));
        chosen.map(|file| BundleFile { file: file.sha256.clone(), source: file.url.clone() }).collect()
    }

    fn apply_script(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            return Script::new(format!("hac_drop {}", words([&*self.path])));
        }
        if !needs_download(change) {
            return set_attributes_script(&self.path, &self.mode, &self.owner, &self.group);
        }
        let Some(PinnedFile { url, sha256, size, unpack, .. }) = &self.chosen else {
            return Script::new("false");
        };
        let size = size.to_string();
        let all = [&*self.path, &self.mode, &self.owner, &self.group, sha256, &size, url];
        let member = unpack.iter().flat_map(|member| [&*member.path, &*member.sha256]);
        Script::new(format!("hac_download {}", words(all.into_iter().chain(member))))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let arch = &resolver.facts().identity.arch;
        let matches_host =
            |file: &&PinnedFile| file.version == self.version && (file.arch.is_empty() || file.arch == *arch);
        self.chosen = self.files.iter().find(matches_host).cloned();
        Ok(())
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        parent_prerequisites(&self.path)
            .into_iter()
            .chain(owner_prerequisites(&self.owner, &self.group))
            .collect()
    }
}

impl Removable for Download {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }

    fn state_to_remove(&self, host: &Facts, _cluster: &View) -> Option<ActualState> {
        absent_if_other_type(host, &self.path, PathType::File)
    }
}
