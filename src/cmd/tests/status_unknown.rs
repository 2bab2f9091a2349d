//! Tests of `status` for hosts that could not be probed.

use std::collections::BTreeMap;

use serde_json::Value;

use super::status::{observed, own, world};
use crate::cmd::status::status;
use crate::component::etcd::facts::{EtcdEndpoint, EtcdFact};
use crate::component::hearsay;
use crate::component::patroni::facts::{PatroniEndpoint, PatroniFact};
use crate::component::peers::PeerFact;
use crate::facts::{Fact, Needs};
use crate::inventory::Host;
use crate::plan::Observed;
use crate::report::ui::Paint;

/// Returns an observation in which the leader, n1, is unreachable. The arguments are n2's peer
/// probes of n1, of the VIP and of the leader lock.
fn without_first(heard: Option<&PeerFact>, address: Option<&PeerFact>, locks: &[u64]) -> Observed {
    observed(|all, away| {
        all.remove("n1");
        away.insert("n1".into(), "no route".to_owned().into());
        let said = &mut all.get_mut("n2").unwrap().services.peers;
        said.peers.extend(heard.map(|fact| ("n1".to_owned(), fact.clone())));
        said.peers.extend(address.map(|fact| ("10.0.0.200".to_owned(), fact.clone())));
        said.locks = locks.to_vec();
    })
}

fn peer(etcd: Option<bool>, patroni: Option<Value>) -> PeerFact {
    let member = |healthy| ("n1".to_owned(), EtcdFact { healthy, ..EtcdFact::default() });
    PeerFact {
        etcd: etcd.map(member).into_iter().collect(),
        patroni: Some(PatroniFact { member: patroni, ..PatroniFact::default() }),
    }
}

#[test]
fn a_host_that_others_reach_is_well_by_their_word() {
    let leads = peer(None, Some(own("n1", true)));
    let found = without_first(Some(&peer(Some(true), Some(own("n1", true)))), Some(&leads), &[]);
    let status = status(&world(), &found);
    insta::assert_snapshot!(status.text(Paint::default()), @"
    HOST               ETCD     PATRONI  STATE      TIMELINE  LAG      VIP
    n1 (by n2's word)  healthy  leader   streaming  3         -        holds
    n2                 healthy  replica  streaming  3         0 B      -
    n3                 leader   replica  streaming  3         3.0 MiB  -

    etcd leader     n3
    votes           3 of 3 alive: 1 more vote can be lost
    Patroni leader  n1, by n2's word
    VIP             10.0.0.200 on n1, by n2's word

    ! n1 does not answer
        no route

    cold: healthy, as far as hosts answered.
    ");
    assert_eq!((status.troubles.len(), status.unknown.len()), (0, 0));
    assert_eq!(status.json()["members"][0]["by"], "n2");
}

#[test]
fn a_host_that_nobody_could_look_at_is_not_known() {
    let status = status(&world(), &without_first(None, None, &[]));
    insta::assert_snapshot!(status.text(Paint::default()), @"
    HOST       ETCD       PATRONI  STATE      TIMELINE  LAG      VIP
    n1 (away)  not known  leader   not known  -         -        -
    n2         healthy    replica  streaming  3         0 B      -
    n3         leader     replica  streaming  3         3.0 MiB  -

    etcd leader     n3
    votes           2 of 3 alive, 1 not known: the next loss may stop writes
    Patroni leader  n1, by etcd's word alone
    VIP             10.0.0.200 on a host that is not known

    ! n1 does not answer
        no route

    cold: not known whether it is healthy
      how etcd member n1 is, nobody could say
      how PostgreSQL on n1 is, nobody could say
      who carries the VIP 10.0.0.200 is not known
    ");
    assert_eq!(status.troubles, Vec::<String>::new());
    assert_eq!(status.json()["members"][0]["health"], "unknown");
}

#[test]
fn a_leader_that_answers_nobody_is_one_no_more() {
    let found = without_first(Some(&peer(Some(false), None)), Some(&peer(None, None)), &[8, 2, 1]);
    let status = status(&world(), &found);
    insta::assert_snapshot!(status.text(Paint::default()), @"
    HOST               ETCD     PATRONI         STATE      TIMELINE  LAG      VIP
    n1 (by n2's word)  DOWN     leader 8 s ago  no answer  -         -        -
    n2                 healthy  replica         streaming  3         0 B      -
    n3                 leader   replica         streaming  3         3.0 MiB  -

    etcd leader     n3
    votes           2 of 3 alive: the next loss stops writes
    Patroni leader  n1 8 s ago: it does not answer, and its lock has not expired yet
    VIP             10.0.0.200 on nobody, by n2's word

    ! n1 does not answer
        no route

    cold: unhealthy
      etcd member n1 does not answer n2
      Patroni on n1 does not answer n2: it was the leader 8 s ago
      nobody carries the VIP 10.0.0.200
    ");
    assert_eq!(status.unknown, Vec::<String>::new());
    assert_eq!(status.json()["patroni_leader"]["ago"], "8 s ago");
}

/// The two reachable hosts probe the third host, the VIP and the leader lock.
#[test]
fn hosts_that_answer_are_asked_about_the_one_that_does_not() {
    let world = world();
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
    let needs = world.hosts.iter().map(needs).collect();
    assert_eq!(hearsay::questions(&world.hosts, world.vip(), &needs, &observed(|_, _| ())), BTreeMap::new());
    let asked = hearsay::questions(&world.hosts, world.vip(), &needs, &without_first(None, None, &[]));
    assert_eq!(asked.keys().collect::<Vec<_>>(), ["n2", "n3"]);
    let about = &asked["n2"].services.peers;
    let url = |name: &str| about.peers[name].patroni.as_ref().unwrap().url.clone();
    assert_eq!(about.peers["n1"].etcd["n1"].client_url, "https://10.0.0.11:2379");
    assert_eq!([url("n1"), url("10.0.0.200")], ["https://10.0.0.11:8008", "https://10.0.0.200:8008"]);
    assert_eq!(about.locks.as_ref().unwrap().client_url, "https://10.0.0.12:2379");
}

#[test]
fn what_could_not_be_read_in_time_is_not_known() {
    let found = observed(|all, _| {
        let facts = all.get_mut("n2").unwrap();
        let unread = "reading ran out of time".to_owned();
        facts.services.patroni = Some(Fact::Unreadable(unread.clone()));
        facts.services.etcd.insert("n2".into(), Fact::Unreadable(unread));
    });
    let status = status(&world(), &found);
    assert_eq!(status.troubles, Vec::<String>::new());
    assert_eq!(
        status.unknown.join("; "),
        "how etcd member n2 is, nobody could say; how PostgreSQL on n2 is, nobody could say"
    );
    let votes = serde_json::json!({ "alive": 2, "total": 3, "unknown": 1, "formed": true, "margin": 0 });
    assert_eq!(status.json()["votes"], votes);
}
