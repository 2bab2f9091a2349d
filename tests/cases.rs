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

pub(crate) mod probe_response;
mod api;
mod apt;
mod apt_errors;
mod deferred_tasks;
mod confirm;
mod diffs;
mod orphan_spec;
mod shared_dirs;
pub(crate) mod everything;
mod facts;
mod groups;
mod host;
mod host_tools;
pub(crate) mod hostile;
mod certificates;
mod checks;
mod normalize;
mod lint;
mod download;
mod put;
mod rollback;
mod put_errors;
mod put_block;
mod removals;
mod resources;
mod daemon_reload;
mod shell;
mod synced;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use hacluster::playbook::resource::Kind;
use similar::TextDiff;

/// The current time in every case, as a Unix timestamp (2026-09-21).
const NOW: u64 = 1_790_000_000;

fn suite_dir(suite: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases").join(suite)
}

/// One case file. Its category is the name of its directory, such as a resource kind, a probe
/// section or a group.
struct Case {
    category: String,
    path: PathBuf,
    text: String,
}

impl Case {
    /// Parses the input of the case, which is everything before `[expect]`.
    fn parse_input<T: serde::de::DeserializeOwned>(&self) -> T {
        toml::from_str(
            &self.split_at_expect().0.replace("PACKAGE_HASH", &hacluster::base::node_package::HASH),
        )
        .unwrap_or_else(|e| panic!("{}: {e}", self.path.display()))
    }

    fn split_at_expect(&self) -> (&str, &str) {
        let at = self.text.find("\n[expect]").map_or(self.text.len(), |at| at + 1);
        self.text.split_at(at)
    }
}

fn load_cases(suite: &str) -> Vec<Case> {
    let mut cases = Vec::new();
    for dir in sorted_entries(&suite_dir(suite)) {
        for path in sorted_entries(&dir) {
            let text = fs::read_to_string(&path).unwrap();
            let category = dir.file_name().unwrap().to_string_lossy().into_owned();
            cases.push(Case { category, path, text });
        }
    }
    cases
}

fn sorted_entries(dir: &Path) -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> = fs::read_dir(dir).unwrap().map(|e| e.unwrap().path()).collect();
    found.sort();
    found
}

/// Checks that `actual` renders the expected result for every case of a suite, and that each listed
/// category has its minimum number of cases.
fn run_suite(suite: &str, minimums: &[(&str, usize)], actual: fn(&Case) -> String) {
    let cases = load_cases(suite);
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let mut failures = Vec::new();
    for case in &cases {
        *counts.entry(&case.category).or_default() += 1;
        let (input, expected) = case.split_at_expect();
        let actual = actual(case);
        if actual == expected {
            continue;
        }
        if std::env::var("HACLUSTER_CASES").as_deref() == Ok("update") {
            fs::write(&case.path, format!("{}\n\n{actual}", input.trim_end())).unwrap();
            continue;
        }
        let diff = TextDiff::from_lines(expected, &actual);
        failures.push(format!(
            "{}\n{}",
            case.path.display(),
            diff.unified_diff().header("expected", "actual")
        ));
    }
    for (category, minimum) in minimums {
        let count = counts.get(category).copied().unwrap_or(0);
        if count < *minimum {
            failures.push(format!("{suite}/{category}: {count} cases, at least {minimum} are due"));
        }
    }
    assert!(failures.is_empty(), "{} of {} cases:\n\n{}", failures.len(), cases.len(), failures.join("\n"));
}

/// Formats text as a TOML string, preferring a quoting style that needs no escapes.
fn toml_string(text: &str) -> String {
    let simple = |quote: char| !text.contains(quote) && !text.contains('\n');
    if simple('"') && simple('\\') {
        return format!("\"{text}\"");
    }
    if simple('\'') { format!("'{text}'") } else { toml::Value::from(text).to_string() }
}

#[test]
fn resource_cases_match_expected_changes() {
    let kinds: Vec<(&str, usize)> = Kind::words().iter().map(|name| (*name, 5)).collect();
    run_suite("resources", &kinds, resources::render_result);
}

#[test]
fn fact_cases_match_expected_facts() {
    run_suite("facts", &facts::SECTIONS.map(|section| (section, 1)), facts::render_result);
}

#[test]
fn removal_cases_match_expected_actions() {
    run_suite("removals", &[("fate", 5), ("order", 5)], removals::render_result);
}

#[test]
fn group_cases_match_expected_assessments() {
    run_suite("groups", &[("etcd", 5), ("patroni", 5)], groups::render_result);
}

#[test]
fn lint_cases_match_expected_findings() {
    run_suite("lint", &lint::FORMATS.map(|format| (format, 1)), lint::render_result);
}

#[test]
fn diff_cases_match_expected_diffs() {
    run_suite(
        "diffs",
        &["json", "lines", "toml", "yaml"].map(|language| (language, 1)),
        diffs::render_result,
    );
}
