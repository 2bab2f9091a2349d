//! The `download` resource: a file, usually a program that no package provides, fetched by URL and
//! verified against a pinned checksum.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::change::{self, ActualState, Change, Fields};
use super::file::{attribute_fields, root, set_attributes_script, sha256};
use super::ownership::Ownership;
use super::paths::{owner_prerequisites, parent_prerequisites};
use super::removable::absent_if_other_type;
use super::{
    BundleFile, Prerequisite, Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver, ResourceKind,
    Script, provenance,
};
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::words;
use crate::facts::{Fact, Facts, Needs, PathType, View};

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
    /// The name of the Debian package that the file contains, if it is to be installed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package: Option<String>,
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
    /// The SHA-256 of the download, in lower-case hex. If the playbook omits it, it comes from the lock
    /// file, and is empty until it is locked.
    #[serde(default)]
    pub sha256: String,
    /// The URL of the vendor's checksum file, or an empty string if there is none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub checksums: String,
    /// The maximum size in bytes.
    #[serde(default = "size_limit")]
    pub size: u64,
    /// The single file to extract, if the download is an archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unpack: Option<ArchiveMember>,
}

/// A file inside a tar archive, a zip archive or a Debian package.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveMember {
    pub path: String,
    /// The SHA-256 of the extracted file, in lower-case hex, if the vendor publishes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
}

fn mode() -> String {
    "0755".to_owned()
}

fn size_limit() -> u64 {
    1 << 30
}

/// Returns whether `text` is a SHA-256 checksum in lower-case hex.
pub fn is_sha256(text: &str) -> bool {
    text.len() == 64 && text.chars().all(|c| matches!(c, '0'..='9' | 'a'..='f'))
}

/// Returns whether `change` requires a download. A change of only the mode or owner does not.
fn needs_download(change: &Change) -> bool {
    !matches!(change, Change::Update(_)) || change.new_value("content").or(change.new_value("type")).is_some()
}

impl PinnedFile {
    fn is_pinned(&self) -> bool {
        !self.sha256.is_empty()
    }

    /// Returns whether only the checksum of the archive is known, and not that of the extracted file.
    fn is_pinned_by_archive(&self) -> bool {
        self.unpack.as_ref().is_some_and(|member| member.sha256.is_none())
    }

    /// Returns the value that identifies the installed content: its SHA-256 if that is known, or else a
    /// digest of the source that the node records.
    fn content_id(&self) -> String {
        match &self.unpack {
            None => self.sha256.clone(),
            Some(ArchiveMember { sha256: Some(known), .. }) => known.clone(),
            Some(member) => sha256(&format!("{} {}", self.sha256, member.path)),
        }
    }

    /// Returns an error message if a checksum or the URL is malformed.
    fn validation_error(&self) -> Option<String> {
        let member = self.unpack.as_ref().and_then(|member| member.sha256.as_ref());
        let mut all = self.is_pinned().then_some(&self.sha256).into_iter().chain(member);
        if let Some(sha256) = all.find(|sha256| !is_sha256(sha256)) {
            return Some(format!("{sha256:?} is not a valid SHA-256 checksum for {}", self.url));
        }
        let is_http = ["https://", "http://", "{{"].iter().any(|start| self.url.starts_with(start));
        (!is_http).then(|| format!("{:?} is not an http:// or https:// URL", self.url))
    }
}

impl Download {
    /// Returns an error message if a pinned file is malformed or no file is pinned for the version.
    /// This check needs no facts.
    pub fn validation_error(&self) -> Option<String> {
        let is_deb = Path::new(&self.path).extension().is_some_and(|extension| extension == "deb");
        if self.package.is_some() && (!is_deb || self.files.iter().any(|file| file.unpack.is_some())) {
            return Some(
                "a download with `package` needs a `path` that ends in .deb, and no `unpack`".to_owned(),
            );
        }
        self.files.iter().find_map(PinnedFile::validation_error).or_else(|| {
            let templated = self.version.contains("{{");
            let is_pinned = templated || self.files.iter().any(|file| file.version == self.version);
            (!is_pinned).then(|| format!("no file is pinned for version {:?}", self.version))
        })
    }

    /// Returns the pinned files of the selected version, for all architectures.
    pub fn files_for_version(&self) -> impl Iterator<Item = &PinnedFile> {
        self.files.iter().filter(|file| file.version == self.version && file.is_pinned())
    }

    /// Returns the files of the selected version whose checksums `hacluster pin` has yet to record.
    pub fn unpinned_files(&self) -> impl Iterator<Item = &PinnedFile> {
        self.files.iter().filter(|file| file.version == self.version && !file.is_pinned())
    }

    /// Takes the missing checksums from `locked`, which looks up a URL. A checksum in the playbook takes
    /// precedence for its version and architecture.
    pub fn fill_checksums(&mut self, locked: impl Fn(&str) -> Option<String>) {
        let key = |file: &PinnedFile| (file.version.clone(), file.arch.clone());
        let pinned: Vec<_> = self.files.iter().filter(|file| file.is_pinned()).map(key).collect();
        self.files.retain(|file| file.is_pinned() || !pinned.contains(&key(file)));
        for file in self.files.iter_mut().filter(|file| !file.is_pinned()) {
            file.sha256 = locked(&file.url).unwrap_or_default();
        }
    }

    /// Returns whether the node keeps a provenance record for the file.
    fn has_record(&self) -> bool {
        self.package.is_some() || self.files.iter().any(PinnedFile::is_pinned_by_archive)
    }

    /// Adds the facts that depend on the provenance record to the fields of the file.
    fn add_recorded_fields(&self, have: &mut Fields, host: &Facts) -> Result<(), String> {
        let record = provenance::recorded_source(&self.path, host)?;
        if let Some(name) = &self.package {
            let state = match host.packages.get(name) {
                Some(Fact::Unreadable(why)) => return Err(why.clone()),
                Some(Fact::Present(package)) if package.is_installed() => {
                    if record == Some(&package.version) { "installed" } else { &package.version }
                }
                _ => "not installed",
            };
            have.insert("package".to_owned(), state.to_owned());
        } else if self.chosen.as_ref().is_some_and(PinnedFile::is_pinned_by_archive) {
            have.extend(record.map(|source| ("content".to_owned(), sha256(source))));
        }
        Ok(())
    }

    /// Returns the commands that install or repair the file itself.
    fn file_script(&self, change: &Change) -> Script {
        if !needs_download(change) {
            return set_attributes_script(&self.path, &self.mode, &self.owner, &self.group);
        }
        let Some(PinnedFile { url, sha256, size, unpack, .. }) = &self.chosen else {
            return Script::new("false");
        };
        let size = size.to_string();
        let all = [&*self.path, &self.mode, &self.owner, &self.group, sha256, &size, url];
        let member =
            unpack.iter().flat_map(|member| [Some(&*member.path), member.sha256.as_deref()]).flatten();
        Script::new(format!("hac_download {}", words(all.into_iter().chain(member))))
    }

    fn no_matching_file_message(&self, host: &Facts) -> String {
        if let Some(file) =
            self.unpinned_files().find(|file| file.arch.is_empty() || file.arch == host.identity.arch)
        {
            return format!("{} is not pinned: run `{HACLUSTER} pin`", file.url);
        }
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
        Ownership(&self.owner, &self.group).add_needs(needs);
        needs.add_file(&self.path);
        needs.packages.extend(self.package.clone());
        if self.has_record() {
            provenance::add_needs(&self.path, needs);
        }
    }

    fn desired_state(&self) -> Option<Fields> {
        let mut want = attribute_fields(&self.group, &self.mode, &self.owner);
        want.extend(self.chosen.as_ref().map(|file| ("content".to_owned(), file.content_id())));
        want.extend(self.package.as_ref().map(|_| ("package".to_owned(), "installed".to_owned())));
        Some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match super::file::actual_file_state(&self.path, Ownership(&self.owner, &self.group), host) {
            ActualState::Fields(mut have) if self.has_record() => {
                match self.add_recorded_fields(&mut have, host) {
                    Ok(()) => ActualState::Fields(have),
                    Err(why) => ActualState::Unreadable(why),
                }
            }
            have => have,
        }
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
        let (path, package) = (words([&*self.path]), self.package.as_deref().map(|name| words([name])));
        if matches!(change, Change::Remove) {
            let remove = package.map_or_default(|name| format!("hac_remove_deb {name}\n"));
            let forget = if self.has_record() { format!("\nhac_record {path}") } else { String::new() };
            return Script::new(format!("{remove}hac_drop {path}{forget}"));
        }
        let script = self.file_script(change);
        match package {
            Some(name) => Script::new(format!("{}\nhac_install_deb {path} {name}", script.expose())),
            None => script,
        }
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let arch = &resolver.facts().identity.arch;
        let chosen =
            self.files_for_version().find(|file| file.arch.is_empty() || file.arch == *arch).cloned();
        self.chosen = chosen;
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
