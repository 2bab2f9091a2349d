//! Owns the test that what a host's people set for themselves does not get into our questions.

use std::fs;
use std::path::Path;

/// Every file below a folder of the repository that is text.
fn texts(folder: &Path, into: &mut Vec<(String, String)>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.ends_with("tests") {
            continue;
        }
        if path.is_dir() {
            texts(&path, into);
        } else if let Ok(text) = fs::read_to_string(&path) {
            into.push((path.display().to_string(), text));
        }
    }
}

/// Without `-q` as its first option, curl does what root's `~/.curlrc` says: a proxy, a limit,
/// another form of its answer. Other programs that download have no such option.
#[test]
fn nobodys_own_settings_are_read() {
    let mut all = Vec::new();
    for folder in ["src", "templates", "playbooks"] {
        texts(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder), &mut all);
    }
    let mut calls = 0;
    for (name, text) in &all {
        for line in text.lines() {
            // `etcd_curl` is a function of ours, and "curl is" are words.
            let own = line.replace("_curl ", "");
            for after in own.split("curl ").skip(1).filter(|after| after.starts_with(['-', '{', '$', '"'])) {
                assert!(after.starts_with("-q"), "{name}: curl without -q reads ~/.curlrc: {line}");
                calls += 1;
            }
            assert!(!line.contains("wget ") && !line.contains("urllib"), "{name}: curl -q does it: {line}");
        }
    }
    assert!(calls > 20, "{calls} calls were found");
}

/// Whoever may look at a process reads its environment, and so does each program that it starts.
#[test]
fn no_script_hands_on_a_password_in_the_environment() {
    let mut all = Vec::new();
    for folder in ["templates", "playbooks"] {
        texts(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder), &mut all);
    }
    assert!(all.len() > 100, "{} files were found", all.len());
    for (name, text) in &all {
        for line in text.lines() {
            let known = ["REDISCLI_AUTH", "PGPASSWORD"].iter().any(|variable| line.contains(variable));
            let exported = line.contains("export ") && line.contains("secret(");
            assert!(!known && !exported, "{name}: standard input takes it: {line}");
        }
    }
}
