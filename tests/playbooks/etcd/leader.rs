//! Tests of the script that moves etcd leadership away from the host of the PostgreSQL primary.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::Cluster;

/// Stubs for Patroni, which reports this host as the primary if the file `leads` exists, and for
/// `etcdctl`.
const STUBS: [(&str, &str); 2] = [
    ("curl", "#!/bin/sh\ntest -e \"$HERE/leads\""),
    (
        "etcdctl",
        "#!/bin/sh\ncase \"$*\" in *status*) cat \"$HERE/status\" ;; *) echo \"$*\" >>\"$HERE/told\" ;; esac",
    ),
];

/// Runs the script on `node1`, and returns the ID of the member that it makes the etcd leader, if
/// any.
fn new_etcd_leader(is_primary: bool, members: &[(&str, u64, u64)], leader: u64) -> Option<String> {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path();
    let script = Cluster::lab().file_text("node1/file:/usr/local/sbin/etcd-leader");
    fs::write(dir.join("script"), script.replace("/run/hacluster/", &format!("{}/", dir.display()))).unwrap();
    let status = |(at, id, index): &(&str, u64, u64)| {
        serde_json::json!({ "Endpoint": format!("https://192.168.15.{at}"), "Status": {
            "header": { "member_id": id }, "leader": leader, "raftAppliedIndex": index,
        }})
    };
    let status: Vec<_> = members.iter().map(status).collect();
    fs::write(dir.join("status"), serde_json::to_string(&status).unwrap()).unwrap();
    if is_primary {
        fs::write(dir.join("leads"), "").unwrap();
    }
    for (name, text) in STUBS {
        fs::write(dir.join(name), text).unwrap();
        fs::set_permissions(dir.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", dir.display(), std::env::var("PATH").unwrap());
    let output =
        Command::new("python3").arg(dir.join("script")).env("PATH", path).env("HERE", dir).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let calls = fs::read_to_string(dir.join("told")).ok()?;
    let lock = fs::metadata(dir.join("lock")).unwrap().permissions();
    assert_eq!(lock.mode() & 0o777, 0o600, "any user who can read the lock can hold it");
    Some(calls.split("move-leader ").nth(1)?.trim().to_owned())
}

#[test]
fn etcd_leadership_moves_away_from_the_postgresql_primary() {
    let all = [("101:2479", 10, 50), ("102:2479", 0xb, 40), ("50:2479", 0xc, 50), ("50:2489", 0xd, 49)];
    assert_eq!(new_etcd_leader(true, &all, 10), Some("c".to_owned()), "who has most of it");
    assert_eq!(new_etcd_leader(true, &all, 0xb), None, "another host is the leader");
    assert_eq!(new_etcd_leader(false, &all, 10), None, "PostgreSQL is led elsewhere");
    assert_eq!(new_etcd_leader(true, &all[..1], 10), None, "no other member responds");
}
