//! Provides programs and container images that no package registry offers.
//!
//! `HACLUSTER_LAB_ARTIFACTS` names a directory whose `index.toml` lists the name, version and
//! SHA-256 checksum of each artifact.

use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::command::{Result, TimedCommand};
use crate::lab::seconds;
use crate::operator_dir::{OperatorDir, read};

/// An entry of the artifact index.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Artifact {
    pub name: String,
    #[serde(default)]
    pub version: String,
    /// The path of the file, either absolute or relative to the artifacts directory.
    pub file: String,
    pub sha256: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ArtifactIndex {
    program: Vec<Artifact>,
}

/// Returns the artifacts directory, or `None` if `HACLUSTER_LAB_ARTIFACTS` is not set.
pub fn directory() -> Option<PathBuf> {
    std::env::var_os("HACLUSTER_LAB_ARTIFACTS").map(PathBuf::from)
}

impl Artifact {
    /// Describes a file that is not in the index, such as a stand-in. `path` must be absolute.
    pub fn from_file(name: &str, version: &str, path: &Path) -> Result<Self> {
        let file = path.to_string_lossy().into_owned();
        let sum = TimedCommand::new(seconds(20), ["sha256sum", &file]).run()?.ok()?.stdout;
        let sha256 = sum.split_whitespace().next().unwrap_or_default().to_owned();
        Ok(Self { name: name.to_owned(), version: version.to_owned(), file, sha256 })
    }

    /// Returns all artifacts with this name in index order, which is oldest first. Fails if there
    /// are none.
    pub fn all_named(name: &str) -> Result<Vec<Self>> {
        let index = directory().ok_or("HACLUSTER_LAB_ARTIFACTS is not a directory")?.join("index.toml");
        let index: ArtifactIndex =
            toml::from_str(&read(&index)?).map_err(|e| format!("{}: {e}", index.display()))?;
        let found: Vec<Self> = index.program.into_iter().filter(|program| program.name == name).collect();
        if found.is_empty() { Err(format!("the index has no program {name}")) } else { Ok(found) }
    }

    /// Returns the container image with this reference.
    pub fn image(reference: &str) -> Result<Self> {
        let mut images = Self::all_named("image")?.into_iter();
        images.find(|image| image.version == reference).ok_or(format!("the index has no image {reference}"))
    }

    /// Copies the artifact into the operator's bundle directory, where `apply` looks for files that
    /// hosts cannot download.
    pub fn add_to_bundle(&self, workdir: &OperatorDir) -> Result {
        let from = directory().unwrap_or_default().join(&self.file);
        let bundle = workdir.path("bundle");
        let copied = fs::create_dir_all(&bundle).and_then(|()| fs::copy(&from, bundle.join(&self.sha256)));
        copied.map(drop).map_err(|e| format!("{}: {e}", from.display()))
    }

    /// Returns the entry for this artifact in the `files` list of a download step.
    pub fn download_entry(&self) -> String {
        let Self { version, sha256, file, .. } = self;
        format!(
            "{{ version = \"{version}\", arch = \"x86_64\", size = 400000000, sha256 = \"{sha256}\", url = \"https://lab.invalid/{file}\" }}"
        )
    }
}
