//! Tests of the cluster-wide settings that Patroni stores in etcd.

use hacluster::component::patroni::dynamic_config::PatroniConfig;
use hacluster::component::postgres::runtime_config::PostgresRuntimeConfig;
use hacluster::facts::Facts;
use hacluster::playbook::expand::Resource;
use hacluster::playbook::render::Renderer;

use crate::playbooks::{Cluster, NOW, lab_with};

#[test]
fn cluster_wide_settings_are_the_same_in_etcd_and_in_the_bootstrap_section() {
    let cluster = lab_with(
        "preset  = \"fast\"",
        "parameters = { work_mem = \"8MB\", jit = false }\nmax_connections = 150",
    );
    let id = "cluster/patroni_config:dynamic-config";
    let config = cluster.resolved_kind(id, |_| ()).downcast::<PatroniConfig>().unwrap().clone();
    let postgresql = &config.config["postgresql"];
    assert_eq!(postgresql["parameters"]["work_mem"], "8MB");
    assert_eq!(postgresql["parameters"]["jit"], "off");
    assert_eq!(postgresql["parameters"]["max_connections"], 150);
    assert_eq!(config.config["ttl"], 30);
    let id = "node1/postgres_runtime_config:runtime-config";
    let live = cluster.resolved_kind(id, |_| ()).downcast::<PostgresRuntimeConfig>().unwrap().clone();
    assert_eq!(live.config["cluster"], config.config);
    let yaml = cluster.file_text("node1/file:/etc/patroni/config.yml");
    let local = yaml.split_once("\n  parameters:\n").unwrap().1.split_once("\n\n").unwrap().0;
    let member = live.config["member"].as_object().unwrap();
    for line in local.lines() {
        let (name, value) = line.trim().split_once(": ").unwrap();
        assert_eq!(member[name], value.trim_matches('"'), "{name}");
    }
    let embedded = yaml.split_once("  dcs:\n").unwrap().1.split_once("  initdb:").unwrap().0;
    assert_eq!(serde_json::from_str::<serde_json::Value>(embedded).unwrap(), config.config);
}

#[test]
fn a_template_that_renders_invalid_json_is_reported_with_its_line() {
    let overrides = tempfile::tempdir().unwrap();
    std::fs::create_dir(overrides.path().join("patroni")).unwrap();
    std::fs::write(overrides.path().join("patroni/dcs.json.j2"), "{\n  \"ttl\": 30,\n}\n").unwrap();
    let cluster = Cluster::lab();
    let renderer = Renderer::new(Some(overrides.path()), None);
    let of_cluster = |r: &&Resource| r.kind.is::<PatroniConfig>();
    let resource = cluster.resources.iter().find(of_cluster).unwrap();
    let error = resource.resolve(&renderer, None, &Facts::default(), NOW).unwrap_err().to_string();
    assert!(error.starts_with("patroni/dcs.json.j2, rendered:3:1: error[HAC-E080]: invalid JSON"), "{error}");
}

/// Restarting a crashed primary in place would drop its synchronous standby, so that standby takes
/// over immediately. Without a synchronous standby, a failover can lose rows.
#[test]
fn a_crashed_primary_fails_over_immediately_only_in_synchronous_mode() {
    let timeout = |cluster: Cluster| {
        let id = "cluster/patroni_config:dynamic-config";
        let config = cluster.resolved_kind(id, |_| ()).downcast::<PatroniConfig>().unwrap().clone();
        config.config["primary_start_timeout"].clone()
    };
    let text = include_str!("../../../inventories/lab.toml");
    let text = text.replace("[truenas]", "[truenas]\nfailover_priority = 0");
    let text = text.replace("synchronous = false", "");
    assert_eq!(
        timeout(Cluster::from_inventory(hacluster::inventory::parse("lab.toml", text.as_bytes()).unwrap())),
        0
    );
    assert_eq!(timeout(Cluster::lab()), 30);
}

#[test]
fn synchronous_options_reach_patroni_only_when_they_are_set() {
    let rendered = |options: &str| {
        let text = include_str!("../../../inventories/lab.toml")
            .replace("[truenas]", "[truenas]\nfailover_priority = 0\nnosync = true")
            .replace("synchronous = false", options);
        let cluster =
            Cluster::from_inventory(hacluster::inventory::parse("lab.toml", text.as_bytes()).unwrap());
        let has_tag = |host| {
            cluster.file_text(&format!("{host}/file:/etc/patroni/config.yml")).contains("nosync: true")
        };
        assert_eq!(["node1", "nas"].map(has_tag), [false, true]);
        let id = "cluster/patroni_config:dynamic-config";
        let patroni = cluster.resolved_kind(id, |_| ()).downcast::<PatroniConfig>().unwrap().clone();
        ["synchronous_mode", "synchronous_mode_strict", "synchronous_node_count"]
            .map(|key| patroni.config[key].to_string())
    };
    assert_eq!(rendered("synchronous_mode = \"priority\""), ["true", "null", "null"]);
    let all = "synchronous_mode = \"quorum\"\nsynchronous_mode_strict = true\nsynchronous_node_count = 2";
    assert_eq!(rendered(all), ["\"quorum\"", "true", "2"]);
}
