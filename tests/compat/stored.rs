//! Tests that the files which each release stored still open. The upgrade drills recorded them on lab hosts.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use hacluster::plan::ledger::Ledger;
use hacluster::plan::renames::Renames;
use hacluster::playbook::expand::expand;
use hacluster::playbook::render::Renderer;
use hacluster::playbook::resource::Kind;
use hacluster::{inventory, playbook};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::history::released_files;
use super::releases::RELEASES;
use crate::cli::{CliOutput, TestProject, VALID_INVENTORY, decode_output};

fn fixture(release: &str, name: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compat").join(release).join(name);
    fs::read_to_string(path).unwrap()
}

fn write_private(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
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
            let workspace = TestProject::new(VALID_INVENTORY);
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

fn stored_ledger(release: &str) -> Ledger {
    Ledger::parse(Some(&format!("{}\n5a17", fixture(release, "ledger.json")))).unwrap()
}

#[test]
fn ledgers_open_whole() {
    for release in RELEASES {
        let stored: Value = serde_json::from_str(&fixture(release, "ledger.json")).unwrap();
        let ledger = stored_ledger(release);
        let read = serde_json::to_value(&ledger).unwrap();
        for part in ["cluster", "resources", "inventory"] {
            assert_eq!(read[part], stored[part], "{release}: {part}");
        }
        assert_eq!(ledger.owned.len(), stored["owned"].as_object().unwrap().len(), "{release}");
        for (id, owned) in ledger.owned {
            serde_json::from_value::<Kind>(owned.kind)
                .unwrap_or_else(|error| panic!("{release} {id}: {error}"));
        }
    }
}

/// A renamed resource that its ledger entry does not map to would be removed and created again.
#[test]
fn renames_orphan_nothing_in_a_ledger() {
    for release in &RELEASES[1..] {
        let inventory =
            inventory::parse("cluster.toml", fixture(release, "cluster.toml").as_bytes()).unwrap();
        let resources =
            expand(&playbook::built_in().unwrap(), &inventory.context(), &Renderer::new(None, None)).unwrap();
        let ledger = Renames::new(inventory.aliases(), &resources).upgrade_ledger(stored_ledger(release));
        // A Python hook and a timer are removed on purpose.
        let is_orphaned = |id: &&String| {
            !["/etc/patroni/python", "patroni-wake-replica.timer"].iter().any(|name| id.contains(name))
                && resources.iter().all(|one| one.id != **id)
        };
        assert_eq!(ledger.resources.keys().filter(is_orphaned).collect::<Vec<_>>(), [""; 0], "{release}");
    }
}

/// `download-urls.txt` lists the downloads of the first release with lock files. A changed default version or URL
/// would need another `pin` before the first `plan` after an upgrade.
#[test]
fn a_lock_file_still_pins_every_download() {
    let (project, release) = (TestProject::new(""), RELEASES[2]);
    let pin = |url: &str| format!("[file.{url:?}]\nsha256 = {:?}\nsource = {url:?}\n", "5a".repeat(32));
    let pins: String = fixture(release, "download-urls.txt").lines().map(pin).collect();
    fs::write(project.path().join("cluster.lock"), format!("version = 1\n{pins}")).unwrap();
    let example = "inventories/three-nodes.toml";
    fs::write(project.path().join("cluster.toml"), &released_files(release, &[example])[example]).unwrap();
    succeed(project.run(&["validate"]));
}

#[test]
fn journals_appear_in_the_history() {
    for release in RELEASES {
        let (workspace, journal) = (TestProject::new(VALID_INVENTORY), fixture(release, "journal.jsonl"));
        write_private(&journal_path(&workspace, release), &journal);
        let started: Value = serde_json::from_str(journal.lines().next().unwrap()).unwrap();
        let history = succeed(workspace.run(&["--json", "history", "--local"]));
        let run: Value = serde_json::from_str(history.lines().last().unwrap()).unwrap();
        assert_eq!(run["run"], started["run"], "{release}");
        assert_eq!(run["changed"], journal.matches(r#""outcome":"changed""#).count(), "{release}");
    }
}

#[test]
fn a_journal_of_a_later_release_is_refused() {
    let workspace = TestProject::new(VALID_INVENTORY);
    write_private(&journal_path(&workspace, RELEASES[1]), "{\"version\":2,\"layout\":\"unknown\"}\n");
    for command in ["history", "rollback", "validate"] {
        let output = workspace.run(&["--json", command]);
        assert_eq!(output.code, 1, "{command}");
        assert!(output.out.contains(r#""cause":"newer_format""#), "{command}: {}", output.out);
    }
}

#[test]
fn an_unknown_environment_variable_is_only_a_warning() {
    let workspace = TestProject::new(VALID_INVENTORY);
    let output =
        decode_output(workspace.command(&["validate"]).env("HACLUSTER_TEAM", "ops").output().unwrap());
    assert_eq!(output.code, 0, "{}", output.err);
    assert!(output.err.contains("HACLUSTER_TEAM"), "{}", output.err);
}

#[test]
fn the_version_names_the_commit_and_has_a_changelog_section() {
    let version = succeed(TestProject::new(VALID_INVENTORY).run(&["--version"]));
    assert_eq!(
        version.trim_end(),
        format!("hacluster {} ({})", env!("CARGO_PKG_VERSION"), env!("BUILD_COMMIT"))
    );
    assert!(include_str!("../../CHANGELOG.md").contains(concat!("\n## ", env!("CARGO_PKG_VERSION"))));
}
