//! Tests of the order of steps when the cluster's internal passwords or its CA are rotated.

use std::collections::BTreeSet;

use hacluster::component::etcd::password::EtcdPassword;
use hacluster::component::postgres::password::PostgresPassword;
use hacluster::plan::graph::{Graph, GraphNode};
use hacluster::playbook::expand::{Resource, expand};

use super::Cluster;

fn rotation_resources(cluster: &Cluster) -> Vec<Resource> {
    let mut context = cluster.inventory.context();
    assert_eq!(context["computed"]["rotating"], false);
    context["computed"]["rotating"] = true.into();
    expand(&cluster.playbooks, &context, &cluster.renderer).unwrap()
}

/// Returns the labels of all resources that must succeed before the resource `id`, directly or indirectly.
fn prerequisites(id: &str, resources: &[Resource], graph: &Graph) -> BTreeSet<String> {
    let is_target =
        |node: &GraphNode| matches!(node, GraphNode::Resource(index) if resources[*index].id == id);
    let mut open: Vec<_> = graph.order.iter().copied().filter(|node| is_target(&graph.dag[*node])).collect();
    assert_eq!(open.len(), 1, "{id}");
    let mut found = BTreeSet::new();
    while let Some(node) = open.pop() {
        for (from, _) in graph.predecessors(node).filter(|(_, edge)| !edge.is_soft) {
            if found.insert(graph.label(from, resources)) {
                open.push(from);
            }
        }
    }
    found
}

#[test]
fn patroni_gets_its_new_password_before_etcd_does() {
    let cluster = Cluster::lab();
    let resources = rotation_resources(&cluster);
    let graph = Graph::build(&resources, &cluster.playbooks).unwrap();
    let first = prerequisites("cluster/etcd_password:patroni", &resources, &graph);
    for host in ["node1", "node2", "node3", "nas"] {
        for step in ["file:/etc/patroni/config.yml", "unit:patroni.service"] {
            assert!(first.contains(&format!("{host}/{step}")), "{host}/{step}: {first:?}");
        }
    }
    assert!(first.contains("cluster/etcd_password:root"));
    let root = prerequisites("cluster/etcd_password:root", &resources, &graph);
    assert!(root.contains("cluster/etcd_auth:accounts"));
    assert!(!root.iter().any(|label| label.contains("patroni.service")), "{root:?}");
    let settles = |r: &Resource| {
        let password = r.kind.downcast::<EtcdPassword>()?;
        Some((password.user.clone(), password.delay.clone()))
    };
    let settles: Vec<(String, String)> = resources.iter().filter_map(settles).collect();
    assert_eq!(settles, [("root".into(), String::new()), ("patroni".into(), "10".into())]);
}

/// The password steps must exist only during a rotation. Otherwise every plan would read the
/// password markers and query PostgreSQL.
#[test]
fn password_steps_exist_only_during_a_rotation() {
    let cluster = Cluster::lab();
    let kinds = |r: &&Resource| r.kind.is::<EtcdPassword>() || r.kind.is::<PostgresPassword>();
    assert_eq!(cluster.resources.iter().filter(kinds).count(), 0);
    assert_eq!(rotation_resources(&cluster).iter().filter(kinds).count(), 5);
}

/// etcd reads its trusted CAs only at startup, and Patroni's REST API rereads them only if a TLS
/// setting changes.
#[test]
fn services_pick_up_a_new_ca() {
    let cluster = Cluster::lab();
    let graph = Graph::build(&cluster.resources, &cluster.playbooks).unwrap();
    for (service, ca_file) in [
        ("nas/unit:etcd-patroni@nas-b.service", "nas/file:/etc/hacluster/pki/etcd-ca.crt"),
        ("nas/unit:patroni.service", "nas/file:/etc/patroni/tls/ca.crt"),
    ] {
        let first = prerequisites(service, &cluster.resources, &graph);
        assert!(first.contains(ca_file), "{service}: {first:?}");
    }
    let text = cluster.file_text("nas/file:/etc/patroni/config.yml");
    let line = text.lines().find_map(|line| line.strip_prefix("  keyfile_password: "));
    assert_eq!(line.map(str::len), Some(66), "{text}");
}
