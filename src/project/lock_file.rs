//! `cluster.lock`, which holds the checksums of downloads that the playbooks do not pin.
//!
//! Entries are keyed by URL and are never changed or dropped, so a file that a vendor replaces is
//! rejected, and an earlier version can be restored without network access.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use toml::Spanned;

use crate::base::format_version::UPGRADE_HINT;
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problem;
use crate::base::replace::replace_file;
use crate::base::span::Source;
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Kind, is_sha256};

pub(crate) const LOCK_FILE: &str = "cluster.lock";
const FORMAT_VERSION: u32 = 1;
const HEADER: &str = "# Written by `hacluster pin`. Keep this file in version control with the inventory.\n";

#[derive(Debug, Default)]
pub(crate) struct LockFile {
    /// The locked files by URL.
    pub(crate) files: BTreeMap<String, LockedFile>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LockedFile {
    sha256: Spanned<String>,
    /// The URL from which the checksum was obtained.
    #[serde(default)]
    source: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    #[serde(rename = "version")]
    _version: u32,
    #[serde(default)]
    file: BTreeMap<String, LockedFile>,
}

#[derive(Deserialize)]
struct Versioned {
    version: Spanned<u32>,
}

impl LockedFile {
    pub(crate) fn new(sha256: String, source: String) -> Self {
        Self { sha256: Spanned::new(0..0, sha256), source }
    }
}

impl LockFile {
    pub(crate) fn path(inventory: &Path) -> PathBuf {
        inventory.with_file_name(LOCK_FILE)
    }

    /// Returns the text of the lock file next to `inventory`, if it exists and is readable.
    pub(crate) fn text(inventory: &Path) -> Option<String> {
        plain_file::read_text(&Self::path(inventory), MAX_FILE_BYTES).ok()
    }

    /// Reads the lock file next to `inventory`. A missing file has no entries.
    pub(crate) fn read(inventory: &Path) -> Result<Self, Problem> {
        let path = Self::path(inventory);
        match plain_file::read_text(&path, MAX_FILE_BYTES) {
            Ok(text) => Self::parse(&path.display().to_string(), &text),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(Problem::unread(path.display().to_string(), &error)),
        }
    }

    fn parse(name: &str, text: &str) -> Result<Self, Problem> {
        let source = Source::normalized(name, text);
        let invalid = |span, why: &str| {
            Problem::error(&source, "HAC-E099", span, format!("the lock file is invalid: {why}")).help(
                format!("restore the file from version control, or delete it and run `{HACLUSTER} pin`"),
            )
        };
        let syntax = |error: toml::de::Error| invalid(error.span().unwrap_or_default(), error.message());
        let Versioned { version } = toml::from_str(&source.text).map_err(syntax)?;
        if *version.get_ref() > FORMAT_VERSION {
            return Err(invalid(version.span(), "a newer release of hacluster wrote it").help(UPGRADE_HINT));
        }
        let document: Document = toml::from_str(&source.text).map_err(syntax)?;
        match document.file.values().find(|file| !is_sha256(file.sha256.get_ref())) {
            Some(file) => Err(invalid(file.sha256.span(), "a checksum has 64 lower-case hexadecimal digits")),
            None => Ok(Self { files: document.file }),
        }
    }

    pub(crate) fn write(&self, inventory: &Path) -> io::Result<()> {
        let (path, files) = (Self::path(inventory), BTreeMap::from([("file", &self.files)]));
        let files = toml::to_string(&files).map_err(io::Error::other)?;
        let is_new = !path.exists();
        replace_file(&path, &format!("{HEADER}version = {FORMAT_VERSION}\n\n{files}"))?;
        if is_new { fs::set_permissions(&path, fs::Permissions::from_mode(0o644)) } else { Ok(()) }
    }
}

/// Fills in the locked checksums of the `download` steps.
///
/// An invalid lock file counts as empty here, so that commands such as `status` keep working. The
/// commands that need the checksums report the error.
pub(crate) fn attach_locked_checksums(resources: &mut [Resource], inventory: &Path) {
    let lock = LockFile::read(inventory).unwrap_or_default();
    for resource in resources {
        if let Kind::Download(download) = &mut resource.kind {
            download.fill_checksums(|url| lock.files.get(url).map(|file| file.sha256.get_ref().clone()));
        }
    }
}
