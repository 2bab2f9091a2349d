//! Tests of `status` for hosts that could not be probed.

use std::collections::BTreeMap;

use serde_json::Value;

use super::load_workspace;
use super::status::{INVENTORY, member_status, observed, three_node_workspace};
use crate::component::pgbackrest::status::access;
use crate::connection::peer_probe;
use crate::facts::services::etcd::{self, EtcdEndpoint, EtcdFact};
use crate::facts::services::patroni::{self, PatroniEndpoint, PatroniFact};
use crate::facts::services::peers::PeerFact;
use crate::facts::{Fact, Needs, UnitFact, parse_facts};
use crate::health::{build_status, complete_status, new_client, observe_with_retry, timed_out_checks};
use crate::inventory::Host;
use crate::plan::ObservedState;
use crate::report::endpoint::EndpointStatus;
use crate::report::ui::OutputStyle;

/// Returns an observation in which the leader, n1, is unreachable. The arguments are the results that n2 gets
/// when it probes n1, the VIP and the leader lock.
fn with_unreachable_leader(
    leader_probe: Option<&PeerFact>,
    vip_probe: Option<&PeerFact>,
    locks: &[u64],
) -> ObservedState {
    observed(|all, unreachable| {
        all.remove("n1");
        unreachable.insert("n1".into(), "no route".to_owned().into());
        let peer_facts = &mut all.get_mut("n2").unwrap().services.peers;
        peer_facts.peers.extend(leader_probe.map(|fact| ("n1".to_owned(), fact.clone())));
        peer_facts.peers.extend(vip_probe.map(|fact| ("10.0.0.200".to_owned(), fact.clone())));
        peer_facts.lease_ages = locks.to_vec();
    })
}

fn peer(etcd: Option<bool>, patroni: Option<Value>) -> PeerFact {
    let member = |healthy| ("n1".to_owned(), EtcdFact { is_healthy: healthy, ..EtcdFact::default() });
    PeerFact {
        etcd: etcd.map(member).into_iter().collect(),
        patroni: Some(PatroniFact { member: patroni, ..PatroniFact::default() }),
    }
}

#[test]
fn unreachable_host_is_healthy_if_a_peer_reports_so() {
    let leads = peer(None, Some(member_status("n1", true)));
    let found =
        with_unreachable_leader(Some(&peer(Some(true), Some(member_status("n1", true)))), Some(&leads), &[]);
    let status = build_status(&three_node_workspace(), &found);
    insta::assert_snapshot!(status.text(OutputStyle::default()), @"
    NODE                 ETCD     PATRONI  STATE      TIMELINE  LAG      VIP
    n1 (reported by n2)  healthy  leader   streaming  3         -        yes
    n2                   healthy  replica  streaming  3         0 B      -
    n3                   leader   replica  streaming  3         3.0 MiB  -

    etcd leader     n3
    etcd quorum     3 of 3 alive: tolerates 1 more failure
    Patroni leader  n1 (reported by n2)
    VIP             10.0.0.200 on n1 (reported by n2)
    no backup       postgres

    ! n1 is unreachable
        no route

    cold: healthy, but some nodes could not be checked.
    ");
    assert_eq!((status.problems.len(), status.unknown.len()), (0, 0));
    assert_eq!(status.json()["members"][0]["reported_by"], "n2");
    let members = &status.json()["members"];
    assert_eq!([&members[2]["timeline_id"], &members[1]["lag_bytes"]], [3, 0]);
    assert!(members[0]["lag_bytes"].is_null());
}

#[test]
fn host_without_a_peer_report_is_unknown() {
    let status = build_status(&three_node_workspace(), &with_unreachable_leader(None, None, &[]));
    insta::assert_snapshot!(status.text(OutputStyle::default()), @"
    NODE              ETCD     PATRONI  STATE      TIMELINE  LAG      VIP
    n1 (unreachable)  unknown  leader   unknown    -         -        -
    n2                healthy  replica  streaming  3         0 B      -
    n3                leader   replica  streaming  3         3.0 MiB  -

    etcd leader     n3
    etcd quorum     2 of 3 alive, 1 unknown: one more failure may stop writes
    Patroni leader  n1 (according to etcd only)
    VIP             10.0.0.200 on an unknown node
    no backup       postgres

    ! n1 is unreachable
        no route

    cold: health unknown
      the health of etcd member n1 is unknown
      the health of PostgreSQL on n1 is unknown
      the holder of the VIP 10.0.0.200 is unknown
    ");
    assert_eq!(status.problems, Vec::<String>::new());
    assert_eq!(status.json()["members"][0]["healthy"], serde_json::Value::Null);
}

#[test]
fn leader_that_peers_cannot_reach_is_unhealthy() {
    let found = with_unreachable_leader(Some(&peer(Some(false), None)), Some(&peer(None, None)), &[8, 2, 1]);
    let status = build_status(&three_node_workspace(), &found);
    insta::assert_snapshot!(status.text(OutputStyle::default()), @"
    NODE                 ETCD     PATRONI         STATE        TIMELINE  LAG      VIP
    n1 (reported by n2)  DOWN     leader 8 s ago  no response  -         -        -
    n2                   healthy  replica         streaming    3         0 B      -
    n3                   leader   replica         streaming    3         3.0 MiB  -

    etcd leader     n3
    etcd quorum     2 of 3 alive: one more failure stops writes
    Patroni leader  n1 8 s ago: not responding, but its leader lock has not expired yet
    VIP             10.0.0.200 on no node (reported by n2)
    no backup       postgres
    down            postgres, vip.database

    ! n1 is unreachable
        no route

    cold: unhealthy
      etcd member n1 is unhealthy or unreachable (reported by n2)
      Patroni on n1 is not responding to n2: it was the leader 8 s ago
      no node holds the VIP 10.0.0.200
    ");
    assert_eq!(status.unknown, Vec::<String>::new());
    assert_eq!(status.json()["patroni_leader"]["ago"], "8 s ago");
    assert_eq!(status.json()["patroni_leader"]["lock_age_seconds"], 8);
    assert!(status.json()["members"][0]["timeline_id"].is_null());
}

/// The two reachable hosts probe the unreachable host, the VIP and Patroni's leader lock.
#[test]
fn reachable_hosts_probe_the_unreachable_one() {
    let workspace = three_node_workspace();
    let needs = |host: &Host| {
        let url = format!("https://{}:2379", host.address);
        let mut needs = Needs::default();
        needs
            .services
            .etcd
            .insert(host.name.clone(), EtcdEndpoint { client_url: url, ..EtcdEndpoint::default() });
        let url = "https://127.0.0.1:8008".to_owned();
        needs.services.patroni = Some(PatroniEndpoint { url, ..PatroniEndpoint::default() });
        (host.name.clone(), needs)
    };
    let needs = workspace.hosts.iter().map(needs).collect();
    assert_eq!(
        peer_probe::peer_probes(&workspace.hosts, workspace.vip(), &needs, &observed(|_, _| ())),
        BTreeMap::new()
    );
    let probes = peer_probe::peer_probes(
        &workspace.hosts,
        workspace.vip(),
        &needs,
        &with_unreachable_leader(None, None, &[]),
    );
    assert_eq!(probes.keys().collect::<Vec<_>>(), ["n2", "n3"]);
    let about = &probes["n2"].services.peers;
    let url = |name: &str| about.peers[name].patroni.as_ref().unwrap().url.clone();
    assert_eq!(about.peers["n1"].etcd["n1"].client_url, "https://10.0.0.11:2379");
    assert_eq!([url("n1"), url("10.0.0.200")], ["https://10.0.0.11:8008", "https://10.0.0.200:8008"]);
    assert_eq!(about.lease_endpoint.as_ref().unwrap().client_url, "https://10.0.0.12:2379");
}

#[test]
fn timed_out_facts_are_unknown() {
    let found = observed(|all, _| {
        let facts = all.get_mut("n2").unwrap();
        let unread = "reading ran out of time".to_owned();
        facts.services.patroni = Some(Fact::Unreadable(unread.clone()));
        facts.services.etcd.insert("n2".into(), Fact::Unreadable(unread));
    });
    let status = build_status(&three_node_workspace(), &found);
    assert_eq!(status.problems, Vec::<String>::new());
    assert_eq!(
        status.unknown.join("; "),
        "the health of etcd member n2 is unknown; the health of PostgreSQL on n2 is unknown"
    );
    let votes = serde_json::json!({ "alive": 2, "total": 3, "unknown": 1, "formed": true, "margin": 0 });
    assert_eq!(status.json()["votes"], votes);
}

/// Returns the observation of a cluster in which curl exits with `status` for every request on `hosts`.
fn with_failed_requests(hosts: &[&str], status: i32) -> ObservedState {
    let output = format!("data\n\nexit {status}\n");
    observed(|all, _| {
        for host in hosts {
            let services = &mut all.get_mut(*host).unwrap().services;
            services.patroni = Some(Fact::Present(patroni::parse_fact(&output)));
            services.etcd.insert((*host).to_owned(), Fact::Present(etcd::parse_fact(&output)));
        }
    })
}

#[test]
fn members_whose_check_timed_out_are_unknown() {
    for hosts in [&["n1"][..], &["n1", "n2"], &["n1", "n2", "n3"]] {
        let found = with_failed_requests(hosts, 28);
        let status = build_status(&three_node_workspace(), &found);
        assert_eq!((&status.problems, status.json()["state"].as_str()), (&Vec::new(), Some("unknown")));
        let text = status.text(OutputStyle::default());
        assert!(!["DOWN", "none", "lost"].iter().any(|verdict| text.contains(verdict)), "{text}");
        assert_eq!(timed_out_checks(&found, &status).count(), 2 * hosts.len());
    }
}

#[tokio::test]
async fn only_a_timeout_is_probed_again_and_only_once() {
    for (curl_status, expected) in [(28, 2), (7, 1)] {
        let mut probes = 0;
        let observe = async |_: &_| {
            probes += 1;
            Ok(with_failed_requests(&["n1"], curl_status))
        };
        observe_with_retry(&BTreeMap::new(), observe).await.unwrap();
        assert_eq!(probes, expected);
    }
}

#[tokio::test]
async fn a_second_probe_repeats_only_what_timed_out() {
    let checks = |commands: &[&str]| Needs {
        checks: commands.iter().map(|&c| c.into()).collect(),
        ..Needs::default()
    };
    let mut needs = checks(&["quick", "slow"]);
    needs.add_file("/etc/a");
    let output = |hashes: i32, slow: i32| {
        let items = format!("N item 0\n\nN done 0\nN item 1\n\nN done {slow}");
        [
            ("identity", "", 0),
            ("debts", "", 0),
            ("ledger", "", 0),
            ("hashes", "", hashes),
            ("checks", &items, 0),
        ]
        .map(|(name, body, status)| format!("N begin {name}\n{body}\nN end {name} {status}\n"))
        .concat()
    };
    for (first, expected) in [
        (output(0, 1), None),
        (output(0, 124), Some(checks(&["slow"]))),
        (output(0, 28), Some(checks(&["slow"]))),
        (output(124, 1), Some(needs.clone())),
    ] {
        let mut requests = Vec::new();
        let observe = async |all: &BTreeMap<String, Needs>| {
            let text = if requests.is_empty() { first.clone() } else { output(0, 1) };
            requests.push(all["n1"].clone());
            let mut facts = parse_facts(&text, &needs, "N").unwrap();
            facts.checks.retain(|command, _| all["n1"].checks.contains(command));
            Ok(ObservedState::new([("n1".to_owned(), facts)].into(), BTreeMap::new(), 0))
        };
        let found = observe_with_retry(&needs.on(&["n1"]), observe).await.unwrap();
        assert_eq!(requests.get(1), expected.as_ref(), "{first}");
        let facts = &found.facts["n1"];
        assert_eq!(Vec::from_iter(facts.checks.values()), [&Fact::Present(0), &Fact::Present(1)]);
        assert_eq!(facts.hashes["/etc/a"], Fact::Absent);
    }
}

#[tokio::test]
async fn a_host_that_answers_only_the_second_probe_is_read_in_full() {
    let mut needs = Needs::default();
    needs.add_file("/etc/a");
    let mut requests = Vec::new();
    let observe = async |all: &BTreeMap<String, Needs>| {
        requests.push(all["n2"].clone());
        let mut found = with_failed_requests(&["n1"], 28);
        if requests.len() == 1 {
            found.mark_unreachable([("n2".to_owned(), "no answer".to_owned().into())].into());
        }
        Ok(found)
    };
    let found = observe_with_retry(&needs.on(&["n1", "n2"]), observe).await.unwrap();
    assert_eq!(requests, [needs.clone(), needs]);
    assert!(found.unreachable.is_empty() && found.facts.contains_key("n2"));
}

#[test]
fn a_primary_that_refuses_the_connection_is_down() {
    let status = build_status(&three_node_workspace(), &with_failed_requests(&["n1"], 7));
    assert_eq!(status.json()["outages"], serde_json::json!(["postgres"]));
}

#[test]
fn the_port_of_a_stalled_primary_is_unknown() {
    let endpoint = EndpointStatus {
        name: "postgres",
        component: "patroni",
        host: "n1".to_owned(),
        address: [10, 0, 0, 1].into(),
        port: 5432,
        protocol: "tcp",
        vip: None,
        reachable: Some(false),
        from: vec!["n2".to_owned()],
        error: Some("connection timed out".to_owned()),
        loopback_only: false,
        blocked_by: Vec::new(),
    };
    for (stalled, state) in [(&["n1"][..], "unknown"), (&[], "down")] {
        let found = with_failed_requests(stalled, 28);
        let status = complete_status(&three_node_workspace(), &found, vec![endpoint.clone()]);
        assert_eq!(status.json()["state"], state);
    }
}

#[test]
fn a_stopped_repository_server_explains_the_timeouts_of_its_clients() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cluster.toml");
    std::fs::write(&file, format!("{INVENTORY}[backup]\nhost = \"n3\"\n")).unwrap();
    let workspace = load_workspace(file);
    for (state, is_unknown) in [("active", true), ("inactive", false), ("failed", false)] {
        let found = observed(|all, _| {
            let mut needs = Needs::default();
            access::add_needs(&workspace.inventory, &workspace.hosts[0], &mut needs);
            let timeouts = needs.queries.into_iter().map(|query| (query, 124));
            all.get_mut("n1").unwrap().query_statuses.extend(timeouts);
            let unit = Fact::Present(UnitFact { active: state.to_owned(), ..UnitFact::default() });
            all.get_mut("n3").unwrap().units.insert("pgbackrest.service".to_owned(), unit);
        });
        let unknown = build_status(&workspace, &found).unknown;
        let timeout = "the query of the backup repository on n1 timed out".to_owned();
        assert_eq!(unknown.contains(&timeout), is_unknown, "{state}: {unknown:?}");
    }
}

#[test]
fn a_vip_that_no_node_holds_explains_the_timeout_of_a_new_client() {
    let workspace = three_node_workspace();
    for has_vip in [true, false] {
        let found = observed(|all, _| {
            let (mut needs, primary) = (Needs::default(), all.get_mut("n1").unwrap());
            new_client::add_needs(&workspace.inventory, &workspace.hosts[0], &mut needs);
            primary.query_statuses.extend(needs.queries.into_iter().map(|query| (query, 124)));
            primary.identity.interfaces.retain(|_| has_vip);
        });
        let unknown = build_status(&workspace, &found).unknown;
        let expected = has_vip.then_some("a new connection to the primary on n1 timed out");
        assert_eq!(unknown, expected.as_slice());
    }
}
