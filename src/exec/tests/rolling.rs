//! Scheduler tests for groups that are already running: one member changes at a time across the cluster,
//! and the leader's host goes last.

use std::collections::BTreeMap;

use super::TestModel;
use super::simulation::{Simulation, all_changing_tasks, set_group_formed};
use crate::exec::event::Outcome;
use crate::exec::schedule::task::{Task, Work};
use crate::playbook;
use crate::playbook::group::GroupId;

fn simulate_formed(seed: u64, leader: &str, tasks: BTreeMap<usize, Task>) -> Simulation<'static> {
    let cluster = TestModel::lab();
    let mut sim = Simulation::new(cluster, tasks, &BTreeMap::new(), seed);
    set_group_formed(&mut sim.view, cluster, GroupId::ETCD, leader);
    set_group_formed(&mut sim.view, cluster, GroupId::PATRONI, leader);
    sim.run()
}

/// Returns the hosts of the rolling steps that create members of `group`, in order.
fn member_step_hosts(sim: &Simulation<'_>, group: GroupId) -> Vec<String> {
    rolling_step_hosts(sim, group, true)
}

fn rolling_step_hosts(sim: &Simulation<'_>, group: GroupId, creates_member: bool) -> Vec<String> {
    let kind = |step: usize| TestModel::lab().resources[step].makes_member();
    let of_group = |work: &&Work| matches!(work, Work::Roll { group: g, step } if *g == group && kind(*step) == creates_member);
    sim.log.iter().filter(of_group).flat_map(|work| sim.hosts(work)).collect()
}

#[test]
fn the_leaders_host_is_last_whatever_is_ready_first() {
    for seed in 1..16 {
        for leader in ["node1", "node2", "node3"] {
            let sim = simulate_formed(seed, leader, all_changing_tasks(TestModel::lab()));
            assert!(!sim.log.iter().any(|work| matches!(work, Work::Form { .. })));
            for (group, steps) in [(GroupId::ETCD, 2), (GroupId::PATRONI, 1)] {
                let rolled = member_step_hosts(&sim, group);
                assert!(rolled.len() > 2 * steps, "{rolled:?}");
                let first = rolled.iter().position(|host| host == leader).unwrap();
                assert_eq!(first, rolled.len() - steps, "seed {seed}, leader {leader}: {rolled:?}");
            }
            let restarts = rolling_step_hosts(&sim, GroupId::PATRONI, false);
            assert_eq!((restarts.len(), restarts[3].as_str()), (4, leader), "{restarts:?}");
        }
    }
}

/// An unhealthy member is changed first even if its host is slower than the others, or if it is the
/// leader. A member with a full disk can remain the leader.
#[test]
fn unhealthy_member_is_changed_first() {
    for seed in 1..32 {
        let cluster = TestModel::lab();
        let mut sim = Simulation::new(cluster, all_changing_tasks(cluster), &BTreeMap::new(), seed);
        set_group_formed(&mut sim.view, cluster, GroupId::ETCD, if seed < 16 { "node1" } else { "node3" });
        set_group_formed(&mut sim.view, cluster, GroupId::PATRONI, "node1");
        sim.view.services.etcd.healthy.retain(|member| member != "node3");
        assert_eq!(member_step_hosts(&sim.run(), GroupId::ETCD)[0], "node3", "seed {seed}");
    }
}

#[test]
fn rolling_steps_never_overlap() {
    // The simulation completes work in random order and asserts that no two steps overlap.
    for seed in 1..16 {
        let cluster = TestModel::lab();
        let mut sim = Simulation::new(cluster, all_changing_tasks(cluster), &BTreeMap::new(), seed);
        set_group_formed(&mut sim.view, cluster, GroupId::ETCD, "nas");
        set_group_formed(&mut sim.view, cluster, GroupId::PATRONI, "node1");
        sim.run();
    }
}

/// A step that may take down a whole host disrupts every group on that host.
#[test]
fn disruptive_steps_never_overlap() {
    let cluster = TestModel::lab();
    let mut tasks = all_changing_tasks(cluster);
    let risky = |index: usize| {
        let id = cluster.id(index);
        id.contains("/sysctl:") || id.contains("/package:") || id.contains("/command:")
    };
    for (index, task) in &mut tasks {
        task.disrupts_host = risky(*index);
    }
    for seed in 1..16 {
        let sim = simulate_formed(seed, "node2", tasks.clone());
        assert!(sim.outcomes.values().all(|outcome| *outcome == Outcome::Changed));
        assert!(sim.outcomes.keys().filter(|index| risky(**index)).count() > 8);
    }
}

#[test]
fn failed_member_stops_the_rolling_update() {
    let cluster = TestModel::lab();
    let mut tasks = all_changing_tasks(cluster);
    for (index, task) in &mut tasks {
        task.has_change =
            cluster.resources[*index].rolling && cluster.resources[*index].playbook == "patroni";
    }
    let mut sim = Simulation::new(cluster, tasks, &BTreeMap::new(), 3);
    set_group_formed(&mut sim.view, cluster, GroupId::ETCD, "nas");
    set_group_formed(&mut sim.view, cluster, GroupId::PATRONI, "node1");
    let units =
        ["node1", "node2", "node3", "nas"].map(|h| cluster.find(&format!("{h}/unit:patroni.service")));
    sim.failing_steps = units.into();
    let sim = sim.run();
    assert_eq!(member_step_hosts(&sim, GroupId::PATRONI).len(), 1);
}

#[test]
fn member_steps_are_skipped_if_cluster_settings_fail() {
    let cluster = TestModel::lab();
    let mut sim = Simulation::new(cluster, all_changing_tasks(cluster), &BTreeMap::new(), 3);
    set_group_formed(&mut sim.view, cluster, GroupId::ETCD, "nas");
    set_group_formed(&mut sim.view, cluster, GroupId::PATRONI, "node1");
    sim.failing_steps = [cluster.find("cluster/patroni_config:dynamic-config")].into();
    let sim = sim.run();
    for id in ["node2/postgres_runtime_config:runtime-config", "node2/patroni_restart:pending-restart"] {
        assert!(matches!(sim.outcomes[&cluster.find(id)], Outcome::Skipped { .. }), "{id}");
    }
}

#[test]
fn a_converged_leader_does_not_hold_the_others_back() {
    let cluster = TestModel::lab();
    let mut tasks = all_changing_tasks(cluster);
    for (index, task) in &mut tasks {
        task.has_change = cluster.resources[*index].rolling && task.host == "node2";
    }
    let sim = simulate_formed(3, "node1", tasks);
    assert_eq!(member_step_hosts(&sim, GroupId::ETCD), ["node2", "node2"]);
    assert_eq!(member_step_hosts(&sim, GroupId::PATRONI), ["node2"]);
}

#[test]
fn replicas_that_depend_on_the_leader_restart_after_it() {
    let cluster = TestModel::lab();
    let mut tasks = all_changing_tasks(cluster);
    for (index, task) in &mut tasks {
        task.has_change =
            !cluster.resources[*index].makes_member() && cluster.resources[*index].playbook == "patroni";
    }
    for seed in 1..16 {
        let mut sim = Simulation::new(cluster, tasks.clone(), &BTreeMap::new(), seed);
        set_group_formed(&mut sim.view, cluster, GroupId::ETCD, "nas");
        set_group_formed(&mut sim.view, cluster, GroupId::PATRONI, "node2");
        for host in ["node1", "node2", "node3", "nas"] {
            let reason = serde_json::json!({ "max_connections": { "old_value": "200", "new_value": "100" } });
            let own = serde_json::json!({ "pending_restart": true, "pending_restart_reason": reason });
            sim.view.services.patroni.statuses.insert(host.to_owned(), own);
        }
        let sim = sim.run();
        assert_eq!(rolling_step_hosts(&sim, GroupId::PATRONI, false)[0], "node2", "seed {seed}");
    }
}

/// Returns the groups whose health the run waited for, in order.
fn gates(sim: &Simulation<'_>) -> Vec<GroupId> {
    let gate = |work: &Work| if let Work::Gate { group, .. } = work { Some(*group) } else { None };
    sim.log.iter().filter_map(gate).collect()
}

#[test]
fn a_gate_with_nothing_on_either_side_is_not_waited_for() {
    let cluster = TestModel::lab();
    let only = |id: &str| {
        let mut tasks = all_changing_tasks(cluster);
        let index = cluster.find(id);
        for (other, task) in &mut tasks {
            task.has_change = *other == index;
        }
        gates(&simulate_formed(3, "node1", tasks))
    };
    assert_eq!(only("node2/block:/etc/hosts"), []);
    assert_eq!(only("node2/unit:patroni.service"), [GroupId::ETCD, GroupId::PATRONI]);
    assert_eq!(only("node2/unit:keepalived.service"), [GroupId::ETCD, GroupId::PATRONI]);
    assert_eq!(only("cluster/etcd_auth:accounts"), [GroupId::ETCD]);
}

#[test]
fn leader_step_runs_on_the_current_leader() {
    let sim = simulate_formed(3, "node3", all_changing_tasks(TestModel::lab()));
    let wait = TestModel::lab().find("cluster/wait:database-vip");
    let host = sim.log.iter().find_map(|work| match work {
        Work::Late { host, steps } if steps.contains(&wait) => Some(host.as_str()),
        _ => None,
    });
    assert_eq!(host, Some("node3"));
}

/// PostgreSQL objects are probed again on the host where they will be applied, because the leader
/// may have changed since planning.
#[test]
fn postgres_objects_are_applied_on_the_current_leader() {
    let more = "[[postgres.database]]\nname = \"shop\"\nowner = \"app\"\nextensions = [\"pg_trgm\"]\n[[postgres.user]]\nname = \"app\"\n";
    let text = format!("{}\n{more}", include_str!("../../../inventories/lab.toml"));
    let cluster = TestModel::new(&text, &playbook::built_in().unwrap(), None);
    let mut sim = Simulation::new(&cluster, all_changing_tasks(&cluster), &BTreeMap::new(), 3);
    set_group_formed(&mut sim.view, &cluster, GroupId::ETCD, "node3");
    set_group_formed(&mut sim.view, &cluster, GroupId::PATRONI, "node3");
    let sim = sim.run();
    let mut done = Vec::new();
    for work in &sim.log {
        let Work::Late { host, steps } = work else { continue };
        let steps =
            steps.iter().map(|step| cluster.id(*step)).filter(|id| id.starts_with("cluster/postgres_"));
        done.extend(steps.map(|id| (host.as_str(), id)));
    }
    let order = ["user:app", "database:shop", "role_audit:role-audit", "extension:shop/pg_trgm"];
    let expected: Vec<String> = order.iter().map(|what| format!("cluster/postgres_{what}")).collect();
    assert_eq!(done, expected.iter().map(|id| ("node3", id.as_str())).collect::<Vec<_>>());
}

#[test]
fn unreadable_resource_is_probed_again_before_it_is_applied() {
    let cluster = TestModel::lab();
    let mut tasks = all_changing_tasks(cluster);
    let index = cluster.find("node2/block:/etc/hosts");
    tasks.get_mut(&index).unwrap().is_unknown = true;
    let sim = Simulation::new(cluster, tasks, &BTreeMap::new(), 3).run();
    let late = |work: &Work| matches!(work, Work::Late { steps, .. } if steps.contains(&index));
    assert_eq!(sim.log.iter().filter(|work| late(work)).count(), 1);
}

/// The VIP follows the leader, so keepalived restarts last on the leader's host.
#[test]
fn guest_follows_the_group_order_only_for_a_restart() {
    let cluster = TestModel::lab();
    let guest = |index: usize| cluster.id(index).ends_with("/unit:keepalived.service");
    for (disturbs, leader) in [(true, "node2"), (true, "node1"), (false, "node2")] {
        let mut tasks = all_changing_tasks(cluster);
        for (index, task) in &mut tasks {
            task.has_change = guest(*index);
            task.interrupts_service = disturbs;
        }
        let sim = simulate_formed(3, leader, tasks);
        let rolled = rolling_step_hosts(&sim, GroupId::PATRONI, false);
        assert_eq!(
            (rolled.len(), rolled.last().map(String::as_str)),
            if disturbs { (4, Some(leader)) } else { (0, None) }
        );
        assert_eq!(sim.outcomes.iter().filter(|(index, _)| guest(**index)).count(), 4);
    }
}
