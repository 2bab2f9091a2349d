//! Tests of the steps that declared PostgreSQL users, databases, grants and HBA rules expand to,
//! and of their order.

use hacluster::component::patroni::dynamic_config::PatroniConfig;
use hacluster::component::postgres::grant::PostgresGrant;
use hacluster::component::postgres::user::PostgresUser;
use hacluster::facts::Needs;
use hacluster::plan::graph::{Graph, GraphNode};

use super::{Cluster, lab_with};

const TABLES: &str = r#"
[[postgres.grant]]
user = "reader"
database = "shop"
schema = "public"
on = "tables"
privileges = ["ALL"]

[[postgres.user]]
name = "Shop.App"
member_of = ["readers"]
createdb = true

[[postgres.user]]
name = "readers"
login = false

[[postgres.user]]
name = "reader"
connection_limit = 5
password = "secret://elsewhere"

[[postgres.database]]
name = "shop"
owner = "Shop.App"
extensions = ["pg_trgm"]

[[postgres.hba]]
database = "shop"
user = "reader"
address = "10.0.0.0/8"

[[postgres.hba]]
type = "local"
database = "all"
user = "+readers"
method = "peer"

[timescaledb]
"#;

fn cluster_with_objects() -> Cluster {
    lab_with("[timescaledb]\n", TABLES)
}

fn is_postgres_object(id: &str) -> bool {
    id.starts_with("cluster/postgres_")
}

#[test]
fn objects_run_on_the_primary_after_their_dependencies() {
    let cluster = cluster_with_objects();
    let graph = Graph::build(&cluster.resources, &cluster.playbooks).unwrap();
    let mut summary = String::new();
    for node in &graph.order {
        let GraphNode::Resource(index) = graph.dag[*node] else { continue };
        let resource = &cluster.resources[index];
        if !is_postgres_object(&resource.id) {
            continue;
        }
        assert_eq!(resource.hosts.len(), 4, "{}", resource.id);
        let before = graph.predecessors(*node).filter(|(_, edge)| !edge.is_soft);
        let mut before: Vec<String> = before.map(|(from, _)| graph.label(from, &cluster.resources)).collect();
        before.sort();
        summary.push_str(&format!(
            "{} ({:?}) after {}\n",
            resource.id,
            resource.once.unwrap(),
            before.join(", ")
        ));
    }
    insta::assert_snapshot!(summary, @r"
    cluster/postgres_user:reader (Leader) after cluster/gate:patroni, cluster/patroni_config:dynamic-config
    cluster/postgres_user:readers (Leader) after cluster/gate:patroni, cluster/patroni_config:dynamic-config
    cluster/postgres_user:Shop.App (Leader) after cluster/gate:patroni, cluster/patroni_config:dynamic-config, cluster/postgres_user:readers
    cluster/postgres_database:shop (Leader) after cluster/gate:patroni, cluster/patroni_config:dynamic-config, cluster/postgres_user:Shop.App
    cluster/postgres_grant:reader on shop/public tables (Leader) after cluster/gate:patroni, cluster/patroni_config:dynamic-config, cluster/postgres_database:shop, cluster/postgres_user:Shop.App, cluster/postgres_user:reader
    cluster/postgres_extension:shop/pg_trgm (Leader) after cluster/gate:patroni, cluster/patroni_config:dynamic-config, cluster/postgres_database:shop
    cluster/postgres_role_audit:role-audit (Leader) after cluster/gate:patroni, cluster/patroni_config:dynamic-config, cluster/postgres_user:Shop.App, cluster/postgres_user:reader, cluster/postgres_user:readers
    ");
}

#[test]
fn declarations_map_to_resource_fields() {
    let cluster = cluster_with_objects();
    let find = |id: &str| cluster.resources.iter().find(|r| r.id == id).unwrap_or_else(|| panic!("no {id}"));
    let app = find("cluster/postgres_user:Shop.App").kind.downcast::<PostgresUser>().unwrap().clone();
    assert_eq!(
        (&*app.password, &*app.attributes, &*app.connection_limit),
        ("postgres-shop.app", "login createdb", "-1")
    );
    assert_eq!((&*app.member_of, &*app.server.psql), ("readers", "/usr/lib/postgresql/17/bin/psql"));
    let group = find("cluster/postgres_user:readers").kind.downcast::<PostgresUser>().unwrap().clone();
    assert_eq!((&*group.password, &*group.attributes), ("", ""));
    let reader = find("cluster/postgres_user:reader").kind.downcast::<PostgresUser>().unwrap().clone();
    assert_eq!((&*reader.password, &*reader.connection_limit), ("elsewhere", "5"));
    let grant = find("cluster/postgres_grant:reader on shop/public tables")
        .kind
        .downcast::<PostgresGrant>()
        .unwrap()
        .clone();
    assert_eq!(grant.privileges, "DELETE INSERT REFERENCES SELECT TRIGGER TRUNCATE UPDATE");
    assert_eq!(grant.owner, "Shop.App");
    // If nothing is declared, the probe queries only the effective settings.
    let queries_objects = |cluster: &Cluster| {
        let mut needs = Needs::default();
        cluster.resources.iter().for_each(|resource| resource.kind.manage().add_needs(&mut needs));
        // Ignore TimescaleDB, which has its own server and user.
        let mut queries = needs.services.postgres.values().filter(|asked| asked.server.port == "5432");
        queries.any(|asked| !asked.roles.is_empty() || !asked.grants.is_empty())
    };
    assert!(queries_objects(&cluster) && !queries_objects(&Cluster::lab()));
}

/// The first matching rule wins. The cluster's own logins come first so that they cannot be locked
/// out, and the general rules come last so that they cannot override a declared rejection.
#[test]
fn declared_hba_rules_come_between_internal_and_general_rules() {
    let cluster = cluster_with_objects();
    let id = "cluster/patroni_config:dynamic-config";
    let config = cluster.resolved_kind(id, |_| ()).downcast::<PatroniConfig>().unwrap().clone();
    let rules: Vec<&str> = config.config["postgresql"]["pg_hba"]
        .as_array()
        .unwrap()
        .iter()
        .map(|r| r.as_str().unwrap())
        .collect();
    insta::assert_snapshot!(rules.join("\n"), @r"
    local all postgres peer
    local replication replicator scram-sha-256
    hostssl replication replicator 127.0.0.1/32 scram-sha-256
    hostssl replication replicator 192.168.15.0/24 scram-sha-256
    hostssl postgres postgres,rewind_user 192.168.15.0/24 scram-sha-256
    hostssl shop reader 10.0.0.0/8 scram-sha-256
    local all +readers peer
    local all all scram-sha-256
    hostssl all all 192.168.15.0/24 scram-sha-256
    hostssl all all 127.0.0.1/32 scram-sha-256
    ");
}

#[test]
fn the_user_of_a_single_exporter_follows_the_primary() {
    let cluster =
        lab_with("[postgres_exporter]\nenabled = false", "[postgres_exporter]\nhosts = [\"node2\"]");
    let user = cluster.resources.iter().find(|r| r.id == "cluster/postgres_user:postgres_exporter").unwrap();
    assert_eq!(user.hosts.join(" "), "node2 node1 node3 nas");
}

#[test]
fn a_node_that_runs_only_keepalived_manages_no_postgresql_user() {
    let text = super::example_inventory("lab-k3s.toml").source().text.replace("enabled = false", "");
    let text = text
        .replace("[vip]\n", "roles = [\"-postgres\", \"-patroni\"]\n[vip]\ndatabase = \"192.168.15.200\"\n")
        + "[[postgres.user]]\nname = \"reader\"\n";
    let parsed = hacluster::inventory::parse("cluster.toml", text.as_bytes());
    let cluster = Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")));
    assert!(cluster.resources.iter().any(|r| r.id == "node3/unit:keepalived.service"));
    let user = cluster.resources.iter().find(|r| r.id == "cluster/postgres_user:reader").unwrap();
    assert_eq!(user.hosts.join(" "), "node1 node2");
}
