//! The built-in playbooks and templates that are embedded in the binary.

use std::collections::BTreeMap;
use std::sync::Arc;

use include_dir::{Dir, include_dir};

use crate::span::Source;

static PLAYBOOKS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/playbooks");
static TEMPLATES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/templates");

/// Source files by their path relative to the playbook or template directory.
pub type Files = BTreeMap<String, Arc<Source>>;

pub fn playbooks() -> Files {
    files("playbooks", &PLAYBOOKS)
}

pub fn templates() -> Files {
    files("templates", &TEMPLATES)
}

fn files(folder: &str, dir: &Dir<'static>) -> Files {
    let own = dir.files().map(|file| {
        let name = file.path().display().to_string();
        let source = Source::built_in(folder, &name, file.contents_utf8().unwrap_or_default());
        (name, source)
    });
    own.chain(dir.dirs().flat_map(|dir| files(folder, dir))).collect()
}
