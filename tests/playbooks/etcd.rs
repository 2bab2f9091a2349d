//! Tests of etcd's settings and certificates, and of how its gateway's responses are interpreted.

mod keeper;
mod start_guard;

use hacluster::facts::{Facts, Needs, View, parse_facts};
use hacluster::playbook::resource::{Change, Kind};

use super::Cluster;

/// Returns the facts of `node1`, given the responses of its etcd member.
fn member_facts(cluster: &Cluster, responses: &str) -> Facts {
    let mut needs = Needs::default();
    let member = cluster.resources.iter().find(|r| r.id == "node1/etcd_member:node1").unwrap();
    member.kind.manage().add_needs(&mut needs);
    let section = |name: &str, body: &str| format!("n begin {name}\n{body}\nn end {name} 0\n");
    let sections = [("identity", "os=debian"), ("debts", ""), ("ledger", ""), ("etcd:node1", responses)];
    let text: String = sections.iter().map(|(name, body)| section(name, body)).collect();
    parse_facts(&text, &needs, "n").unwrap()
}

/// The first response comes from etcd 3.5.16 on Debian 13. Upstream builds add an `error` field.
#[test]
fn a_gateway_that_requires_a_login_has_authentication_enabled() {
    let cluster = Cluster::lab();
    let debian = r#"{"code":3, "message":"etcdserver: user name is empty"}"#;
    let upstream =
        r#"{"error":"etcdserver: user name is empty","code":3,"message":"etcdserver: user name is empty"}"#;
    for response in [debian, upstream] {
        let facts = member_facts(&cluster, response);
        let view = View::from_facts(&[("node1".to_owned(), facts)].into(), Vec::new(), 0);
        assert_eq!(view.services.etcd.is_auth_enabled, Some(true), "{response}");
    }
}

#[test]
fn a_learner_whose_join_was_interrupted_is_promoted_without_rejoining() {
    let cluster = Cluster::lab();
    let members = r#"{"header":{}, "members":[{"ID":"7", "name":"node1", "peerURLs":["https://192.168.15.101:2480"], "isLearner":true}]}"#;
    let facts = member_facts(&cluster, &format!("data\n{members}"));
    let view = View::from_facts(&[("node1".to_owned(), facts.clone())].into(), Vec::new(), 0);
    let kind = cluster.resolved_kind("node1/etcd_member:node1", |_| ());
    let change = kind.manage().diff(&facts, &view);
    assert!(matches!(change, Change::Update(_)), "{change:?}");
    let script = kind.manage().apply_script(&change);
    assert!(script.expose().contains("etcd_promote 7 https://192.168.15.102:2479"));
    assert!(!script.expose().contains("rm -rf"));
}

#[test]
fn only_certificates_for_etcd_have_a_common_name() {
    let cluster = Cluster::lab();
    for resource in &cluster.resources {
        if let Kind::Certificate(certificate) = &resource.kind {
            let etcd = ["/etcd.crt", "/etcdctl.crt"].iter().any(|name| certificate.cert.ends_with(name));
            assert_eq!(certificate.common_name.is_some(), etcd, "{}", resource.id);
        }
    }
}

#[test]
fn etcd_settings_contain_no_initial_cluster_options() {
    let text = Cluster::lab().file_text("nas/file:/etc/hacluster/etcd-nas-b.env");
    assert!(!text.contains("INITIAL"));
    insta::assert_snapshot!(text, @r#"
    # Managed by hacluster. The bootstrap settings apply only to the first start of a member, so
    # hacluster passes them separately, in /run/hacluster/etcd-NAME.initial.
    ETCD_NAME=nas-b
    ETCD_DATA_DIR=/var/lib/etcd-patroni/nas-b
    ETCD_LISTEN_CLIENT_URLS=https://192.168.15.50:2489,https://127.0.0.1:2489
    ETCD_ADVERTISE_CLIENT_URLS=https://192.168.15.50:2489
    ETCD_LISTEN_PEER_URLS=https://192.168.15.50:2490
    ETCD_LISTEN_METRICS_URLS=http://127.0.0.1:2491
    ETCD_HEARTBEAT_INTERVAL=100
    ETCD_ELECTION_TIMEOUT=1000
    # Pre-vote stops a rejoining member from forcing an election. It is off by default before etcd 3.5.
    ETCD_PRE_VOTE=true
    ETCD_AUTO_COMPACTION_MODE=periodic
    ETCD_AUTO_COMPACTION_RETENTION=1h
    ETCD_QUOTA_BACKEND_BYTES=2147483648
    ETCD_CERT_FILE=/etc/hacluster/pki/etcd.crt
    ETCD_KEY_FILE=/etc/hacluster/pki/etcd.key
    ETCD_TRUSTED_CA_FILE=/etc/hacluster/pki/etcd-ca.crt
    ETCD_CLIENT_CERT_AUTH=true
    ETCD_PEER_CERT_FILE=/etc/hacluster/pki/etcd.crt
    ETCD_PEER_KEY_FILE=/etc/hacluster/pki/etcd.key
    ETCD_PEER_TRUSTED_CA_FILE=/etc/hacluster/pki/etcd-ca.crt
    ETCD_PEER_CLIENT_CERT_AUTH=true
    "#);
}
