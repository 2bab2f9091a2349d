//! Tests that scripts on hosts ignore users' own configuration and keep passwords out of the
//! environment.

use std::fs;
use std::path::Path;

/// Collects the path and content of every text file below `dir`, skipping `tests` directories.
fn collect_text_files(dir: &Path, into: &mut Vec<(String, String)>) {
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.ends_with("tests") {
            continue;
        }
        if path.is_dir() {
            collect_text_files(&path, into);
        } else if let Ok(text) = fs::read_to_string(&path) {
            into.push((path.display().to_string(), text));
        }
    }
}

/// Unless `-q` is its first option, curl reads root's `~/.curlrc`, which can set a proxy, a limit
/// or another output format. Other download programs have no such option, so they are not allowed.
#[test]
fn downloads_ignore_the_users_curl_configuration() {
    let mut all = Vec::new();
    for dir in ["src", "templates", "playbooks", "node"] {
        collect_text_files(&Path::new(env!("CARGO_MANIFEST_DIR")).join(dir), &mut all);
    }
    let mut calls = 0;
    for (name, text) in &all {
        for line in text.lines() {
            // Skip shell functions such as `etcd_curl`, and prose such as "curl is".
            let without_wrappers = line.replace("_curl ", "");
            for after in without_wrappers
                .split("curl ")
                .skip(1)
                .filter(|after| after.starts_with(['-', '{', '$', '"']))
            {
                assert!(after.starts_with("-q"), "{name}: curl without -q reads ~/.curlrc: {line}");
                calls += 1;
            }
            assert!(!line.contains("wget ") && !line.contains("urllib"), "{name}: curl -q does it: {line}");
        }
    }
    assert!(calls > 20, "{calls} calls were found");
}

/// The environment of a process is visible to anyone who may inspect it, and to every child
/// process.
#[test]
fn no_script_passes_a_password_in_the_environment() {
    let mut all = Vec::new();
    for dir in ["templates", "playbooks", "node"] {
        collect_text_files(&Path::new(env!("CARGO_MANIFEST_DIR")).join(dir), &mut all);
    }
    assert!(all.len() > 100, "{} files were found", all.len());
    for (name, text) in &all {
        // A hint may name a variable of the control machine.
        for line in text.lines().filter(|line| !line.contains("error.hints.append(")) {
            let known = ["REDISCLI_AUTH", "PGPASSWORD"].iter().any(|variable| line.contains(variable));
            let exported = line.contains("export ") && line.contains("secret(");
            assert!(!known && !exported, "{name}: standard input takes it: {line}");
        }
    }
}
