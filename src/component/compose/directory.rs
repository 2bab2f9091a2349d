//! The directory of a project: on the nodes, and on the control machine.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::problems::unsendable;
use super::service::Reference;
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::problem::Problem;
use crate::base::span::{Source, SourceLocation};
use crate::inventory::decode;

/// The files that hacluster itself keeps in the directory on a node.
const RESERVED_NAMES: [&str; 5] = ["compose.yaml", ".env", "project.json", "placed", ".hacluster"];

#[derive(Debug)]
pub(super) struct ProjectDirectory {
    pub(super) on_node: PathBuf,
    /// The directory of the Compose file, or `None` if that file is a template.
    pub(super) local: Option<PathBuf>,
}

impl ProjectDirectory {
    pub(super) fn new(project: &str, local: Option<PathBuf>) -> Self {
        Self { on_node: Path::new("/etc/hacluster/compose").join(project), local }
    }

    /// Returns the path of `reference` within the directory, if it is inside.
    pub(super) fn name_of<'r>(&self, reference: &'r Reference) -> Option<&'r Path> {
        reference.path.strip_prefix(&self.on_node).ok().filter(|_| !reference.depends_on_secret())
    }

    pub(super) fn local_path(&self, name: &Path) -> Option<PathBuf> {
        let path: PathBuf = self.local.as_ref()?.join(name).components().collect();
        Some(if path.as_os_str().is_empty() { ".".into() } else { path })
    }

    /// Returns the local path of `reference`, if that exists.
    pub(super) fn find(&self, reference: &Reference) -> Option<PathBuf> {
        self.local_path(self.name_of(reference)?).filter(|path| path.symlink_metadata().is_ok())
    }
}

pub(super) fn is_reserved(name: &Path) -> bool {
    RESERVED_NAMES.iter().any(|reserved| name.starts_with(reserved))
}

/// Reads a Compose file or an environment file. `at` is the location that names the file.
pub(super) fn read_source(path: &Path, at: &SourceLocation) -> Result<Arc<Source>, Problem> {
    let bytes =
        plain_file::read_limited(path, MAX_FILE_BYTES).map_err(|error| unreadable(path, at, &error))?;
    let name = path.display().to_string();
    Ok(Source::normalized(&*name, decode_text(&name, &bytes)?))
}

pub(super) fn decode_text<'b>(name: &str, bytes: &'b [u8]) -> Result<&'b str, Problem> {
    decode(name, bytes).map_err(|problem| Problem { code: "HAC-E440", ..problem })
}

pub(super) fn unreadable(path: &Path, at: &SourceLocation, error: &std::io::Error) -> Problem {
    unsendable(at, format!("cannot read {}: {error}", path.display()))
        .help("correct the path or its permissions; if it holds the data of a local run, move it out of the project")
}
