//! Finds the writable mounts that no backup includes, and those that reach into another component's data.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::problems::{as_warning, error, warning};
use super::service::{MountSource, Reference};
use super::table::LoadedProject;
use crate::base::problem::Problem;
use crate::inventory::value::path::host_path;
use crate::inventory::value::volume::is_system_path;
use crate::playbook::expand::Store;

/// Returns the unprotected paths of the project, and the problems of its mounts.
pub(super) fn check(loaded: &LoadedProject<'_>, stores: &[Store]) -> (BTreeSet<PathBuf>, Vec<Problem>) {
    let (own_store, nodes) = (format!("compose-{}", loaded.table.name()), loaded.table.nodes());
    let others = || stores.iter().filter(|store| store.name != own_store && nodes.contains(&&*store.node));
    let (mut seen, mut unprotected, mut problems) =
        (BTreeSet::new(), BTreeSet::new(), volume_warnings(loaded));
    for source in loaded.project.writable_paths().filter(|source| seen.insert(&source.path)) {
        let is_inside = |store: &Store| store.paths.iter().any(|path| source.path.starts_with(path));
        if let Some(problem) = others().find_map(|store| overlap(source, store)) {
            problems.push(problem);
        } else if !is_archived_or_system(loaded, source) && !others().any(is_inside) {
            problems.push(unprotected_warning(loaded, source));
            // A store cannot have these paths.
            let is_unusable = loaded.directory.on_node.starts_with(&source.path)
                || source.written.contains(char::is_control);
            unprotected.extend((!is_unusable).then(|| source.path.clone()));
        }
    }
    (unprotected, problems)
}

/// Reports a mount of the data that a built-in service writes. Containers may share their data with each other.
fn overlap(source: &Reference, store: &Store) -> Option<Problem> {
    if !store.is_built_in || store.declared.shared || store.playbook == "compose" {
        return None;
    }
    let path = store
        .paths
        .iter()
        .find(|path| source.path.starts_with(path) || Path::new(path).starts_with(&source.path))?;
    let message =
        format!("the container can write to the data of {} in {path} on {}", store.name, store.node);
    let problem =
        error(&source.at, "HAC-E444", message).help("use a named volume or another directory, or add :ro");
    Some(if source.path.starts_with(path) { problem } else { as_warning(problem) })
}

fn is_archived_or_system(loaded: &LoadedProject<'_>, source: &Reference) -> bool {
    if let Some(name) = loaded.directory.name_of(source) {
        return !name.as_os_str().is_empty();
    }
    // A relative path outside the project has its own error.
    source.is_relative()
        || is_system_path(&source.path)
        || loaded.table.directories().iter().any(|outer| source.path.starts_with(outer))
}

fn unprotected_warning(loaded: &LoadedProject<'_>, source: &Reference) -> Problem {
    let path = source.path.display();
    let help = if source.path != loaded.directory.on_node && host_path(&path.to_string()).is_ok() {
        format!("add \"{path}\" to `directories` in [[compose]], or add :ro to the mount")
    } else {
        "keep the data in a named volume or a relative path such as ./data, or add :ro to the mount"
            .to_owned()
    };
    warning(
        &source.at,
        "HAC-W443",
        format!("no backup of {} includes the writable mount {path}", loaded.table.name()),
    )
    .help(help)
}

fn volume_warnings(loaded: &LoadedProject<'_>) -> Vec<Problem> {
    let mounts = loaded.project.services.values().flat_map(|service| service.mounts.values());
    let (mut seen, directories) = (BTreeSet::new(), loaded.table.directories());
    let warn = |source: &MountSource| {
        let MountSource::Volume(name, at) = source else { return None };
        let volume = loaded
            .project
            .volumes
            .get(name)
            .filter(|volume| volume.is_elsewhere && seen.insert(name.clone()))?;
        let is_archived =
            |device: &String| directories.iter().any(|outer| Path::new(device).starts_with(outer));
        let message = format!(
            "no backup of {} includes the volume {name}, because it has a driver or driver options",
            loaded.table.name()
        );
        let help =
            "back it up where it is stored; if it binds a directory of the node, add that to `directories`";
        (!volume.device.iter().any(is_archived)).then(|| warning(at, "HAC-W443", message).help(help))
    };
    mounts.filter(|mount| mount.is_writable).map(|mount| &mount.source).filter_map(warn).collect()
}
