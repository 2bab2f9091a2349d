//! The Python package for the nodes, `node/hacluster_node`.
//!
//! A *program* is a module of the package, named without the package, as in `edge.main`. A node's own services start a
//! program through its launcher. Commands and probes send the sources that the program imports, so they run this
//! binary's code whichever release the node has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use super::builtin;
use super::shell::words;

/// The directory that holds each installed package under its hash.
pub const LIBRARY: &str = "/usr/local/lib/hacluster";
const PACKAGE: &str = "hacluster_node";

/// Source texts by their path, such as `hacluster_node/common.py`.
pub type Sources = BTreeMap<&'static str, &'static str>;

pub static FILES: LazyLock<Sources> = LazyLock::new(builtin::python_files);
pub static HASH: LazyLock<String> = LazyLock::new(|| hash_of(&FILES));

/// Returns the start of the SHA-256 of the paths and texts, each followed by a NUL.
fn hash_of(sources: &Sources) -> String {
    let mut hasher = Sha256::new();
    for part in sources.iter().flat_map(|(path, text)| [path, "\0", text, "\0"]) {
        hasher.update(part);
    }
    HEXLOWER.encode(&hasher.finalize()[..8])
}

/// Returns the name by which Python knows a program.
pub fn module_name(program: &str) -> String {
    format!("{PACKAGE}.{program}")
}

fn file_of(module: &str) -> Option<(&'static str, &'static str)> {
    let path = module.replace('.', "/");
    let found =
        [".py", "/__init__.py"].iter().find_map(|ending| FILES.get_key_value(&*format!("{path}{ending}")));
    found.map(|(path, text)| (*path, *text))
}

pub fn has_module(module: &str) -> bool {
    !module.contains('/') && file_of(module).is_some()
}

/// Returns the modules that a line of `module` may import. The package uses only the form `from MODULE import NAMES`.
fn imports(module: &str, line: &str) -> Vec<String> {
    let Some((source, names)) =
        line.trim_start().strip_prefix("from ").and_then(|rest| rest.split_once(" import "))
    else {
        return Vec::new();
    };
    let parent = module.rsplit_once('.').map_or(module, |(parent, _)| parent);
    let source = if source.starts_with('.') {
        format!("{parent}{}", source.trim_end_matches('.'))
    } else {
        source.to_owned()
    };
    let submodules =
        names.split(',').filter_map(|name| Some(format!("{source}.{}", name.split_whitespace().next()?)));
    submodules.chain([source.clone()]).filter(|name| name.starts_with(PACKAGE)).collect()
}

/// Returns the files that Python loads to run `modules`.
pub fn imported_files(modules: impl IntoIterator<Item = String>) -> Sources {
    let (mut pending, mut seen, mut files) = (Vec::from_iter(modules), BTreeSet::new(), Sources::new());
    while let Some(module) = pending.pop() {
        let Some((path, text)) = seen.insert(module.clone()).then(|| file_of(&module)).flatten() else {
            continue;
        };
        files.insert(path, text);
        pending.extend(module.rsplit_once('.').map(|(parent, _)| parent.to_owned()));
        pending.extend(text.lines().flat_map(|line| imports(&module, line)));
    }
    files
}

/// Returns the name of the link through which a program's launcher finds the package. The name changes only with the
/// modules that the program imports, so other changes neither rewrite the launcher nor restart its service.
pub fn link_name(program: &str) -> String {
    format!("{program}-{}", hash_of(&imported_files([module_name(program)])))
}

/// Returns the text of a launcher, which can also be imported in place of its module. `link` is the path of its link.
pub fn launcher(link: &str, program: &str) -> String {
    let link = serde_json::json!(link);
    format!(
        "#!/usr/bin/python3 -I\n# Managed by hacluster.\nimport runpy\nimport sys\n\nsys.path.insert(0, {link})\n\
         globals().update(runpy.run_module(\"{}\", run_name=__name__))\n",
        module_name(program)
    )
}

/// Returns the arguments that run `program`, which may itself run `modules`. Linux limits an argument to 128 KiB, so
/// each source is a separate one.
pub(crate) fn arguments(program: &str, modules: impl IntoIterator<Item = String>) -> Vec<String> {
    let files = imported_files(modules.into_iter().chain([module_name(program)]));
    let loader = file_of(&module_name("loader")).map_or("", |(_, text)| text);
    let start = ["python3", "-IBc", loader, &format!("{LIBRARY}/{}", *HASH), &files.len().to_string()]
        .map(str::to_owned);
    let sources = files.iter().flat_map(|(path, text)| [path, text].map(|part| (*part).to_owned()));
    start.into_iter().chain(sources).chain([module_name(program)]).collect()
}

/// Returns the shell command that runs a program. Its arguments appear in the process list, so they must not contain secrets.
pub fn command<'a>(program: &str, words_after: impl IntoIterator<Item = &'a str>) -> String {
    let mut all = arguments(program, []);
    all.extend(words_after.into_iter().map(str::to_owned));
    words(all.iter().map(String::as_str))
}

/// Returns the definition of a shell function that runs a program.
pub(crate) fn shell_function(name: &str, program: &str) -> String {
    format!("{name}() {{ {} \"$@\"; }}\n", command(program, []))
}

/// Returns the query that runs a program in the Python process of a probe.
pub(crate) fn query<'a>(program: &str, arguments: impl IntoIterator<Item = &'a str>) -> String {
    format!("{} {}", module_name(program), words(arguments))
}
