//! Tests of the files that keep package scripts and needrestart from restarting cluster services.

use std::collections::BTreeSet;
use std::process::Command;

use hacluster::inventory;
use hacluster::playbook::resource::Kind;

use super::{Cluster, inventory_with_every_component};

/// The services whose restart neither interrupts a client nor affects a quorum. pgBackRest must restart with its package.
const UNPROTECTED: [&str; 9] = [
    "pgbackrest.service",
    "chrony.service",
    "docker-block-metadata.service",
    "docker-vip-reset.service",
    "grafana-server.service",
    "prometheus-node-exporter.service",
    "prometheus-postgres-exporter.service",
    "ssh.service",
    "timescaledb-exporter.service",
];

fn policy_status(cluster: &Cluster, host: &str, args: &[&str]) -> i32 {
    let script = cluster.file_text(&format!("{host}/file:/usr/local/sbin/hacluster-policy-rc.d"));
    let output = Command::new("sh").args(["-c", &script, "policy-rc.d"]).args(args).output().unwrap();
    output.status.code().unwrap()
}

fn needrestart_skips(cluster: &Cluster, host: &str, unit: &str) -> bool {
    let config = cluster.file_text(&format!("{host}/file:/etc/needrestart/conf.d/hacluster.conf"));
    let program = format!("{config}\nprint grep {{ $ARGV[0] =~ $_ }} keys %{{ $nrconf{{override_rc}} }}");
    let output = Command::new("perl").args(["-e", &program, unit]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    !output.stdout.is_empty()
}

/// A new service must be added to `templates/base/protected-units.j2` or to `UNPROTECTED`.
#[test]
fn every_cluster_service_is_protected() {
    let text = inventory_with_every_component();
    let cluster = Cluster::from_inventory(inventory::parse("cluster.toml", text.as_bytes()).unwrap());
    let mut checked = 0;
    for resource in &cluster.resources {
        let Kind::Unit(unit) = &resource.kind else { continue };
        let (host, name) = (&resource.hosts[0], unit.full_name());
        if unit.masked || !name.ends_with(".service") {
            continue;
        }
        let is_protected = !UNPROTECTED.contains(&name.as_str());
        let expected = if is_protected { 101 } else { 0 };
        assert_eq!(policy_status(&cluster, host, &[&name, "restart"]), expected, "{}", resource.id);
        assert_eq!(needrestart_skips(&cluster, host, &name), is_protected, "{}", resource.id);
        checked += 1;
    }
    assert!(checked > 20, "{checked} services");
}

/// A service restarts after a crash, either through hacluster's files or through the unit of its Debian package.
#[test]
fn every_service_that_clients_depend_on_restarts_by_itself() {
    let packaged = ["docker", "haproxy", "redis-sentinel", "redis-server", "unbound"];
    let text = inventory_with_every_component();
    let cluster = Cluster::from_inventory(inventory::parse("cluster.toml", text.as_bytes()).unwrap());
    let mut missing = BTreeSet::new();
    for resource in &cluster.resources {
        let Kind::Unit(unit) = &resource.kind else { continue };
        let name = unit.full_name();
        let Some(stem) = name.strip_suffix(".service").filter(|_| !unit.masked) else { continue };
        let stem = stem.split_inclusive('@').next().unwrap();
        let prefix = format!("{}/file:/etc/systemd/system/{stem}.service", resource.hosts[0]);
        let files =
            cluster.resources.iter().map(|file| file.id.to_string()).filter(|id| id.starts_with(&prefix));
        let restarts = files.map(|id| cluster.file_text(&id)).any(|text| {
            ["\nRestart=always", "\nRestart=on-failure", "\nType=oneshot"]
                .iter()
                .any(|line| text.contains(line))
        });
        if !restarts && !packaged.contains(&stem) && !UNPROTECTED.contains(&name.as_str()) {
            missing.insert(name);
        }
    }
    assert_eq!(missing, BTreeSet::new());
}

#[test]
fn timescaledb_removes_its_lock_file_unless_its_server_runs() {
    let text = inventory_with_every_component();
    let cluster = Cluster::from_inventory(inventory::parse("cluster.toml", text.as_bytes()).unwrap());
    let unit = cluster.resources.iter().find(|own| own.id.ends_with("/system/timescaledb.service")).unwrap();
    let unit = cluster.file_text(&unit.id);
    let command = unit.lines().find_map(|line| line.strip_prefix("ExecStartPre=")).unwrap();
    let command = command.rsplit_once(' ').unwrap().0.replace("$$", "$");
    for (directory, is_kept) in [(".", true), ("/", false)] {
        let data = tempfile::tempdir().unwrap();
        let script = format!("cd {directory}; echo $$ >$0/postmaster.pid; {command} $0; exit");
        assert!(
            Command::new("sh")
                .args(["-c", &script])
                .arg(data.path())
                .current_dir(&data)
                .status()
                .unwrap()
                .success()
        );
        assert_eq!(data.path().join("postmaster.pid").exists(), is_kept);
    }
}

#[test]
fn only_disruptive_actions_on_the_nodes_own_services_are_denied() {
    let cluster = Cluster::lab();
    for action in ["stop", "restart", "(restart)", "try-restart", "force-reload"] {
        assert_eq!(policy_status(&cluster, "node1", &["--quiet", "patroni", action, "5"]), 101, "{action}");
    }
    for action in ["start", "(start)", "reload"] {
        assert_eq!(policy_status(&cluster, "node1", &["patroni", action, "5"]), 0, "{action}");
    }
    assert_eq!(policy_status(&cluster, "node2", &["redis-server", "restart"]), 0, "node2 has no [redis]");
}
