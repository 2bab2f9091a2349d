//! Tests of `status` for Kubernetes nodes and the ingress: the holder of its VIP and the expiry of
//! its certificate.

use std::collections::BTreeMap;
use std::fs;

use super::load_workspace;
use crate::facts::services::etcd::{EtcdFact, EtcdRow};
use crate::facts::services::k3s::kubernetes::{CertificateTimes, KubernetesFact};
use crate::facts::services::probes::ServiceFacts;
use crate::facts::{Fact, Facts, Health};
use crate::health::build_status;
use crate::plan::{ObservedState, Unreachable};
use crate::report::status::ClusterStatus;
use crate::report::ui::OutputStyle;
use crate::secrets::pki::{CertificateAuthority, LeafSpec};

const DAY: u64 = 86_400;
/// The current time in these tests: 2026-12-21, as a Unix timestamp.
const NOW: u64 = 1_797_811_200;
const FILE: &str = "/etc/hacluster/ingress/tls.crt";

fn inventory(certificate: &str) -> String {
    let node = |number: u8, roles: &str| {
        format!("[[node]]\nname = \"n{number}\"\naddress = \"10.0.0.1{number}\"\n{roles}\n")
    };
    let nodes = [1, 2, 3].map(|number| node(number, "")).concat() + &node(4, "roles = [\"k3s_agent\"]");
    format!(
        "[cluster]\nname = \"web\"\n[network]\nsubnet = \"10.0.0.0/24\"\n{nodes}\n[vip]\ningress = \"10.0.0.100\"\n\
         [etcd]\nenabled = false\n[postgres]\nenabled = false\n[k3s]\n[metallb]\n\
         [ingress]\nhostnames = [\"shop.example.org\"]\ncertificate = \"{certificate}\"\n"
    )
}

/// Returns the status of three servers and an agent, after `change` has modified each host's facts.
fn cluster_status(
    certificate: &str,
    unreachable: &[&str],
    change: impl Fn(&mut KubernetesFact, &mut Facts),
) -> ClusterStatus {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cluster.toml");
    fs::write(&file, inventory(certificate)).unwrap();
    let row = |name: &str| EtcdRow { id: name.into(), name: name.into(), ..EtcdRow::default() };
    let host = |name: &str| {
        let server = EtcdFact {
            has_data: true,
            is_healthy: true,
            leader_id: Some("n1".to_owned()),
            members: ["n1", "n2", "n3"].map(row).into(),
            ..EtcdFact::default()
        };
        let mut kubernetes = KubernetesFact {
            nodes: Some(["n1", "n2", "n3", "n4"].map(|node| (node.to_owned(), Health::Healthy)).into()),
            cordoned: None,
            announcers: Some(vec!["n2".to_owned()]),
            certificate: None,
        };
        let mut facts = Facts::default();
        change(&mut kubernetes, &mut facts);
        if name != "n4" {
            let (k3s, kubernetes) = (Some(Fact::Present(server)), Some(kubernetes));
            facts.services = ServiceFacts { k3s, kubernetes, ..ServiceFacts::default() };
        }
        (name.to_owned(), facts)
    };
    let reachable = ["n1", "n2", "n3", "n4"].into_iter().filter(|name| !unreachable.contains(name)).map(host);
    let lost = |name: &&str| ((*name).to_owned(), Unreachable::from("no answer".to_owned()));
    let observed = ObservedState::new(
        reachable.collect(),
        unreachable.iter().map(lost).collect::<BTreeMap<_, _>>(),
        NOW,
    );
    let mut status = build_status(&load_workspace(file), &observed);
    // Pod health is covered by other tests.
    status.services.clear();
    status.unknown.retain(|message| !message.contains("on Kubernetes"));
    status
}

fn certificate_expiring_in(days: u64) -> impl Fn(&mut KubernetesFact, &mut Facts) {
    let start = NOW + days * DAY - 90 * DAY;
    let leaf =
        LeafSpec { common_name: None, names: vec!["shop.example.org".into()], usages: vec![], days: 90 };
    let (pem, _) = CertificateAuthority::generate("tests", start).unwrap().issue(&leaf, start).unwrap();
    move |_, facts| drop(facts.contents.insert(FILE.to_owned(), Fact::Present(pem.clone())))
}

#[test]
fn healthy_cluster_shows_nodes_vip_and_certificate() {
    let status = cluster_status("self-signed", &[], certificate_expiring_in(60));
    insta::assert_snapshot!(status.text(OutputStyle::default()), @"
    NODE  K3S
    n1    leader
    n2    healthy
    n3    healthy
    n4    agent

    K3s servers     3 of 3 alive: tolerates 1 more failure
    K3s nodes       4 of 4 ready
    ingress VIP     10.0.0.100 on n2
    ingress cert    valid until 2027-02-19
    no backup       kubernetes-volumes

    web: healthy.
    ");
    assert_eq!(status.json()["ingress_vip"]["holders"][0], "n2");
    assert_eq!(status.json()["ingress_certificate"]["days_left"], 60);
}

/// Returns the problems and the undetermined states that a status lists, each joined into one string.
fn problems_and_unknowns(status: &ClusterStatus) -> [String; 2] {
    [status.problems.join("; "), status.unknown.join("; ")]
}

#[test]
fn nodes_that_are_not_ready_are_named() {
    let status = cluster_status("self-signed", &[], |kubernetes, facts| {
        certificate_expiring_in(60)(kubernetes, facts);
        let nodes = kubernetes.nodes.as_mut().unwrap();
        nodes.insert("n2".into(), Health::Unhealthy);
        nodes.insert("n3".into(), Health::Unknown);
        nodes.remove("n4");
        nodes.insert("n9".into(), Health::Unhealthy);
    });
    insta::assert_snapshot!(status.text(OutputStyle::default()), @"
    NODE  K3S
    n1    leader
    n2    healthy
    n3    healthy
    n4    agent, DOWN

    K3s servers     3 of 3 alive: tolerates 1 more failure
    K3s nodes       1 of 4 ready, 1 unknown
    ingress VIP     10.0.0.100 on an unknown node
    ingress cert    valid until 2027-02-19
    no backup       kubernetes-volumes
    action needed   n9 is not in the inventory: run `hacluster exec --on n1 -- kubectl delete node n9`

    web: unhealthy
      Kubernetes node n2 is not ready
      n4 has not joined Kubernetes
      the readiness of Kubernetes node n3 is unknown
      the holder of the VIP 10.0.0.100 is unknown
    ");
}

#[test]
fn missing_facts_are_reported_as_unknown() {
    let status = cluster_status("dns01", &[], |kubernetes, _| *kubernetes = KubernetesFact::default());
    assert_eq!(status.problems, [""; 0]);
    insta::assert_snapshot!(status.unknown.join("\n"), @"
    the readiness of Kubernetes node n4 is unknown
    the holder of the VIP 10.0.0.100 is unknown
    the expiry date of the ingress certificate is unknown
    ");
    // Kubernetes takes almost a minute to notice that a node is down.
    let status = cluster_status("self-signed", &["n2", "n4"], certificate_expiring_in(60));
    insta::assert_snapshot!(status.text(OutputStyle::default()), @"
    NODE              K3S
    n1                leader
    n2 (unreachable)  unknown
    n3                healthy
    n4 (unreachable)  unknown

    K3s servers     2 of 3 alive, 1 unknown: one more failure may stop writes
    K3s nodes       2 of 4 ready, 2 unknown
    ingress VIP     10.0.0.100 on an unknown node
    ingress cert    valid until 2027-02-19
    no backup       kubernetes-volumes

    ! n2 is unreachable
        no answer

    ! n4 is unreachable
        no answer

    web: health unknown
      the health of K3s on n2 is unknown
      the readiness of Kubernetes node n4 is unknown
      the holder of the VIP 10.0.0.100 is unknown
    ");
}

#[test]
fn unannounced_vip_is_a_problem() {
    let status = cluster_status("self-signed", &[], |kubernetes, facts| {
        certificate_expiring_in(60)(kubernetes, facts);
        kubernetes.announcers = Some(Vec::new());
    });
    assert_eq!(problems_and_unknowns(&status), ["no node holds the VIP 10.0.0.100", ""]);
}

#[test]
fn certificate_is_a_warning_before_expiry_and_a_problem_after() {
    let line = |status: &ClusterStatus| {
        let line = status.lines.iter().find(|(title, ..)| *title == "ingress cert");
        let (text, tone) = line.map_or((String::new(), None), |(_, text, tone)| (text.clone(), Some(*tone)));
        format!("{text} | {tone:?} | {}", problems_and_unknowns(status).concat())
    };
    let file = |kind: &str, days: u64| line(&cluster_status(kind, &[], certificate_expiring_in(days)));
    let issued = |ends: Option<u64>, renewal: u64| {
        let day = |day: u64| NOW + day * DAY - 60 * DAY;
        let known = CertificateTimes { expires: ends.map(day), renewal: Some(day(renewal)) };
        line(&cluster_status("dns01", &[], |kubernetes, _| kubernetes.certificate = Some(known)))
    };
    let all = [
        file("self-signed", 31),
        file("self-signed", 30),
        file("provided", 12),
        file("provided", 0),
        issued(Some(90), 60),
        issued(Some(88), 58),
        issued(Some(59), 29),
        issued(None, 0),
        line(&cluster_status("provided", &[], |_, facts| {
            drop(facts.contents.insert(FILE.to_owned(), Fact::Absent));
        })),
    ];
    insta::assert_snapshot!(all.join("\n"), @"
    valid until 2027-01-21 | Some(Normal) | 
    expires on 2027-01-20: run `hacluster apply` to renew the certificate | Some(Warning) | 
    expires on 2027-01-02: provide a new certificate | Some(Warning) | 
    expired on 2026-12-21: provide a new certificate | Some(Critical) | the ingress certificate expired on 2026-12-21
    valid until 2027-01-20 | Some(Normal) | 
    expires on 2027-01-18: cert-manager did not renew the certificate | Some(Warning) | 
    expired on 2026-12-20: cert-manager did not renew the certificate | Some(Critical) | the ingress certificate expired on 2026-12-20
     | None | cert-manager has not issued the ingress certificate yet
     | None | the ingress has no certificate on n1; the ingress has no certificate on n2; the ingress has no certificate on n3; the ingress has no certificate on n4
    ");
}

#[test]
fn k3s_certificates_are_a_warning_and_then_a_problem() {
    let status_with = |days: u64| {
        cluster_status("self-signed", &[], |kubernetes, facts| {
            certificate_expiring_in(days)(kubernetes, facts);
            let expiring = facts.contents[FILE].clone();
            facts.contents.insert("/var/lib/rancher/k3s/agent/client-kubelet.crt".to_owned(), expiring);
            certificate_expiring_in(60)(kubernetes, facts);
        })
    };
    let text = |days: u64| status_with(days).text(OutputStyle::default());
    assert!(text(200).contains("valid until 2027-07-09"), "{}", text(200));
    assert!(text(100).contains("on n1 expires on 2027-03-31"), "{}", text(100));
    assert_eq!(status_with(100).problems, [""; 0]);
    let urgent = status_with(10);
    assert_eq!(urgent.problems.len(), 4, "{:?}", urgent.problems);
    assert!(urgent.problems[3].contains("systemctl restart k3s-agent"), "{:?}", urgent.problems);
    assert_eq!(urgent.json()["k3s_certificates"][0]["days_left"], 10);
}
