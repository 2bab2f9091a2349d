//! Checks that every test which uses process-wide state runs in a process of its own.

use super::rust_files;

/// Source fragments that indicate the use of process-wide state.
const PROCESS_STATE_MARKERS: [&str; 6] =
    ["VmHWM", "VmRSS", "/proc/self/fd", "set_var(", "remove_var(", "set_current_dir("];

/// Splits a file into functions, and returns for each whether it is a test, its name and its text.
fn functions(text: &str) -> Vec<(bool, &str, String)> {
    let mut found: Vec<(bool, &str, String)> = Vec::new();
    let mut marked = false;
    for line in text.lines() {
        let head = line.trim_start();
        let (before, after) = head.split_once("fn ").unwrap_or(("x", ""));
        if before.split_whitespace().all(|word| word.starts_with("pub") || word == "async") {
            let name = after.split(['(', '<']).next().unwrap_or_default();
            found.push((marked, name, String::new()));
        }
        marked =
            head.ends_with("test]") || head.starts_with("#[tokio::test") || (marked && head.starts_with('#'));
        if let Some((.., text)) = found.last_mut() {
            text.push_str(line);
            text.push('\n');
        }
    }
    found
}

/// Returns the tests that use process-wide state, directly or through a helper, without calling
/// `alone`.
fn unisolated_tests(text: &str) -> Vec<String> {
    let functions = functions(text);
    let mut markers: Vec<String> = PROCESS_STATE_MARKERS.map(str::to_owned).into();
    let has_marker =
        |markers: &[String], text: &str| markers.iter().any(|marker| text.contains(marker.as_str()));
    for _ in &functions {
        let helpers = functions.iter().filter(|(test, _, text)| !test && has_marker(&markers, text));
        let calls: Vec<String> = helpers.map(|(_, name, _)| format!("{name}(")).collect();
        markers = PROCESS_STATE_MARKERS.map(str::to_owned).into_iter().chain(calls).collect();
    }
    let is_isolated =
        |name: &str, text: &str| text.contains(&format!("if !alone(module_path!(), \"{name}\")"));
    let found = functions
        .iter()
        .filter(|(test, name, text)| *test && has_marker(&markers, text) && !is_isolated(name, text));
    found.map(|(_, name, _)| (*name).to_owned()).collect()
}

/// A runner may run all tests in one process, where they would affect each other's process-wide
/// state.
#[test]
fn tests_that_use_process_state_are_isolated() {
    for (name, text) in rust_files("src").into_iter().chain(rust_files("tests")) {
        let found = unisolated_tests(&text);
        assert!(found.is_empty() || name == "architecture/process.rs", "{name}: {found:?} need `alone`");
    }
    let isolated_source =
        "fn peak() {\n VmHWM\n}\n#[test]\nfn a() {\n if !alone(module_path!(), \"a\") {}\n peak()\n}\n";
    assert_eq!(unisolated_tests(isolated_source), Vec::<String>::new());
    let second = "#[tokio::test(x)]\nasync fn b() {\n peak()\n}\n#[test]\nfn c() {\n}\n";
    assert_eq!(unisolated_tests(&format!("{isolated_source}{second}")), ["b"]);
}
