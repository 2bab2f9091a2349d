//! Tests of `status` for K3s servers.

use super::load_workspace;
use crate::facts::services::etcd::{EtcdFact, EtcdRow};
use crate::facts::services::probes::ServiceFacts;
use crate::facts::{Fact, Facts, Interface};
use crate::health::build_status;
use crate::plan::ObservedState;
use crate::report::ui::OutputStyle;

/// Returns the status text for three K3s servers, after `change` has modified the facts of each server.
fn status_text(change: impl Fn(&str, &mut EtcdFact)) -> String {
    let workspace = load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab-k3s.toml").into());
    let row = |name: &str| EtcdRow { id: name.into(), name: name.into(), ..EtcdRow::default() };
    let host = |name: &str| {
        let mut server = EtcdFact {
            has_data: true,
            is_healthy: true,
            leader_id: Some("node1".to_owned()),
            members: ["node1", "node2", "node3"].map(row).into(),
            ..EtcdFact::default()
        };
        change(name, &mut server);
        let formed = server.has_data;
        let services = ServiceFacts { k3s: Some(Fact::Present(server)), ..ServiceFacts::default() };
        let mut facts = Facts { services, ..Facts::default() };
        if formed && name == "node2" {
            facts.identity.interfaces =
                vec![Interface { name: "eth0".into(), addresses: vec!["192.168.15.99".into()] }];
        }
        (name.to_owned(), facts)
    };
    let observed = ObservedState::new(["node1", "node2", "node3"].map(host).into(), [].into(), 1);
    build_status(&workspace, &observed).text(OutputStyle::default())
}

#[test]
fn healthy_servers_are_reported_as_healthy() {
    insta::assert_snapshot!(status_text(|_, _| ()), @"
    NODE   K3S
    node1  leader
    node2  healthy
    node3  healthy

    K3s servers     3 of 3 alive: tolerates 1 more failure
    K3s API VIP     192.168.15.99 on node2

    kube: healthy.
    ");
}

#[test]
fn down_server_orphaned_member_and_alarm_are_all_reported() {
    let text = status_text(|name, server| {
        server.is_healthy = name != "node2";
        server.alarms = vec!["NOSPACE".to_owned()];
        server.members.push(EtcdRow { id: "9".into(), name: "node9".into(), ..EtcdRow::default() });
    });
    insta::assert_snapshot!(text, @r"
    NODE   K3S
    node1  leader
    node2  DOWN
    node3  healthy

    K3s servers     2 of 4 alive, 1 unknown: quorum state is unknown
    K3s API VIP     192.168.15.99 on node2

    kube: unhealthy
      K3s etcd rejects writes (alarm NOSPACE): on a K3s server, with /usr/bin/etcdctl, https://127.0.0.1:2382 and the client certificate in /var/lib/rancher/k3s/server/tls/etcd, free space with `etcdctl compact $(etcdctl endpoint status -w fields | grep -Pom1 'Revision\D+\K\d+')` and `etcdctl defrag --cluster`, then `etcdctl alarm disarm` (for CORRUPT, remove the affected member and run `hacluster apply` to rejoin it)
      K3s etcd member node9 is not in the inventory: run `hacluster apply` to remove it
      K3s on node2 is not ready
    ");
}

#[test]
fn unformed_cluster_is_unhealthy() {
    insta::assert_snapshot!(status_text(|_, server| *server = EtcdFact::default()), @"
    NODE   K3S
    node1  DOWN
    node2  DOWN
    node3  DOWN

    K3s servers     0 of 3 alive: the cluster is not bootstrapped yet
    K3s API VIP     192.168.15.99 on no node
    down            k3s, vip.kubernetes

    kube: unhealthy
      K3s etcd is not bootstrapped
      no node holds the VIP 192.168.15.99
    ");
}
