//! Data-driven tests, and tests of the shell code that runs on hosts.
//!
//! A case is a TOML file in `tests/cases/SUITE/CATEGORY/`. Its last table, `[expect]`, holds the
//! expected result, and everything before it is the input. Each suite has a module whose
//! `render_result` function turns a [`Case`] into the text of that table, and `run_suite` compares
//! the two texts. `HACLUSTER_CASES=update cargo test --test integration cases` rewrites the
//! expected results.
//!
//! Most other modules run the probe or the shell prelude on this machine, in a temporary directory,
//! with stubs for programs such as `apt-get` and `systemctl`.

#![expect(clippy::unwrap_used, reason = "a case that cannot be read ends its test")]

pub(crate) mod answer;
mod api;
mod apt;
mod apt_trouble;
mod chores;
mod confirm;
mod diffs;
mod ending;
mod enter;
pub(crate) mod everything;
mod facts;
mod groups;
mod host;
mod host_tools;
pub(crate) mod hostile;
mod issued;
mod joint;
mod legible;
mod lint;
mod download;
mod put;
mod put_back;
mod put_badly;
mod put_block;
mod removals;
mod resources;
mod settle;
mod shell;
mod synced;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use hacluster::resource::Kind;
use similar::TextDiff;

/// The current time in every case, as a Unix timestamp (2026-09-21).
const NOW: u64 = 1_790_000_000;

fn root(suite: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases").join(suite)
}

/// One case file. Its category is the name of its directory, such as a resource kind, a probe
/// section or a group.
struct Case {
    folder: String,
    path: PathBuf,
    text: String,
}

impl Case {
    /// Parses the input of the case, which is everything before `[expect]`.
    fn given<T: serde::de::DeserializeOwned>(&self) -> T {
        toml::from_str(self.split().0).unwrap_or_else(|e| panic!("{}: {e}", self.path.display()))
    }

    fn split(&self) -> (&str, &str) {
        let at = self.text.find("\n[expect]").map_or(self.text.len(), |at| at + 1);
        self.text.split_at(at)
    }
}

fn all(suite: &str) -> Vec<Case> {
    let mut cases = Vec::new();
    for folder in sorted(&root(suite)) {
        for path in sorted(&folder) {
            let text = fs::read_to_string(&path).unwrap();
            let folder = folder.file_name().unwrap().to_string_lossy().into_owned();
            cases.push(Case { folder, path, text });
        }
    }
    cases
}

fn sorted(folder: &Path) -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|e| e.unwrap().path()).collect();
    found.sort();
    found
}

/// Checks that `actual` renders the expected result for every case of a suite, and that each listed
/// category has its minimum number of cases.
fn run(suite: &str, least: &[(&str, usize)], actual: fn(&Case) -> String) {
    let cases = all(suite);
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let mut wrong = Vec::new();
    for case in &cases {
        *counts.entry(&case.folder).or_default() += 1;
        let (given, expected) = case.split();
        let actual = actual(case);
        if actual == expected {
            continue;
        }
        if std::env::var("HACLUSTER_CASES").as_deref() == Ok("update") {
            fs::write(&case.path, format!("{}\n\n{actual}", given.trim_end())).unwrap();
            continue;
        }
        let diff = TextDiff::from_lines(expected, &actual);
        wrong.push(format!("{}\n{}", case.path.display(), diff.unified_diff().header("expected", "actual")));
    }
    for (folder, least) in least {
        let count = counts.get(folder).copied().unwrap_or(0);
        if count < *least {
            wrong.push(format!("{suite}/{folder}: {count} cases, at least {least} are due"));
        }
    }
    assert!(wrong.is_empty(), "{} of {} cases:\n\n{}", wrong.len(), cases.len(), wrong.join("\n"));
}

/// Formats text as a TOML string, preferring a quoting style that needs no escapes.
fn line(text: &str) -> String {
    let simple = |quote: char| !text.contains(quote) && !text.contains('\n');
    if simple('"') && simple('\\') {
        return format!("\"{text}\"");
    }
    if simple('\'') { format!("'{text}'") } else { toml::Value::from(text).to_string() }
}

#[test]
fn resources_change_as_their_cases_say() {
    let kinds: Vec<(&str, usize)> = Kind::WORDS.iter().map(|word| (*word, 5)).collect();
    run("resources", &kinds, resources::actual);
}

#[test]
fn facts_are_read_as_their_cases_say() {
    run("facts", &facts::SECTIONS.map(|section| (section, 1)), facts::actual);
}

#[test]
fn what_nothing_asks_for_goes_as_its_cases_say() {
    run("removals", &[("fate", 5), ("order", 5)], removals::actual);
}

#[test]
fn groups_judge_as_their_cases_say() {
    run("groups", &[("etcd", 5), ("patroni", 5)], groups::actual);
}

#[test]
fn files_are_checked_as_their_cases_say() {
    run("lint", &lint::FORMATS.map(|format| (format, 1)), lint::actual);
}

#[test]
fn files_change_as_their_cases_say() {
    run("diffs", &["json", "lines", "toml", "yaml"].map(|language| (language, 1)), diffs::actual);
}
