//! Owns the files that come with the program. Must not know what they say.

use std::collections::BTreeMap;
use std::sync::Arc;

use include_dir::{Dir, include_dir};

use crate::span::Source;

static PLAYBOOKS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/playbooks");
static TEMPLATES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/templates");

/// Texts by their path in the folder.
pub type Files = BTreeMap<String, Arc<Source>>;

pub fn playbooks() -> Files {
    files("playbooks", &PLAYBOOKS)
}

pub fn templates() -> Files {
    files("templates", &TEMPLATES)
}

/// Returns the text of a built-in file by its path, such as `playbooks/base.toml`.
pub fn text(path: &str) -> Option<&'static str> {
    let file = match path.split_once('/')? {
        ("playbooks", name) => PLAYBOOKS.get_file(name),
        (_, name) => TEMPLATES.get_file(name),
    };
    file?.contents_utf8()
}

fn files(folder: &str, dir: &Dir<'static>) -> Files {
    let own = dir.files().map(|file| {
        let name = file.path().display().to_string();
        let source = Source::built_in(folder, &name, file.contents_utf8().unwrap_or_default());
        (name, source)
    });
    own.chain(dir.dirs().flat_map(|dir| files(folder, dir))).collect()
}
