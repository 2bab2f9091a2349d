//! Tests of what the shortest inventory of each layout gets without a key.

use hacluster::component::patroni::dynamic_config::PatroniConfig;
use hacluster::inventory::{Inventory, parse};
use serde_json::json;

use super::Cluster;

const BACKUP: &str = "[backup]\nhost = 'n2'\n";

/// Returns the shortest inventory with these nodes: `m` is a member, `x` one without a vote, and `w` a witness.
fn shortest(nodes: &str, rest: &str) -> Inventory {
    let node = |(at, kind)| {
        let roles = match kind {
            'w' => "'-postgres', '-patroni', '-keepalived'",
            'x' => "'-etcd'",
            _ => "",
        };
        format!("[[node]]\nname = 'n{at}'\naddress = '10.0.0.1{at}'\nroles = [{roles}]\n")
    };
    let (ha, nodes) = (nodes.len() > 1, nodes.chars().enumerate().map(node).collect::<String>());
    let text = format!(
        "[cluster]\nname = 'a'\nha = {ha}\n[network]\nsubnet = '10.0.0.0/24'\n{nodes}[vip]\ndatabase = '10.0.0.200'\n[postgres]\n{rest}"
    );
    parse("cluster.toml", text.as_bytes()).unwrap_or_else(|problems| panic!("{text}{problems}"))
}

#[test]
fn each_layout_gets_the_safest_replication_that_costs_no_availability() {
    let nas = "[truenas]\naddress = '10.0.0.50'\n";
    // The mode, whether it is strict, the standbys that confirm a commit, and fast failover.
    for (nodes, rest, expected) in [
        ("m", "", json!([false, null, null, false])),
        ("mm", "", json!(["quorum", null, null, false])),
        ("mmw", "", json!(["quorum", null, null, true])),
        ("mmm", "", json!(["quorum", true, null, true])),
        ("mmmx", "", json!(["quorum", true, null, true])),
        ("mmmww", "", json!(["quorum", null, null, true])),
        ("mmmmm", "", json!(["quorum", true, 2, true])),
        ("mmm", nas, json!(["quorum", true, 2, true])),
        ("mmm", &format!("{nas}[etcd]\nlast_man_standing = true"), json!(["quorum", null, 2, true])),
        ("mmm", "version = 15", json!([true, true, null, false])),
        ("mmm", &format!("version = 15\n{nas}"), json!([true, true, 2, false])),
        ("mmm", "version = 15\npackages = 'pgdg'", json!(["quorum", true, null, true])),
        ("mmm", "parameters.synchronous_commit = 'local'", json!(["quorum", true, null, false])),
        ("mmm", "synchronous = false", json!([false, null, null, false])),
        ("mmm", "synchronous_mode = 'priority'", json!([true, true, null, false])),
        (
            "mmm",
            "synchronous_mode_strict = false\nfast_failover = false",
            json!(["quorum", null, null, false]),
        ),
    ] {
        let cluster = Cluster::from_inventory(shortest(nodes, rest));
        let kind = cluster.resolved_kind("cluster/patroni_config:dynamic-config", |_| ());
        let config = &kind.downcast::<PatroniConfig>().unwrap().config;
        let [mode, strict, count] =
            ["mode", "mode_strict", "node_count"].map(|key| &config[format!("synchronous_{key}")]);
        let has_fence = has_resource(&cluster, "n0/unit:patroni-fence.service");
        assert_eq!(json!([mode, strict, count, has_fence]), expected, "{nodes}: {rest}");
    }
}

fn has_resource(cluster: &Cluster, id: &str) -> bool {
    cluster.resources.iter().any(|resource| resource.id == id)
}

#[test]
fn protections_need_no_key_and_can_be_turned_off() {
    let app = "[[postgres.user]]\nname = 'web'\nOWN\n[[postgres.database]]\nname = 'web'\nowner = 'web'\n[docker]\n[[app]]\nname = 'web'\nimage = 'a/b:1'\ndatabase = 'web'\n";
    let with_app = |own: &str, rest: &str| app.replace("OWN", own) + rest;
    let rotation = "cluster/postgres_user:web_rotation";
    for (id, on, off) in [
        ("n0/command:software-watchdog", "", "watchdog = 'automatic'"),
        ("n0/unit:hacluster-recorder.service", "", "[recorder]\nenabled = false"),
        ("cluster/postgres_extension:postgres/pg_stat_statements", "", "tuning = 'off'"),
        ("n0/unit:hacluster-firewall.service", "", "[firewall]\nenabled = false"),
        ("n1/file:/etc/pgbackrest/test", BACKUP, &format!("{BACKUP}restore_tests = false")),
        (
            "n2/package:rclone",
            &with_app("", BACKUP),
            &with_app("", &format!("{BACKUP}[data_backup]\nenabled = false")),
        ),
        (rotation, &with_app("", ""), &with_app("gradual_rotation = false", "")),
        (rotation, &with_app("", ""), &with_app("", "secrets.PASSWORD = 'secret://postgres-web'")),
    ] {
        let has = |rest| has_resource(&Cluster::from_inventory(shortest("mmm", rest)), id);
        assert_eq!([has(on), has(off)], [true, false], "{id}: {off}");
    }
}
