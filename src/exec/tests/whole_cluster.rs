//! Randomized tests with three groups on the same hosts. Whatever the plan contains, only one host
//! is disrupted at a time.

use super::TestModel;
use super::simulation::{SeededRng, Simulation, all_changing_tasks, set_group_formed};
use crate::exec::schedule::task::Work;
use crate::playbook;
use crate::playbook::group::GroupId;

const GROUPS: [GroupId; 3] = [GroupId::ETCD, GroupId::K3S, GroupId::PATRONI];

/// Returns a test cluster with PostgreSQL and Kubernetes on three nodes, and a NAS with two votes.
fn three_group_model() -> TestModel {
    let text = include_str!("../../../inventories/cold-storage.toml");
    TestModel::new(text, &playbook::built_in().unwrap(), None)
}

#[test]
fn no_plan_disrupts_two_hosts_at_once() {
    let cluster = three_group_model();
    let mut rolled = [0; GROUPS.len()];
    for seed in 1..64 {
        let rng = &mut SeededRng(seed);
        let mut tasks = all_changing_tasks(&cluster);
        for (index, task) in &mut tasks {
            task.has_change = rng.below(2) == 0;
            task.disrupts_host = rng.below(16) == 0 && !cluster.resources[*index].rolling;
        }
        let mut sim = Simulation::new(&cluster, tasks, &[].into(), seed);
        for group in GROUPS {
            set_group_formed(&mut sim.view, &cluster, group, ["node1", "node2", "node3"][rng.below(3)]);
        }
        // The simulation itself asserts that two disruptions never overlap.
        for work in &sim.run().log {
            if let Work::Roll { group, .. } = work {
                rolled[GROUPS.iter().position(|known| known == group).unwrap()] += 1;
            }
        }
    }
    assert!(rolled.iter().all(|count| *count > 100), "{rolled:?}");
}

/// The leader restarts first for a lowered setting, even while other work keeps the leader's host
/// busy.
#[test]
fn leader_restarts_first_for_a_lowered_setting() {
    let cluster = three_group_model();
    for seed in 1..32 {
        let mut sim = Simulation::new(&cluster, all_changing_tasks(&cluster), &[].into(), seed);
        for group in GROUPS {
            set_group_formed(&mut sim.view, &cluster, group, "node2");
        }
        for host in ["node1", "node2", "node3", "nas"] {
            let own = serde_json::json!({
                "state": "running", "role": if host == "node2" { "primary" } else { "replica" }, "timeline": 1,
                "replication_state": "streaming",
                "pending_restart_reason": { "max_connections": { "old_value": "150", "new_value": "100" } },
            });
            sim.view.services.patroni.statuses.insert(host.to_owned(), own);
        }
        let sim = sim.run();
        let restarts = |work: &&Work| matches!(work, Work::Roll { step, .. } if cluster.id(*step).contains("patroni_restart"));
        let first = sim.log.iter().find(restarts).unwrap();
        assert_eq!(sim.hosts(first), ["node2".to_owned()].into(), "seed {seed}");
    }
}
