//! Tests of the K3s playbook's assertions, which reject unsafe changes before anything is applied.

use std::os::unix::fs::symlink;
use std::process::Command;

use hacluster::component::k3s::manifest::Manifest;
use hacluster::inventory::parse;
use hacluster::playbook::resource::{Change, Kind, ResourceKind as _};

use super::schemas::rendered_objects;
use super::{Cluster, example_inventory};

const VERSION: &str = "node1/assert:upgrade-path";
const NETWORKS: &str = "node1/assert:immutable-settings";
const NAMES: &str = "node1/assert:pod-nameservers";

fn k3s_cluster(from: &str, to: &str) -> Cluster {
    let text = example_inventory("lab-k3s.toml").source().text.replace(from, to);
    Cluster::from_inventory(
        parse("kube.toml", text.as_bytes()).unwrap_or_else(|problems| panic!("{problems}")),
    )
}

/// Returns whether the assertion `id` passes on a host whose root directory is `root`.
fn assertion_passes(cluster: &Cluster, id: &str, root: &tempfile::TempDir) -> bool {
    let Kind::Assert(assertion) = cluster.resolved_kind(id, |_| ()) else { panic!("{id} is not an assert") };
    let mut check = assertion.check.to_string();
    let paths = ["/usr/local/bin", "/etc/rancher", "/etc/resolv.conf", "/run/systemd", "/var/lib/rancher"];
    for path in paths.into_iter().chain(["/sys/fs", "/proc/cgroups"]) {
        check = check.replace(path, &format!("{}{path}", root.path().display()));
    }
    Command::new("sh").args(["-c", &check]).status().unwrap().success()
}

fn host_root(paths: &[&str]) -> tempfile::TempDir {
    let root = tempfile::tempdir().unwrap();
    for path in paths {
        std::fs::create_dir_all(root.path().join(path)).unwrap();
    }
    root
}

#[test]
fn k3s_is_upgraded_one_minor_version_at_a_time() {
    let cluster = k3s_cluster("", "");
    for (old, is_allowed) in [
        ("v1.36.6+k3s1", true),
        ("v1.36.3+k3s1", true),
        ("v1.35.10+k3s1", true),
        ("v1.36.10+k3s1", false),
        ("v1.34.9+k3s1", false),
        ("v1.37.2+k3s1", false),
    ] {
        let root = host_root(&["usr/local/bin"]);
        assert!(assertion_passes(&cluster, VERSION, &root), "K3s is not there yet");
        let link = root.path().join("usr/local/bin/k3s");
        symlink(format!("/usr/local/lib/k3s/{old}/k3s"), link).unwrap();
        assert_eq!(assertion_passes(&cluster, VERSION, &root), is_allowed, "from {old} to v1.36.6+k3s1");
    }
}

#[test]
fn an_existing_cluster_keeps_its_networks() {
    let host = host_root(&["etc/rancher/k3s"]);
    let ours = k3s_cluster("", "");
    let settings = ours.file_text("node1/file:/etc/rancher/k3s/config.yaml");
    std::fs::write(host.path().join("etc/rancher/k3s/config.yaml"), settings).unwrap();
    let other = |line: &str| k3s_cluster("[k3s]\n", &format!("[k3s]\n{line}\n"));
    let pods = other("pod_cidr = \"10.52.0.0/16\"");
    assert!(assertion_passes(&pods, NETWORKS, &host), "it has no data yet");
    std::fs::create_dir_all(host.path().join("var/lib/rancher/k3s/server/db/etcd/member")).unwrap();
    assert!(assertion_passes(&ours, NETWORKS, &host));
    assert!(!assertion_passes(&pods, NETWORKS, &host));
    assert!(!assertion_passes(&other("secrets_encryption = false"), NETWORKS, &host));
    assert!(assertion_passes(&other("tls_san = [\"kube.example.org\"]"), NETWORKS, &host), "this may change");
}

#[test]
fn pods_get_a_reachable_name_server() {
    let host = host_root(&["etc", "run/systemd/resolve"]);
    let set_nameserver = |path: &str, server: &str| {
        std::fs::write(host.path().join(path), format!("search lan\nnameserver {server}\n")).unwrap();
    };
    set_nameserver("etc/resolv.conf", "192.168.15.1");
    assert!(assertion_passes(&k3s_cluster("", ""), NAMES, &host));
    set_nameserver("etc/resolv.conf", "127.0.0.53");
    assert!(!assertion_passes(&k3s_cluster("", ""), NAMES, &host), "pods would query themselves");
    set_nameserver("run/systemd/resolve/resolv.conf", "192.168.15.1");
    assert!(assertion_passes(&k3s_cluster("", ""), NAMES, &host), "K3s takes that file");
    let named = k3s_cluster("[k3s]\n", "[k3s]\nnameservers = [\"192.168.15.1\", \"192.168.15.2\"]\n");
    let text = named.file_text("node1/file:/etc/rancher/k3s/resolv.conf");
    assert_eq!(text, "nameserver 192.168.15.1\nnameserver 192.168.15.2\n");
    assert!(named.file_text("node1/file:/etc/rancher/k3s/config.yaml").contains("resolv-conf: /etc/rancher"));
}

#[test]
fn a_node_needs_the_memory_cgroup() {
    let cluster = k3s_cluster("", "");
    for (version_2, version_1, is_enabled) in [
        ("cpuset cpu io memory pids\n", "", true),
        ("", "memory\t4\t12\t1\n", true),
        ("cpuset cpu io pids\n", "memory\t0\t91\t0\n", false),
        ("cpuset cpu io pids\n", "memory\t0\t91\t1\n", false),
        ("cpuset cpu io pids\n", "cpu\t0\t91\t1\n", false),
    ] {
        let host = host_root(&["sys/fs/cgroup", "proc"]);
        std::fs::write(host.path().join("sys/fs/cgroup/cgroup.controllers"), version_2).unwrap();
        std::fs::write(host.path().join("proc/cgroups"), version_1).unwrap();
        let passes = assertion_passes(&cluster, "node1/assert:memory-cgroup", &host);
        assert_eq!(passes, is_enabled, "{version_2:?} {version_1:?}");
    }
}

#[test]
fn snapshots_reach_a_bucket_only_through_the_encrypted_backups() {
    let cluster = k3s_cluster("[k3s]\n", "[s3]\nendpoint = 's3.example.org'\nbucket = 'kube'\n[k3s]\n");
    assert!(!cluster.file_text("node1/file:/etc/rancher/k3s/config.yaml").contains("s3"));
    let mut files = cluster.resources.iter().filter(|own| own.is_step("data_backup", "settings"));
    assert!(files.any(|own| cluster.file_text(&own.id).contains("/usr/local/lib/k3s/backup dump")));
}

#[test]
fn a_node_joins_only_with_the_hash_of_the_ca() {
    let (cluster, id) = (k3s_cluster("", ""), "node2/file:/etc/rancher/k3s/join-token");
    assert!(cluster.resolved_with(id, "k3s_ca", &[]).is_err());
    let Ok(Kind::File(file)) = cluster.resolved_with(id, "k3s_ca", &["ab12"]) else { panic!("no file") };
    let token = cluster.secrets.get("k3s-token").unwrap();
    assert_eq!(file.text.as_ref().unwrap().expose().trim(), format!("K10ab12::server:{}", token.expose()));
}

#[test]
fn coredns_is_scaled_unless_it_is_disabled() {
    let is_scaled =
        |cluster: Cluster| cluster.resources.iter().any(|r| r.id == "cluster/command:coredns-replicas");
    assert!(is_scaled(k3s_cluster("", "")));
    assert!(!is_scaled(k3s_cluster("\"servicelb\"", "\"servicelb\", \"coredns\"")));
}

const REGISTRY: &str =
    "[[k3s.registry]]\nhost = \"HOST\"\nusername = \"you\"\npassword = \"secret://pull\"\n";

fn inventory_with_registries(hosts: &[&str]) -> String {
    let tables: Vec<String> = hosts.iter().map(|host| REGISTRY.replace("HOST", host)).collect();
    format!("{}{}", example_inventory("lab-k3s.toml").source().text, tables.concat())
}

#[test]
fn registry_credentials_are_given_secrets_and_reach_every_node() {
    let text = inventory_with_registries(&["ghcr.io", "docker.io"]);
    let cluster = Cluster::from_inventory(parse("kube.toml", text.as_bytes()).unwrap());
    assert!(cluster.inventory.secrets_given().iter().any(|secret| secret.name == "pull"));
    let file = cluster.file_text("node3/file:/etc/rancher/k3s/registries.yaml");
    for host in ["ghcr.io", "docker.io", "registry-1.docker.io"] {
        let entry = format!("  {host}:\n    auth:\n      username: you\n      password: (pull)\n");
        assert!(file.replace('"', "").contains(&entry), "{file}");
    }
}

#[test]
fn a_registry_is_a_host_that_is_listed_once() {
    for (hosts, code) in [
        (&["ghcr.io/you"][..], "HAC-E030"),
        (&["https://ghcr.io"], "HAC-E030"),
        (&["ghcr.io", "ghcr.io"], "HAC-E032"),
    ] {
        let problems = parse("kube.toml", inventory_with_registries(hosts).as_bytes()).err().unwrap();
        assert!(problems.0.iter().any(|problem| problem.code == code), "{problems}");
    }
}

#[test]
fn cert_manager_checks_challenges_through_public_resolvers() {
    let cluster = Cluster::from_inventory(example_inventory("cold-storage.toml"));
    let mut manifest = cluster
        .resolved_kind("cluster/manifest:cert-manager", |_| ())
        .downcast::<Manifest>()
        .unwrap()
        .clone();
    let dir = tempfile::tempdir().unwrap();
    let release = dir.path().join("release.yaml");
    manifest.path = Some(release.display().to_string());
    let applied_text = |text: &str| {
        std::fs::write(&release, text).unwrap();
        let script = manifest.apply_script(&Change::Create(Vec::new()));
        // Run only the part of the script that prepares the manifest file. The last line would apply it to
        // Kubernetes.
        let (prepare, _) = script.expose().trim_end().rsplit_once('\n').unwrap();
        let status = Command::new("sh").args(["-c", prepare]).env("HAC_TMP", dir.path()).status().unwrap();
        status.success().then(|| std::fs::read_to_string(dir.path().join("manifest")).unwrap())
    };
    assert_eq!(
        applied_text("args:\n  - --v=2\n  - --max-concurrent-challenges=60\n").as_deref(),
        Some("args:\n  - --v=2\n  - --dns01-recursive-nameservers=1.1.1.1:53,1.0.0.1:53\n")
    );
    assert_eq!(applied_text("args: []\n"), None);
}

#[test]
fn default_images_are_pinned_unless_they_come_from_archives() {
    // Traefik, cloudflared, and the init container of cloudflared.
    for (setting, pinned) in [("", 3), ("airgap = true\n", 0), ("pin_images = false\n", 0)] {
        let text = example_inventory("cold-storage.toml")
            .source()
            .text
            .replace("\n[k3s]\n", &format!("\n[k3s]\n{setting}"));
        let objects =
            rendered_objects(&Cluster::from_inventory(parse("cold.toml", text.as_bytes()).unwrap()));
        assert_eq!(objects.matches("@sha256:").count(), pinned, "{setting}");
    }
}

/// Runs a script in a network namespace where eth0 has a leased address and a VIP, and returns its output.
fn run_with_leased_address(script: &str, argument: &str) -> String {
    let script = format!(
        "ip link add eth0 type veth peer eth1
        ip address add 192.168.15.101/24 dev eth0 metric 100 valid_lft 600 preferred_lft 600
        ip address add 192.168.15.200/24 dev eth0
        {script}"
    );
    let output = Command::new("unshare").args(["-rn", "sh", "-ec", &script, argument]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_leased_address_becomes_permanent_before_k3s_starts() {
    let cluster = Cluster::from_inventory(example_inventory("cold-storage.toml"));
    let drop_in = cluster.file_text("node1/file:/etc/systemd/system/k3s.service.d/pin-address.conf");
    assert!(drop_in.contains("ExecStartPre=/usr/local/lib/k3s/pin-address 192.168.15.101\n"), "{drop_in}");
    let script = cluster.file_text("node1/file:/usr/local/lib/k3s/pin-address");
    let permanent =
        run_with_leased_address("sh -c \"$0\" pin 192.168.15.101; ip address show permanent", &script);
    assert!(permanent.contains("inet 192.168.15.101/24 metric 100 "), "{permanent}");
    assert_eq!(
        run_with_leased_address("sh -c \"$0\" pin 192.168.15.10 || echo refused", &script),
        "refused\n"
    );
}

#[test]
fn a_flannel_tunnel_from_a_vip_is_drift() {
    let cluster = Cluster::from_inventory(example_inventory("cold-storage.toml"));
    let Kind::Unit(unit) = cluster.resolved_kind("node1/unit:k3s.service", |_| ()) else {
        panic!("not a unit")
    };
    let check = &unit.live[0].command;
    let with_tunnel = |source: &str| {
        let script = format!(
            "ip link add flannel.1 type vxlan id 1 local {source} dev eth0 dstport 8472; sh -c \"$0\""
        );
        run_with_leased_address(&script, check)
    };
    assert_eq!(run_with_leased_address("sh -c \"$0\"", check), "");
    assert_eq!(with_tunnel("192.168.15.101"), "");
    assert!(with_tunnel("192.168.15.200").contains("192.168.15.200"));
}
