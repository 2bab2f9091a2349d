//! Tests of the problems that `status` reports for simulated cluster states.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value, json};

use super::{load, silent};
use crate::cmd::reading::reached_all;
use crate::cmd::status::{status, told};
use crate::cmd::world::World;
use crate::component::etcd::facts::{EtcdFact, EtcdRow};
use crate::component::patroni::facts::PatroniFact;
use crate::component::services::ServiceFacts;
use crate::error::Exit;
use crate::facts::{Fact, Facts, Interface, UnitFact};
use crate::plan::{self, Observed};
use crate::report::ui::Paint;

pub(super) type Hosts = BTreeMap<String, Facts>;
/// The unreachable hosts, each with its cause.
pub(super) type Lost = BTreeMap<String, plan::Unreachable>;

const INVENTORY: &str = r#"[cluster]
name = "cold"

[network]
subnet = "10.0.0.0/24"

[[node]]
name = "n1"
address = "10.0.0.11"

[[node]]
name = "n2"
address = "10.0.0.12"

[[node]]
name = "n3"
address = "10.0.0.13"

[vip]
database = "10.0.0.200"

[etcd]
[postgres]
version = 17
"#;

pub(super) fn world() -> World {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cluster.toml");
    fs::write(&file, INVENTORY).unwrap();
    load(file)
}

/// Returns the status that a Patroni member reports for itself.
pub(super) fn own(name: &str, leads: bool) -> Value {
    let role = if leads { "primary" } else { "replica" };
    json!({ "state": "running", "role": role, "timeline": 3, "replication_state": "streaming",
        "patroni": { "name": name } })
}

fn facts(member: &str, vip: bool) -> Facts {
    let row = |name: &str| EtcdRow {
        id: name.to_owned(),
        name: name.to_owned(),
        peer_urls: Vec::new(),
        learner: false,
    };
    let etcd = EtcdFact {
        data: true,
        healthy: true,
        leader_id: Some("n3".to_owned()),
        members: ["n1", "n2", "n3"].map(row).into(),
        ..EtcdFact::default()
    };
    let patroni = |name: &str, role: &str, state: &str, lag: u64| json!({ "name": name, "role": role, "state": state, "timeline": 3, "lag": lag, "host": "h" });
    let members = json!({ "members": [
        patroni("n1", "leader", "running", 0),
        patroni("n2", "replica", "streaming", 0),
        patroni("n3", "replica", "streaming", 3 << 20),
    ]});
    let patroni = PatroniFact {
        data: true,
        member: Some(own(member, member == "n1")),
        cluster: Some(members),
        ..PatroniFact::default()
    };
    let addresses = if vip { vec!["10.0.0.200".to_owned()] } else { Vec::new() };
    let mut facts = Facts {
        services: ServiceFacts {
            etcd: [(member.to_owned(), Fact::Present(etcd))].into(),
            patroni: Some(Fact::Present(patroni)),
            ..ServiceFacts::default()
        },
        ..Facts::default()
    };
    facts.identity.interfaces = vec![Interface { name: "eth0".to_owned(), addresses }];
    facts
}

/// Returns the observation of three healthy hosts, after `change` has modified it.
pub(super) fn observed(change: impl Fn(&mut Hosts, &mut Lost)) -> Observed {
    let mut all: BTreeMap<String, Facts> =
        ["n1", "n2", "n3"].map(|name| (name.to_owned(), facts(name, name == "n1"))).into();
    let mut away = BTreeMap::new();
    change(&mut all, &mut away);
    Observed::new(all, away, 1)
}

#[test]
fn a_healthy_cluster() {
    let found = observed(|all, _| {
        all.get_mut("n2").unwrap().debts.insert("keepalived.service".into(), "reload".into());
    });
    let status = status(&world(), &found);
    insta::assert_snapshot!(status.text(Paint::default()), @"
    HOST  ETCD     PATRONI  STATE      TIMELINE  LAG      VIP
    n1    healthy  leader   running    3         -        holds
    n2    healthy  replica  streaming  3         0 B      -
    n3    leader   replica  streaming  3         3.0 MiB  -

    etcd leader     n3
    votes           3 of 3 alive: 1 more vote can be lost
    Patroni leader  n1
    VIP             10.0.0.200 on n1
    owes            n2: keepalived.service owes a reload

    cold: healthy.
    ");
    assert_eq!(status.json()["votes"]["margin"], 1);
}

/// A NAS can run two etcd members. They are only listed by name if their states differ.
#[test]
fn members_of_one_host_that_are_alike_are_counted() {
    let world = load(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into());
    let row = |name: &str| EtcdRow { id: name.into(), name: name.into(), ..EtcdRow::default() };
    let cell = |second: bool| {
        let members = ["nas-a", "nas-b"].map(row).to_vec();
        let member =
            |healthy| EtcdFact { data: true, healthy, members: members.clone(), ..EtcdFact::default() };
        let etcd = [("nas-a", true), ("nas-b", second)]
            .map(|(name, well)| (name.into(), Fact::Present(member(well))));
        let services = ServiceFacts { etcd: etcd.into(), ..ServiceFacts::default() };
        let nas = [("nas".to_owned(), Facts { services, ..Facts::default() })];
        status(&world, &Observed::new(nas.into(), [].into(), 1)).json()["members"][0]["etcd"].clone()
    };
    assert_eq!([cell(true), cell(false)], ["2 healthy", "nas-a healthy; nas-b DOWN"]);
}

#[test]
fn a_quiet_status_speaks_of_troubles_only() {
    let told = |change: fn(&mut Hosts, &mut Lost)| {
        let found = observed(change);
        told(&silent(), &status(&world(), &found), reached_all(&found))
    };
    assert_eq!(told(|_, _| ()), (Exit::Clean, String::new()));
    let (exit, text) = told(|all, _| drop(all.insert("n2".into(), facts("n2", true))));
    assert!(exit == Exit::Differs && text.ends_with("is on n1 and n2 at once\n"), "{text}");
    let (exit, text) = told(|all, away| {
        all.remove("n2");
        away.insert("n2".into(), "n2: no answer".to_owned().into());
    });
    assert!(exit == Exit::Unreachable && text.contains("! n2 does not answer"), "{text}");
}

#[test]
fn each_trouble_is_named() {
    let world = world();
    let troubles = |change: fn(&mut Hosts, &mut Lost)| status(&world, &observed(change)).troubles.join("; ");
    let both = |all: &mut Hosts, _: &mut Lost| {
        all.insert("n2".into(), facts("n2", true));
    };
    assert_eq!(troubles(both), "the VIP 10.0.0.200 is on n1 and n2 at once");
    let astray = |all: &mut Hosts, _: &mut Lost| {
        all.insert("n1".into(), facts("n1", false));
        all.insert("n3".into(), facts("n3", true));
    };
    assert_eq!(troubles(astray), "the VIP 10.0.0.200 is on n3, and the leader is n1");
    let full = |all: &mut Hosts, _: &mut Lost| {
        for member in all.values_mut().flat_map(|facts| facts.services.etcd.values_mut()) {
            let Fact::Present(fact) = member else { continue };
            fact.alarms = vec!["NOSPACE".to_owned()];
        }
    };
    assert!(
        troubles(full).starts_with("etcd takes no writes, its alarm is NOSPACE: make room with `etcdctl")
    );
    let fresh = |all: &mut Hosts, _: &mut Lost| {
        for facts in all.values_mut() {
            *facts = Facts::default();
        }
    };
    let said = troubles(fresh);
    assert_eq!(said, "etcd is not formed; PostgreSQL is not formed; nobody carries the VIP 10.0.0.200");
}

/// Covers the services of a component that has no group.
#[test]
fn a_service_is_well_that_runs_and_passes_its_check() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cluster.toml");
    fs::write(&file, format!("{INVENTORY}[redis]\nhosts = [\"n1\", \"n2\"]\n")).unwrap();
    let world = load(file);
    let said = |active: &str, check: i32| {
        let found = observed(|all, away| {
            let mut needs = crate::facts::Needs::default();
            crate::cmd::services::ask(&world, "n1", &mut needs, &|_| true);
            let unit = UnitFact { active: active.to_owned(), ..UnitFact::default() };
            let facts = all.get_mut("n1").unwrap();
            facts.units.extend(needs.units.into_iter().map(|name| (name, Fact::Present(unit.clone()))));
            facts.checks.extend(needs.checks.into_iter().map(|text| (text, Fact::Present(check))));
            all.remove("n2");
            away.insert("n2".to_owned(), plan::Unreachable::from("no answer".to_owned()));
        });
        let status = status(&world, &found);
        let line =
            status.text(Paint::default()).lines().find(|line| line.starts_with("redis")).unwrap().to_owned();
        let troubles: Vec<String> = status.troubles.into_iter().filter(|t| t.contains("redis")).collect();
        assert!(!status.unknown.iter().any(|unknown| unknown.contains("redis")), "{:?}", status.unknown);
        format!("{line} | {}", troubles.join("; "))
    };
    insta::assert_snapshot!(said("active", 0), @"redis           1 of 2 well: n2 could not be looked at |");
    insta::assert_snapshot!(said("active", 1), @"redis           0 of 2 well | redis-server.service on n1 runs and fails its check");
    insta::assert_snapshot!(said("failed", 0), @"redis           0 of 2 well: n1 is failed, n2 could not be looked at | redis-server.service on n1 is failed");
}
