//! Tests of the K3s playbook's assertions, which reject unsafe changes before anything is applied.

use std::os::unix::fs::symlink;
use std::process::Command;

use hacluster::inventory::parse;
use hacluster::resource::Kind;

use super::{Cluster, shipped};

const VERSION: &str = "node1/assert:one minor version after the other";
const NETWORKS: &str = "node1/assert:its networks stay";
const NAMES: &str = "node1/assert:name servers for pods";

fn cluster(from: &str, to: &str) -> Cluster {
    let text = shipped("lab-k3s.toml").source().text.replace(from, to);
    Cluster::of(parse("kube.toml", text.as_bytes()).unwrap_or_else(|problems| panic!("{problems}")))
}

/// Returns whether the assertion `id` passes on a host whose root directory is `root`.
fn holds(cluster: &Cluster, id: &str, folder: &tempfile::TempDir) -> bool {
    let Kind::Assert(one) = cluster.kind(id, |_| ()) else { panic!("{id} is no assert") };
    let mut check = one.check.clone();
    for path in ["/usr/local/bin", "/etc/rancher", "/etc/resolv.conf", "/run/systemd", "/var/lib/rancher"] {
        check = check.replace(path, &format!("{}{path}", folder.path().display()));
    }
    Command::new("sh").args(["-c", &check]).status().unwrap().success()
}

fn folder(paths: &[&str]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for path in paths {
        std::fs::create_dir_all(folder.path().join(path)).unwrap();
    }
    folder
}

#[test]
fn k3s_goes_up_one_minor_version_at_a_time() {
    let cluster = cluster("", "");
    for (old, fits) in [
        ("v1.36.6+k3s1", true),
        ("v1.36.3+k3s1", true),
        ("v1.35.10+k3s1", true),
        ("v1.36.10+k3s1", false),
        ("v1.34.9+k3s1", false),
        ("v1.37.2+k3s1", false),
    ] {
        let folder = folder(&["usr/local/bin"]);
        assert!(holds(&cluster, VERSION, &folder), "K3s is not there yet");
        let link = folder.path().join("usr/local/bin/k3s");
        symlink(format!("/usr/local/lib/k3s/{old}/k3s"), link).unwrap();
        assert_eq!(holds(&cluster, VERSION, &folder), fits, "from {old} to v1.36.6+k3s1");
    }
}

#[test]
fn a_living_cluster_keeps_its_networks() {
    let host = folder(&["etc/rancher/k3s"]);
    let ours = cluster("", "");
    let settings = ours.text("node1/file:/etc/rancher/k3s/config.yaml");
    std::fs::write(host.path().join("etc/rancher/k3s/config.yaml"), settings).unwrap();
    let other = |line: &str| cluster("[k3s]\n", &format!("[k3s]\n{line}\n"));
    let pods = other("pod_cidr = \"10.52.0.0/16\"");
    assert!(holds(&pods, NETWORKS, &host), "it has no data yet");
    std::fs::create_dir_all(host.path().join("var/lib/rancher/k3s/server/db/etcd/member")).unwrap();
    assert!(holds(&ours, NETWORKS, &host));
    assert!(!holds(&pods, NETWORKS, &host));
    assert!(!holds(&other("secrets_encryption = false"), NETWORKS, &host));
    assert!(holds(&other("tls_san = [\"kube.example.org\"]"), NETWORKS, &host), "this may change");
}

#[test]
fn pods_get_a_name_server_that_they_reach() {
    let host = folder(&["etc", "run/systemd/resolve"]);
    let asks = |path: &str, server: &str| {
        std::fs::write(host.path().join(path), format!("search lan\nnameserver {server}\n")).unwrap();
    };
    asks("etc/resolv.conf", "192.168.15.1");
    assert!(holds(&cluster("", ""), NAMES, &host));
    asks("etc/resolv.conf", "127.0.0.53");
    assert!(!holds(&cluster("", ""), NAMES, &host), "pods would ask themselves");
    asks("run/systemd/resolve/resolv.conf", "192.168.15.1");
    assert!(holds(&cluster("", ""), NAMES, &host), "K3s takes that file");
    let named = cluster("[k3s]\n", "[k3s]\nnameservers = [\"192.168.15.1\", \"192.168.15.2\"]\n");
    let text = named.text("node1/file:/etc/rancher/k3s/resolv.conf");
    assert_eq!(text, "nameserver 192.168.15.1\nnameserver 192.168.15.2\n");
    assert!(named.text("node1/file:/etc/rancher/k3s/config.yaml").contains("resolv-conf: /etc/rancher"));
}
