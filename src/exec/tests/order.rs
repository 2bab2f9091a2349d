//! Tests of the order in which a new cluster is brought up, whichever work finishes first.

use std::collections::{BTreeMap, BTreeSet};

use super::TestModel;
use super::simulation::{Simulation, all_changing_tasks, set_group_formed, steps_of};
use crate::component::etcd::member::EtcdMember;
use crate::exec::event::Outcome;
use crate::exec::schedule::task::Work;
use crate::facts::Facts;
use crate::plan::ObservedState;
use crate::playbook;
use crate::playbook::group::GroupId;
use crate::playbook::resource::Kind;

fn simulate_new_cluster(seed: u64) -> Simulation<'static> {
    let cluster = TestModel::lab();
    Simulation::new(cluster, all_changing_tasks(cluster), &BTreeMap::new(), seed).run()
}

/// Returns the position in the log of the work that contains the resource.
fn start_position(sim: &Simulation<'_>, index: usize) -> usize {
    sim.log.iter().position(|work| steps_of(work).contains(&index)).unwrap()
}

fn indices(filter: impl Fn(&crate::playbook::expand::Resource) -> bool) -> Vec<usize> {
    let found = TestModel::lab().resources.iter().enumerate().filter(|(_, resource)| filter(resource));
    found.map(|(index, _)| index).collect()
}

#[test]
fn all_resources_are_applied_in_any_completion_order() {
    for seed in 1..16 {
        let sim = simulate_new_cluster(seed);
        assert_eq!(sim.outcomes.len(), TestModel::lab().resources.len());
        assert!(sim.outcomes.values().all(|outcome| *outcome == Outcome::Changed));
    }
}

#[test]
fn packages_of_a_host_share_one_script() {
    let sim = simulate_new_cluster(7);
    for host in ["node1", "node2", "node3", "nas"] {
        let packages = indices(|r| r.host() == Some(host) && matches!(r.kind, Kind::Package(_)));
        let scripts: BTreeSet<usize> =
            packages.iter().map(|package| start_position(&sim, *package)).collect();
        assert_eq!(scripts.len(), 1, "{host}");
        assert!(packages.len() > 5, "{host}");
    }
}

#[test]
fn etcd_is_formed_once_after_all_members_are_configured() {
    for seed in 1..16 {
        let sim = simulate_new_cluster(seed);
        let forms: Vec<&Work> = sim
            .log
            .iter()
            .filter(|w| matches!(w, Work::Form { group, .. } if *group == GroupId::ETCD))
            .collect();
        assert_eq!(forms.len(), 1);
        assert_eq!(steps_of(forms[0]).len(), TestModel::lab().etcd_members().len());
        let at = sim.log.iter().position(|work| work == forms[0]).unwrap();
        for membership in indices(|r| r.kind.is::<EtcdMember>()) {
            assert!(start_position(&sim, membership) < at);
        }
    }
}

#[test]
fn patroni_starts_after_etcd_accounts_and_before_keepalived() {
    for seed in 1..16 {
        let sim = simulate_new_cluster(seed);
        let is_gate = |group| move |work: &Work| matches!(work, Work::Gate { group: g, .. } if *g == group);
        let gate = |group| sim.log.iter().position(is_gate(group)).unwrap();
        let accounts = start_position(&sim, TestModel::lab().find("cluster/etcd_auth:accounts"));
        let seeded =
            sim.log.iter().position(|w| matches!(w, Work::Form { group, .. } if *group == GroupId::PATRONI));
        assert!(gate(GroupId::ETCD) < accounts);
        assert!(accounts < seeded.unwrap());
        assert!(seeded.unwrap() < gate(GroupId::PATRONI));
        for unit in indices(|r| r.playbook == "keepalived" && matches!(r.kind, Kind::Unit(_))) {
            assert!(start_position(&sim, unit) > gate(GroupId::PATRONI));
        }
        assert_eq!(sim.log.iter().filter(|work| matches!(work, Work::Gate { .. })).count(), 2);
    }
}

/// keepalived follows the Patroni group's rolling order, but this inventory has no Patroni members, so the
/// group gets no health gate.
#[test]
fn group_without_members_has_no_gate() {
    let text = include_str!("../../../inventories/lab-k3s.toml");
    let cluster = TestModel::new(text, &playbook::built_in().unwrap(), None);
    let sim = Simulation::new(&cluster, all_changing_tasks(&cluster), &BTreeMap::new(), 3).run();
    let gates = sim.log.iter().filter_map(|work| match work {
        Work::Gate { group, .. } => Some(*group),
        _ => None,
    });
    assert_eq!(gates.collect::<Vec<_>>(), [GroupId::K3S]);
}

/// A step that must run on the leader is deferred if the leader is unreachable. On any other host it could
/// only wait, and would block the group's health gate.
#[test]
fn leader_step_is_deferred_if_the_leader_is_unreachable() {
    let cluster = TestModel::lab();
    let mut observed = ObservedState::default();
    observed.facts.insert("node2".to_owned(), Facts::default());
    set_group_formed(&mut observed.view, cluster, GroupId::PATRONI, "node1");
    let step = &cluster.resources[cluster.find("cluster/wait:database-vip")];
    assert_eq!(cluster.planner().host_of(step, &observed).as_deref(), Some("node2"));
    observed.unreachable.insert("node1".to_owned(), "its key is not trusted".to_owned().into());
    assert_eq!(cluster.planner().host_of(step, &observed), None);
}

/// A step with `once = "first"` must not move to another host. Its guard may read a file that only the
/// first host has, so another host would repeat the step.
#[test]
fn first_step_is_deferred_if_the_first_host_is_unreachable() {
    use crate::playbook::Once;
    let cluster = TestModel::lab();
    let mut observed = ObservedState::default();
    observed.facts.insert("node2".to_owned(), Facts::default());
    let mut step = cluster.resources[cluster.find("cluster/wait:database-vip")].clone();
    step.once = Some(Once::Any);
    assert_eq!(cluster.planner().host_of(&step, &observed).as_deref(), Some("node2"));
    step.once = Some(Once::First);
    assert_eq!(cluster.planner().host_of(&step, &observed), None);
    observed.facts.insert("node1".to_owned(), Facts::default());
    assert_eq!(cluster.planner().host_of(&step, &observed).as_deref(), Some("node1"));
}
