//! Tests of the script that switches the primary from the NAS back to a node.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::Cluster;

/// Stubs for Patroni: `curl` prints the cluster state, and `patronictl` records its arguments.
const PROGRAMS: [(&str, &str); 2] =
    [("curl", "#!/bin/sh\ncat \"$HERE/cluster\""), ("patronictl", "#!/bin/sh\necho \"$@\" >>\"$HERE/told\"")];

/// Runs the script once for each of up to seven simulated minutes, and returns the minute and the
/// candidate of its switchover, if any.
fn handed(members: &str) -> Option<(usize, String)> {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    let script = Cluster::lab().text("nas/file:/usr/local/sbin/patroni-hand-back");
    fs::write(here.join("hand-back"), script.replace("/run/hacluster/", &format!("{}/", here.display())))
        .unwrap();
    fs::write(here.join("cluster"), members).unwrap();
    for (name, text) in PROGRAMS {
        fs::write(here.join(name), text).unwrap();
        fs::set_permissions(here.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", here.display(), std::env::var("PATH").unwrap());
    (1..=7).find_map(|minute| {
        let mut run = Command::new("python3");
        let done = run.arg(here.join("hand-back")).env("PATH", &path).env("HERE", here).output().unwrap();
        assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
        let told = fs::read_to_string(here.join("told")).ok()?;
        let to = told.split("--candidate ").nth(1)?.split(' ').next()?;
        Some((minute, to.to_owned()))
    })
}

fn member(name: &str, role: &str, lag: u32, priority: u32) -> String {
    format!(
        "{{\"name\": \"{name}\", \"role\": \"{role}\", \"state\": \"streaming\", \"lag\": {lag}, \"tags\": {{\"failover_priority\": {priority}}}}}"
    )
}

#[test]
fn a_nas_gives_back_what_a_node_can_lead() {
    let cluster = |more: &str, members: &[String]| format!("{{{more}\"members\": [{}]}}", members.join(", "));
    let nas = member("nas", "leader", 0, 1);
    let (node1, node2) = (member("node1", "replica", 9, 100), member("node2", "replica", 0, 100));
    assert_eq!(handed(&cluster("", &[nas.clone(), node1.clone(), node2.clone()])), Some((5, "node2".into())));
    assert_eq!(handed(&cluster("\"pause\": true, ", &[nas.clone(), node2.clone()])), None);
    assert_eq!(handed(&cluster("", &[nas.clone(), node1.clone()])), None);
    // In synchronous mode, only a synchronous standby is a candidate. Nothing happens while a node
    // is the primary.
    let quorum = member("node1", "quorum_standby", 0, 100);
    assert_eq!(handed(&cluster("", &[nas.clone(), node2.clone(), quorum])), Some((5, "node1".into())));
    let synchronous = member("node1", "sync_standby", 0, 100);
    assert_eq!(handed(&cluster("", &[nas, node2, synchronous])), Some((5, "node1".into())));
    assert_eq!(
        handed(&cluster("", &[member("node1", "leader", 0, 100), member("nas", "replica", 0, 1)])),
        None
    );
    assert_eq!(handed(""), None);
}
