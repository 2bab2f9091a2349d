//! Scheduler tests for serial steps: what may run concurrently, where a batch ends, and what a
//! failure cancels.

use std::collections::BTreeMap;

use super::World;
use super::lab::Lab;
use super::sim::{all, form, steps_of};
use crate::exec::event::Outcome;
use crate::exec::schedule::Schedule;
use crate::exec::serial::{disrupts, serial};
use crate::exec::task::{State, Work};
use crate::facts::View;
use crate::group::GroupId;
use crate::playbook;
use crate::span::Source;

const BASE: &str = r#"
[playbook]
name = "base"
title = "tests"
on = "base"

[[step]]
name = "x"
serial = true
file = { path = "/x", content = "x" }

[[step]]
name = "y"
file = { path = "/y", content = "y" }

[[step]]
name = "z"
after = ["x"]
file = { path = "/z", content = "z" }
"#;

const OTHER: &str = r#"
[playbook]
name = "other"
title = "tests"
on = "base"

[[step]]
name = "w"
serial = true
file = { path = "/w", content = "w" }
"#;

fn world(texts: &[&str]) -> World {
    let parse = |text: &&str| playbook::parse(&Source::new("test.toml", (*text).to_owned())).unwrap();
    World::new(super::TINY, &texts.iter().map(parse).collect::<Vec<_>>(), None)
}

/// Returns a schedule in which only the steps in `changes` have a change. They are given as short
/// ids, such as `n1/x`.
pub(super) fn schedule<'a>(world: &'a World, changes: &[&str]) -> Schedule<'a> {
    let mut tasks = all(world);
    for (index, task) in &mut tasks {
        task.changes = changes.contains(&short(world, *index).as_str());
        task.serial = world.resources[*index].serial;
    }
    Schedule::new(&world.graph, &world.resources, tasks, &BTreeMap::new())
}

fn short(world: &World, index: usize) -> String {
    world.id(index).replace("file:/", "")
}

/// Starts the next work and returns it with the sorted short ids of its steps.
pub(super) fn next(world: &World, schedule: &mut Schedule<'_>, view: &View) -> (Option<Work>, String) {
    schedule.settle();
    let work = schedule.next(view);
    let mut steps: Vec<String> = work.iter().flat_map(steps_of).map(|index| short(world, index)).collect();
    steps.sort();
    (work, steps.join(" "))
}

fn ended(work: &Work, outcome: &Outcome) -> Vec<(usize, Outcome)> {
    steps_of(work).into_iter().map(|step| (step, outcome.clone())).collect()
}

/// The rule applies whether or not a group is formed.
#[test]
fn only_its_like_on_another_host_waits() {
    let world = world(&[BASE, OTHER]);
    let mut formed = View::default();
    form(&mut formed, World::lab(), GroupId::ETCD, "node1");
    for view in [View::default(), formed] {
        for (beside, goes) in [("n2/x", ""), ("n2/y", "n2/y"), ("n2/w", "n2/w")] {
            let mut schedule = schedule(&world, &["n1/x", beside]);
            assert_eq!(next(&world, &mut schedule, &view).1, "n1/x");
            assert_eq!(next(&world, &mut schedule, &view).1, goes, "{beside}");
        }
    }
}

#[test]
fn it_ends_the_turn_of_its_host() {
    let changes = ["n1/x", "n1/y", "n1/z"];
    let (one, view) = (world(&[BASE]), View::default());
    let mut turns = schedule(&one, &changes);
    let (work, steps) = next(&one, &mut turns, &view);
    assert_eq!(steps, "n1/x n1/y");
    let work = work.unwrap();
    turns.end(&work, &ended(&work, &Outcome::Changed));
    assert_eq!(next(&one, &mut turns, &view).1, "n1/z");
    // Without `serial`, the steps share one batch in which the last requires the first.
    let plain = world(&[&BASE.replace("serial = true", "")]);
    let Some(Work::Batch { steps, .. }) = next(&plain, &mut schedule(&plain, &changes), &view).0 else {
        panic!()
    };
    let [x, z] = ["n1/file:/x", "n1/file:/z"].map(|id| plain.find(id));
    assert_eq!(steps.iter().find(|(step, _)| *step == z), Some(&(z, vec![x])));
}

#[test]
fn where_one_failed_its_like_stays_as_it_is() {
    let (world, view) = (world(&[BASE, OTHER]), View::default());
    let mut schedule = schedule(&world, &["n1/x", "n2/x", "n2/y", "n2/w"]);
    let work = next(&world, &mut schedule, &view).0.unwrap();
    schedule.end(&work, &ended(&work, &Outcome::Failed { why: "no".to_owned() }));
    let because = "n1/file:/x".to_owned();
    assert!(schedule.settle().contains(&(world.find("n2/file:/x"), Outcome::Skipped { because })));
    assert_eq!(next(&world, &mut schedule, &view).1, "n2/w n2/y");
}

/// The changes are a member's file and a step that depends on the member's group.
#[test]
fn nothing_goes_through_a_gate_in_one_script() {
    let members =
        BASE.replace("on = \"base\"", "on = \"base\"\ngroup = \"etcd\"").replace("serial", "rolling");
    let world = world(&[&members, &OTHER.replace("on = \"base\"", "on = \"base\"\nneeds = [\"base\"]")]);
    let mut schedule = schedule(&world, &["n1/x", "n1/w"]);
    assert_eq!(next(&world, &mut schedule, &View::default()).1, "n1/x");
}

#[test]
fn one_member_that_failed_stops_others_of_its_group_that_wait_for_a_change() {
    let world = World::lab();
    let units = ["node1", "node2", "node3", "nas"].map(|h| world.find(&format!("{h}/unit:patroni.service")));
    let mut tasks = all(world);
    tasks.get_mut(&units[3]).unwrap().changes = false;
    let mut schedule = Schedule::new(&world.graph, &world.resources, tasks, &BTreeMap::new());
    let node = |schedule: &Schedule<'_>, unit| {
        schedule.resource_nodes().find(|(_, other)| *other == unit).unwrap().0
    };
    let running = node(&schedule, units[1]);
    schedule.states[running.index()] = State::Running;
    schedule.stop_rolling(GroupId::PATRONI, &[(units[0], Outcome::Failed { why: "no".to_owned() })]);
    let stopped = |unit| schedule.stopped.contains_key(&node(&schedule, unit));
    assert_eq!(units.map(stopped), [true, false, true, false]);
    let other = |(_, index): &(_, usize)| {
        let resource = &world.resources[*index];
        !resource.rolling || resource.group != Some(GroupId::PATRONI)
    };
    assert!(!schedule.resource_nodes().filter(other).any(|(node, _)| schedule.stopped.contains_key(&node)));
}

#[test]
fn a_gate_that_failed_is_named_by_its_group() {
    let world = world(&[BASE]);
    let mut schedule = schedule(&world, &[]).fail_fast(true);
    let gate = Work::Gate { group: GroupId::ETCD, node: 0 };
    schedule.halt(&gate, &ended_gate());
    assert_eq!(schedule.halted.as_deref(), Some("cluster/gate:etcd"));
}

fn ended_gate() -> Vec<(usize, Outcome)> {
    vec![(0, Outcome::Failed { why: "no".to_owned() })]
}

/// An example is a replica that can lower a setting only after its leader has.
#[test]
fn who_did_what_it_could_has_its_turn_again() {
    let world = World::lab();
    let mut tasks = all(world);
    for (index, task) in &mut tasks {
        task.changes = world.id(*index).ends_with("/unit:patroni.service");
    }
    let mut view = View::default();
    form(&mut view, world, GroupId::ETCD, "node1");
    form(&mut view, world, GroupId::PATRONI, "node1");
    let mut schedule = Schedule::new(&world.graph, &world.resources, tasks, &BTreeMap::new());
    let first = loop {
        let work = next(world, &mut schedule, &view).0.unwrap();
        if !matches!(work, Work::Gate { .. }) {
            break work;
        }
        schedule.end(&work, &[]);
    };
    assert!(matches!(first, Work::Roll { .. }), "{first:?}");
    schedule.end(&first, &[]);
    assert_eq!(schedule.next(&view), Some(first));
}

const KINDS: &str = r#"
[[step]]
name = "confirmed"
confirm = true
file = { path = "ROOT/a", content = "a" }

[[step]]
name = "serial"
serial = true
file = { path = "ROOT/b", content = "b" }

[[step]]
name = "starts"
serial = true
unit = { name = "a", state = "started" }

[[step]]
name = "runs"
unit = { name = "b", state = "started" }
"#;

#[tokio::test]
async fn what_only_starts_waits_for_no_other_host() {
    let lab = Lab::new(KINDS);
    std::fs::write(lab.path("n1", "units/b.service"), "").unwrap();
    let apply = lab.apply().await;
    let tasks = apply.tasks();
    let of = |label: &str| lab.world.find(&format!("n1/{label}"));
    let steps = ["file:/hac-test-root/a", "file:/hac-test-root/b", "unit:a", "unit:b"].map(of);
    let judged = |index: usize| apply.plan.assessments.iter().find(|a| a.index == index).unwrap();
    assert_eq!(steps.map(|i| serial(&lab.world.resources[i], judged(i))), [true, true, false, false]);
    assert_eq!(steps.map(|i| disrupts(&lab.world.resources[i], judged(i))), [true, true, false, false]);
    assert_eq!(steps.map(|index| tasks[&index].starts), [false, false, true, false]);
}
