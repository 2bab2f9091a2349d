//! Tests of the messages that `tests/prepare.sh` prints when the machine lacks a prerequisite.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

/// Returns the output of `need_rust rustfmt clippy` when `cargo` has only the given subcommands.
fn said(commands: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let tools = [
        ("cargo", format!("case \" {commands} \" in *\" $1 \"*) ;; *) exit 101 ;; esac")),
        ("rustc", "echo rustc 1.95.0".to_owned()),
    ];
    for (name, text) in tools {
        let path = folder.path().join(name);
        fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/prepare.sh");
    let mut shell = Command::new("bash");
    shell.args(["-euc", ". \"$1\"; need_rust rustfmt clippy; echo fine", "all", script]);
    let output =
        shell.env("PATH", path).env("HOME", folder.path()).env_remove("CARGO_HOME").output().unwrap();
    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap()).concat()
}

#[test]
fn components_that_rustup_left_out_are_named() {
    assert_eq!(said("fmt clippy"), "fine\n");
    let lacks = |what: &str| format!("all: needs {what} beside Rust: run 'rustup component add {what}'\n");
    assert_eq!(said(""), lacks("rustfmt clippy"));
    assert_eq!(said("fmt"), lacks("clippy"));
}
