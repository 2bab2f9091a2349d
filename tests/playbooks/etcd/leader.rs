//! Tests of the script that moves etcd leadership away from the host of the PostgreSQL primary.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::Cluster;

/// Stubs for Patroni, which reports this host as the primary if the file `leads` exists, and for
/// `etcdctl`.
const PROGRAMS: [(&str, &str); 2] = [
    ("curl", "#!/bin/sh\ntest -e \"$HERE/leads\""),
    (
        "etcdctl",
        "#!/bin/sh\ncase \"$*\" in *status*) cat \"$HERE/status\" ;; *) echo \"$*\" >>\"$HERE/told\" ;; esac",
    ),
];

/// Runs the script on `node1`, and returns the ID of the member that it makes the etcd leader, if
/// any.
fn moved(leads: bool, members: &[(&str, u64, u64)], leader: u64) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    let script = Cluster::lab().text("node1/file:/usr/local/sbin/etcd-leader");
    fs::write(here.join("script"), script.replace("/run/hacluster/", &format!("{}/", here.display())))
        .unwrap();
    let status = |(at, id, index): &(&str, u64, u64)| {
        serde_json::json!({ "Endpoint": format!("https://192.168.15.{at}"), "Status": {
            "header": { "member_id": id }, "leader": leader, "raftAppliedIndex": index,
        }})
    };
    let status: Vec<_> = members.iter().map(status).collect();
    fs::write(here.join("status"), serde_json::to_string(&status).unwrap()).unwrap();
    if leads {
        fs::write(here.join("leads"), "").unwrap();
    }
    for (name, text) in PROGRAMS {
        fs::write(here.join(name), text).unwrap();
        fs::set_permissions(here.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", here.display(), std::env::var("PATH").unwrap());
    let done = Command::new("python3")
        .arg(here.join("script"))
        .env("PATH", path)
        .env("HERE", here)
        .output()
        .unwrap();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let told = fs::read_to_string(here.join("told")).ok()?;
    let lock = fs::metadata(here.join("lock")).unwrap().permissions();
    assert_eq!(lock.mode() & 0o777, 0o600, "whoever may read the lock can hold it");
    Some(told.split("move-leader ").nth(1)?.trim().to_owned())
}

#[test]
fn whoever_leads_postgresql_does_not_lead_etcd() {
    let all = [("101:2479", 10, 50), ("102:2479", 0xb, 40), ("50:2479", 0xc, 50), ("50:2489", 0xd, 49)];
    assert_eq!(moved(true, &all, 10), Some("c".to_owned()), "who has most of it");
    assert_eq!(moved(true, &all, 0xb), None, "another host leads already");
    assert_eq!(moved(false, &all, 10), None, "PostgreSQL is led elsewhere");
    assert_eq!(moved(true, &all[..1], 10), None, "nobody else answers");
}
