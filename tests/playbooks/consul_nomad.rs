//! Tests of the layout, the validation and the rendered files of Consul and Nomad.

use std::collections::BTreeSet;

use hacluster::component::nomad::job::NomadJob;
use hacluster::inventory;
use hacluster::playbook::resource::Kind;
use hacluster::secrets::Secrets;
use hacluster::secrets::redact::redact_text;
use serde_json::{Value, json};

use super::{Cluster, NOW};

const INVENTORY: &str = include_str!("../lab/drills/consul_nomad/cluster.toml");
const SECRETS: &str = "registry postgres-shop consul-gossip_key consul-management_token consul-agent_token \
    consul-service_token nomad-gossip_key nomad-management_token";

fn cluster_with(from: &str, to: &str) -> Cluster {
    let inventory = inventory::parse("cluster.toml", INVENTORY.replace(from, to).as_bytes()).unwrap();
    let names: Vec<&str> = SECRETS.split(' ').collect();
    Cluster::with_secrets(inventory, &Secrets::generate("sites", NOW).unwrap().with_generated(&names))
}

fn consul_settings(cluster: &Cluster, host: &str) -> Value {
    let text = cluster.file_text(&format!("{host}/file:/etc/consul.d/consul.json"));
    serde_json::from_str(&cluster.secrets.mask().redact(&text)).unwrap()
}

#[test]
fn each_site_is_a_consul_group_and_only_servers_are_members() {
    let cluster = cluster_with("", "");
    let members = cluster
        .resources
        .iter()
        .filter_map(|one| Some(format!("{} {}", one.group_member()?.group, one.host()?)));
    let expected =
        "consul@north node1, consul@south node2, consul@west node3, nomad node1, nomad node2, nomad node3";
    assert_eq!(members.collect::<Vec<_>>().join(", "), expected);
    let client = consul_settings(&cluster, "nas");
    assert_eq!(client["retry_join"], json!(["192.168.15.101"]));
    assert_eq!(client["acl"]["tokens"].as_object().unwrap().keys().collect::<Vec<_>>(), ["agent"]);
}

#[test]
fn consul_settings_follow_the_version_and_derived_secrets_are_redacted() {
    for (version, token, tls) in
        [("v1.7.3", "master", ""), ("v2.0.3", "initial_management", "/tls/internal_rpc")]
    {
        let cluster = cluster_with("[consul]", &format!("[consul]\nversion = {version:?}"));
        let settings = consul_settings(&cluster, "node1");
        assert_eq!(settings.pointer(tls).unwrap()["verify_server_hostname"], true);
        assert!(settings["acl"]["tokens"][token].as_str().unwrap().contains("consul-management_token"));
        assert!(settings["encrypt"].as_str().unwrap().contains("consul-gossip_key"));
    }
}

#[test]
fn an_application_becomes_a_job_with_literal_arguments() {
    let keys = "cpu = \"1.5\"\nmemory = \"1Gi\"\ncommand = [\"${HOME}\"]\nhosts = [\"nas\", \"node2\"]";
    let cluster = cluster_with("replicas          = 2", keys);
    assert!(cluster.resources.iter().all(|resource| resource.playbook != "app-docker"));
    let job =
        cluster.resolved_kind("cluster/nomad_job:app-web", |_| ()).downcast::<NomadJob>().unwrap().clone();
    let job: Value = serde_json::from_str(job.text.as_ref().unwrap().expose()).unwrap();
    let group = &job["TaskGroups"][0];
    assert_eq!((&group["Count"], &job["Constraints"][0]["RTarget"]), (&json!(2), &json!("node2,nas")));
    assert_eq!(group["Tasks"][0]["Resources"], json!({ "CPU": 1500, "MemoryMB": 1024 }));
    assert_eq!(group["Tasks"][0]["Config"]["args"], json!(["$${HOME}"]));
}

#[test]
fn invalid_layouts_are_rejected() {
    for (from, to, expected) in [
        ("[consul]\nservers = [\"@control\"]", "[consul]\nservers = [\"node1\"]", "south has 0 servers"),
        ("[consul]", "[consul]\nprimary_datacenter = \"east\"", "no datacenter is named"),
        ("[nomad]\nservers = [", "[nomad]\nservers = [\"nas\", ", "odd number of servers"),
        ("[nomad]\nservers = [", "[nomad]\nservers = [\"@typo\", ", "selects no node"),
        ("replicas          = 2", "replicas = 4", "needs the port of one node"),
        ("replicas          = 2", "cpu_limit = \"1\"", "not available for an application on Nomad"),
        ("\"02:30\"", "\"*:*:30\"", "a periodic Nomad job cannot express"),
    ] {
        let error = inventory::parse("cluster.toml", INVENTORY.replace(from, to).as_bytes()).unwrap_err();
        assert!(error.to_string().contains(expected), "{to}: {error}");
    }
}

#[test]
fn a_consul_server_has_data_with_either_log_store() {
    let cluster = cluster_with("", "");
    let member = cluster
        .resources
        .iter()
        .find_map(|one| one.group_member().filter(|member| member.group == "consul@north"));
    let command = member.unwrap().commands.has_data.as_deref().unwrap();
    for (path, has_data) in [("raft/raft.db", true), ("raft/wal", true), ("serf", false)] {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join(path)).unwrap();
        let script = command.replace("/var/lib/consul", ".");
        let status =
            std::process::Command::new("sh").args(["-c", &script]).current_dir(&dir).status().unwrap();
        assert_eq!(status.success(), has_data, "{path}");
    }
}

#[test]
fn hide_secrets_moves_the_registry_login_to_the_clients() {
    let cluster = cluster_with("[nomad]", "[nomad]");
    for name in ["app-web", "migrate-web", "job-cleanup"] {
        let kind = cluster.resolved_kind(&format!("cluster/nomad_job:{name}"), |_| ());
        let text = kind.downcast::<NomadJob>().unwrap().text.as_ref().unwrap().expose();
        assert!(text.contains("\"HideValues\": true") && !text.contains("\"auth\""), "{name}");
    }
    let logins = cluster.file_text("nas/file:/etc/hacluster/nomad-registries.json");
    assert!(logins.contains("\"192.168.15.50:5000\"") && logins.contains("registry"), "{logins}");
}

#[test]
fn each_node_has_its_own_tokens_and_diffs_hide_them() {
    let cluster = cluster_with("", "");
    let read = |id: &str| serde_json::from_str::<Value>(&cluster.file_text(id)).unwrap();
    let (settings, mut tokens) = (read("node1/file:/etc/hacluster/consul.json"), BTreeSet::new());
    for node in settings["nodes"].as_array().unwrap() {
        let name = node["name"].as_str().unwrap();
        for (key, file, pointer) in [
            ("agent_token", "consul", "/acl/tokens/agent"),
            ("postgres_token", "postgres", "/services/0/token"),
        ] {
            let Some(token) = node[key].as_str() else { continue };
            let id = format!("{name}/file:/etc/consul.d/{file}.json");
            assert_eq!(read(&id).pointer(pointer).unwrap(), token);
            for id in [&id, "node1/file:/etc/hacluster/consul.json"] {
                assert!(!redact_text(&cluster.file_text(id)).contains(token), "{id}");
            }
            tokens.insert(token);
        }
    }
    // Four agents and two members.
    assert_eq!(tokens.len(), 6);
}

#[test]
#[ignore = "takes two minutes, so only the full tier runs it"]
fn the_real_programs_keep_secrets_apart() {
    let text = include_bytes!("hashicorp/cluster.toml");
    let cluster = Cluster::from_inventory(inventory::parse("cluster.toml", text).unwrap());
    let dir = tempfile::tempdir().unwrap();
    let place = |path: &str| {
        let path = dir.path().join(path.trim_start_matches('/'));
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        path
    };
    let playbooks = ["consul", "consul-servers", "nomad", "nomad-jobs"];
    for resource in cluster.resources.iter().filter(|one| playbooks.contains(&&*one.playbook)) {
        let kind = cluster.resolve(resource, &cluster.facts("node1"));
        let content = match &kind {
            Kind::File(file) => Some((&*file.path, &file.text)),
            other => other.downcast::<NomadJob>().map(|job| (&*job.name, &job.text)),
        };
        if let Some((path, Some(text))) = content {
            std::fs::write(place(path), text.expose()).unwrap();
        }
    }
    for (name, version, sha256) in [
        ("consul", "1.7.3", "5c607f76479bf0f838ab7af294e2c8c8bc84cb7a0eb8f04ea86903642712a116"),
        ("nomad", "1.6.3", "5abd4e6f56ea301eaef82a34a4ec148cae0e0fc3377b5e12ea7086834061596f"),
    ] {
        let program = super::mock_server::conda_program(name, version, sha256);
        std::os::unix::fs::symlink(program, place(&format!("/usr/local/bin/{name}"))).unwrap();
    }
    let sandbox = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/playbooks/hashicorp/sandbox");
    assert!(std::process::Command::new(sandbox).arg(dir.path()).status().unwrap().success());
}
