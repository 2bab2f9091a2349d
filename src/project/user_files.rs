//! Loads the user's playbook and template directories, by default from next to the inventory.

use std::path::{Path, PathBuf};

use super::{bundle_dir, cluster_files, lock_file};
use crate::base::builtin::SourceFiles;
use crate::base::problem::{Problem, Problems};
use crate::inventory::{self, Catalog, Inventory};
use crate::playbook;
use crate::playbook::expand::Resource;
use crate::playbook::render::Renderer;
use crate::project::options::Globals;
use crate::report::error::{Failure, Reason};

/// Returns the playbook files, the catalog of inventory tables that they define, and their problems.
pub(crate) fn read_playbooks(
    globals: &Globals,
) -> Result<(SourceFiles, &'static Catalog, Vec<Problem>), Failure> {
    let custom_dir = resolve_dir(globals.playbooks.as_deref(), &globals.file, "playbooks")?;
    let templates = globals.templates.clone().unwrap_or_else(|| globals.file.with_file_name("templates"));
    let (files, mut problems) = playbook::files(custom_dir.as_deref(), Some(&templates));
    // Most runs have no custom playbooks, and can reuse the built-in catalog.
    if custom_dir.is_none() {
        return Ok((files, Catalog::built_in(), problems));
    }
    let (catalog, catalog_problems) = Catalog::of(&files);
    problems.extend(catalog_problems);
    Ok((files, catalog, problems))
}

/// Loads only the inventory, including the tables that custom playbooks define.
pub(crate) fn inventory(globals: &Globals) -> Result<Inventory, Failure> {
    let (_, catalog, problems) = read_playbooks(globals)?;
    Problems::check(problems)?;
    Ok(inventory::load(&globals.file, catalog)?)
}

/// Attaches the user's local files to the resources that need them.
pub(crate) fn attach_local_files(
    resources: &mut [Resource],
    file: &Path,
    inventory: &Inventory,
    playbooks: &SourceFiles,
    templates: &Renderer,
) {
    bundle_dir::attach_bundled_images(resources, file);
    lock_file::attach_locked_checksums(resources, file);
    cluster_files::attach_cluster_files(resources, file, inventory, playbooks, templates);
}

/// Returns the `named` directory, which must exist. If no directory is named, returns the directory `default`
/// next to `file` if that exists.
pub(crate) fn resolve_dir(
    named: Option<&Path>,
    file: &Path,
    default: &str,
) -> Result<Option<PathBuf>, Failure> {
    if let Some(path) = named {
        if path.is_dir() {
            return Ok(Some(path.to_owned()));
        }
        return Err(Failure::new(Reason::Usage, format!("{} is not a directory", path.display())));
    }
    let default_dir = file.with_file_name(default);
    Ok(default_dir.is_dir().then_some(default_dir))
}
