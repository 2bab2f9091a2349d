//! Scheduler tests for formed groups: one member changes at a time across the cluster, and the
//! leader's host goes last.

use std::collections::BTreeMap;

use super::World;
use super::sim::{Sim, all, form};
use crate::exec::event::Outcome;
use crate::exec::task::{Task, Work};
use crate::group::GroupId;
use crate::playbook;

fn formed(seed: u64, leader: &str, tasks: BTreeMap<usize, Task>) -> Sim<'static> {
    let world = World::lab();
    let mut sim = Sim::new(world, tasks, &BTreeMap::new(), seed);
    form(&mut sim.view, world, GroupId::ETCD, leader);
    form(&mut sim.view, world, GroupId::PATRONI, leader);
    sim.drive()
}

/// Returns the hosts of the rolling steps that create members of `group`, in order.
fn rolled(sim: &Sim<'_>, group: GroupId) -> Vec<String> {
    hosts(sim, group, true)
}

fn hosts(sim: &Sim<'_>, group: GroupId, makes: bool) -> Vec<String> {
    let kind = |step: usize| World::lab().resources[step].makes_member();
    let of_group =
        |work: &&Work| matches!(work, Work::Roll { group: g, step } if *g == group && kind(*step) == makes);
    sim.log.iter().filter(of_group).flat_map(|work| sim.hosts(work)).collect()
}

#[test]
fn the_leaders_host_is_last_whatever_is_ready_first() {
    for seed in 1..16 {
        for leader in ["node1", "node2", "node3"] {
            let sim = formed(seed, leader, all(World::lab()));
            assert!(!sim.log.iter().any(|work| matches!(work, Work::Form { .. })));
            for (group, steps) in [(GroupId::ETCD, 2), (GroupId::PATRONI, 1)] {
                let rolled = rolled(&sim, group);
                assert!(rolled.len() > 2 * steps, "{rolled:?}");
                let first = rolled.iter().position(|host| host == leader).unwrap();
                assert_eq!(first, rolled.len() - steps, "seed {seed}, leader {leader}: {rolled:?}");
            }
            let restarts = hosts(&sim, GroupId::PATRONI, false);
            assert_eq!((restarts.len(), restarts[3].as_str()), (4, leader), "{restarts:?}");
        }
    }
}

/// This holds even if the member's host is slower than the others, or if the member is the leader,
/// which it can remain with a full disk.
#[test]
fn who_is_down_is_mended_before_anybody_else_is_missed() {
    for seed in 1..32 {
        let world = World::lab();
        let mut sim = Sim::new(world, all(world), &BTreeMap::new(), seed);
        form(&mut sim.view, world, GroupId::ETCD, if seed < 16 { "node1" } else { "node3" });
        form(&mut sim.view, world, GroupId::PATRONI, "node1");
        sim.view.services.etcd.healthy.retain(|member| member != "node3");
        assert_eq!(rolled(&sim.drive(), GroupId::ETCD)[0], "node3", "seed {seed}");
    }
}

#[test]
fn one_step_at_a_time() {
    // The simulation completes work in random order and asserts that no two steps overlap.
    for seed in 1..16 {
        let world = World::lab();
        let mut sim = Sim::new(world, all(world), &BTreeMap::new(), seed);
        form(&mut sim.view, world, GroupId::ETCD, "nas");
        form(&mut sim.view, world, GroupId::PATRONI, "node1");
        sim.drive();
    }
}

/// A step that may take down a whole host disrupts every group on that host.
#[test]
fn what_may_take_a_host_down_is_done_beside_nothing_of_the_kind() {
    let world = World::lab();
    let mut tasks = all(world);
    let risky = |index: usize| {
        let id = world.id(index);
        id.contains("/sysctl:") || id.contains("/package:") || id.contains("/command:")
    };
    for (index, task) in &mut tasks {
        task.disrupts = risky(*index);
    }
    for seed in 1..16 {
        let sim = formed(seed, "node2", tasks.clone());
        assert!(sim.ended.values().all(|outcome| *outcome == Outcome::Changed));
        assert!(sim.ended.keys().filter(|index| risky(**index)).count() > 8);
    }
}

#[test]
fn one_that_failed_keeps_the_others_as_they_are() {
    let world = World::lab();
    let mut tasks = all(world);
    for (index, task) in &mut tasks {
        task.changes = world.resources[*index].rolling && world.resources[*index].playbook == "patroni";
    }
    let mut sim = Sim::new(world, tasks, &BTreeMap::new(), 3);
    form(&mut sim.view, world, GroupId::ETCD, "nas");
    form(&mut sim.view, world, GroupId::PATRONI, "node1");
    let units = ["node1", "node2", "node3", "nas"].map(|h| world.find(&format!("{h}/unit:patroni.service")));
    sim.fails = units.into();
    let sim = sim.drive();
    assert_eq!(rolled(&sim, GroupId::PATRONI).len(), 1);
}

#[test]
fn members_do_not_look_for_what_was_not_made_for_all_of_them() {
    let world = World::lab();
    let mut sim = Sim::new(world, all(world), &BTreeMap::new(), 3);
    form(&mut sim.view, world, GroupId::ETCD, "nas");
    form(&mut sim.view, world, GroupId::PATRONI, "node1");
    sim.fails = [world.find("cluster/patroni_config:settings of the whole cluster")].into();
    let sim = sim.drive();
    for id in ["node2/postgres_in_force:what is in force", "node2/patroni_restart:restart for settings"] {
        assert!(matches!(sim.ended[&world.find(id)], Outcome::Skipped { .. }), "{id}");
    }
}

#[test]
fn a_converged_leader_does_not_hold_the_others_back() {
    let world = World::lab();
    let mut tasks = all(world);
    for (index, task) in &mut tasks {
        task.changes = world.resources[*index].rolling && task.host == "node2";
    }
    let sim = formed(3, "node1", tasks);
    assert_eq!(rolled(&sim, GroupId::ETCD), ["node2", "node2"]);
    assert_eq!(rolled(&sim, GroupId::PATRONI), ["node2"]);
}

#[test]
fn who_can_only_follow_the_leader_comes_after_it() {
    let world = World::lab();
    let mut tasks = all(world);
    for (index, task) in &mut tasks {
        task.changes =
            !world.resources[*index].makes_member() && world.resources[*index].playbook == "patroni";
    }
    for seed in 1..16 {
        let mut sim = Sim::new(world, tasks.clone(), &BTreeMap::new(), seed);
        form(&mut sim.view, world, GroupId::ETCD, "nas");
        form(&mut sim.view, world, GroupId::PATRONI, "node2");
        for host in ["node1", "node2", "node3", "nas"] {
            let reason = serde_json::json!({ "max_connections": { "old_value": "200", "new_value": "100" } });
            let own = serde_json::json!({ "pending_restart": true, "pending_restart_reason": reason });
            sim.view.services.patroni.own.insert(host.to_owned(), own);
        }
        let sim = sim.drive();
        assert_eq!(hosts(&sim, GroupId::PATRONI, false)[0], "node2", "seed {seed}");
    }
}

/// Returns the groups whose gates were polled, in order.
fn gates(sim: &Sim<'_>) -> Vec<GroupId> {
    let gate = |work: &Work| if let Work::Gate { group, .. } = work { Some(*group) } else { None };
    sim.log.iter().filter_map(gate).collect()
}

#[test]
fn a_gate_with_nothing_on_either_side_is_not_waited_for() {
    let world = World::lab();
    let only = |id: &str| {
        let mut tasks = all(world);
        let index = world.find(id);
        for (other, task) in &mut tasks {
            task.changes = *other == index;
        }
        gates(&formed(3, "node1", tasks))
    };
    assert_eq!(only("node2/block:/etc/hosts"), []);
    assert_eq!(only("node2/unit:patroni.service"), [GroupId::ETCD, GroupId::PATRONI]);
    assert_eq!(only("node2/unit:keepalived.service"), [GroupId::ETCD, GroupId::PATRONI]);
    assert_eq!(only("cluster/etcd_auth:accounts"), [GroupId::ETCD]);
}

#[test]
fn what_runs_once_on_the_leader_goes_where_it_is_by_now() {
    let sim = formed(3, "node3", all(World::lab()));
    let wait = World::lab().find("cluster/wait:the address answers");
    let host = sim.log.iter().find_map(|work| match work {
        Work::Late { host, steps } if steps.contains(&wait) => Some(host.as_str()),
        _ => None,
    });
    assert_eq!(host, Some("node3"));
}

/// The objects are probed again where they will be applied, because the leader may have changed.
#[test]
fn what_is_declared_in_postgres_is_done_by_whoever_leads_by_then() {
    let more = "[[postgres.database]]\nname = \"shop\"\nowner = \"app\"\nextensions = [\"pg_trgm\"]\n[[postgres.user]]\nname = \"app\"\n";
    let text = format!("{}\n{more}", include_str!("../../../inventories/lab.toml"));
    let world = World::new(&text, &playbook::built_in().unwrap(), None);
    let mut sim = Sim::new(&world, all(&world), &BTreeMap::new(), 3);
    form(&mut sim.view, &world, GroupId::ETCD, "node3");
    form(&mut sim.view, &world, GroupId::PATRONI, "node3");
    let sim = sim.drive();
    let mut done = Vec::new();
    for work in &sim.log {
        let Work::Late { host, steps } = work else { continue };
        let steps = steps.iter().map(|step| world.id(*step)).filter(|id| id.starts_with("cluster/postgres_"));
        done.extend(steps.map(|id| (host.as_str(), id)));
    }
    let order = ["user:app", "database:shop", "powers:powers of roles", "extension:shop/pg_trgm"];
    let expected: Vec<String> = order.iter().map(|what| format!("cluster/postgres_{what}")).collect();
    assert_eq!(done, expected.iter().map(|id| ("node3", id.as_str())).collect::<Vec<_>>());
}

#[test]
fn what_cannot_be_read_is_read_again_before_it_is_done() {
    let world = World::lab();
    let mut tasks = all(world);
    let index = world.find("node2/block:/etc/hosts");
    tasks.get_mut(&index).unwrap().unknown = true;
    let sim = Sim::new(world, tasks, &BTreeMap::new(), 3).drive();
    let late = |work: &Work| matches!(work, Work::Late { steps, .. } if steps.contains(&index));
    assert_eq!(sim.log.iter().filter(|work| late(work)).count(), 1);
}

/// The VIP follows the leader, so keepalived restarts last on the leader's host.
#[test]
fn a_guest_that_restarts_keeps_to_the_groups_order_and_one_that_starts_does_not() {
    let world = World::lab();
    let guest = |index: usize| world.id(index).ends_with("/unit:keepalived.service");
    for (disturbs, leader) in [(true, "node2"), (true, "node1"), (false, "node2")] {
        let mut tasks = all(world);
        for (index, task) in &mut tasks {
            task.changes = guest(*index);
            task.disturbs = disturbs;
        }
        let sim = formed(3, leader, tasks);
        let rolled = hosts(&sim, GroupId::PATRONI, false);
        assert_eq!(
            (rolled.len(), rolled.last().map(String::as_str)),
            if disturbs { (4, Some(leader)) } else { (0, None) }
        );
        assert_eq!(sim.ended.iter().filter(|(index, _)| guest(**index)).count(), 4);
    }
}
