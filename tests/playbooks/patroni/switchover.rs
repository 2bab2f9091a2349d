//! Tests that Patroni's hook stops PostgreSQL only for a switchover that was just announced.

use std::process::Command;

use crate::playbooks::Cluster;

/// Runs the shell command `before`, and returns whether the hook then requests a fast shutdown.
fn stops(before: &str) -> bool {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::lab();
    let data = cluster.resources[0].setting("postgres", "data").unwrap();
    let hook = cluster.text("node1/file:/etc/patroni/switchover");
    std::fs::write(folder.path().join("hook"), hook.replace("/run/hacluster", ".").replace(&data, "."))
        .unwrap();
    let script = format!(
        "echo none >postmaster.pid; {before}; kill() {{ echo \"$@\"; }}; set -- before-stop; . ./hook"
    );
    let output = Command::new("sh").args(["-c", &script]).current_dir(&folder).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    output.stdout == b"-INT none\n"
}

#[test]
fn a_stop_that_nobody_planned_is_left_to_patroni() {
    assert!(stops("sh hook announce"));
    assert!(!stops("true"));
    assert!(!stops("echo 1.00 1.00 >switchover"), "announced long ago");
}
