//! Tests that the files in `src` have no import cycles, not even within one directory.
//!
//! An item that a `mod.rs` re-exports counts as belonging to the file that defines it.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::algo::tarjan_scc;
use petgraph::graph::DiGraph;

/// A module path such as `inventory::text`. The crate root is the empty string.
type Module = String;

/// A module and a name in it. The empty name stands for the module itself.
type Item = (Module, String);

fn module_of(file: &str) -> Module {
    let path = file.trim_end_matches(".rs").trim_end_matches("/mod").replace('/', "::");
    if path == "lib" { String::new() } else { path }
}

fn join(module: &str, name: &str) -> Module {
    if module.is_empty() { name.to_owned() } else { format!("{module}::{name}") }
}

/// Expands a `use` tree such as `a::{b, c::{d, e}}` into individual paths.
fn expand_use_tree(path: &str) -> Vec<String> {
    let Some((before, rest)) = path.split_once('{') else { return vec![path.trim().to_owned()] };
    let inside = rest.rsplit_once('}').map_or(rest, |(inside, _)| inside);
    let mut depth = 0;
    let parts = inside.split(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        c == ',' && depth == 0
    });
    let parts = parts.filter(|part| !part.trim().is_empty());
    parts.flat_map(|part| expand_use_tree(&format!("{}{}", before.trim(), part.trim()))).collect()
}

struct ModuleGraph {
    code: BTreeMap<Module, String>,
    /// The target of each re-export, keyed by the re-exporting module and the exported name.
    reexports: BTreeMap<Item, Item>,
}

impl ModuleGraph {
    fn new() -> Self {
        let files = super::rust_files("src").into_iter();
        let files = files.filter(|(name, _)| !name.contains("tests") && name != "main.rs");
        let code = files.map(|(name, text)| (module_of(&name), without_comments(&text))).collect();
        let mut sources = Self { code, reexports: BTreeMap::new() };
        for (module, code) in &sources.code {
            for (path, public) in use_statements(code) {
                let Some(item) = sources.resolve(module, &path).filter(|_| public) else { continue };
                let name = path.rsplit([' ', ':']).next().unwrap_or_default().to_owned();
                sources.reexports.insert((module.clone(), name), item);
            }
        }
        sources
    }

    fn resolve(&self, module: &str, path: &str) -> Option<Item> {
        let mut segments = path.split(" as ").next()?.split("::").map(str::trim).peekable();
        let mut current = match *segments.peek()? {
            "crate" => String::new(),
            "super" | "self" => module.to_owned(),
            child if self.code.contains_key(&join(module, child)) => module.to_owned(),
            _ => return None,
        };
        while let Some(word) = segments.next_if(|word| ["crate", "super", "self"].contains(word)) {
            if word == "super" {
                current = current.rsplit_once("::").map_or_default(|(above, _)| above.to_owned());
            }
        }
        while let Some(word) = segments.next_if(|word| self.code.contains_key(&join(&current, word))) {
            current = join(&current, word);
        }
        Some((current, segments.next().unwrap_or_default().to_owned()))
    }

    /// Follows re-exports to the module that defines an item.
    fn defining_module(&self, mut item: Item) -> Module {
        let mut seen = BTreeSet::new();
        while let Some(next) = self.reexports.get(&item).filter(|_| seen.insert(item.clone())) {
            item = next.clone();
        }
        item.0
    }

    /// Returns the module that defines `path` as written in `module`, unless that is `module`
    /// itself.
    fn dependency(&self, module: &Module, path: &str) -> Option<&Module> {
        let home = self.defining_module(self.resolve(module, path)?);
        self.code.get_key_value(&home).map(|(home, _)| home).filter(|home| *home != module)
    }

    fn cycles(&self) -> Vec<Vec<&str>> {
        let mut graph = DiGraph::<&str, ()>::new();
        let nodes: BTreeMap<&Module, _> = self.code.keys().map(|name| (name, graph.add_node(name))).collect();
        for (module, code) in &self.code {
            let private =
                use_statements(code).into_iter().filter(|(_, public)| !public).map(|(path, _)| path);
            for used in private.chain(inline_paths(code)).filter_map(|path| self.dependency(module, &path)) {
                graph.add_edge(nodes[module], nodes[used], ());
            }
        }
        let components = tarjan_scc(&graph).into_iter().filter(|cycle| cycle.len() > 1);
        components.map(|cycle| cycle.into_iter().map(|node| graph[node]).collect()).collect()
    }
}

/// Returns each module with a module that it imports from, re-exports from or names in a path.
pub(super) fn all_imports() -> Vec<(Module, Module)> {
    let sources = ModuleGraph::new();
    let mut imports = Vec::new();
    for (module, code) in &sources.code {
        let paths = use_statements(code).into_iter().map(|(path, _)| path).chain(inline_paths(code));
        imports.extend(paths.filter_map(|path| Some((module.clone(), sources.resolve(module, &path)?.0))));
    }
    imports
}

fn without_comments(text: &str) -> String {
    let lines = super::non_test_code(text).lines().filter(|line| !line.trim_start().starts_with("//"));
    lines.map(|line| format!("{line}\n")).collect()
}

/// Returns the paths of all `use` statements, each paired with true if it is a re-export.
fn use_statements(code: &str) -> Vec<(String, bool)> {
    let mut found = Vec::new();
    for statement in code.split(';') {
        let Some((before, path)) = statement.rsplit_once("use ") else { continue };
        let last = before.rsplit('\n').next().unwrap_or_default().trim();
        if last.is_empty() || last.starts_with("pub") {
            found.extend(expand_use_tree(path).into_iter().map(|path| (path, !last.is_empty())));
        }
    }
    found
}

/// Returns the `crate::` and `super::` paths outside `use` statements, such as
/// `super::index::find`.
fn inline_paths(code: &str) -> impl Iterator<Item = String> {
    let path = |rest: &str| -> String {
        rest.chars().take_while(|c| c.is_alphanumeric() || ['_', ':'].contains(c)).collect()
    };
    let starting_with = move |start: &'static str| {
        // Paths in `use` statements are handled by `use_statements`.
        let is_inline = |at: usize| !["::", "use "].iter().any(|before| code[..at].ends_with(before));
        let starts = code.match_indices(start).filter(move |(at, _)| is_inline(*at));
        starts.map(move |(at, _)| path(&code[at..]))
    };
    starting_with("crate::").chain(starting_with("super::"))
}

#[test]
fn source_files_have_no_import_cycles() {
    let sources = ModuleGraph::new();
    assert!(sources.code.len() > 200 && sources.reexports.len() > 100);
    assert_eq!(sources.cycles(), Vec::<Vec<&str>>::new());
}

#[test]
fn a_cycle_through_a_reexport_is_detected() {
    let code =
        [("", "mod a;"), ("a", "mod b;\nmod c;\npub use b::{B, Other};"), ("a::b", "use super::c::{C, D};")];
    let code = code.into_iter().chain([("a::c", "fn f() { crate::a::B }")]);
    let code: BTreeMap<Module, String> = code.map(|(a, b)| (a.to_owned(), b.to_owned())).collect();
    let reexports = BTreeMap::from([(("a".to_owned(), "B".to_owned()), ("a::b".to_owned(), "B".to_owned()))]);
    let sources = ModuleGraph { code, reexports };
    assert_eq!(BTreeSet::from_iter(sources.cycles().concat()), BTreeSet::from(["a::b", "a::c"]));
}
