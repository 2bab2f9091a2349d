//! Checks that every test which uses process-wide state runs in a process of its own.

use super::files;

/// Source fragments that indicate the use of process-wide state.
const OF_A_PROCESS: [&str; 6] =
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
fn beside_others(text: &str) -> Vec<String> {
    let functions = functions(text);
    let mut looks: Vec<String> = OF_A_PROCESS.map(str::to_owned).into();
    let looking = |looks: &[String], text: &str| looks.iter().any(|word| text.contains(word.as_str()));
    for _ in &functions {
        let helpers = functions.iter().filter(|(test, _, text)| !test && looking(&looks, text));
        let calls: Vec<String> = helpers.map(|(_, name, _)| format!("{name}(")).collect();
        looks = OF_A_PROCESS.map(str::to_owned).into_iter().chain(calls).collect();
    }
    let alone = |name: &str, text: &str| text.contains(&format!("if !alone(module_path!(), \"{name}\")"));
    let found =
        functions.iter().filter(|(test, name, text)| *test && looking(&looks, text) && !alone(name, text));
    found.map(|(_, name, _)| (*name).to_owned()).collect()
}

/// A runner may run all tests in one process, where they would affect each other's process-wide
/// state.
#[test]
fn tests_that_look_at_their_process_run_alone() {
    for (name, text) in files("src").into_iter().chain(files("tests")) {
        let found = beside_others(&text);
        assert!(found.is_empty() || name == "house/process.rs", "{name}: {found:?} need `alone`");
    }
    let alone =
        "fn peak() {\n VmHWM\n}\n#[test]\nfn a() {\n if !alone(module_path!(), \"a\") {}\n peak()\n}\n";
    assert_eq!(beside_others(alone), Vec::<String>::new());
    let second = "#[tokio::test(x)]\nasync fn b() {\n peak()\n}\n#[test]\nfn c() {\n}\n";
    assert_eq!(beside_others(&format!("{alone}{second}")), ["b"]);
}
