//! Tests of the changes that a plan allows or refuses while a host is unreachable.

use super::TestModel;
use super::simulation::set_group_formed;
use crate::plan::{Assessment, ObservedState, disruption};
use crate::playbook;
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Change, ServiceAction};

const INVENTORY: &str = r#"
cluster = { name = "shop" }
network = { subnet = "10.0.0.0/24" }
node = [{ name = "n1", address = "10.0.0.1" }, { name = "n2", address = "10.0.0.2" }, { name = "n3", address = "10.0.0.3" }]
vip = { database = "10.0.0.200" }
postgres = { user = [{ name = "app" }] }
pgbouncer = {}
docker = {}
app = [{ name = "web", image = "web:1" }]
"#;

/// Returns the refusals of a restart or change of the resource `id` on `n1`, while `n3` is unreachable.
fn refusals(cluster: &TestModel, id: &str) -> String {
    let mut observed = ObservedState::default();
    observed.unreachable.insert("n3".to_owned(), String::new().into());
    set_group_formed(&mut observed.view, cluster, GroupId::ETCD, "n2");
    observed.view.services.etcd.healthy.retain(|name| name != "n3");
    let index = cluster.find(&format!("n1/{id}"));
    let (id, kind) = (cluster.resources[index].id.clone(), cluster.resources[index].kind.clone());
    let change = Change::Update(vec![ServiceAction::Restart.after_change("a file")]);
    disruption::refusals(&cluster.resources, &[&Assessment::new(index, id, "n1", kind, change)], &observed)
        .join("\n")
}

#[test]
fn only_a_change_that_can_cost_a_quorum_is_refused() {
    let cluster = TestModel::new(INVENTORY, &playbook::built_in().unwrap(), None);
    for id in ["command:release web", "unit:pgbouncer.service", "unit:docker.service"] {
        assert_eq!(refusals(&cluster, id), "", "{id}");
    }
    insta::assert_snapshot!(refusals(&cluster, "unit:etcd-patroni@n1.service"), @"without n3, etcd members restart only while all others are healthy (`--exclude etcd/service` applies the rest)");
    assert!(refusals(&cluster, "package:pgbouncer").contains("etcd would lose quorum"));
}

#[test]
fn the_last_instance_of_a_service_is_not_restarted() {
    let inventory = INVENTORY.replace("docker = {}", r#"docker = { hosts = ["n1", "n3"] }"#);
    let cluster = TestModel::new(&inventory, &playbook::built_in().unwrap(), None);
    insta::assert_snapshot!(refusals(&cluster, "unit:docker.service"), @"without n3, a restart of docker.service on n1 would interrupt its clients (`--exclude docker/service` applies the rest)");
    assert_eq!(refusals(&cluster, "command:release web"), "");
}

#[test]
fn a_rotation_does_not_begin_without_a_node() {
    let cluster = super::failure::rotating_model();
    let mut observed = ObservedState::default();
    observed.unreachable.insert("nas".to_owned(), String::new().into());
    let refusals = |ids: &[&str]| {
        let change = |id: &&str| {
            let index = cluster.find(id);
            let (id, kind) = (cluster.resources[index].id.clone(), cluster.resources[index].kind.clone());
            Assessment::new(index, id, "node1", kind, Change::Update(Vec::new()))
        };
        let changes: Vec<Assessment> = ids.iter().map(change).collect();
        let changes = Vec::from_iter(&changes);
        disruption::unfinished_changes(&cluster.graph, &cluster.resources, &changes, &observed).join("\n")
    };
    let (service, password) = ("node1/unit:patroni.service", "cluster/etcd_password:patroni");
    assert!(
        refusals(&[service, password])
            .starts_with("patroni/etcd-password needs the changes of patroni on nas")
    );
    assert_eq!(refusals(&[service]) + &refusals(&[password]), "");
}
