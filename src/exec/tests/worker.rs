//! Tests of the decisions that a worker makes without any connection: which members block a change,
//! when a group may form, and when polls are shared.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Instant;

use futures_util::future::join;
use serde_json::json;

use super::World;
use super::lab::bare;
use super::plans::{self, observe, plan};
use super::sim::form;
use crate::exec::event::Outcome;
use crate::exec::journal::Journal;
use crate::exec::lock::Lock;
use crate::exec::look::group_needs;
use crate::exec::mutex::lock;
use crate::exec::work::Worker;
use crate::expand::Resource;
use crate::facts::View;
use crate::graph::Graph;
use crate::group::{GroupId, Handover};
use crate::plan::{Assessment, Plan};
use crate::resource::{Change, Fate, Gone, Kind};

/// Returns a view in which the lab's etcd is formed and all members except `down` are healthy.
fn formed(down: &[&str]) -> View {
    let mut view = View::default();
    form(&mut view, World::lab(), GroupId::ETCD, "node1");
    view.services.etcd.healthy.retain(|name| !down.contains(&name.as_str()));
    view
}

/// Returns a worker without connections or assessments.
fn worker(world: &World, began: View) -> Worker<'_> {
    let dir = tempfile::tempdir().unwrap();
    let journal = Journal::open(dir.path(), "tiny", "run").unwrap();
    let mut apply = bare(world, observe(world), dir.path().to_owned());
    apply.plan = Plan::default();
    apply.observed.view = began;
    apply.worker("run".to_owned(), Lock::default(), journal, &BTreeMap::new())
}

/// Returns the units that run the members of `group`.
fn members(group: GroupId) -> Vec<usize> {
    let member = |(_, r): &(usize, &Resource)| {
        r.group == Some(group) && r.rolling && r.makes_member() && matches!(r.kind, Kind::Unit(_))
    };
    World::lab().resources.iter().enumerate().filter(member).map(|(index, _)| index).collect()
}

/// Copies the assessments of `indices` from `plan` into the worker.
fn judge(worker: &Worker<'_>, plan: &Plan, indices: &[usize]) {
    let judged = plan.assessments.iter().filter(|a| indices.contains(&a.index));
    lock(&worker.assessed).extend(judged.map(|a| (a.index, a.clone())));
}

#[test]
fn a_member_that_does_no_part_is_named_unless_this_run_starts_it() {
    let worker = worker(World::lab(), formed(&["nas-a"]));
    let absent = |but| worker.absent(GroupId::ETCD, but, &worker.view()).map(|why| why.says);
    let named = Some("unhealthy etcd member nas-a".to_owned());
    assert_eq!(absent(None), named);
    assert_eq!(absent(Some(("nas", Some("nas-b")))), named);
    assert_eq!(absent(Some(("nas", Some("nas-a")))), None);
    let all = plan(World::lab(), &observe(World::lab()));
    judge(&worker, &all, &members(GroupId::ETCD));
    assert_eq!(absent(None), None);
}

#[test]
fn one_that_leaves_its_group_may_be_away() {
    let mut world = World::tiny(plans::STEPS, None);
    let gone = |host: &str, group: GroupId| {
        let kind = serde_json::from_value(json!({ "unit": { "name": "own" } })).unwrap();
        let fate = Fate::Removed { with: BTreeSet::new() };
        let gone = Gone { kind, reason: String::new(), fate };
        let mut resource = Resource::gone(&format!("{host}/unit:own"), host, gone, "own");
        resource.group = Some(group);
        resource
    };
    world.resources.extend([gone("nas", GroupId::ETCD), gone("node3", GroupId::PATRONI)]);
    world.graph = Graph::build(&world.resources, &world.playbooks).unwrap();
    let worker = worker(&world, formed(&[]));
    let fell = |host| worker.fell(GroupId::ETCD, host, &formed(&["node3", "nas-a"])).map(|why| why.says);
    let named = "etcd member node3 became unhealthy during this run";
    assert_eq!(fell("node1").as_deref(), Some(named));
    assert_eq!(fell("node3"), None);
}

/// A minority of etcd members would create data without reaching quorum. Patroni can start with one
/// member.
#[tokio::test]
async fn a_first_start_of_voters_needs_a_majority() {
    let worker = worker(World::lab(), View::default());
    let (etcd, patroni) = (members(GroupId::ETCD), members(GroupId::PATRONI));
    let because = "only 2 of 5 etcd members are ready to start, but bootstrapping requires a quorum";
    let skipped = |index: &usize| (*index, Outcome::Skipped { because: because.to_owned() });
    let refused: Vec<_> = etcd[..2].iter().map(skipped).collect();
    assert_eq!(worker.form(GroupId::ETCD, &etcd[..2]).await, refused);
    // Both calls pass the majority check. They return nothing because the steps have no assessment.
    assert_eq!(worker.form(GroupId::ETCD, &etcd[..3]).await, []);
    assert_eq!(worker.form(GroupId::PATRONI, &patroni[..1]).await, []);
}

#[tokio::test]
async fn where_the_first_member_does_not_start_the_others_do_not_either() {
    let worker = worker(World::lab(), View::default());
    let all = plan(World::lab(), &observe(World::lab()));
    let units = members(GroupId::PATRONI);
    judge(&worker, &all, &units);
    let outcomes = worker.form(GroupId::PATRONI, &units[..3]).await;
    assert!(matches!(&outcomes[0], (first, Outcome::Failed { .. }) if *first == units[0]), "{outcomes:?}");
    let because = World::lab().id(units[0]).to_owned();
    let skipped = |index| (index, Outcome::Skipped { because: because.clone() });
    assert_eq!(outcomes[1..], [skipped(units[1]), skipped(units[2])]);
}

#[tokio::test]
async fn what_was_not_judged_is_not_done_nor_what_requires_it() {
    let world = World::tiny(plans::STEPS, None);
    let worker = worker(&world, View::default());
    let all = plan(&world, &observe(&world));
    let [file, unit, other, good] =
        ["n1/file:/etc/a", "n1/unit:a", "n1/file:/etc/b", "n1/unit:b"].map(|id| world.find(id));
    judge(&worker, &all, &[file, unit, good]);
    lock(&worker.assessed).get_mut(&file).unwrap().change = Change::Refused("no".to_owned());
    let steps = [(file, vec![]), (unit, vec![file]), (other, vec![]), (good, vec![])];
    let outcomes = worker.batch("n1", &steps).await;
    let failed = |why: &str| Outcome::Failed { why: why.to_owned() };
    let skipped = Outcome::Skipped { because: "n1/file:/etc/a".to_owned() };
    assert!(matches!(outcomes[3], (last, Outcome::Failed { .. }) if last == good), "nobody is connected");
    assert_eq!(
        outcomes[..3],
        [(file, failed("no")), (unit, skipped), (other, failed("the step was not assessed before it was scheduled"))]
    );
}

/// The NAS runs two members, and the script must address the one that is the leader.
#[test]
fn the_member_that_leads_is_asked_to_hand_over() {
    let worker = worker(World::lab(), formed(&[]));
    for (from, other) in [("nas-a", "nas-b"), ("nas-b", "nas-a")] {
        let unit = World::lab().find(&format!("nas/unit:etcd-patroni@{from}.service"));
        let [from, to, to_id] = [from, "node1", "1"].map(str::to_owned);
        let handover = Handover { word: "move of the lead", from, to, to_id, cost: "" };
        let script = worker.hand_over_script(unit, "nas", &handover).unwrap();
        let member = |name: &str| {
            let is = |r: &&Resource| matches!(&r.kind, Kind::EtcdMember(member) if member.name == name);
            let found = World::lab().resources.iter().find(is).unwrap();
            let Kind::EtcdMember(member) = &found.kind else { panic!() };
            script.expose().contains(&member.client)
        };
        assert!(member(&handover.from) && !member(other), "{script:?}");
    }
}

/// The update may be faulty.
#[test]
fn a_package_is_updated_on_one_host_at_a_time() {
    let dir = tempfile::tempdir().unwrap();
    let mut apply = bare(World::lab(), observe(World::lab()), dir.path().to_owned());
    assert_eq!(apply.paced().named, BTreeMap::new());
    let package = |a: &&mut Assessment| matches!(a.kind, Kind::Package(_));
    apply.plan.assessments.iter_mut().find(package).unwrap().change = Change::Update(Vec::new());
    assert_eq!(apply.paced().named, [("packages".to_owned(), 1)].into());
}

#[test]
fn hosts_of_members_are_asked_for_their_group_and_no_others() {
    let hosts: Vec<String> = group_needs(&World::lab().resources).into_keys().collect();
    assert_eq!(hosts, ["nas", "node1", "node2", "node3"]);
    assert!(group_needs(&World::tiny(plans::STEPS, None).resources).is_empty());
}

/// Otherwise every waiter would probe all members of the group separately.
#[tokio::test]
async fn one_reading_serves_all_who_wait_and_counts_once_for_each() {
    let worker = worker(World::lab(), View::default());
    let before = Instant::now();
    let (one, other) = join(worker.look_after(before), worker.look_after(before)).await;
    assert_eq!(one, other);
    assert!(worker.look_after(one).await > one);
}

/// A poll made since the last change is reused, and an earlier poll is not.
#[tokio::test]
async fn a_gate_goes_by_two_readings_after_the_last_change() {
    let worker = worker(World::lab(), View::default());
    let newest = |worker: &Worker<'_>| *worker.freshness.read.try_lock().unwrap();
    for (changes, newer) in [(false, [false, true]), (true, [true, true])] {
        worker.look().await;
        let before = newest(&worker);
        if changes {
            worker.freshness.change();
        }
        let seen = Mutex::new(Vec::new());
        let healthy = |worker: &Worker<'_>| {
            lock(&seen).push(newest(worker) > before);
            true
        };
        worker.look_until("etcd", GroupId::ETCD, healthy).await.unwrap();
        assert_eq!(*lock(&seen), newer);
    }
}

/// This reduces the load on hosts with starting members. The poll that passes the gate still covers
/// all groups.
#[tokio::test]
async fn a_group_that_is_not_well_is_read_alone() {
    let worker = worker(World::lab(), View::default());
    let seen = Mutex::new(Vec::new());
    let healthy = |worker: &Worker<'_>| {
        let glanced = worker.freshness.glanced.try_lock().unwrap().get(&GroupId::ETCD).copied();
        lock(&seen).push(glanced > *worker.freshness.read.try_lock().unwrap());
        lock(&seen).len() > 2
    };
    worker.look_until("etcd", GroupId::ETCD, healthy).await.unwrap();
    assert_eq!(*lock(&seen), [false, true, true, false]);
    let all = &worker.group_needs["node1"].services;
    let [etcd, patroni] = [GroupId::ETCD, GroupId::PATRONI].map(|group| all.of_group(group.word()));
    assert_eq!([&etcd, &patroni].map(|own| (own.etcd.len(), own.patroni.is_some())), [(1, false), (0, true)]);
    let waits = [all, &patroni].map(|asked| format!("{:?}", asked.sections(1)).contains(":8008/patroni"));
    assert_eq!(waits, [true, false], "a glance does not wait for a server that starts");
}
