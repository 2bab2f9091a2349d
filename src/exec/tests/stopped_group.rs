//! Tests that the members of a completely stopped group start together.

use std::collections::BTreeMap;

use super::TestModel;
use super::plans::{observe_empty_hosts, plan};
use super::simulation::{Simulation, all_changing_tasks, set_group_formed};
use crate::exec::schedule::Schedule;
use crate::exec::schedule::task::{Task, Work};
use crate::facts::View;
use crate::plan::Assessment;
use crate::playbook::group::GroupId;
use crate::playbook::resource::Kind;

/// The members of a stopped group start together, because no member can become healthy alone. A
/// group is stopped if all members were stopped, or if their units were removed and added again.
#[test]
fn members_of_a_stopped_group_start_together() {
    let cluster = TestModel::lab();
    for (seed, group) in (1..16).flat_map(|seed| [(seed, GroupId::ETCD), (seed, GroupId::PATRONI)]) {
        let mut tasks = all_changing_tasks(cluster);
        for (index, task) in &mut tasks {
            let resource = &cluster.resources[*index];
            let member = resource.group == Some(group) && resource.rolling && resource.makes_member();
            task.starts_unit = member && matches!(resource.kind, Kind::Unit(_));
            task.has_change = task.starts_unit || !member;
        }
        let mut sim = Simulation::new(cluster, tasks, &BTreeMap::new(), seed);
        set_group_formed(&mut sim.view, cluster, GroupId::ETCD, "node1");
        set_group_formed(&mut sim.view, cluster, GroupId::PATRONI, "node1");
        sim.view.services.etcd.healthy.clear();
        sim.view.services.patroni.statuses.clear();
        let sim = sim.run();
        let started = |work: &Work| match work {
            Work::Form { group: formed, steps } if *formed == group => Some(steps.len()),
            _ => None,
        };
        let members = if group == GroupId::ETCD { 5 } else { 4 };
        assert_eq!(sim.log.iter().filter_map(started).collect::<Vec<_>>(), [members], "{group:?}");
        let rolls = |work: &Work| match work {
            Work::Roll { group: other, step } => *other == group && cluster.resources[*step].makes_member(),
            _ => false,
        };
        assert!(!sim.log.iter().any(rolls), "{group:?}");
    }
}

/// Returns whether etcd counts as a stopped group. The tasks initially start every member, and
/// `change` can adjust them.
fn is_etcd_stopped(formed: bool, change: impl Fn(&mut BTreeMap<usize, Task>)) -> bool {
    let cluster = TestModel::lab();
    let mut tasks = all_changing_tasks(cluster);
    for (index, task) in &mut tasks {
        task.starts_unit =
            is_etcd_member_step(*index) && matches!(cluster.resources[*index].kind, Kind::Unit(_));
        task.has_change = task.starts_unit || !is_etcd_member_step(*index);
    }
    change(&mut tasks);
    let mut view = View::default();
    if formed {
        set_group_formed(&mut view, cluster, GroupId::ETCD, "node1");
        view.services.etcd.healthy.clear();
    }
    Schedule::new(&cluster.graph, &cluster.resources, tasks, &BTreeMap::new())
        .is_group_stopped(GroupId::ETCD, &view)
}

fn is_etcd_member_step(index: usize) -> bool {
    let resource = &TestModel::lab().resources[index];
    resource.group == Some(GroupId::ETCD) && resource.rolling && resource.makes_member()
}

#[test]
fn group_is_not_stopped_if_a_member_runs_or_has_other_changes() {
    let unit = |tasks: &BTreeMap<usize, Task>| *tasks.iter().find(|(_, task)| task.starts_unit).unwrap().0;
    assert!(is_etcd_stopped(true, |_| ()));
    assert!(!is_etcd_stopped(false, |_| ()), "there is no group yet");
    assert!(!is_etcd_stopped(true, |tasks| tasks.get_mut(&unit(tasks)).unwrap().starts_unit = false));
    let other = |(index, task): &(&usize, &mut Task)| is_etcd_member_step(**index) && !task.starts_unit;
    assert!(!is_etcd_stopped(true, |tasks| tasks.iter_mut().find(other).unwrap().1.has_change = true));
    assert!(is_etcd_stopped(true, |tasks| drop(tasks.remove(&unit(tasks)))), "its host is unknown");
}

/// One stopped member is started by a rolling step if the other members are healthy.
#[test]
fn single_stopped_member_is_a_rolling_step() {
    let cluster = TestModel::lab();
    let mut observed = observe_empty_hosts(cluster);
    set_group_formed(&mut observed.view, cluster, GroupId::ETCD, "node1");
    let all = plan(cluster, &observed);
    let member = |a: &&Assessment| a.host == "node3" && a.id.starts_with("node3/unit:etcd-patroni");
    let member = all.changes().find(member).unwrap().index;
    let others = all.changes().filter(|a| a.index != member).map(|a| (a.index, String::new())).collect();
    assert_eq!(
        cluster.planner().filter_plan(&all, &others, &observed.view).effects,
        [
            "etcd: 1 step, one at a time with a health check after each; member failures tolerated: 2 before, 1 during"
        ]
    );
}
