//! Records the commit for `--version`, and rebuilds the crate when a built-in playbook or template
//! is added, because the macro that embeds them notices only changes to existing files.
//!
//! A debug build does neither, because each run of this script recompiles the whole crate.
#![allow(clippy::print_stdout)] // Cargo reads a build script's standard output.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo:rerun-if-changed=src/cmd/rehearse/sandbox/scripts");
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        println!("cargo:rustc-env=BUILD_COMMIT=debug build");
        return;
    }
    println!("cargo:rerun-if-changed=playbooks");
    println!("cargo:rerun-if-changed=templates");
    println!("cargo:rerun-if-changed=node");
    // Setting the variable names the commit of a source archive, and saves a rebuild after each commit.
    println!("cargo:rerun-if-env-changed=BUILD_COMMIT");
    let commit = std::env::var("BUILD_COMMIT").ok().or_else(commit);
    let commit = commit.unwrap_or_else(|| "unknown commit".to_owned());
    println!("cargo:rustc-env=BUILD_COMMIT={commit}");
}

/// Returns the checked-out commit, or `None` for a source archive.
fn commit() -> Option<String> {
    // Git would otherwise describe whichever repository encloses the unpacked archive.
    if !Path::new(".git").exists() {
        return None;
    }
    // The reflog changes with every commit, even where the branch is a packed ref.
    for name in ["HEAD", "logs/HEAD"] {
        if let Some(path) = git(&["rev-parse", "--git-path", name]).filter(|path| Path::new(path).exists()) {
            println!("cargo:rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "--short=7", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
