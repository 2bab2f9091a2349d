//! Tests of encryption at rest. The drill `encryption` tests the volume itself.

use std::process::Command;

use hacluster::inventory;

use super::{Cluster, example_inventory};

const THUMBPRINT: &str = "x5Jk0N2mAq7Zr-Vd3Lw8Ty_Bc1Hs6Ue9Gf4Po0IaKnE";
const TANG: &str = "http://192.168.15.50:7500";

/// Returns the lab's inventory with node1 encrypted.
fn inventory_text() -> String {
    let table = format!(
        "[encryption]\nhosts = [\"node1\"]\ndevices = {{ node1 = \"/dev/sdb\" }}\n\
         tang = \"{TANG}\"\nthumbprint = \"{THUMBPRINT}\""
    );
    example_inventory("lab.toml").source().text.replace("[encryption]\nenabled = false", &table)
}

#[test]
fn used_devices_and_directories_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/playbooks/encryption.sh");
    let output = Command::new("sh").arg(script).arg(dir.path()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn a_tang_server_that_depends_on_the_cluster_is_refused() {
    for (from, to, reason) in [
        (TANG, "http://192.168.15.101:7500", "on an encrypted node"),
        (TANG, "http://127.0.0.1", "on an encrypted node"),
        (TANG, "http://192.168.15.200", "behind a VIP"),
        (TANG, "http://node1", "must have an IPv4 address"),
        (TANG, "https://tang.example.org", "must have an IPv4 address"),
        (THUMBPRINT, "any", "not a SHA-256 thumbprint"),
        ("{ node1 = \"/dev/sdb\" }", "{}", "requires a device"),
    ] {
        let text = inventory_text().replace(from, to);
        let problems = inventory::parse("lab.toml", text.as_bytes()).err().unwrap();
        assert!(problems.0.iter().any(|problem| problem.message.contains(reason)), "{to}: {problems}");
    }
}

#[test]
fn services_wait_for_the_parent_of_the_data_directory() {
    let text = inventory_text().replace("[postgres]\n", "[postgres]\ndata = \"/srv/pg/data\"\n");
    let cluster = Cluster::from_inventory(inventory::parse("lab.toml", text.as_bytes()).unwrap());
    for unit in ["patroni", "etcd-patroni@", "redis-server", "timescaledb"] {
        let id =
            format!("node1/file:/usr/local/lib/systemd/system/{unit}.service.d/hacluster-encryption.conf");
        let drop_in = cluster.file_text(&id);
        assert!(drop_in.contains("AssertPathIsMountPoint=/srv/pg\n") && !drop_in.contains("/srv/pg/data"));
    }
    let mut own = cluster.resources.iter().filter(|resource| resource.playbook == "encryption");
    assert!(own.all(|resource| resource.host() == Some("node1")));
}
