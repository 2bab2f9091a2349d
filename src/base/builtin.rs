//! The built-in playbooks and templates, and the Python package for the nodes.
//!
//! The binary embeds them and passes them to [`register`], so that a change to one of them does not recompile this
//! library. Tests, which register nothing, read them from the checkout.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use include_dir::Dir;

use crate::base::span::Source;

/// The text of each file by its path, such as `playbooks/base.toml`.
type Texts = BTreeMap<String, &'static str>;

/// Source files by their path relative to the playbook or template directory.
pub type SourceFiles = BTreeMap<String, Arc<Source>>;

static TEXTS: OnceLock<Texts> = OnceLock::new();

/// Sets the built-in files. Has no effect after the first use of a file.
pub fn register(directories: &[(&str, &Dir<'static>)]) {
    TEXTS.get_or_init(|| directories.iter().flat_map(|(root, dir)| embedded(root, dir)).collect());
}

pub fn playbooks() -> SourceFiles {
    sources("playbooks")
}

pub fn templates() -> SourceFiles {
    sources("templates")
}

/// Returns the text of a built-in file by its path, such as `playbooks/base.toml`.
pub fn text(path: &str) -> Option<&'static str> {
    texts().get(path).copied()
}

/// Returns the text of a template that a command uses directly. Panics if there is no such template.
pub(crate) fn template(name: &str) -> &'static str {
    texts()[&format!("templates/{name}")]
}

/// Returns the text of each Python module by its path, such as `hacluster_node/common.py`.
pub(super) fn python_files() -> BTreeMap<&'static str, &'static str> {
    let files = texts().iter().filter_map(|(path, text)| Some((path.strip_prefix("node/")?, *text)));
    files.filter(|(path, _)| Path::new(path).extension().is_some_and(|extension| extension == "py")).collect()
}

fn texts() -> &'static Texts {
    TEXTS.get_or_init(|| ["playbooks", "templates", "node"].into_iter().flat_map(from_checkout).collect())
}

fn sources(root: &str) -> SourceFiles {
    let source = |(path, text): (&String, &&str)| {
        let name = path.strip_prefix(root)?.strip_prefix('/')?;
        Some((name.to_owned(), Source::built_in(root, name, text)))
    };
    texts().iter().filter_map(source).collect()
}

fn embedded(root: &str, dir: &Dir<'static>) -> Vec<(String, &'static str)> {
    let direct = dir
        .files()
        .map(|file| (format!("{root}/{}", file.path().display()), file.contents_utf8().unwrap_or_default()));
    direct.chain(dir.dirs().flat_map(|dir| embedded(root, dir))).collect()
}

fn from_checkout(path: &str) -> Vec<(String, &'static str)> {
    let location = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    let Ok(entries) = fs::read_dir(&location) else {
        return vec![(path.to_owned(), fs::read_to_string(location).unwrap_or_default().leak())];
    };
    entries
        .flatten()
        .flat_map(|entry| from_checkout(&format!("{path}/{}", entry.file_name().display())))
        .collect()
}
