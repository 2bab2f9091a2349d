//! Tests of the conditions under which a node may go down.

use std::collections::BTreeMap;

use serde_json::json;

use super::cluster_health::{ClusterHealth, OutageKind};
use super::running_backups;
use crate::cmd::tests::load_workspace;
use crate::facts::group_member::{GroupMember, MemberFact};
use crate::facts::services::etcd::{EtcdFact, EtcdRow};
use crate::facts::services::patroni::PatroniFact;
use crate::facts::{Fact, Facts};
use crate::plan::ObservedState;
use crate::playbook::resource::Kind;
use crate::workspace::Workspace;

const DRAIN: OutageKind = OutageKind::Drain { allows_downtime: false };
const NODES: [&str; 3] = ["node1", "node2", "node3"];

fn example(name: &str) -> Workspace {
    load_workspace(format!("{}/inventories/{name}.toml", env!("CARGO_MANIFEST_DIR")).into())
}

/// Returns an observation of the three nodes and the NAS, whose facts `fill` sets.
fn observe(fill: impl Fn(&str, &mut Facts)) -> ObservedState {
    let host = |name: &str| {
        let mut facts = Facts::default();
        fill(name, &mut facts);
        (name.to_owned(), facts)
    };
    ObservedState::new(NODES.into_iter().chain(["nas"]).map(host).collect(), BTreeMap::new(), 1)
}

fn check(name: &str, kind: OutageKind, observed: ObservedState) -> Result<(), String> {
    let workspace = example("lab");
    let host = workspace.hosts.iter().find(|host| host.name == name).unwrap();
    ClusterHealth::new(&workspace, observed).check_can_stop(host, kind)
}

fn etcd_member(members: &[&str], is_healthy: bool) -> Fact<EtcdFact> {
    let row = |name: &&str| EtcdRow { id: (*name).into(), name: (*name).into(), ..EtcdRow::default() };
    let (members, leader_id) = (members.iter().map(row).collect(), Some("node2".to_owned()));
    Fact::Present(EtcdFact { has_data: true, is_healthy, leader_id, members, ..EtcdFact::default() })
}

#[test]
fn a_server_that_the_k3s_quorum_needs_cannot_be_removed() {
    let remove = |down: &str| {
        let observed = observe(|host, facts| {
            facts.services.k3s = NODES.contains(&host).then(|| etcd_member(&NODES, host != down));
        });
        check("node1", OutageKind::Removal, observed)
    };
    assert_eq!(remove(""), Ok(()));
    insta::assert_snapshot!(remove("node3").unwrap_err(), @"K3s etcd would lose quorum: 2 of 3 members healthy, 2 required");
}

#[test]
fn both_votes_of_the_nas_count_against_the_quorum() {
    let members = ["node1", "node2", "node3", "nas-a", "nas-b"];
    let without_node3 = || {
        observe(|host, facts| {
            for name in members.iter().filter(|name| name.starts_with(host)) {
                facts.services.etcd.insert((*name).to_owned(), etcd_member(&members, host != "node3"));
            }
        })
    };
    assert_eq!(check("node1", DRAIN, without_node3()), Ok(()));
    assert_eq!(check("node3", DRAIN, without_node3()), Ok(()), "an unhealthy node can be drained");
    assert!(check("nas", DRAIN, without_node3()).is_err());
    assert!(check("nas", OutageKind::Removal, without_node3()).is_err());
    assert_eq!(check("nas", OutageKind::Drain { allows_downtime: true }, without_node3()), Ok(()));
}

#[test]
fn a_primary_without_a_registered_replica_cannot_go_down() {
    let alone = || {
        observe(|host, facts| {
            let cluster = json!({ "members": [{ "name": "node1", "role": "leader", "state": "running" }] });
            let member = json!({ "state": "running", "role": "primary", "timeline": 1 });
            let fact = PatroniFact {
                has_data: true,
                member: Some(member),
                cluster: Some(cluster),
                ..PatroniFact::default()
            };
            facts.services.patroni = (host == "node1").then_some(Fact::Present(fact));
        })
    };
    insta::assert_snapshot!(check("node1", DRAIN, alone()).unwrap_err(), @"no replica can take over from the PostgreSQL primary on node1");
    assert!(check("node1", OutageKind::Removal, alone()).is_err());
}

#[test]
fn a_group_with_healthy_voters_is_checked_although_its_data_is_not_found() {
    let hosts = NODES.map(str::to_owned).to_vec();
    let member = GroupMember { group: "store", hosts, ..GroupMember::default() }.into();
    let observed = observe(|host, facts| {
        let healthy = u8::from(host == "node3");
        let output = format!("has_data 1 \nmembers 0 node1 node2 node3 \nhealthy {healthy} \n");
        facts
            .services
            .declared
            .extend(NODES.contains(&host).then(|| ("store", MemberFact::parse(&member, &output))));
    });
    insta::assert_snapshot!(check("node1", DRAIN, observed).unwrap_err(), @"store would lose quorum: 2 of 3 members healthy, 2 required");
}

#[test]
fn a_running_or_unknown_backup_delays_an_outage() {
    let check = |listing: Option<&str>| {
        running_backups::check_none(&observe(|host, facts| {
            let listing = if host == "nas" { listing } else { Some("") };
            facts
                .query_outputs
                .extend(listing.map(|text| (running_backups::query(), Fact::Present(text.to_owned()))));
        }))
    };
    assert_eq!(check(Some("")), Ok(()));
    assert_eq!(check(Some("dump-databases.service loaded activating auto-restart Dumps\n")), Ok(()));
    let running = check(Some("hacluster-data-test@web.service loaded activating start start Test of web\n"));
    insta::assert_snapshot!(running.unwrap_err(), @"the backup job hacluster-data-test@web.service is running on nas");
    assert!(check(None).is_err());
}

#[test]
fn every_backup_unit_of_the_examples_is_awaited() {
    let mut count = 0;
    for workspace in ["cold-storage", "app-platform", "three-sites"].map(example) {
        for resource in &workspace.resources {
            let Kind::File(file) = &resource.kind else { continue };
            let Some(unit) = file.path.strip_prefix("/etc/systemd/system/") else { continue };
            let is_backup = ["backup", "dump", "snapshot", "-test"].iter().any(|word| unit.contains(word));
            if is_backup && unit.ends_with(".service") {
                let matches = |pattern: &&str| crate::base::wildcard::matches(pattern, unit);
                assert!(running_backups::UNITS.iter().any(matches), "{unit}");
                count += 1;
            }
        }
    }
    assert!(count > 0);
}

#[test]
fn one_of_two_servers_can_be_drained() {
    let workspace = example("two-servers");
    let health = ClusterHealth::new(&workspace, ObservedState::default());
    assert_eq!(health.downtime_reasons(&workspace.hosts[1], DRAIN), [""; 0]);
}
