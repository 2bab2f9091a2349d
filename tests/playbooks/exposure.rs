//! Tests of the sandboxing of units, using the exposure score (0 to 10) of `systemd-analyze
//! security`. Debian's units are scored together with hacluster's drop-ins.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::Cluster;

/// The relevant parts of Debian's units, which are the same in Debian 12 and 13.
const DEBIAN_UNITS: [(&str, &str); 2] = [
    (
        "patroni.service",
        "User=postgres\nGroup=postgres\nExecStart=/usr/bin/patroni /etc/patroni/config.yml\nKillMode=process\n",
    ),
    ("keepalived.service", "Type=notify\nExecStart=/usr/sbin/keepalived --dont-fork\n"),
];

/// Returns the exposure score of a unit below `root`.
fn exposure_score(root: &Path, unit: &str) -> f64 {
    let mut analyze = Command::new("systemd-analyze");
    analyze
        .args(["security", "--offline=true", "--no-pager"])
        .arg(format!("--root={}", root.display()))
        .arg(unit);
    let output =
        analyze.output().unwrap_or_else(|error| panic!("systemd-analyze comes with systemd: {error}"));
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let (_, last) = stdout
        .rsplit_once(": ")
        .unwrap_or_else(|| panic!("{stdout}{}", String::from_utf8_lossy(&output.stderr)));
    last.split_whitespace().next().unwrap().parse().unwrap()
}

#[test]
fn units_stay_within_their_exposure_limits() {
    let cluster = Cluster::lab();
    let dir = tempfile::tempdir().unwrap();
    let units = dir.path().join("etc/systemd/system");
    fs::create_dir_all(&units).unwrap();
    let etcd = cluster.file_text("node1/file:/etc/systemd/system/etcd-patroni@.service");
    fs::write(units.join("etcd-patroni@node1.service"), etcd).unwrap();
    for (unit, service) in DEBIAN_UNITS {
        let unit_text = format!("[Unit]\nDescription=Debian's\n\n[Service]\n{service}");
        fs::write(units.join(unit), unit_text).unwrap();
    }
    let before = DEBIAN_UNITS.map(|(unit, _)| exposure_score(dir.path(), unit));
    assert!(before.iter().all(|score| *score >= 9.0), "{before:?}");
    for (unit, _) in DEBIAN_UNITS {
        let text = cluster.file_text(&format!("node1/file:/etc/systemd/system/{unit}.d/hacluster.conf"));
        fs::create_dir(units.join(format!("{unit}.d"))).unwrap();
        fs::write(units.join(format!("{unit}.d/hacluster.conf")), text).unwrap();
    }
    let limits = [("etcd-patroni@node1.service", 5.0), ("patroni.service", 7.0), ("keepalived.service", 7.0)];
    for (unit, limit) in limits {
        let score = exposure_score(dir.path(), unit);
        assert!(score <= limit, "{unit}: {score}, the limit is {limit}");
    }
}
