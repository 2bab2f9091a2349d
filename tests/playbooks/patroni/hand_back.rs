//! Tests of the script that switches the primary from the NAS back to a node.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::Cluster;

/// `curl` prints the cluster state, `patronictl` records its arguments, and `runuser` stands for psql.
const STUBS: [(&str, &str); 3] = [
    ("curl", "#!/bin/sh\ncat \"$HERE/cluster\""),
    ("patronictl", "#!/bin/sh\necho \"$@\" >>\"$HERE/told\""),
    (
        "runuser",
        "#!/bin/sh\ncase $* in *datallowconn*) printf 'app\\0' ;; *) printf %s \"$UNLOGGED\" ;; esac",
    ),
];

/// Runs the script once for each of up to seven simulated minutes, and returns the minute and the
/// candidate of its switchover, if any.
fn switchover_result(members: &str) -> Option<(usize, String)> {
    switchover_with_unlogged(members, "")
}

fn switchover_with_unlogged(members: &str, tables: &str) -> Option<(usize, String)> {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path();
    let script = Cluster::lab().file_text("nas/file:/usr/local/sbin/patroni-hand-back");
    fs::write(dir.join("hand-back"), script.replace("/run/hacluster/", &format!("{}/", dir.display())))
        .unwrap();
    fs::write(dir.join("cluster"), members).unwrap();
    for (name, text) in STUBS {
        fs::write(dir.join(name), text).unwrap();
        fs::set_permissions(dir.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", dir.display(), std::env::var("PATH").unwrap());
    (1..=7).find_map(|minute| {
        let mut run = Command::new("python3");
        let output = run
            .env("UNLOGGED", tables)
            .arg(dir.join("hand-back"))
            .env("PATH", &path)
            .env("HERE", dir)
            .output()
            .unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() || error.contains("empty the unlogged tables sessions"), "{error}");
        let calls = fs::read_to_string(dir.join("told")).ok()?;
        let to = calls.split("--candidate ").nth(1)?.split(' ').next()?;
        Some((minute, to.to_owned()))
    })
}

fn member(name: &str, role: &str, lag: u32, priority: u32) -> String {
    format!(
        "{{\"name\": \"{name}\", \"role\": \"{role}\", \"state\": \"streaming\", \"lag\": {lag}, \"tags\": {{\"failover_priority\": {priority}}}}}"
    )
}

#[test]
fn the_nas_switches_over_to_a_caught_up_node() {
    let cluster = |more: &str, members: &[String]| format!("{{{more}\"members\": [{}]}}", members.join(", "));
    let nas = member("nas", "leader", 0, 1);
    let (node1, node2) = (member("node1", "replica", 9, 100), member("node2", "replica", 0, 100));
    assert_eq!(
        switchover_result(&cluster("", &[nas.clone(), node1.clone(), node2.clone()])),
        Some((5, "node2".into()))
    );
    assert_eq!(switchover_result(&cluster("\"pause\": true, ", &[nas.clone(), node2.clone()])), None);
    assert_eq!(switchover_with_unlogged(&cluster("", &[nas.clone(), node2.clone()]), "sessions"), None);
    // Under write load, Patroni reports a lag until the replica has published its position too.
    assert_eq!(switchover_result(&cluster("", &[nas.clone(), node1.clone()])), Some((5, "node1".into())));
    let behind = member("node1", "replica", (1 << 20) + 1, 100);
    for lagging in [behind, node1.replace(": 9,", ": \"unknown\",")] {
        assert_eq!(switchover_result(&cluster("", &[nas.clone(), lagging])), None);
    }
    // In synchronous mode, only a synchronous standby is a candidate. Nothing happens while a node
    // is the primary.
    let quorum = member("node1", "quorum_standby", 0, 100);
    assert_eq!(
        switchover_result(&cluster("", &[nas.clone(), node2.clone(), quorum])),
        Some((5, "node1".into()))
    );
    let synchronous = member("node1", "sync_standby", 0, 100);
    assert_eq!(switchover_result(&cluster("", &[nas, node2, synchronous])), Some((5, "node1".into())));
    assert_eq!(
        switchover_result(&cluster("", &[member("node1", "leader", 0, 100), member("nas", "replica", 0, 1)])),
        None
    );
    assert_eq!(switchover_result(""), None);
}
