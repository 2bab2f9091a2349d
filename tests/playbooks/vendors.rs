//! Tests of the behavior that vendors' programs require, for programs that do not run in the tests.

use std::fs;
use std::process::Command;

use hacluster::playbook::expand::experimental_programs;
use hacluster::playbook::resource::Kind;
use serde_json::json;

use super::mock_server::MockServer;
use super::sites::{cluster_with, inventory_with};
use super::{Cluster, DEBIAN_12, set_os};
use crate::cli::TestProject;

fn cluster(tables: &str) -> Cluster {
    cluster_with(&format!("[wireguard]\n{tables}"))
}

#[test]
fn only_the_chosen_store_is_experimental() {
    let cluster = cluster("[logs]\nstore = 'loki'\n[traces]");
    let resources: Vec<_> = cluster.resources.iter().collect();
    let names = |resources| experimental_programs(&cluster.playbooks, resources, &cluster.renderer).unwrap();
    assert_eq!(names(&resources), ["Loki", "Proxmox VE"]);
    assert_eq!(names(&[]), [""; 0]);
}

#[test]
fn pgcat_splits_reads_only_on_request() {
    let tables = "[postgres]\nuser = [{ name = 'a' }]\ndatabase = [{ name = 'a', owner = 'a' }]\n\
                  [haproxy]\nlocal = true\n[docker]\n[pgcat]";
    for (key, is_split) in [("", false), ("split_reads = true", true), ("split_reads = false", false)] {
        let text = cluster(&format!("{tables}\n{key}")).file_text("node1/file:/etc/pgcat/pgcat.toml");
        assert!(text.contains(&format!("query_parser_read_write_splitting = {is_split}")), "{text}");
    }
}

#[test]
fn a_debian_13_container_requires_a_recent_proxmox() {
    let text = inventory_with("[wireguard]").replace("a.tar", "debian-13.tar");
    let cluster =
        Cluster::from_inventory(hacluster::inventory::parse("cluster.toml", text.as_bytes()).unwrap());
    let Kind::Assert(step) = cluster.resolved_kind("pve/assert:debian-13-supported", |_| ()) else {
        panic!()
    };
    let dir = tempfile::tempdir().unwrap();
    let accepts = |version: &str| {
        let script =
            format!("dpkg-query() {{ echo {version}; }}\n{}", step.check.replace("/etc/pve/lxc", "."));
        Command::new("bash").args(["-c", &script]).current_dir(&dir).status().unwrap().success()
    };
    assert_eq!(["5.0.8", "5.3.1", "6.0.9", "6.0.10", "7.0.0"].map(accepts), [false, true, false, true, true]);
    fs::write(dir.path().join("101.conf"), "").unwrap();
    assert!(accepts("5.0.8"));
}

#[test]
fn a_resize_succeeds_only_if_the_disk_has_grown() {
    let function = include_str!("../../src/component/proxmox/resize.sh");
    let succeeds = |size: &str| {
        let script =
            format!("{function}pct() {{ echo 'rootfs: a:b,size={size}'; }}\nhac_pct_resize 101 1024G");
        Command::new("sh").args(["-c", &script]).output().unwrap().status.success()
    };
    assert_eq!(["32G", "", "1T"].map(succeeds), [false, false, true]);
}

#[test]
fn kamal_connects_as_hacluster_does() {
    let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHGsPtUqHXiJEkGmZcJzNXg0bGGqYLkgfPRkCmqJkWtR";
    let tables = format!(
        "[wireguard]\n[ssh]\njump = ['a.example', 'ops@b.example:2222']\n[docker]\n\
         [kamal]\nport = 8080\nauthorized_keys = ['{key}']"
    );
    let output = TestProject::new(&inventory_with(&tables)).run(&["output", "kamal.config"]);
    for line in [
        "minimum_version: 2.10.0",
        r#"web: ["192.168.1.11","192.168.1.12","[2001:db8::3]:22"]"#,
        r#"proxy: "root@a.example,ops@b.example:2222""#,
    ] {
        assert!(output.out.contains(line), "{}{}", output.out, output.err);
    }
}

#[test]
fn cloudflare_converges_in_one_run_despite_a_rate_limit() {
    let api = MockServer::start("../lab/drills/geodns/cloudflare_api.py", &["127.0.0.1", "0"]);
    let pool = json!({
        "name": "www.example.net", "addresses": ["192.0.2.1"], "check": "tcp", "port": 443, "path": "/",
        "continents": [], "ttl": 30,
    });
    let settings = json!({
        "api_url": format!("http://127.0.0.1:{}", api.port), "api_token": "valid-lab-token", "cluster": "a",
        "zone": "example.net", "check_interval": 60, "pools": [pool],
    });
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("settings.json"), settings.to_string()).unwrap();
    fs::write(dir.path().join("publish"), super::programs::checkout_launcher("geodns.cloudflare")).unwrap();
    for action in ["apply", "check"] {
        let mut publish = Command::new("python3");
        publish.args(["-B", "publish", action]).env("no_proxy", "*").current_dir(&dir);
        let output = publish.output().unwrap();
        assert!(output.status.success(), "{action}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

#[test]
fn the_gateway_of_debian_12_logs_in_with_a_redacted_header() {
    let id = "node1/file:/etc/hacluster-monitoring/gateway.yml";
    let text =
        cluster("[monitoring]").file_text_with_facts(id, |facts| set_os(&mut facts.identity, DEBIAN_12));
    assert!(!text.contains("basic_auth") && text.contains("monitoring-password"), "{text}");
}
