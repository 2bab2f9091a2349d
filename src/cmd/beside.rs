//! Owns the folders beside an inventory, with playbooks and templates of the user's own.
//! Must not know what they say.

use std::path::{Path, PathBuf};
use std::thread;

use super::{bundle_folder, cluster_files};
use crate::cli::Globals;
use crate::error::{Failure, Reason};
use crate::expand::Resource;
use crate::inventory::{self, Catalog, Inventory};
use crate::playbook::{self, Playbook};
use crate::problem::{Problem, Problems};
use crate::render::Renderer;
use crate::shipped::Files;

/// The playbooks of a run, what an inventory may have beside them, and what is wrong there.
pub(super) fn read(globals: &Globals) -> Result<(Files, &'static Catalog, Vec<Problem>), Failure> {
    let (files, mut problems) = playbooks(globals)?;
    let (catalog, wrong) = catalog(&files);
    problems.extend(wrong);
    Ok((files, catalog, problems))
}

/// An inventory and its playbooks, as far as they can be read.
pub(super) struct Examined {
    pub(super) files: Files,
    pub(super) inventory: Option<Inventory>,
    pub(super) playbooks: Result<Vec<Playbook>, Problems>,
    /// Of the inventory, and of the tables that playbooks bring.
    pub(super) problems: Vec<Problem>,
}

/// Reads the playbooks' steps on a second thread, as they take longer than the inventory.
pub(super) fn examine(globals: &Globals) -> Result<Examined, Failure> {
    let (files, mut problems) = playbooks(globals)?;
    let steps = || playbook::read(&files);
    let (inventory, playbooks) = thread::scope(|scope| {
        let second = thread::Builder::new().spawn_scoped(scope, steps).ok();
        let (catalog, undeclared) = catalog(&files);
        let (inventory, wrong) = inventory::examine(&globals.file, catalog);
        problems.extend(undeclared.into_iter().chain(wrong));
        // The system may grant no further thread.
        (inventory, second.and_then(|second| second.join().ok()).unwrap_or_else(steps))
    });
    Ok(Examined { files, inventory, playbooks, problems })
}

fn playbooks(globals: &Globals) -> Result<(Files, Vec<Problem>), Failure> {
    Ok(playbook::files(folder(globals.playbooks.as_deref(), &globals.file, "playbooks")?.as_deref()))
}

fn catalog(playbooks: &Files) -> (&'static Catalog, Vec<Problem>) {
    // Nobody has others in most runs: then nothing is read twice.
    let shipped = playbooks.values().all(|source| source.built_in);
    if shipped { (Catalog::built_in(), Vec::new()) } else { Catalog::of(playbooks) }
}

/// The inventory alone, with the tables that its own playbooks bring.
pub(super) fn inventory(globals: &Globals) -> Result<Inventory, Failure> {
    let (_, catalog, problems) = read(globals)?;
    Problems::check(problems)?;
    Ok(inventory::load(&globals.file, catalog)?)
}

/// Steps that need files of the operator learn which ones there are.
pub(super) fn tell(resources: &mut [Resource], file: &Path, playbooks: &Files, templates: &Renderer) {
    bundle_folder::know(resources, file);
    cluster_files::know(resources, file, playbooks, templates);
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
