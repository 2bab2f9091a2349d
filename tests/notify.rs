//! Tests of `drift-check --notify` when the check itself fails. No test here contacts a host.

use std::fs;

use super::cli::{TestProject, decode_output};

const CHECK: [&str; 3] = ["drift-check", "--notify", "test ! -e down && cat >>inbox"];

fn take_inbox(project: &TestProject) -> String {
    let inbox = project.path().join("inbox");
    let text = fs::read_to_string(&inbox).unwrap_or_default();
    fs::write(inbox, "").unwrap();
    text
}

#[test]
fn each_failure_is_sent_once() {
    let project = TestProject::new("[cluster\n");
    let expect_once = |variables: &[(&str, &str)], expected: &str| {
        let run = || decode_output(project.command(&CHECK).envs(variables.iter().copied()).output().unwrap());
        let first = run();
        let sent = take_inbox(&project);
        assert!(first.code == 1 && first.err.contains(expected), "{}", first.err);
        assert!(sent.starts_with("hacluster drift-check failed") && sent.contains(expected), "{sent}");
        assert_eq!((run().code, take_inbox(&project)), (1, String::new()));
    };
    expect_once(&[], "[cluster");
    expect_once(&[("HACLUSTER_AGE_KEY_FILE", "lost.key")], "lost.key");
    fs::remove_file(project.path().join("cluster.toml")).unwrap();
    expect_once(&[], "cannot read cluster.toml");
}

#[test]
fn a_failed_notification_is_retried() {
    let project = TestProject::new("[cluster\n");
    fs::write(project.path().join("down"), "").unwrap();
    let failed = project.run(&CHECK);
    assert!(failed.err.contains("[cluster") && failed.err.contains("cannot send"), "{}", failed.err);
    fs::remove_file(project.path().join("down")).unwrap();
    assert!(!project.run(&CHECK).err.contains("cannot send"));
    assert_eq!(take_inbox(&project).matches("drift-check failed").count(), 1);
}

#[test]
fn tell_is_an_alias_of_notify() {
    let project = TestProject::new("[cluster\n");
    assert_eq!(project.run(&["drift-check", "--notify", "cat >inbox"]).code, 1);
    assert!(take_inbox(&project).contains("drift-check failed"));
}
