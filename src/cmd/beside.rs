//! Owns the folders beside an inventory, with playbooks and templates of the user's own.
//! Must not know what they say.

use std::path::{Path, PathBuf};

use super::{bundle_folder, cluster_files};
use crate::builtin::SourceFiles;
use crate::cli::Globals;
use crate::error::{Failure, Reason};
use crate::expand::Resource;
use crate::inventory::{self, Catalog, Inventory};
use crate::playbook;
use crate::problem::{Problem, Problems};
use crate::render::Renderer;

/// The playbooks of a run, what an inventory may have beside them, and what is wrong there.
pub(super) fn read(globals: &Globals) -> Result<(SourceFiles, &'static Catalog, Vec<Problem>), Failure> {
    let own = folder(globals.playbooks.as_deref(), &globals.file, "playbooks")?;
    let (files, mut problems) = playbook::files(own.as_deref());
    // Nobody has others in most runs: then nothing is read twice.
    if own.is_none() {
        return Ok((files, Catalog::built_in(), problems));
    }
    let (catalog, wrong) = Catalog::of(&files);
    problems.extend(wrong);
    Ok((files, catalog, problems))
}

/// The inventory alone, with the tables that its own playbooks bring.
pub(super) fn inventory(globals: &Globals) -> Result<Inventory, Failure> {
    let (_, catalog, problems) = read(globals)?;
    Problems::check(problems)?;
    Ok(inventory::load(&globals.file, catalog)?)
}

/// Steps that need files of the operator learn which ones there are.
pub(super) fn tell(resources: &mut [Resource], file: &Path, playbooks: &SourceFiles, templates: &Renderer) {
    bundle_folder::attach_bundled_images(resources, file);
    cluster_files::attach_cluster_files(resources, file, playbooks, templates);
}

/// A named folder must exist; the default one is used where it does.
pub(super) fn folder(named: Option<&Path>, file: &Path, default: &str) -> Result<Option<PathBuf>, Failure> {
    if let Some(path) = named {
        if path.is_dir() {
            return Ok(Some(path.to_owned()));
        }
        return Err(Failure::new(Reason::Usage, format!("{} is not a folder", path.display())));
    }
    let beside = file.with_file_name(default);
    Ok(beside.is_dir().then_some(beside))
}
