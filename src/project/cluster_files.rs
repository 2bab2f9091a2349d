//! Collects the files that hosts keep a copy of, so that the cluster can be managed from a new
//! control machine: the inventory, its lock file and the user's playbooks and templates.

use std::collections::BTreeMap;
use std::path::Path;

use super::lock_file::{LOCK_FILE, LockFile};
use crate::base::builtin::SourceFiles;
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::span::Source;
use crate::inventory::Inventory;
use crate::playbook::expand::Resource;
use crate::playbook::render::Renderer;
use crate::playbook::resource::Kind;

/// Attaches the inventory and the user's files to each step that stores a copy of them on a host.
pub(crate) fn attach_cluster_files(
    resources: &mut [Resource],
    file: &Path,
    inventory: &Inventory,
    playbooks: &SourceFiles,
    templates: &Renderer,
) {
    let copies = resources.iter_mut().filter_map(|resource| match &mut resource.kind {
        Kind::ClusterFiles(copy) => Some(copy),
        _ => None,
    });
    let mut contents = None;
    for copy in copies {
        copy.files =
            contents.get_or_insert_with(|| collect_files(file, inventory, playbooks, templates)).clone();
        copy.local_files.clone_from(&templates.local.files);
    }
}

/// Returns the contents of the files, keyed by path relative to the inventory's directory.
fn collect_files(
    file: &Path,
    inventory: &Inventory,
    playbooks: &SourceFiles,
    templates: &Renderer,
) -> BTreeMap<String, String> {
    let user_file = |dir: &str, name: &str, source: &Source| {
        (!source.is_built_in).then(|| (format!("{dir}/{name}"), source.text.clone()))
    };
    let playbooks = playbooks.iter().filter_map(|(name, source)| user_file("playbooks", name, source));
    let templates = templates.sources().filter_map(|(name, source)| user_file("templates", name, source));
    let inventory = match inventory.base() {
        // The base file can be outside the inventory's directory, so the copy includes its settings.
        Some(_) => inventory.standalone_text(),
        // A read error is ignored, because the same inventory file has just been read successfully.
        None => plain_file::read_text(file, MAX_FILE_BYTES).unwrap_or_default(),
    };
    let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let lock = LockFile::text(file).map(|text| (LOCK_FILE.to_owned(), text));
    playbooks.chain(templates).chain(lock).chain([(name, inventory)]).collect()
}
