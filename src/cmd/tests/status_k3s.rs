//! Tests of `status` for K3s servers.

use super::load;
use crate::cmd::status::status;
use crate::component::etcd::facts::{EtcdFact, EtcdRow};
use crate::component::services::ServiceFacts;
use crate::facts::{Fact, Facts, Interface};
use crate::plan::Observed;
use crate::report::ui::Paint;

/// Returns the status text for the lab's three servers, after `change` has modified each.
fn told(change: impl Fn(&str, &mut EtcdFact)) -> String {
    let world = load(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab-k3s.toml").into());
    let row = |name: &str| EtcdRow { id: name.into(), name: name.into(), ..EtcdRow::default() };
    let host = |name: &str| {
        let mut server = EtcdFact {
            data: true,
            healthy: true,
            leader_id: Some("node1".to_owned()),
            members: ["node1", "node2", "node3"].map(row).into(),
            ..EtcdFact::default()
        };
        change(name, &mut server);
        let formed = server.data;
        let services = ServiceFacts { k3s: Some(Fact::Present(server)), ..ServiceFacts::default() };
        let mut facts = Facts { services, ..Facts::default() };
        if formed && name == "node2" {
            facts.identity.interfaces =
                vec![Interface { name: "eth0".into(), addresses: vec!["192.168.15.99".into()] }];
        }
        (name.to_owned(), facts)
    };
    let observed = Observed::new(["node1", "node2", "node3"].map(host).into(), [].into(), 1);
    status(&world, &observed).text(Paint::default())
}

#[test]
fn all_is_well() {
    insta::assert_snapshot!(told(|_, _| ()), @"
    HOST   K3S
    node1  leader
    node2  healthy
    node3  healthy

    K3s servers     3 of 3 alive: 1 more vote can be lost
    K3s address     192.168.15.99 on node2

    kube: healthy.
    ");
}

#[test]
fn one_is_down_another_left_the_file_and_there_is_no_room() {
    let said = told(|name, server| {
        server.healthy = name != "node2";
        server.alarms = vec!["NOSPACE".to_owned()];
        server.members.push(EtcdRow { id: "9".into(), name: "node9".into(), ..EtcdRow::default() });
    });
    insta::assert_snapshot!(said, @"
    HOST   K3S
    node1  leader
    node2  DOWN
    node3  healthy

    K3s servers     2 of 4 alive, 1 not known: whether they are a majority is not known
    K3s address     192.168.15.99 on node2

    kube: unhealthy
      K3s's etcd takes no writes, its alarm is NOSPACE: make room with `etcdctl compact REVISION` and `etcdctl defrag --cluster`, then `etcdctl alarm disarm` (CORRUPT: remove that member, and `hacluster apply` joins it anew)
      K3s's etcd member node9 is not in the file: `hacluster apply` takes it out
      K3s on node2 is not ready
    ");
}

#[test]
fn none_was_formed() {
    insta::assert_snapshot!(told(|_, server| *server = EtcdFact::default()), @"
    HOST   K3S
    node1  DOWN
    node2  DOWN
    node3  DOWN

    K3s servers     0 of 3 alive: no cluster was formed yet
    K3s address     192.168.15.99 on nobody

    kube: unhealthy
      K3s's etcd is not formed
      nobody carries the VIP 192.168.15.99
    ");
}
