//! Tests that a failure skips its dependents and nothing else.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::World;
use super::sim::{Sim, all, form};
use crate::exec::event::Outcome;
use crate::exec::task::Work;
use crate::facts::View;
use crate::group::GroupId;
use crate::playbook;

/// Returns the resources of `host`, deferred because the host is unreachable.
fn away(world: &World, host: &str) -> BTreeMap<usize, String> {
    let there = world.resources.iter().enumerate().filter(|(_, resource)| *resource.hosts == [host]);
    there.map(|(index, _)| (index, format!("{host} does not answer"))).collect()
}

/// Returns whether a hard dependency of the resource did not succeed.
fn doomed(world: &World, sim: &Sim<'_>, deferred: &BTreeMap<usize, String>, index: usize) -> bool {
    let bad = |before: &usize| {
        let ended = sim.ended.get(before);
        deferred.contains_key(before) || !matches!(ended, Some(Outcome::Changed | Outcome::Unchanged))
    };
    world.before(index).iter().any(bad)
}

fn check(world: &World, sim: &Sim<'_>, deferred: &BTreeMap<usize, String>) {
    for index in (0..world.resources.len()).filter(|index| !deferred.contains_key(index)) {
        let (id, outcome) = (world.id(index), &sim.ended[&index]);
        match outcome {
            Outcome::Changed => assert!(!doomed(world, sim, deferred, index), "{id}"),
            Outcome::Failed { .. } => assert!(sim.fails.contains(&index), "{id}"),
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
        let world = World::lab();
        let deferred = host.map(|host| away(world, host)).unwrap_or_default();
        let mut tasks = all(world);
        for (index, task) in &mut tasks {
            let resource = &world.resources[*index];
            task.host = resource.hosts.iter().find(|h| Some(h.as_str()) != host).unwrap_or(&task.host).clone();
        }
        let mut sim = Sim::new(world, tasks, &deferred, seed);
        if made {
            form(&mut sim.view, world, GroupId::ETCD, "node2");
            form(&mut sim.view, world, GroupId::PATRONI, "node2");
        }
        sim.fails = some.into_iter().map(|number| number % world.resources.len()).collect();
        sim.shut = shut;
        check(world, &sim.drive(), &deferred);
    }
}

#[test]
fn an_unreachable_host_leaves_the_others_work_whole() {
    let world = World::lab();
    let deferred = away(world, "node3");
    let sim = Sim::new(world, all(world), &deferred, 5).drive();
    let others = (0..world.resources.len()).filter(|index| !deferred.contains_key(index));
    for index in others {
        assert_eq!(sim.ended[&index], Outcome::Changed, "{}", world.id(index));
    }
}

/// Returns the lab model during a rotation of the cluster's internal passwords.
fn rotating() -> World {
    let mut files = crate::shipped::playbooks();
    for (name, source) in &mut files {
        *source = crate::span::Source::new(name, source.text.replace("\"computed.rotating\"", "\"true\""));
    }
    let playbooks = playbook::read(&files).unwrap();
    World::new(include_str!("../../../inventories/lab.toml"), &playbooks, None)
}

#[test]
fn passwords_wait_for_whoever_logs_in_with_them() {
    let world = &rotating();
    let config = world.find("nas/file:/etc/patroni/config.yml");
    let passwords = ["etcd_password:patroni", "postgres_password:replicator"];
    let passwords = passwords.map(|label| world.find(&format!("cluster/{label}")));
    for (fails, deferred) in [(true, BTreeMap::new()), (false, away(world, "nas"))] {
        let mut sim = Sim::new(world, all(world), &deferred, 5);
        form(&mut sim.view, world, GroupId::ETCD, "node2");
        form(&mut sim.view, world, GroupId::PATRONI, "node2");
        sim.fails = fails.then_some(config).into_iter().collect();
        let sim = sim.drive();
        for index in passwords {
            let held = matches!(sim.ended[&index], Outcome::Skipped { .. } | Outcome::Deferred { .. });
            assert!(held, "{}: {:?}", world.id(index), sim.ended[&index]);
        }
        let root = world.find("cluster/etcd_password:root");
        let settings = world.find("cluster/patroni_config:settings of the whole cluster");
        for index in [root, settings] {
            assert_eq!(sim.ended[&index], Outcome::Changed, "{}", world.id(index));
        }
    }
}

#[test]
fn a_gate_nobody_could_be_tried_for_is_deferred_with_its_members() {
    let world = World::lab();
    let all_of = |index: usize| (index, format!("{} does not answer", world.resources[index].hosts[0]));
    let deferred: BTreeMap<usize, String> = (0..world.resources.len()).map(all_of).collect();
    let sim = Sim::new(world, all(world), &deferred, 5).drive();
    assert!(!sim.log.iter().any(|work| matches!(work, Work::Gate { .. })));
    let outcomes: BTreeSet<bool> =
        sim.ended.values().map(|outcome| matches!(outcome, Outcome::Deferred { .. })).collect();
    assert!(outcomes.iter().all(|deferred| *deferred), "{:?}", sim.ended);
}

/// A step behind the gate names the member that failed or, if no member was attempted, the reason
/// for the deferral.
#[test]
fn a_gate_names_the_member_that_failed_before_those_that_are_away() {
    let world = World::lab();
    let accounts = world.find("cluster/etcd_auth:accounts");
    let members: Vec<usize> = (0..world.resources.len())
        .filter(|index| {
            world.resources[*index].group == Some(GroupId::ETCD) && world.resources[*index].rolling
        })
        .collect();
    let (tried, others): (Vec<usize>, Vec<usize>) =
        members.iter().partition(|index| world.resources[**index].item.as_deref() == Some("nas-b"));
    let why = "its host does not answer".to_owned();
    let behind = |away: &[usize]| {
        let deferred = away.iter().map(|index| (*index, why.clone())).collect();
        let mut sim = Sim::new(world, all(world), &deferred, 5);
        sim.fails.extend(&tried);
        sim.drive().ended[&accounts].clone()
    };
    assert_eq!(behind(&members), Outcome::Deferred { because: why.clone() });
    let named = behind(&others);
    assert!(matches!(&named, Outcome::Skipped { because } if because.contains("nas-b")), "{named:?}");
}

/// If the group is not formed and its selected members fail, an unselected member must not make the
/// run poll the gate until its timeout.
#[test]
fn a_gate_of_a_group_that_could_not_be_formed_is_not_asked() {
    let world = World::lab();
    for formed in [false, true] {
        let mut view = View::default();
        form(&mut view, world, GroupId::ETCD, "node2");
        if formed {
            form(&mut view, world, GroupId::PATRONI, "node2");
        }
        let left_out = away(world, "nas");
        let mut sim = Sim::new(world, all(world), &left_out, 5);
        let members = ["node1", "node2", "node3"].map(|host| format!("{host}/unit:patroni.service"));
        sim.fails.extend(members.map(|id| world.find(&id)));
        sim.schedule = sim.schedule.leaving_out(left_out.into_keys().collect(), &view);
        sim.view = view;
        let sim = sim.drive();
        let gate = |work: &Work| matches!(work, Work::Gate { group, .. } if *group == GroupId::PATRONI);
        assert_eq!(sim.log.iter().any(gate), formed);
    }
}
