//! Tests of the choices that have no safe default, and of keeping secrets out of git.

use std::fs;
use std::process::Command;

use super::cli::{TestProject, VALID_INVENTORY};

const APP: &str = "[docker]\n[[app]]\nname = 'web'\nimage = 'a/b:1'\n";
const RULE: &str = "[[postgres.user]]\nname = 'a'\n[[postgres.hba]]\ndatabase = 'all'\nuser = 'a'\n\
                    address = '192.168.15.128/25'\nmethod = 'reject'\n[haproxy]\n";

fn is_refused(project: &TestProject, command: &str, code: &str) -> bool {
    let output = project.run(&[command]);
    assert_eq!(output.code != 0, output.err.contains(code), "{}", output.err);
    output.code != 0
}

#[test]
fn an_open_choice_stops_changes_but_not_other_commands() {
    let two_apps = "[redis]\npersistence = '1s'\n[docker]\n[[app]]\nname = 'a'\nimage = 'a/b:1'\nredis_database = 1\n\
                    [[app]]\nname = 'b'\nimage = 'a/b:1'\n";
    for (tables, choice) in [
        ("[redis]\n", "persistence = \"1s\""),
        (&format!("{APP}volumes = {{ '/a' = 'a' }}\n"), "hosts = [\"node1\"]"),
        (two_apps, "redis_database = 2"),
        (two_apps, "isolated = true"),
        (RULE, "allow = [\"192.168.15.0/25\"]"),
    ] {
        let open = TestProject::new(&format!("{VALID_INVENTORY}{tables}"));
        for command in ["validate", "plan", "apply"] {
            assert!(is_refused(&open, command, "HAC-E463"), "{command}: {tables}");
        }
        let hint = open.run(&["--json", "validate"]).out.replace("\\\"", "\"");
        assert!(hint.contains(if tables == RULE { "`allow`" } else { choice }), "{hint}");
        assert!(!is_refused(&open, "graph", "HAC-E463"));
        let chosen = TestProject::new(&format!("{VALID_INVENTORY}{tables}{choice}\n"));
        assert!(!is_refused(&chosen, "validate", "HAC-E463"), "{tables}");
    }
}

#[test]
fn a_database_needs_a_decision_on_backups() {
    let open = VALID_INVENTORY.replace("backup.enabled = false", "");
    assert!(is_refused(&TestProject::new(&open), "validate", "HAC-E463"));
    assert!(!is_refused(
        &TestProject::new(&format!("{open}[backup]\nhost = 'node3'")),
        "validate",
        "HAC-E463"
    ));
}

fn git(project: &TestProject, arguments: &str) -> String {
    let output = Command::new("git").current_dir(project.path()).args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn new_secrets_are_ignored_by_git() {
    let project = TestProject::new(VALID_INVENTORY);
    git(&project, "init");
    fs::write(project.path().join("prod.toml"), VALID_INVENTORY).unwrap();
    fs::write(project.path().join(".gitignore"), "notes").unwrap();
    for file in ["cluster.toml", "prod.toml"] {
        assert_eq!(project.run(&["--file", file, "secrets", "init"]).code, 0);
    }
    assert_eq!(git(&project, "status --porcelain"), "?? .gitignore\n?? cluster.toml\n?? prod.toml\n");
    assert_eq!(git(&project, "check-ignore notes"), "notes\n");
    assert!(!is_refused(&project, "validate", "HAC-E464"));
}

#[test]
fn secrets_that_git_would_store_are_refused() {
    let project = TestProject::new(VALID_INVENTORY);
    assert_eq!(project.run(&["secrets", "init"]).code, 0);
    git(&project, "init");
    git(&project, "add --force secrets.toml");
    assert!(is_refused(&project, "plan", "HAC-E464"));
    git(&project, "rm --cached secrets.toml");
    assert!(!is_refused(&project, "validate", "HAC-E464"));
    fs::remove_file(project.path().join(".gitignore")).unwrap();
    assert!(is_refused(&project, "validate", "HAC-E464"));
    fs::write(project.path().join(".gitattributes"), "secrets.toml filter=git-crypt\n").unwrap();
    assert!(!is_refused(&project, "validate", "HAC-E464"));
}

#[test]
fn an_acknowledged_warning_that_no_longer_exists_stops_nothing() {
    let text = VALID_INVENTORY.replace("[network]", "acknowledged_warnings = ['HAC-W461']\n[network]");
    let output = TestProject::new(&text).run(&["validate"]);
    assert!(output.code == 0 && output.err.contains("HAC-W017"), "{}", output.err);
}
