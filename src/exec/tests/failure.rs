//! Tests that a failure skips its dependents and nothing else.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::TestModel;
use super::simulation::{Simulation, all_changing_tasks, set_group_formed};
use crate::exec::event::Outcome;
use crate::exec::schedule::Schedule;
use crate::exec::schedule::task::Work;
use crate::facts::View;
use crate::playbook;
use crate::playbook::group::GroupId;

/// Returns the resources of `host`, deferred because the host is unreachable.
fn deferred_on_host(cluster: &TestModel, host: &str) -> BTreeMap<usize, String> {
    let there = cluster.resources.iter().enumerate().filter(|(_, resource)| *resource.hosts == [host]);
    there.map(|(index, _)| (index, format!("{host} does not answer"))).collect()
}

/// Returns whether any dependency whose success the resource requires did not succeed.
fn has_failed_dependency(
    cluster: &TestModel,
    sim: &Simulation<'_>,
    deferred: &BTreeMap<usize, String>,
    index: usize,
) -> bool {
    let bad = |before: &usize| {
        let ended = sim.outcomes.get(before);
        deferred.contains_key(before) || !matches!(ended, Some(Outcome::Changed | Outcome::Unchanged))
    };
    cluster.hard_dependencies(index).iter().any(bad)
}

fn check_outcomes(cluster: &TestModel, sim: &Simulation<'_>, deferred: &BTreeMap<usize, String>) {
    for index in (0..cluster.resources.len()).filter(|index| !deferred.contains_key(index)) {
        let (id, outcome) = (cluster.id(index), &sim.outcomes[&index]);
        match outcome {
            Outcome::Changed => assert!(!has_failed_dependency(cluster, sim, deferred, index), "{id}"),
            Outcome::Failed { .. } => assert!(sim.failing_steps.contains(&index), "{id}"),
            Outcome::Skipped { because } | Outcome::Deferred { because } => {
                assert!(!because.is_empty(), "{id} does not say why");
                assert!(because != id, "{id} names itself");
            }
            Outcome::Unchanged => panic!("{id} had something to do"),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: RngSeed::Fixed(20),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn failures_skip_what_depends_on_them(
        seed in 1_u64..,
        some in prop::collection::btree_set(0_usize..10_000, 0..12),
        host in prop::option::of(prop::sample::select(vec!["node1", "node2", "node3", "nas"])),
        shut in prop::option::of(prop::sample::select(vec![GroupId::ETCD, GroupId::PATRONI])),
        made in any::<bool>(),
    ) {
        let cluster = TestModel::lab();
        let deferred = host.map_or_default(|host| deferred_on_host(cluster, host));
        let mut tasks = all_changing_tasks(cluster);
        for (index, task) in &mut tasks {
            let resource = &cluster.resources[*index];
            task.host = resource.hosts.iter().find(|h| Some(h.as_str()) != host).unwrap_or(&task.host).clone();
        }
        let mut sim = Simulation::new(cluster, tasks, &deferred, seed);
        if made {
            set_group_formed(&mut sim.view, cluster, GroupId::ETCD, "node2");
            set_group_formed(&mut sim.view, cluster, GroupId::PATRONI, "node2");
        }
        sim.failing_steps = some.into_iter().map(|number| number % cluster.resources.len()).collect();
        sim.failing_gate = shut;
        check_outcomes(cluster, &sim.run(), &deferred);
    }
}

#[test]
fn unreachable_host_does_not_block_other_hosts() {
    let cluster = TestModel::lab();
    let deferred = deferred_on_host(cluster, "node3");
    let sim = Simulation::new(cluster, all_changing_tasks(cluster), &deferred, 5).run();
    let others = (0..cluster.resources.len()).filter(|index| !deferred.contains_key(index));
    for index in others {
        assert_eq!(sim.outcomes[&index], Outcome::Changed, "{}", cluster.id(index));
    }
}

#[test]
fn step_for_any_host_waits_for_an_unreachable_host_only_with_needs() {
    for (key, unreachable, runs) in [("after", "n2", true), ("after", "n1", false), ("needs", "n2", false)] {
        let steps = format!(
            "[[step]]\nname = 'own'\ndirectory = {{ path = '/srv/own' }}\n\
            [[step]]\nname = 'shared'\nonce = 'any'\n{key} = ['own']\ndirectory = {{ path = '/srv/shared' }}"
        );
        let cluster = &TestModel::tiny(&steps, None);
        let deferred = deferred_on_host(cluster, unreachable);
        let mut tasks = all_changing_tasks(cluster);
        for task in tasks.values_mut() {
            task.has_change = false;
        }
        let ended =
            Schedule::new(&cluster.graph, &cluster.resources, tasks, &deferred).resolve_without_work();
        let reached = (cluster.find("cluster/directory:/srv/shared"), Outcome::Unchanged);
        assert_eq!(ended.contains(&reached), runs, "{key}, {unreachable}: {ended:?}");
    }
}

/// Returns the `TestModel` of the lab inventory during a rotation of the cluster's internal passwords.
pub(super) fn rotating_model() -> TestModel {
    let mut files = crate::base::builtin::playbooks();
    for (name, source) in &mut files {
        *source =
            crate::base::span::Source::new(name, source.text.replace("\"computed.rotating\"", "\"true\""));
    }
    let playbooks = playbook::read(&files).unwrap();
    TestModel::new(include_str!("../../../inventories/lab.toml"), &playbooks, None)
}

#[test]
fn password_rotation_waits_for_all_clients_of_the_password() {
    let cluster = &rotating_model();
    let config = cluster.find("nas/file:/etc/patroni/config.yml");
    let passwords = ["etcd_password:patroni", "postgres_password:replicator"];
    let passwords = passwords.map(|label| cluster.find(&format!("cluster/{label}")));
    for (fails, deferred) in [(true, BTreeMap::new()), (false, deferred_on_host(cluster, "nas"))] {
        let mut sim = Simulation::new(cluster, all_changing_tasks(cluster), &deferred, 5);
        set_group_formed(&mut sim.view, cluster, GroupId::ETCD, "node2");
        set_group_formed(&mut sim.view, cluster, GroupId::PATRONI, "node2");
        sim.failing_steps = fails.then_some(config).into_iter().collect();
        let sim = sim.run();
        for index in passwords {
            let is_held_back =
                matches!(sim.outcomes[&index], Outcome::Skipped { .. } | Outcome::Deferred { .. });
            assert!(is_held_back, "{}: {:?}", cluster.id(index), sim.outcomes[&index]);
        }
        let root = cluster.find("cluster/etcd_password:root");
        let settings = cluster.find("cluster/patroni_config:dynamic-config");
        // Other playbooks do not depend on the new passwords.
        let later = cluster.find("node1/unit:keepalived.service");
        for index in [root, settings, later] {
            assert_eq!(sim.outcomes[&index], Outcome::Changed, "{}", cluster.id(index));
        }
    }
}

#[test]
fn gate_is_deferred_if_all_members_are_deferred() {
    let cluster = TestModel::lab();
    let all_of = |index: usize| (index, format!("{} does not answer", cluster.resources[index].hosts[0]));
    let deferred: BTreeMap<usize, String> = (0..cluster.resources.len()).map(all_of).collect();
    let sim = Simulation::new(cluster, all_changing_tasks(cluster), &deferred, 5).run();
    assert!(!sim.log.iter().any(|work| matches!(work, Work::Gate { .. })));
    let outcomes: BTreeSet<bool> =
        sim.outcomes.values().map(|outcome| matches!(outcome, Outcome::Deferred { .. })).collect();
    assert!(outcomes.iter().all(|deferred| *deferred), "{:?}", sim.outcomes);
}

/// A step that is blocked by a group's health gate names the member that failed. If no member step ran, it
/// gives the reason why they were deferred.
#[test]
fn gate_blames_a_failed_member_before_unreachable_ones() {
    let cluster = TestModel::lab();
    let accounts = cluster.find("cluster/etcd_auth:accounts");
    let members: Vec<usize> = (0..cluster.resources.len())
        .filter(|index| {
            cluster.resources[*index].group == Some(GroupId::ETCD) && cluster.resources[*index].rolling
        })
        .collect();
    let (tried, others): (Vec<usize>, Vec<usize>) =
        members.iter().partition(|index| cluster.resources[**index].item.as_deref() == Some("nas-b"));
    let why = "its host does not answer".to_owned();
    let outcome_behind_gate = |unreachable: &[usize]| {
        let deferred = unreachable.iter().map(|index| (*index, why.clone())).collect();
        let mut sim = Simulation::new(cluster, all_changing_tasks(cluster), &deferred, 5);
        sim.failing_steps.extend(&tried);
        sim.run().outcomes[&accounts].clone()
    };
    assert_eq!(outcome_behind_gate(&members), Outcome::Deferred { because: why.clone() });
    let named = outcome_behind_gate(&others);
    assert!(matches!(&named, Outcome::Skipped { because } if because.contains("nas-b")), "{named:?}");
}

/// If the selected members of a new group fail to start, an unselected member must not make the run wait
/// for the group's health until the timeout.
#[test]
fn gate_is_not_polled_if_the_group_could_not_be_formed() {
    let cluster = TestModel::lab();
    for formed in [false, true] {
        let mut view = View::default();
        set_group_formed(&mut view, cluster, GroupId::ETCD, "node2");
        if formed {
            set_group_formed(&mut view, cluster, GroupId::PATRONI, "node2");
        }
        let unselected = deferred_on_host(cluster, "nas");
        let mut sim = Simulation::new(cluster, all_changing_tasks(cluster), &unselected, 5);
        let members = ["node1", "node2", "node3"].map(|host| format!("{host}/unit:patroni.service"));
        sim.failing_steps.extend(members.map(|id| cluster.find(&id)));
        sim.schedule = sim.schedule.with_unselected(unselected.into_keys().collect(), &view);
        sim.view = view;
        let sim = sim.run();
        let gate = |work: &Work| matches!(work, Work::Gate { group, .. } if *group == GroupId::PATRONI);
        assert_eq!(sim.log.iter().any(gate), formed);
    }
}
