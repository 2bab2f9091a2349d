//! Tests of the problems that `status` reports for simulated cluster states.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value, json};

use super::{load_workspace, quiet_ui};
use crate::cmd::status::exit_and_text;
use crate::facts::services::etcd::{EtcdFact, EtcdRow};
use crate::facts::services::patroni::PatroniFact;
use crate::facts::services::probes::ServiceFacts;
use crate::facts::{Fact, Facts, Interface, UnitFact};
use crate::health::build_status;
use crate::pipeline::snapshot::reachability_exit;
use crate::plan::{self, ObservedState};
use crate::report::error::Exit;
use crate::report::ui::OutputStyle;
use crate::workspace::Workspace;

pub(super) type FactsByHost = BTreeMap<String, Facts>;
/// The unreachable hosts, each with its cause.
pub(super) type UnreachableHosts = BTreeMap<String, plan::Unreachable>;

pub(super) const INVENTORY: &str = r#"[cluster]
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
[recorder]
enabled = false
[postgres]
version = 17
synchronous = false
"#;

pub(super) fn three_node_workspace() -> Workspace {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cluster.toml");
    fs::write(&file, INVENTORY).unwrap();
    load_workspace(file)
}

/// Returns the status that a Patroni member reports for itself.
pub(super) fn member_status(name: &str, is_primary: bool) -> Value {
    let role = if is_primary { "primary" } else { "replica" };
    json!({ "state": "running", "role": role, "timeline": 3, "replication_state": "streaming",
        "patroni": { "name": name } })
}

fn healthy_facts(member: &str, has_vip: bool) -> Facts {
    let row = |name: &str| EtcdRow {
        id: name.to_owned(),
        name: name.to_owned(),
        peer_urls: Vec::new(),
        is_learner: false,
    };
    let etcd = EtcdFact {
        has_data: true,
        is_healthy: true,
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
        has_data: true,
        member: Some(member_status(member, member == "n1")),
        cluster: Some(members),
        ..PatroniFact::default()
    };
    let addresses = if has_vip { vec!["10.0.0.200".to_owned()] } else { Vec::new() };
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
pub(super) fn observed(change: impl Fn(&mut FactsByHost, &mut UnreachableHosts)) -> ObservedState {
    let mut all: BTreeMap<String, Facts> =
        ["n1", "n2", "n3"].map(|name| (name.to_owned(), healthy_facts(name, name == "n1"))).into();
    let mut unreachable = BTreeMap::new();
    change(&mut all, &mut unreachable);
    ObservedState::new(all, unreachable, 1)
}

#[test]
fn healthy_cluster_is_reported_as_healthy() {
    let found = observed(|all, _| {
        all.get_mut("n2").unwrap().pending_restarts.insert("keepalived.service".into(), "reload".into());
    });
    let status = build_status(&three_node_workspace(), &found);
    insta::assert_snapshot!(status.text(OutputStyle::default()), @"
    NODE  ETCD     PATRONI  STATE      TIMELINE  LAG      VIP
    n1    healthy  leader   running    3         -        yes
    n2    healthy  replica  streaming  3         0 B      -
    n3    leader   replica  streaming  3         3.0 MiB  -

    etcd leader     n3
    etcd quorum     3 of 3 alive: tolerates 1 more failure
    Patroni leader  n1
    VIP             10.0.0.200 on n1
    no backup       postgres
    action needed   n2: keepalived.service has a pending reload

    cold: healthy.
    ");
    assert_eq!(status.json()["votes"]["margin"], 1);
}

/// A NAS can run two etcd members. `status` lists them by name only if their states differ.
#[test]
fn members_of_one_host_in_the_same_state_are_counted() {
    let workspace = load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into());
    let row = |name: &str| EtcdRow { id: name.into(), name: name.into(), ..EtcdRow::default() };
    let cell = |second: bool| {
        let members = ["nas-a", "nas-b"].map(row).to_vec();
        let member = |healthy| EtcdFact {
            has_data: true,
            is_healthy: healthy,
            members: members.clone(),
            ..EtcdFact::default()
        };
        let etcd = [("nas-a", true), ("nas-b", second)]
            .map(|(name, is_healthy)| (name.into(), Fact::Present(member(is_healthy))));
        let services = ServiceFacts { etcd: etcd.into(), ..ServiceFacts::default() };
        let nas = [("nas".to_owned(), Facts { services, ..Facts::default() })];
        build_status(&workspace, &ObservedState::new(nas.into(), [].into(), 1)).json()["members"][0]["etcd"]
            .clone()
    };
    assert_eq!([cell(true), cell(false)], ["2 healthy", "nas-a healthy; nas-b DOWN"]);
}

#[test]
fn quiet_status_prints_only_problems() {
    let quiet_output = |change: fn(&mut FactsByHost, &mut UnreachableHosts)| {
        let found = observed(change);
        exit_and_text(&quiet_ui(), &build_status(&three_node_workspace(), &found), reachability_exit(&found))
    };
    assert_eq!(quiet_output(|_, _| ()), (Exit::Clean, String::new()));
    let (exit, text) = quiet_output(|all, _| drop(all.insert("n2".into(), healthy_facts("n2", true))));
    assert!(exit == Exit::Differs && text.ends_with("is on n1 and n2 at once\n"), "{text}");
    let (exit, text) = quiet_output(|all, unreachable| {
        all.remove("n2");
        unreachable.insert("n2".into(), "n2: no answer".to_owned().into());
    });
    assert!(exit == Exit::Unreachable && text.contains("! n2 is unreachable"), "{text}");
}

#[test]
fn each_problem_is_reported() {
    let workspace = three_node_workspace();
    let problems = |change: fn(&mut FactsByHost, &mut UnreachableHosts)| {
        build_status(&workspace, &observed(change)).problems.join("; ")
    };
    let both = |all: &mut FactsByHost, _: &mut UnreachableHosts| {
        all.insert("n2".into(), healthy_facts("n2", true));
    };
    assert_eq!(problems(both), "the VIP 10.0.0.200 is on n1 and n2 at once");
    let vip_on_replica = |all: &mut FactsByHost, _: &mut UnreachableHosts| {
        all.insert("n1".into(), healthy_facts("n1", false));
        all.insert("n3".into(), healthy_facts("n3", true));
    };
    assert_eq!(problems(vip_on_replica), "the VIP 10.0.0.200 is on n3, but the primary is n1");
    let full = |all: &mut FactsByHost, _: &mut UnreachableHosts| {
        for member in all.values_mut().flat_map(|facts| facts.services.etcd.values_mut()) {
            let Fact::Present(fact) = member else { continue };
            fact.alarms = vec!["NOSPACE".to_owned()];
        }
    };
    assert!(problems(full).starts_with("etcd rejects writes (alarm NOSPACE): as root on an etcd node, free"));
    let fresh = |all: &mut FactsByHost, _: &mut UnreachableHosts| {
        for facts in all.values_mut() {
            *facts = Facts::default();
        }
    };
    let reported = problems(fresh);
    assert_eq!(
        reported,
        "etcd is not bootstrapped; PostgreSQL is not bootstrapped; no node holds the VIP 10.0.0.200"
    );
}

/// Tests the health of a standalone service, whose component has no group of members.
#[test]
fn service_is_healthy_if_it_runs_and_passes_its_check() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cluster.toml");
    fs::write(&file, format!("{INVENTORY}[redis]\nhosts = [\"n1\", \"n2\"]\n")).unwrap();
    let workspace = load_workspace(file);
    let redis_status = |active: &str, check: i32| {
        let found = observed(|all, unreachable| {
            let mut needs = crate::facts::Needs::default();
            crate::health::services::add_status_needs(&workspace, "n1", &mut needs, &|_| true);
            let unit = UnitFact { active: active.to_owned(), ..UnitFact::default() };
            let facts = all.get_mut("n1").unwrap();
            facts.units.extend(needs.units.into_iter().map(|name| (name, Fact::Present(unit.clone()))));
            facts.checks.extend(needs.checks.into_iter().map(|text| (text, Fact::Present(check))));
            all.remove("n2");
            unreachable.insert("n2".to_owned(), plan::Unreachable::from("no answer".to_owned()));
        });
        let status = build_status(&workspace, &found);
        let line = status
            .text(OutputStyle::default())
            .lines()
            .find(|line| line.starts_with("redis"))
            .unwrap()
            .to_owned();
        let problems: Vec<String> = status.problems.into_iter().filter(|t| t.contains("redis")).collect();
        assert!(!status.unknown.iter().any(|unknown| unknown.contains("redis")), "{:?}", status.unknown);
        format!("{line} | {}", problems.join("; "))
    };
    insta::assert_snapshot!(redis_status("active", 0), @"redis           1 of 2 healthy: n2 could not be checked |");
    insta::assert_snapshot!(redis_status("active", 1), @"redis           0 of 2 healthy | redis-server.service on n1 is running but fails its health check");
    insta::assert_snapshot!(redis_status("failed", 0), @"redis           0 of 2 healthy: n1 is failed, n2 could not be checked | redis-server.service on n1 is failed");
}
