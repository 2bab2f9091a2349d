//! Tests of the examples, lock files and command lines of releases 0.2.0 and 0.3.0.
//!
//! `9009f3a2/download-urls.txt` lists the URLs that its playbooks download for its
//! examples, and `commands.txt` every command, flag, value and variable of its CLI reference.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use super::history::inventories;
use clap::CommandFactory as _;
use hacluster::cmd::cli::{Cli, upgrade_arguments};
use hacluster::inventory::alias::Aliases;
use hacluster::inventory::{self, Catalog};

use crate::cli::TestProject;
use crate::overrides::write;
use crate::tier::sample;

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compat/9009f3a2").join(name)
}

pub(super) fn example_names() -> Vec<String> {
    let names: Vec<_> = inventories("9009f3a2").into_keys().collect();
    assert_eq!(names.len(), 9);
    names
}

/// Returns a project with all examples, and a lock file in the release's format with placeholder checksums.
pub(super) fn project_with_examples() -> TestProject {
    let project = TestProject::new("");
    for (name, text) in inventories("9009f3a2") {
        write(&project, &name, &text);
    }
    let mut lock =
        "# Written by `hacluster pin`. Keep this file in version control with the inventory.\nversion = 1\n"
            .to_owned();
    for url in fs::read_to_string(fixture("download-urls.txt")).unwrap().lines() {
        lock.push_str(&format!("\n[file.{url:?}]\nsha256 = {:?}\nsource = {url:?}\n", "5a".repeat(32)));
    }
    write(&project, "cluster.lock", &lock);
    project
}

#[test]
fn every_example_loads() {
    let project = project_with_examples();
    for name in example_names() {
        let loaded = inventory::load(&project.path().join(name), Catalog::built_in());
        loaded.unwrap_or_else(|problems| panic!("{problems}"));
    }
}

#[test]
fn every_example_of_0_3_0_is_valid() {
    let (project, examples) = (TestProject::new(""), inventories("c5a994d0"));
    for (name, text) in &examples {
        write(&project, name, text);
    }
    for name in sample(examples.keys(), 5) {
        let ended = project.run(&["--file", name, "validate"]);
        assert_eq!(ended.code, 0, "{name}: {}", ended.err);
    }
}

/// A changed default version or URL would need another `pin` before the first `plan` after an upgrade.
#[test]
fn the_lock_file_still_pins_every_download() {
    let project = project_with_examples();
    for name in sample(example_names(), 5) {
        let ended = project.run(&["--file", &name, "validate"]);
        assert_eq!(ended.code, 0, "{name}: {}", ended.err);
    }
}

/// Returns whether `line`, such as `HACLUSTER_COLOR= hacluster --color=never`, names only existing things.
fn is_accepted(root: &clap::Command, line: &str) -> bool {
    let (variable, line) = line.split_once("= ").map_or((None, line), |(name, rest)| (Some(name), rest));
    let mut words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
    upgrade_arguments(&mut words, Aliases::built_in());
    let words: Vec<&str> = words[1..].iter().map(|word| word.to_str().unwrap()).collect();
    let (flag, path) = match words.split_last() {
        Some((flag, path)) if flag.starts_with('-') => (Some(*flag), path),
        _ => (None, &words[..]),
    };
    let Some(command) = path.iter().try_fold(root, |command, word| command.find_subcommand(word)) else {
        return false;
    };
    let Some(flag) = flag else { return true };
    let (flag, value) = flag.split_once('=').map_or((flag, None), |(flag, value)| (flag, Some(value)));
    command.get_arguments().any(|argument| {
        let long = argument.get_long().into_iter().chain(argument.get_all_aliases().unwrap_or_default());
        let mut names =
            long.map(|name| format!("--{name}")).chain(argument.get_short().map(|c| format!("-{c}")));
        names.any(|name| name == flag)
            && value.is_none_or(|value| {
                argument.get_possible_values().iter().any(|one| one.matches(value, false))
            })
            && variable.is_none_or(|name| argument.get_env().is_some_and(|own| own == name))
    })
}

#[test]
fn every_command_flag_and_variable_still_exists() {
    let mut root = Cli::command();
    root.build();
    let lines = fs::read_to_string(fixture("commands.txt")).unwrap() + include_str!("c5a994d0/commands.txt");
    assert!(lines.lines().count() > 250);
    assert_eq!(lines.lines().filter(|line| !is_accepted(&root, line)).collect::<Vec<_>>(), [""; 0]);
    for line in
        ["hacluster plna", "hacluster plan --nope", "hacluster --color=pink", "OTHER= hacluster --file"]
    {
        assert!(!is_accepted(&root, line), "{line}");
    }
}
