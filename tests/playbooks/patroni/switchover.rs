//! Tests that Patroni's hook stops PostgreSQL only for a switchover that was just announced.

use std::process::Command;

use crate::playbooks::Cluster;

/// Runs the shell command `before`, and returns whether the hook then requests a fast shutdown.
fn requests_fast_shutdown(before: &str) -> bool {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::lab();
    let data = cluster.resources[0].setting("postgres", "data").unwrap();
    let hook = cluster.file_text("node1/file:/etc/patroni/switchover");
    std::fs::write(dir.path().join("hook"), hook.replace("/run/hacluster", ".").replace(&data, ".")).unwrap();
    let script = format!(
        "echo none >postmaster.pid; {before}; kill() {{ echo \"$@\"; }}; set -- before-stop; . ./hook"
    );
    let output = Command::new("sh").args(["-c", &script]).current_dir(&dir).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    output.stdout == b"-INT none\n"
}

#[test]
fn an_unannounced_stop_is_left_to_patroni() {
    assert!(requests_fast_shutdown("sh hook announce"));
    assert!(!requests_fast_shutdown("true"));
    assert!(!requests_fast_shutdown("echo 1.00 1.00 >switchover"), "announced long ago");
}
