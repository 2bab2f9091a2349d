//! Tests that files stored by earlier releases can still be read, and that their JSON fields still
//! exist.
//!
//! The upgrade drills recorded these files on lab hosts. The `json-fields` drill checks the
//! commands that need hosts.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use hacluster::plan::SavedPlan;
use hacluster::plan::ledger::Ledger;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::json_fields::{RELEASES, broken_fields};
use crate::cli::{CliOutput, TestProject, decode_output};

pub(super) fn fixture(release: &str, name: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compat").join(release).join(name);
    fs::read_to_string(path).unwrap()
}

fn write_private(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
}

fn workspace(release: &str) -> TestProject {
    TestProject::new(&fixture(release, "cluster.toml"))
}

fn succeed(output: CliOutput) -> String {
    assert_eq!(output.code, 0, "{}{}", output.out, output.err);
    output.out
}

/// Returns the path at which the release stored a journal.
fn journal_path(workspace: &TestProject, release: &str) -> PathBuf {
    let state = workspace.path().join(".local/state/hacluster");
    let inventory = workspace.path().join("cluster.toml").canonicalize().unwrap();
    let digest = data_encoding::HEXLOWER.encode(&Sha256::digest(inventory.to_string_lossy().as_bytes()));
    let directory = if release == RELEASES[0] { state } else { state.join(&digest[..16]) };
    directory.join("cold/runs/run.jsonl")
}

#[test]
fn secrets_files_yield_every_value() {
    for release in RELEASES {
        let stored: toml::Table = fixture(release, "stored-secrets.toml").parse().unwrap();
        for ending in ["toml", "age"] {
            let workspace = workspace(release);
            let text = fixture(release, &format!("stored-secrets.{ending}"));
            write_private(&workspace.path().join(format!("secrets.{ending}")), &text);
            write_private(&workspace.path().join("key"), &fixture(release, "stored-secrets.key"));
            for (name, value) in stored["values"].as_table().unwrap() {
                let mut command = workspace.command(&["--identity", "key", "secrets", "get", name]);
                let output =
                    decode_output(command.env("PATH", std::env::var("PATH").unwrap()).output().unwrap());
                assert_eq!(succeed(output).trim_end(), value.as_str().unwrap(), "{release} {ending} {name}");
            }
        }
    }
}

#[test]
fn ledgers_and_saved_plans_open_whole() {
    for release in RELEASES {
        let text = fixture(release, "ledger.json");
        let stored: Value = serde_json::from_str(&text).unwrap();
        let read = serde_json::to_value(Ledger::parse(Some(&format!("{text}\n5a17"))).unwrap()).unwrap();
        for part in ["cluster", "resources", "owned", "inventory"] {
            assert_eq!(read[part], stored[part], "{release}: {part}");
        }
        let plan = fixture(release, "saved.plan");
        assert_eq!(SavedPlan::parse(&plan).unwrap().to_json(), plan, "{release}");
    }
}

#[test]
fn journals_appear_in_the_history() {
    for release in RELEASES {
        let (workspace, journal) = (workspace(release), fixture(release, "journal.jsonl"));
        write_private(&journal_path(&workspace, release), &journal);
        let started: Value = serde_json::from_str(journal.lines().next().unwrap()).unwrap();
        let history = succeed(workspace.run(&["--json", "history"]));
        let run: Value = serde_json::from_str(history.lines().last().unwrap()).unwrap();
        assert_eq!(run["run"], started["run"], "{release}");
        assert_eq!(run["changed"], journal.matches(r#""outcome":"changed""#).count(), "{release}");
    }
}

#[test]
fn a_journal_of_a_later_release_is_refused() {
    let workspace = workspace(RELEASES[1]);
    write_private(&journal_path(&workspace, RELEASES[1]), "{\"version\":2,\"layout\":\"unknown\"}\n");
    for command in ["history", "rollback", "validate"] {
        let output = workspace.run(&["--json", command]);
        assert_eq!(output.code, 1, "{command}");
        assert!(output.out.contains(r#""reason":"newer_format""#), "{command}: {}", output.out);
    }
}

#[test]
fn json_fields_of_commands_without_hosts_keep_their_types() {
    for release in RELEASES {
        for command in [&["validate"][..], &["explain", "faults"]] {
            let sample = fixture(release, &format!("json/{}.jsonl", command.join("-")));
            let output = succeed(workspace(release).run(&[&["--json"], command].concat()));
            assert_eq!(broken_fields(release, &sample, &output), [""; 0], "{release}: {command:?}");
        }
    }
}

#[test]
fn json_fields_have_standard_names_and_types_too() {
    let workspace = TestProject::new(crate::cli::VALID_INVENTORY);
    let record = |command: &[&str], kind: &str| {
        let output = succeed(workspace.run(&[&["--json"], command].concat()));
        let mut records = output.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        records.find(|record| record["type"] == kind).unwrap()
    };
    let voter = serde_json::json!({ "host": "node1", "votes": 1, "is_nas": false });
    assert_eq!(record(&["validate"], "valid")["voters"][0], voter);
    assert_eq!(record(&["explain", "postgres.port"], "key")["default_value"], 5432);
    let loss = record(&["explain", "faults"], "loss");
    assert!(loss["outcome"].is_string() && loss["outcome"] == loss["then"], "{loss}");
}

#[test]
fn the_comparison_finds_lost_and_retyped_fields() {
    let sample = r#"{"type":"a","lost":1,"list":[{"retyped":1}],"unknown":null}"#;
    let output = r#"{"type":"a","added":1,"list":[{"retyped":"1"}],"unknown":1}"#;
    let expected = [r#"a.list[].retyped was {"number"} and is {"string"}"#, "a.lost is missing"];
    assert_eq!(broken_fields(RELEASES[1], sample, output), expected);
}

#[test]
fn an_unknown_environment_variable_is_only_a_warning() {
    let workspace = workspace(RELEASES[1]);
    let output =
        decode_output(workspace.command(&["validate"]).env("HACLUSTER_TEAM", "ops").output().unwrap());
    assert_eq!(output.code, 0, "{}", output.err);
    assert!(output.err.contains("HACLUSTER_TEAM"), "{}", output.err);
}

#[test]
fn the_version_names_the_commit_and_has_a_changelog_section() {
    let version = succeed(workspace(RELEASES[1]).run(&["--version"]));
    assert_eq!(
        version.trim_end(),
        format!("hacluster {} ({})", env!("CARGO_PKG_VERSION"), env!("BUILD_COMMIT"))
    );
    assert!(include_str!("../../CHANGELOG.md").contains(concat!("\n## ", env!("CARGO_PKG_VERSION"))));
}
