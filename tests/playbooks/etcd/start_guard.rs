//! Tests of the script that keeps a member from starting if the cluster has continued without it.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::Cluster;

/// A stand-in for the members, of which only `node2` runs. It lists `$BEFORE` until it has a quorum, and then `$AFTER`.
const CURL: &str = r#"#!/bin/sh
case "$*" in
*.102:*/health) [ "$AFTER" != 'no quorum' ] && touch "$ETCD_DATA_DIR/healthy" ;;
*.102:*/members) if [ -e "$ETCD_DATA_DIR/healthy" ]; then [ "$AFTER" ] && echo "$AFTER"; else echo "$BEFORE"; fi ;;
*) exit 7 ;;
esac
"#;
const WITH_NODE1: &str = r#"["https://192.168.15.102:2480","https://192.168.15.101:2480"]"#;
const WITHOUT_NODE1: &str = r#"["https://192.168.15.102:2480"]"#;

fn may_node1_start(before: &str, after: &str) -> bool {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path();
    fs::create_dir_all(dir.join("member/wal")).unwrap();
    for (name, text) in [("curl", CURL), ("sleep", "#!/bin/sh\n")] {
        fs::write(dir.join(name), text).unwrap();
        fs::set_permissions(dir.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let output = Command::new("sh")
        .args(["-c", &Cluster::lab().file_text("node1/file:/usr/local/sbin/etcd-start-guard")])
        .env("PATH", format!("{}:{}", dir.display(), std::env::var("PATH").unwrap()))
        .env("ETCD_DATA_DIR", dir)
        .env("ETCD_LISTEN_PEER_URLS", "https://192.168.15.101:2480")
        .envs([("BEFORE", before), ("AFTER", after)])
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() || stderr.contains("has continued without it"), "{stderr}");
    output.status.success()
}

#[test]
fn only_a_quorum_without_the_member_keeps_it_from_starting() {
    assert!(may_node1_start(WITH_NODE1, WITH_NODE1));
    assert!(may_node1_start(WITHOUT_NODE1, "no quorum"));
    assert!(!may_node1_start(WITHOUT_NODE1, WITHOUT_NODE1));
    assert!(!may_node1_start(WITHOUT_NODE1, ""), "the second request fails");
}

#[test]
fn a_peer_that_is_still_replaying_its_log_does_not_keep_the_member_from_starting() {
    assert!(may_node1_start(WITHOUT_NODE1, WITH_NODE1));
}
