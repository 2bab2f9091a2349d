//! Tests of the messages that `tests/prepare.sh` prints when the machine lacks a prerequisite.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

/// Returns the output of `need_rust rustfmt clippy` when `cargo` has only the given subcommands.
fn need_rust_output(commands: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let tools = [
        ("cargo", format!("case \" {commands} \" in *\" $1 \"*) ;; *) exit 101 ;; esac")),
        ("rustc", "echo rustc 1.100.0".to_owned()),
    ];
    for (name, text) in tools {
        let path = dir.path().join(name);
        fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", dir.path().display(), std::env::var("PATH").unwrap());
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/prepare.sh");
    let mut shell = Command::new("bash");
    shell.args(["-euc", ". \"$1\"; need_rust rustfmt clippy; echo fine", "all", script]);
    let output = shell.env("PATH", path).env("HOME", dir.path()).env_remove("CARGO_HOME").output().unwrap();
    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap()).concat()
}

#[test]
fn missing_rustup_components_are_reported() {
    assert_eq!(need_rust_output("fmt clippy"), "fine\n");
    let missing_message = |components: &str| {
        format!("all: needs {components} beside Rust: run 'rustup component add {components}'\n")
    };
    assert_eq!(need_rust_output(""), missing_message("rustfmt clippy"));
    assert_eq!(need_rust_output("fmt"), missing_message("clippy"));
}
