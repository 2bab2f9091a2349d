//! Tests of the decisions that a worker makes without any connection: which members block a change,
//! when a group may form, and when polls are shared.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Instant;

use futures_util::future::join;
use serde_json::json;

use super::TestModel;
use super::plans::{self, observe_empty_hosts, plan};
use super::simulation::set_group_formed;
use super::test_cluster::offline_apply;
use crate::component::etcd::member::EtcdMember;
use crate::exec::event::Outcome;
use crate::exec::journal::Journal;
use crate::exec::lock::ClusterLock;
use crate::exec::mutex::lock;
use crate::exec::worker::Worker;
use crate::exec::worker::health_poll::group_needs;
use crate::facts::View;
use crate::plan::graph::Graph;
use crate::plan::{Assessment, Plan};
use crate::playbook::expand::Resource;
use crate::playbook::group::{GroupId, Handover};
use crate::playbook::resource::{Change, Kind, Orphan, OrphanAction};

/// Returns a cluster state in which the lab's etcd is bootstrapped and all members except `down` are
/// healthy.
fn etcd_view(down: &[&str]) -> View {
    let mut view = View::default();
    set_group_formed(&mut view, TestModel::lab(), GroupId::ETCD, "node1");
    view.services.etcd.healthy.retain(|name| !down.contains(&name.as_str()));
    view
}

/// Returns a worker without connections or assessments.
fn offline_worker(cluster: &TestModel, initial_view: View) -> Worker<'_> {
    let dir = tempfile::tempdir().unwrap();
    let journal = Journal::open(dir.path(), "tiny", "run").unwrap();
    let mut apply = offline_apply(cluster, observe_empty_hosts(cluster), dir.path().to_owned());
    apply.plan = Plan::default();
    apply.observed.view = initial_view;
    apply.into_worker("run".to_owned(), ClusterLock::default(), journal, &BTreeMap::new())
}

/// Returns the units that run the members of `group`.
fn member_units(group: GroupId) -> Vec<usize> {
    let member = |(_, r): &(usize, &Resource)| {
        r.group == Some(group) && r.rolling && r.makes_member() && matches!(r.kind, Kind::Unit(_))
    };
    TestModel::lab().resources.iter().enumerate().filter(member).map(|(index, _)| index).collect()
}

/// Copies the assessments of `indices` from `plan` into the worker.
fn load_assessments(worker: &Worker<'_>, plan: &Plan, indices: &[usize]) {
    let assessments = plan.assessments.iter().filter(|a| indices.contains(&a.index));
    lock(&worker.assessments).extend(assessments.map(|a| (a.index, a.clone())));
}

#[test]
fn unhealthy_member_is_reported_unless_this_run_starts_it() {
    let worker = offline_worker(TestModel::lab(), etcd_view(&["nas-a"]));
    let refusal =
        |except| worker.check_unhealthy_members(GroupId::ETCD, except, &worker.view()).map(|why| why.message);
    let named = Some("unhealthy etcd member nas-a".to_owned());
    assert_eq!(refusal(None), named);
    assert_eq!(refusal(Some(("nas", Some("nas-b")))), named);
    assert_eq!(refusal(Some(("nas", Some("nas-a")))), None);
    let all = plan(TestModel::lab(), &observe_empty_hosts(TestModel::lab()));
    load_assessments(&worker, &all, &member_units(GroupId::ETCD));
    assert_eq!(refusal(None), None);
}

#[test]
fn a_stopped_member_may_start_after_the_others_lose_quorum() {
    let worker = offline_worker(TestModel::lab(), etcd_view(&["node1"]));
    let all = plan(TestModel::lab(), &observe_empty_hosts(TestModel::lab()));
    let units = member_units(GroupId::ETCD);
    let start = all.assessments.iter().find(|a| units.contains(&a.index) && a.host == "node1").unwrap();
    let other = all.assessments.iter().find(|a| a.host == "node1" && a.change.new_value("state").is_none());
    let is_refused = |change: &Assessment, down: &[&str]| {
        worker.check_failures_before_change(GroupId::ETCD, change, &etcd_view(down)).is_some()
    };
    assert!(!is_refused(start, &["node1", "node2", "node3"]));
    assert!(is_refused(other.unwrap(), &["node1", "node2", "node3"]));
    assert!(is_refused(start, &["node1", "node2"]), "the group still has a quorum");
}

#[test]
fn member_that_is_being_removed_may_be_unhealthy() {
    let mut cluster = TestModel::tiny(plans::STEPS, None);
    let gone = |host: &str, group: GroupId| {
        let kind = serde_json::from_value(json!({ "unit": { "name": "own" } })).unwrap();
        let fate = OrphanAction::Remove { also_removed: BTreeSet::new() };
        let gone = Orphan { kind, reason: String::new(), action: fate };
        let mut resource = Resource::orphaned(&format!("{host}/unit:own"), host, gone, "own");
        resource.group = Some(group);
        resource
    };
    cluster.resources.extend([gone("nas", GroupId::ETCD), gone("node3", GroupId::PATRONI)]);
    cluster.graph = Graph::build(&cluster.resources, &cluster.playbooks).unwrap();
    let worker = offline_worker(&cluster, etcd_view(&[]));
    let refusal = |host| {
        worker
            .check_newly_unhealthy(GroupId::ETCD, host, &etcd_view(&["node3", "nas-a"]))
            .map(|why| why.message)
    };
    let named = "etcd member node3 became unhealthy during this run";
    assert_eq!(refusal("node1").as_deref(), Some(named));
    assert_eq!(refusal("node3"), None);
}

/// etcd is not bootstrapped by a minority of its members, which would create data without reaching quorum.
/// Patroni can start with one member.
#[tokio::test]
async fn a_first_start_of_voters_needs_a_majority() {
    let worker = offline_worker(TestModel::lab(), View::default());
    let (etcd, patroni) = (member_units(GroupId::ETCD), member_units(GroupId::PATRONI));
    let because = "only 2 of 5 etcd members are ready to start, but bootstrapping requires a quorum";
    let skipped = |index: &usize| (*index, Outcome::Skipped { because: because.to_owned() });
    let refused: Vec<_> = etcd[..2].iter().map(skipped).collect();
    assert_eq!(worker.form_group(GroupId::ETCD, &etcd[..2]).await, refused);
    // Both `form_group` calls pass the majority check. They return no outcomes because the steps
    // have no assessment.
    assert_eq!(worker.form_group(GroupId::ETCD, &etcd[..3]).await, []);
    assert_eq!(worker.form_group(GroupId::PATRONI, &patroni[..1]).await, []);
}

#[tokio::test]
async fn other_members_are_skipped_if_the_first_fails_to_start() {
    let worker = offline_worker(TestModel::lab(), View::default());
    let all = plan(TestModel::lab(), &observe_empty_hosts(TestModel::lab()));
    let units = member_units(GroupId::PATRONI);
    load_assessments(&worker, &all, &units);
    let outcomes = worker.form_group(GroupId::PATRONI, &units[..3]).await;
    assert!(matches!(&outcomes[0], (first, Outcome::Failed { .. }) if *first == units[0]), "{outcomes:?}");
    let because = TestModel::lab().id(units[0]).to_owned();
    let skipped = |index| (index, Outcome::Skipped { because: because.clone() });
    assert_eq!(outcomes[1..], [skipped(units[1]), skipped(units[2])]);
}

#[tokio::test]
async fn unassessed_steps_fail_and_their_dependents_are_skipped() {
    let cluster = TestModel::tiny(plans::STEPS, None);
    let worker = offline_worker(&cluster, View::default());
    let all = plan(&cluster, &observe_empty_hosts(&cluster));
    let [file, unit, other, good] =
        ["n1/file:/etc/a", "n1/unit:a", "n1/file:/etc/b", "n1/unit:b"].map(|id| cluster.find(id));
    load_assessments(&worker, &all, &[file, unit, good]);
    lock(&worker.assessments).get_mut(&file).unwrap().change = Change::Refused("no".to_owned());
    let steps = [(file, vec![]), (unit, vec![file]), (other, vec![]), (good, vec![])];
    let outcomes = worker.run_batch("n1", &steps).await;
    let failed = |why: &str| Outcome::Failed { why: why.to_owned() };
    let skipped = Outcome::Skipped { because: "n1/file:/etc/a".to_owned() };
    assert!(matches!(outcomes[3], (last, Outcome::Failed { .. }) if last == good), "no host is connected");
    assert_eq!(
        outcomes[..3],
        [
            (file, failed("no")),
            (unit, skipped),
            (
                other,
                failed("internal error: the step was scheduled without a planned change; please report this")
            )
        ]
    );
}

/// The NAS runs two etcd members, and the handover script must address the member that is the leader.
#[test]
fn handover_script_addresses_the_leader() {
    let worker = offline_worker(TestModel::lab(), etcd_view(&[]));
    for (from, other) in [("nas-a", "nas-b"), ("nas-b", "nas-a")] {
        let unit = TestModel::lab().find(&format!("nas/unit:etcd-patroni@{from}.service"));
        let [from, to, to_id] = [from, "node1", "1"].map(str::to_owned);
        let handover = Handover { operation: "move of the lead", from, to, to_id, client_impact: "" };
        let script = worker.hand_over_script(unit, "nas", &handover).unwrap();
        let member = |name: &str| {
            let is =
                |r: &&Resource| r.kind.downcast::<EtcdMember>().is_some_and(|member| member.name == name);
            let found = TestModel::lab().resources.iter().find(is).unwrap();
            let member = found.kind.downcast::<EtcdMember>().unwrap().clone();
            script.expose().contains(&member.client)
        };
        assert!(member(&handover.from) && !member(other), "{script:?}");
    }
}

/// A package update runs on one host at a time because the new version may be faulty.
#[test]
fn a_package_is_updated_on_one_host_at_a_time() {
    let dir = tempfile::tempdir().unwrap();
    let mut apply =
        offline_apply(TestModel::lab(), observe_empty_hosts(TestModel::lab()), dir.path().to_owned());
    assert_eq!(apply.take_parallelism().named, BTreeMap::new());
    let package = |a: &&mut Assessment| matches!(a.kind, Kind::Package(_));
    apply.plan.assessments.iter_mut().find(package).unwrap().change = Change::Update(Vec::new());
    assert_eq!(apply.take_parallelism().named, [("packages".to_owned(), 1)].into());
}

#[test]
fn only_hosts_with_members_are_polled_for_group_health() {
    let hosts: Vec<String> = group_needs(&TestModel::lab().resources).into_keys().collect();
    assert_eq!(hosts, ["nas", "node1", "node2", "node3"]);
    assert!(group_needs(&TestModel::tiny(plans::STEPS, None).resources).is_empty());
}

/// Tasks that wait for the same group share one poll. Otherwise each task would probe all members
/// separately.
#[tokio::test]
async fn concurrent_waiters_share_a_poll_and_use_it_only_once() {
    let worker = offline_worker(TestModel::lab(), View::default());
    let before = Instant::now();
    let (one, other) = join(worker.poll_groups_after(before), worker.poll_groups_after(before)).await;
    assert_eq!(one, other);
    assert!(worker.poll_groups_after(one).await > one);
}

/// A gate reuses a health poll that was made after the last change, but not an earlier poll.
#[tokio::test]
async fn gate_requires_two_polls_after_the_last_change() {
    let worker = offline_worker(TestModel::lab(), View::default());
    let newest = |worker: &Worker<'_>| *worker.freshness.last_poll.try_lock().unwrap();
    for (changes, newer) in [(false, [false, true]), (true, [true, true])] {
        worker.poll_groups().await;
        let before = newest(&worker);
        if changes {
            worker.freshness.record_change();
        }
        let seen = Mutex::new(Vec::new());
        let healthy = |worker: &Worker<'_>| {
            lock(&seen).push(newest(worker) > before);
            true
        };
        worker.wait_until_healthy("etcd", GroupId::ETCD, healthy).await.unwrap();
        assert_eq!(*lock(&seen), newer);
    }
}

/// Polling only the unhealthy group reduces the load on hosts with starting members. The final
/// poll, which lets the gate pass, still covers all groups.
#[tokio::test]
async fn unhealthy_group_is_polled_alone() {
    let worker = offline_worker(TestModel::lab(), View::default());
    let seen = Mutex::new(Vec::new());
    let healthy = |worker: &Worker<'_>| {
        let group_poll = worker.freshness.last_group_poll.try_lock().unwrap().get(&GroupId::ETCD).copied();
        lock(&seen).push(group_poll > *worker.freshness.last_poll.try_lock().unwrap());
        lock(&seen).len() > 2
    };
    worker.wait_until_healthy("etcd", GroupId::ETCD, healthy).await.unwrap();
    assert_eq!(*lock(&seen), [false, true, true, false]);
    let all = &worker.group_needs["node1"].services;
    let [etcd, patroni] = [GroupId::ETCD, GroupId::PATRONI].map(|group| all.probes_for_group(group.name()));
    assert_eq!([&etcd, &patroni].map(|own| (own.etcd.len(), own.patroni.is_some())), [(1, false), (0, true)]);
    let waits = [all, &patroni].map(|needs| format!("{:?}", needs.sections()).contains(":8008/patroni"));
    assert_eq!(waits, [true, false], "a quick probe does not wait for a server that starts");
}
