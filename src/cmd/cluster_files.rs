//! Collects the files that hosts keep a copy of, so that the cluster can be managed from a new
//! control machine: the inventory and the user's playbooks and templates.

use std::collections::BTreeMap;
use std::path::Path;

use crate::expand::Resource;
use crate::plain_file::{self, LIMIT};
use crate::render::Renderer;
use crate::resource::Kind;
use crate::shipped::Files;
use crate::span::Source;

/// Gives the file contents to each step that stores a copy on a host.
pub(super) fn know(resources: &mut [Resource], file: &Path, playbooks: &Files, templates: &Renderer) {
    let copies = resources.iter_mut().filter_map(|resource| match &mut resource.kind {
        Kind::ClusterFiles(copy) => Some(copy),
        _ => None,
    });
    let mut all = None;
    for copy in copies {
        copy.files = all.get_or_insert_with(|| texts(file, playbooks, templates)).clone();
    }
}

/// Returns the contents of the files, keyed by path relative to the inventory's directory.
fn texts(file: &Path, playbooks: &Files, templates: &Renderer) -> BTreeMap<String, String> {
    let own = |folder: &str, name: &str, source: &Source| {
        (!source.built_in).then(|| (format!("{folder}/{name}"), source.text.clone()))
    };
    let playbooks = playbooks.iter().filter_map(|(name, source)| own("playbooks", name, source));
    let templates = templates.sources().filter_map(|(name, source)| own("templates", name, source));
    // The inventory has just been parsed, so a read error is unlikely.
    let inventory = plain_file::text(file, LIMIT).unwrap_or_default();
    let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
    playbooks.chain(templates).chain([(name, inventory)]).collect()
}
