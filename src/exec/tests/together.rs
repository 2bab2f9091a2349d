//! Tests that the members of a completely stopped group start together.

use std::collections::BTreeMap;

use super::World;
use super::plans::{observe, plan};
use super::sim::{Sim, all, form};
use crate::exec::schedule::Schedule;
use crate::exec::task::{Task, Work};
use crate::facts::View;
use crate::group::GroupId;
use crate::plan::Assessment;
use crate::resource::Kind;

/// All members were stopped, or their units were removed and added again. No member can become
/// healthy alone.
#[test]
fn a_group_that_rests_starts_at_once() {
    let world = World::lab();
    for (seed, group) in (1..16).flat_map(|seed| [(seed, GroupId::ETCD), (seed, GroupId::PATRONI)]) {
        let mut tasks = all(world);
        for (index, task) in &mut tasks {
            let resource = &world.resources[*index];
            let member = resource.group == Some(group) && resource.rolling && resource.makes_member();
            task.starts = member && matches!(resource.kind, Kind::Unit(_));
            task.changes = task.starts || !member;
        }
        let mut sim = Sim::new(world, tasks, &BTreeMap::new(), seed);
        form(&mut sim.view, world, GroupId::ETCD, "node1");
        form(&mut sim.view, world, GroupId::PATRONI, "node1");
        sim.view.services.etcd.healthy.clear();
        sim.view.services.patroni.own.clear();
        let sim = sim.drive();
        let started = |work: &Work| match work {
            Work::Form { group: formed, steps } if *formed == group => Some(steps.len()),
            _ => None,
        };
        let members = if group == GroupId::ETCD { 5 } else { 4 };
        assert_eq!(sim.log.iter().filter_map(started).collect::<Vec<_>>(), [members], "{group:?}");
        let rolls = |work: &Work| match work {
            Work::Roll { group: other, step } => *other == group && world.resources[*step].makes_member(),
            _ => false,
        };
        assert!(!sim.log.iter().any(rolls), "{group:?}");
    }
}

/// Returns whether etcd counts as stopped if all of its members are off and `change` then adjusts
/// the tasks.
fn rests(formed: bool, change: impl Fn(&mut BTreeMap<usize, Task>)) -> bool {
    let world = World::lab();
    let mut tasks = all(world);
    for (index, task) in &mut tasks {
        task.starts = etcd(*index) && matches!(world.resources[*index].kind, Kind::Unit(_));
        task.changes = task.starts || !etcd(*index);
    }
    change(&mut tasks);
    let mut view = View::default();
    if formed {
        form(&mut view, world, GroupId::ETCD, "node1");
        view.services.etcd.healthy.clear();
    }
    Schedule::new(&world.graph, &world.resources, tasks, &BTreeMap::new()).rests(GroupId::ETCD, &view)
}

fn etcd(index: usize) -> bool {
    let resource = &World::lab().resources[index];
    resource.group == Some(GroupId::ETCD) && resource.rolling && resource.makes_member()
}

#[test]
fn one_that_runs_or_has_more_to_change_is_no_rest() {
    let unit = |tasks: &BTreeMap<usize, Task>| *tasks.iter().find(|(_, task)| task.starts).unwrap().0;
    assert!(rests(true, |_| ()));
    assert!(!rests(false, |_| ()), "there is no group yet");
    assert!(!rests(true, |tasks| tasks.get_mut(&unit(tasks)).unwrap().starts = false));
    let other = |(index, task): &(&usize, &mut Task)| etcd(**index) && !task.starts;
    assert!(!rests(true, |tasks| tasks.iter_mut().find(other).unwrap().1.changes = true));
    assert!(rests(true, |tasks| drop(tasks.remove(&unit(tasks)))), "nobody knows of its host");
}

/// The other members are healthy.
#[test]
fn one_member_that_is_off_is_no_group_at_rest() {
    let world = World::lab();
    let mut observed = observe(world);
    form(&mut observed.view, world, GroupId::ETCD, "node1");
    let all = plan(world, &observed);
    let member = |a: &&Assessment| a.host == "node3" && a.id.starts_with("node3/unit:etcd-patroni");
    let member = all.changes().find(member).unwrap().index;
    let others = all.changes().filter(|a| a.index != member).map(|a| (a.index, String::new())).collect();
    assert_eq!(
        world.planner().without(&all, &others, &observed.view).effects,
        ["etcd: 1 step, one at a time behind its health; votes that may be lost: 2 before, 1 during"]
    );
}
