//! Tests of the PostgreSQL settings that follow from a node's hardware and from declared extensions.

use std::collections::BTreeMap;

use hacluster::component::postgres::runtime_config::PostgresRuntimeConfig;
use hacluster::component::postgres::systems::SystemCompatibility;
use hacluster::facts::{Facts, Hardware, Volume};
use hacluster::inventory;
use hacluster::inventory::product::postgres_settings::find;
use serde_json::Value;

use super::{Cluster, DEBIAN_13, set_os};

const TUNED: &str = "tuning = \"oltp\"\n";
const ONE_NODE: &str = "[cluster]\nname = \"one\"\nha = false\n[network]\nsubnet = \"192.168.15.0/24\"\n\
                        [[node]]\nname = \"node1\"\naddress = \"192.168.15.101\"\n[postgres]\n";
const TIMESCALEDB_CONF: &str = "node1/file:/etc/timescaledb/postgresql.conf";

/// Returns a cluster of one node, with `rest` after the header of `[postgres]`.
fn cluster(rest: &str) -> Cluster {
    let parsed = inventory::parse("cluster.toml", format!("{ONE_NODE}{rest}").as_bytes());
    Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")))
}

fn hardware(memory_mib: u64, cpus: u64) -> impl Fn(&mut Facts) {
    let disk = |mount: &str, size_mib, rotational| Volume { mount: mount.to_owned(), size_mib, rotational };
    let volumes = vec![disk("/", 30_000, false), disk("/srv", 4_000_000, true)];
    move |facts| facts.identity.hardware = Hardware { memory_mib, cpus, volumes: volumes.clone() }
}

/// Returns the parameters of the whole cluster, and those of the member.
fn parameters(cluster: &Cluster, facts: impl Fn(&mut Facts)) -> (Value, Value) {
    let kind = cluster.resolved_kind("node1/postgres_runtime_config:runtime-config", facts);
    let kind = kind.downcast::<PostgresRuntimeConfig>().unwrap().clone();
    (kind.config["cluster"]["postgresql"]["parameters"].clone(), kind.config["member"].clone())
}

#[test]
fn an_untuned_cluster_does_not_depend_on_its_hardware() {
    let untuned = parameters(&cluster("tuning = \"off\""), hardware(4096, 2));
    assert_eq!(untuned, parameters(&cluster("tuning = \"off\""), hardware(65536, 16)));
    assert_eq!(untuned.0["shared_preload_libraries"], "");
    assert!(untuned.1["shared_buffers"].is_null());
}

#[test]
fn every_value_is_valid_and_shared_values_ignore_the_hardware() {
    for (major, profile) in [(14, "oltp"), (15, "analytics"), (18, "oltp")] {
        let cluster = cluster(&format!(
            "version = {major}\ntuning = \"{profile}\"\nparameters = {{ logging_collector = true }}"
        ));
        let sized = [(512, 1), (4096, 2), (1 << 22, 256)]
            .map(|(mib, cpus)| parameters(&cluster, hardware(mib, cpus)));
        for (shared, member) in &sized {
            assert_eq!(*shared, sized[0].0);
            assert_eq!(shared["log_truncate_on_rotation"], "on");
            let all = [shared, member].into_iter().flat_map(|table| table.as_object().unwrap());
            for (name, value) in all.filter(|(name, value)| !name.contains('.') && value.is_string()) {
                assert_eq!(
                    find(name, major).unwrap().validation_error(value.as_str().unwrap()),
                    None,
                    "{name}"
                );
            }
        }
    }
}

#[test]
fn a_kernel_update_that_shifts_the_memory_changes_nothing() {
    let cluster = cluster(TUNED);
    assert_eq!(parameters(&cluster, hardware(7940, 2)), parameters(&cluster, hardware(7902, 2)));
}

#[test]
fn the_disk_of_the_data_directory_sets_wal_size_and_costs() {
    for (data, expected) in [("/data/pg", ["2048MB", "1.1", "0.05"]), ("/srv/pg", ["4096MB", "4", "0.1"])] {
        let (_, member) = parameters(&cluster(&format!("{TUNED}data = \"{data}\"")), hardware(8192, 2));
        assert_eq!(
            ["max_wal_size", "random_page_cost", "parallel_tuple_cost"].map(|name| &member[name]),
            expected
        );
    }
}

#[test]
fn services_on_one_node_share_its_memory() {
    let buffers = |cluster: &Cluster| parameters(cluster, hardware(16384, 4)).1["shared_buffers"].clone();
    assert_eq!(buffers(&cluster(TUNED)), "3840MB");
    // The system, etcd, K3s and Redis reserve 5664 MiB. The rest is divided 2:1:2.
    let crowded = cluster(&format!("{TUNED}[timescaledb]\n[k3s]\n[redis]\nmaxmemory = \"2gb\""));
    assert_eq!(buffers(&crowded), "1024MB");
    let text = |id| crowded.file_text_with_facts(id, hardware(16384, 4));
    assert!(text(TIMESCALEDB_CONF).contains("shared_buffers = '512MB'"));
    assert!(text("node1/file:/etc/rancher/k3s/config.yaml").contains("system-reserved=memory=12288Mi"));
}

#[test]
fn the_users_values_override_tuning() {
    let own = "parameters = { shared_buffers = \"12.5%\", work_mem = \"9MB\", jit = true, temp_buffers = \"1%\" }\n\
               [node.postgres_parameters]\ntemp_buffers = \"9MB\"\nrandom_page_cost = 2.5";
    let (shared, member) = parameters(&cluster(&format!("{TUNED}{own}")), hardware(8192, 2));
    assert_eq!([&shared["work_mem"], &shared["jit"]], ["9MB", "on"]);
    assert!(shared["shared_buffers"].is_null() && member["work_mem"].is_null());
    assert_eq!(
        ["shared_buffers", "temp_buffers", "random_page_cost"].map(|name| &member[name]),
        ["1024MB", "9MB", "2.5"]
    );
}

#[test]
fn a_node_with_too_little_memory_is_reported() {
    let assess = |rest: &str| {
        let (cluster, mut facts) = (cluster(&format!("{TUNED}{rest}")), Facts::default());
        set_os(&mut facts.identity, DEBIAN_13);
        hardware(2048, 2)(&mut facts);
        let (hosts, facts) = (cluster.inventory.hosts(), BTreeMap::from([("node1".to_owned(), facts)]));
        let systems = SystemCompatibility { inventory: &cluster.inventory, hosts: &hosts, facts: &facts };
        (systems.errors().first().map(|problem| problem.code), systems.warnings().len())
    };
    assert_eq!(assess(""), (None, 0));
    assert_eq!(assess("[redis]\nmaxmemory = \"1gb\""), (None, 1));
    assert_eq!(assess("memory = \"3gb\"").0, Some("HAC-E183"));
    assert_eq!(assess("parameters = { shared_buffers = \"90%\" }").0, Some("HAC-E183"));
}

#[test]
fn preload_lists_are_merged() {
    let complete = "pg_cron, $libdir/timescaledb";
    for (own, merged) in
        [("", "timescaledb,pg_cron"), ("citus", "citus,timescaledb,pg_cron"), (complete, complete)]
    {
        let cluster = cluster(&format!(
            "tuning = \"off\"\nparameters = {{ shared_preload_libraries = \"{own}\" }}\n\
             database = [{{ name = \"shop\", extensions = [\"pg_cron\", \"timescaledb\"] }}]"
        ));
        let (shared, _) = parameters(&cluster, |_| ());
        assert_eq!([&shared["shared_preload_libraries"], &shared["cron.database_name"]], [merged, "shop"]);
    }
    let separate = cluster(
        "tuning = \"off\"\n[timescaledb]\nparameters = { shared_preload_libraries = \"auto_explain\" }",
    );
    assert!(separate.file_text(TIMESCALEDB_CONF).contains("libraries = 'auto_explain,timescaledb'"));
}

#[test]
fn extensions_bring_their_packages_unless_the_user_names_others() {
    let cluster = cluster(
        "extension_packages = { timescaledb = [\"timescaledb-2-postgresql-VERSION\"], postgis = [] }\n\
         database = [{ name = \"shop\", extensions = [\"vector\", \"timescaledb\", \"postgis\", \"pg_trgm\"] }]",
    );
    let own = cluster
        .resources
        .iter()
        .filter(|resource| resource.step.ends_with("-packages") && resource.playbook == "postgres");
    let ids: Vec<&str> = own.map(|resource| &*resource.id).collect();
    assert_eq!(ids, ["node1/package:postgresql-17-pgvector", "node1/package:timescaledb-2-postgresql-17"]);
}
