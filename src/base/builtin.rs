//! The built-in playbooks and templates that are embedded in the binary.

use std::collections::BTreeMap;
use std::sync::Arc;

use include_dir::{Dir, include_dir};

use crate::base::span::Source;

static PLAYBOOKS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/playbooks");
static TEMPLATES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/templates");

/// Source files by their path relative to the playbook or template directory.
pub type SourceFiles = BTreeMap<String, Arc<Source>>;

pub fn playbooks() -> SourceFiles {
    collect_files("playbooks", &PLAYBOOKS)
}

pub fn templates() -> SourceFiles {
    collect_files("templates", &TEMPLATES)
}

/// Returns the text of a built-in file by its path, such as `playbooks/base.toml`.
pub fn text(path: &str) -> Option<&'static str> {
    let file = match path.split_once('/')? {
        ("playbooks", name) => PLAYBOOKS.get_file(name),
        (_, name) => TEMPLATES.get_file(name),
    };
    file?.contents_utf8()
}

fn collect_files(root_name: &str, dir: &Dir<'static>) -> SourceFiles {
    let direct = dir.files().map(|file| {
        let name = file.path().display().to_string();
        let source = Source::built_in(root_name, &name, file.contents_utf8().unwrap_or_default());
        (name, source)
    });
    direct.chain(dir.dirs().flat_map(|dir| collect_files(root_name, dir))).collect()
}
