//! Tests of `node remove`: the pending changes that it lists, and its quorum check.

use std::sync::Arc;

use super::*;
use crate::cmd::tests::{Folder, but, converged, silent};
use crate::component::etcd::facts::{EtcdFact, EtcdRow};
use crate::component::services::ServiceFacts;
use crate::exec::Gathered;
use crate::facts::{Fact, Facts};
use crate::plan::Observed;
use crate::transport::Connection;
use crate::transport::fake::Fake;

#[test]
fn what_else_is_applied_is_named() {
    let ids: Vec<String> = (1..=10).map(|number| format!("node1/file:/etc/{number}")).collect();
    assert_eq!(also(&[]), "");
    let said = also(&ids);
    assert!(
        said.starts_with(
            "The apply that follows also does what is pending without it:\n  node1/file:/etc/1\n"
        )
    );
    assert!(said.ends_with("  node1/file:/etc/8\n  and 2 more\n"), "{said}");
}

#[tokio::test]
async fn changes_of_other_hosts_come_along_and_its_own_do_not() {
    let folder = Folder::new().with_secrets();
    let mut world = folder.world();
    let lacks = [("packages", "")];
    let host = |name: &str| {
        let fake = but(&converged(&world, name), &lacks);
        (name.to_owned(), Arc::new(Connection::Fake(fake)))
    };
    let reached = Gathered { ok: ["n1", "n2"].map(host).into(), failed: BTreeMap::new() };
    let leaving = Leaving {
        name: "n1",
        members: Vec::new(),
        units: Vec::new(),
        reached,
        needs: BTreeMap::new(),
        observed: Observed::new(BTreeMap::new(), BTreeMap::new(), 1),
    };
    assert_eq!(
        pending(&silent(), &mut world, &leaving).await.unwrap(),
        ["n2/package:curl", "n2/command:guarded"]
    );
}

/// If only two of three servers are healthy, removing one of them would cost K3s its quorum.
#[test]
fn a_server_that_k3s_needs_stays() {
    let row =
        |name: &str| EtcdRow { id: name.into(), name: name.into(), peer_urls: Vec::new(), learner: false };
    let server = |healthy| EtcdFact {
        data: true,
        healthy,
        leader_id: Some("n1".to_owned()),
        members: ["n1", "n2", "n3"].map(row).into(),
        ..EtcdFact::default()
    };
    let host = |(name, healthy): (&str, bool)| {
        let services = ServiceFacts { k3s: Some(Fact::Present(server(healthy))), ..ServiceFacts::default() };
        (name.to_owned(), Facts { services, ..Facts::default() })
    };
    let leaving = |third| Leaving {
        name: "n1",
        members: Vec::new(),
        units: Vec::new(),
        reached: Gathered {
            ok: [("n1".to_owned(), Arc::new(Connection::Fake(Fake::new("n1"))))].into(),
            failed: BTreeMap::new(),
        },
        needs: BTreeMap::new(),
        observed: Observed::new(
            [("n1", true), ("n2", true), ("n3", third)].map(host).into(),
            BTreeMap::new(),
            1,
        ),
    };
    leaving(true).allowed().unwrap();
    let refused = leaving(false).allowed().unwrap_err();
    assert_eq!(
        refused.message,
        "n1 cannot be stopped now: K3s's etcd would lose its majority: 2 of 3 members are healthy, 2 must stay up"
    );
}
