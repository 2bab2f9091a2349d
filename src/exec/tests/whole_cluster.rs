//! Randomized tests with three groups on the same hosts. Whatever the plan contains, only one host
//! is disrupted at a time.

use super::World;
use super::sim::{Dice, Sim, all, form};
use crate::exec::task::Work;
use crate::group::GroupId;
use crate::playbook;

const GROUPS: [GroupId; 3] = [GroupId::ETCD, GroupId::K3S, GroupId::PATRONI];

/// Returns a model with PostgreSQL and Kubernetes on three nodes, and a NAS with two votes.
fn seed_000() -> World {
    let text = include_str!("../../../inventories/cold-storage.toml");
    World::new(text, &playbook::built_in().unwrap(), None)
}

#[test]
fn no_plan_disturbs_two_hosts_at_any_time() {
    let world = seed_000();
    let mut rolled = [0; GROUPS.len()];
    for seed in 1..64 {
        let dice = &mut Dice(seed);
        let mut tasks = all(&world);
        for (index, task) in &mut tasks {
            task.changes = dice.below(2) == 0;
            task.disrupts = dice.below(16) == 0 && !world.resources[*index].rolling;
        }
        let mut sim = Sim::new(&world, tasks, &[].into(), seed);
        for group in GROUPS {
            form(&mut sim.view, &world, group, ["node1", "node2", "node3"][dice.below(3)]);
        }
        // The simulation itself asserts that two disruptions never overlap.
        for work in &sim.drive().log {
            if let Work::Roll { group, .. } = work {
                rolled[GROUPS.iter().position(|known| known == group).unwrap()] += 1;
            }
        }
    }
    assert!(rolled.iter().all(|count| *count > 100), "{rolled:?}");
}

/// This must hold even while other work keeps the leader's host busy.
#[test]
fn what_only_a_leader_can_lower_it_lowers_first() {
    let world = seed_000();
    for seed in 1..32 {
        let mut sim = Sim::new(&world, all(&world), &[].into(), seed);
        for group in GROUPS {
            form(&mut sim.view, &world, group, "node2");
        }
        for host in ["node1", "node2", "node3", "nas"] {
            let own = serde_json::json!({
                "state": "running", "role": if host == "node2" { "primary" } else { "replica" }, "timeline": 1,
                "replication_state": "streaming",
                "pending_restart_reason": { "max_connections": { "old_value": "150", "new_value": "100" } },
            });
            sim.view.services.patroni.own.insert(host.to_owned(), own);
        }
        let sim = sim.drive();
        let restarts = |work: &&Work| matches!(work, Work::Roll { step, .. } if world.id(*step).contains("patroni_restart"));
        let first = sim.log.iter().find(restarts).unwrap();
        assert_eq!(sim.hosts(first), ["node2".to_owned()].into(), "seed {seed}");
    }
}
