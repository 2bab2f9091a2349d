//! Tests of `node remove`: the pending changes that it lists, and its quorum check.

use std::sync::Arc;

use serde_json::json;

use super::*;
use crate::cmd::tests::{TestProject, converged_sections, fake_host_with, quiet_ui};
use crate::component::etcd::facts::{EtcdFact, EtcdRow};
use crate::component::patroni::facts::PatroniFact;
use crate::exec::HostResults;
use crate::facts::{Fact, Facts, Needs};
use crate::plan::ObservedState;
use crate::registry::services::ServiceFacts;
use crate::transport::Connection;
use crate::transport::fake::FakeConnection;

#[test]
fn other_pending_changes_are_listed() {
    let ids: Vec<String> = (1..=10).map(|number| format!("node1/file:/etc/{number}")).collect();
    assert_eq!(describe_pending_changes(&[]), "");
    let text = describe_pending_changes(&ids);
    assert!(text.starts_with(
        "The following apply also makes these unrelated pending changes:\n  node1/file:/etc/1\n"
    ));
    assert!(text.ends_with("  node1/file:/etc/8\n  and 2 more\n"), "{text}");
}

#[tokio::test]
async fn pending_changes_exclude_the_removed_node() {
    let project = TestProject::new().with_secrets();
    let mut workspace = project.workspace();
    let no_packages = [("packages", "")];
    let host = |name: &str| {
        let fake = fake_host_with(&converged_sections(&workspace, name), &no_packages);
        (name.to_owned(), Arc::new(Connection::Fake(fake)))
    };
    let reached = HostResults { ok: ["n1", "n2"].map(host).into(), failed: BTreeMap::new() };
    let leaving = LeavingNode {
        name: "n1",
        members: Vec::new(),
        units: Vec::new(),
        reached,
        needs: BTreeMap::new(),
        observed: ObservedState::new(BTreeMap::new(), BTreeMap::new(), 1),
    };
    assert_eq!(
        unrelated_pending_changes(&quiet_ui(), &mut workspace, &leaving).await.unwrap(),
        ["n2/package:curl", "n2/command:guarded"]
    );
}

/// If only two of three servers are healthy, K3s would lose its quorum when a healthy server is removed.
#[test]
fn server_needed_for_k3s_quorum_cannot_be_removed() {
    let row =
        |name: &str| EtcdRow { id: name.into(), name: name.into(), peer_urls: Vec::new(), is_learner: false };
    let server = |healthy| EtcdFact {
        has_data: true,
        is_healthy: healthy,
        leader_id: Some("n1".to_owned()),
        members: ["n1", "n2", "n3"].map(row).into(),
        ..EtcdFact::default()
    };
    let host = |(name, healthy): (&str, bool)| {
        let services = ServiceFacts { k3s: Some(Fact::Present(server(healthy))), ..ServiceFacts::default() };
        (name.to_owned(), Facts { services, ..Facts::default() })
    };
    let leaving = |third| LeavingNode {
        name: "n1",
        members: Vec::new(),
        units: Vec::new(),
        reached: HostResults {
            ok: [("n1".to_owned(), Arc::new(Connection::Fake(FakeConnection::new("n1"))))].into(),
            failed: BTreeMap::new(),
        },
        needs: BTreeMap::new(),
        observed: ObservedState::new(
            [("n1", true), ("n2", true), ("n3", third)].map(host).into(),
            BTreeMap::new(),
            1,
        ),
    };
    leaving(true).check_can_stop().unwrap();
    let refused = leaving(false).check_can_stop().unwrap_err();
    assert_eq!(
        refused.message,
        "n1 cannot be stopped now: K3s etcd would lose quorum: 2 of 3 members healthy, 2 required"
    );
}

#[tokio::test]
async fn a_leaving_primary_probes_again_if_its_replica_has_not_published_its_lag() {
    for (name, lag, probes_again) in
        [("n1", json!("unknown"), true), ("n1", json!(0), false), ("n2", json!("unknown"), false)]
    {
        let cluster = json!({"members": [
            {"name": "n1", "role": "leader", "state": "running", "timeline": 2},
            {"name": "n2", "role": "replica", "state": "streaming", "timeline": 2, "lag": lag},
        ]});
        let member = json!({"state": "running", "timeline": 2, "replication_state": "streaming"});
        let patroni = PatroniFact {
            has_data: true,
            member: Some(member),
            cluster: Some(cluster),
            ..PatroniFact::default()
        };
        let mut facts = Facts::default();
        facts.services.patroni = Some(Fact::Present(patroni));
        let replica = FakeConnection::new("n2");
        let mut leaving = LeavingNode {
            name,
            members: Vec::new(),
            units: Vec::new(),
            reached: HostResults {
                ok: [("n2".to_owned(), Arc::new(Connection::Fake(replica.clone())))].into(),
                failed: BTreeMap::new(),
            },
            needs: [("n2".to_owned(), Needs::default())].into(),
            observed: ObservedState::new([("n2".to_owned(), facts)].into(), BTreeMap::new(), 1),
        };
        leaving.wait_for_successor(&quiet_ui()).await;
        assert_eq!(!replica.calls().is_empty(), probes_again, "{name} leaves, and the lag is {lag}");
    }
}
