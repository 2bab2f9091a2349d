//! Randomized test that a run never loses quorum. The simulation takes each member down while it is
//! being changed, and counts the remaining votes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::TestModel;
use super::simulation::{SeededRng, Simulation, all_changing_tasks, set_group_formed, steps_of};
use crate::component::etcd::member::EtcdMember;
use crate::component::etcd::members::EtcdMembers;
use crate::component::k3s::member::K3sMember;
use crate::component::k3s::members::K3sMembers;
use crate::exec::event::Outcome;
use crate::exec::schedule::task::Work;
use crate::facts::View;
use crate::facts::services::etcd::{EtcdRow, EtcdView};
use crate::playbook;
use crate::playbook::group::GroupId;

/// The groups that have a quorum: Patroni's etcd and the embedded etcd of K3s.
const VOTING: [GroupId; 2] = [GroupId::ETCD, GroupId::K3S];

fn etcd(view: &mut View, group: GroupId) -> &mut EtcdView {
    if group == GroupId::ETCD { &mut view.services.etcd } else { &mut view.services.k3s }
}

/// Elects a new leader if the current leader is among `gone`.
fn elect(etcd: &mut EtcdView, gone: &[String]) {
    if etcd.leader.as_ref().is_some_and(|leader| gone.contains(leader)) {
        etcd.leader = etcd.healthy.first().cloned();
    }
}

/// Tracks the members that the simulated run has taken down, and the steps after which a member
/// does not recover.
#[derive(Default)]
pub(super) struct VoteTracker {
    initial_view: View,
    down: BTreeMap<String, Vec<(GroupId, String)>>,
    breaking_steps: BTreeSet<usize>,
    /// The number of disruptions that were carried out.
    rolled: usize,
    /// The number of disruptions that were refused.
    refused: usize,
}

impl VoteTracker {
    /// Returns the hosts with a member that was healthy when the run began and is unhealthy now.
    fn disrupted_hosts(&self, view: &View) -> BTreeSet<String> {
        let newly_unhealthy = |group: &GroupId| group.newly_unhealthy(&self.initial_view, view);
        VOTING.iter().flat_map(newly_unhealthy).map(|(host, _)| host).collect()
    }

    /// Returns whether the worker's safety check would refuse the disruption.
    fn refuses(
        &self,
        group: GroupId,
        host: &str,
        member: Option<&str>,
        whole_host: bool,
        view: &View,
    ) -> bool {
        let why = if whole_host {
            group.blocks_host_outage(host, view)
        } else {
            group.blocks_disruption(host, member, view)
        };
        why.is_some() || self.disrupted_hosts(view).iter().any(|other| other != host)
    }

    /// Takes down the members that `work` interrupts, unless that is refused. Returns the steps
    /// that fail.
    fn take_down(&mut self, sim: (&TestModel, &mut View), work: &Work, risky: &[usize]) -> Vec<usize> {
        let (cluster, view) = sim;
        let (groups, steps, member) = match work {
            Work::Roll { group, step } if VOTING.contains(group) => {
                (vec![*group], vec![*step], cluster.resources[*step].item.clone())
            }
            _ if risky.is_empty() => return Vec::new(),
            _ => (VOTING.to_vec(), risky.to_vec(), None),
        };
        let host = cluster.resources[steps[0]].hosts[0].clone();
        let whole_host = !matches!(work, Work::Roll { .. });
        if groups.iter().any(|group| self.refuses(*group, &host, member.as_deref(), whole_host, view)) {
            self.refused += 1;
            return steps;
        }
        self.rolled += 1;
        for group in groups {
            let etcd = etcd(view, group);
            let here = |name: &String| etcd.hosts.get(name) == Some(&host);
            let is_target = |name: &String| member.as_ref().is_none_or(|member| member == name);
            let names: Vec<String> =
                etcd.hosts.keys().filter(|name| here(name) && is_target(name)).cloned().collect();
            etcd.healthy.retain(|name| !names.contains(name));
            elect(etcd, &names);
            for name in names {
                // A joining member is a learner, without a vote, until it is healthy.
                if !whole_host && !etcd.members.iter().any(|row| row.name == name) {
                    etcd.members.push(EtcdRow {
                        id: name.clone(),
                        name: name.clone(),
                        is_learner: true,
                        ..EtcdRow::default()
                    });
                }
                self.down.entry(host.clone()).or_default().push((group, name));
            }
        }
        steps.into_iter().filter(|step| self.breaking_steps.contains(step)).collect()
    }

    /// Brings the interrupted members back up, unless one of the steps is set to leave its member
    /// down.
    fn bring_up(&mut self, cluster: &TestModel, view: &mut View, outcomes: &[(usize, Outcome)]) {
        for (step, outcome) in outcomes {
            let group = match &cluster.resources[*step].kind {
                other if other.is::<EtcdMembers>() => GroupId::ETCD,
                other if other.is::<K3sMembers>() => GroupId::K3S,
                _ => continue,
            };
            if *outcome == Outcome::Changed {
                etcd(view, group).members.retain(|row| row.name != REMOVED_MEMBER);
            }
        }
        let Some((first, _)) = outcomes.first() else { return };
        let broke = outcomes.iter().any(|(step, _)| self.breaking_steps.contains(step));
        for (group, name) in self.down.remove(&cluster.resources[*first].hosts[0]).unwrap_or_default() {
            let etcd = etcd(view, group);
            let Some(row) = etcd.members.iter_mut().find(|row| row.name == name).filter(|_| !broke) else {
                continue;
            };
            row.is_learner = false;
            etcd.healthy.push(name);
        }
    }

    /// Asserts that each group has quorum and that at most one host is disrupted. The votes are
    /// counted independently of the production code.
    fn check(&self, view: &mut View, work: &Work) {
        for group in VOTING {
            let etcd = etcd(view, group);
            let voters: Vec<&EtcdRow> = etcd.members.iter().filter(|row| !row.is_learner).collect();
            let healthy = voters.iter().filter(|row| etcd.healthy.contains(&row.name)).count();
            assert!(
                2 * healthy > voters.len(),
                "{healthy} of {} voters of {group:?} at {work:?}",
                voters.len()
            );
        }
        let disrupted = self.disrupted_hosts(view);
        assert!(disrupted.len() < 2, "{disrupted:?} are disrupted at once at {work:?}");
    }
}

impl Simulation<'_> {
    /// If votes are tracked, takes down the members that `work` interrupts or fails its refused
    /// steps.
    pub(super) fn take_members_down(&mut self, work: &Work) {
        let disrupts = |step: &usize| self.schedule.tasks.get(step).is_some_and(|task| task.disrupts_host);
        let risky: Vec<usize> = steps_of(work).into_iter().filter(disrupts).collect();
        if let Some(votes) = &mut self.votes {
            self.failing_steps.extend(votes.take_down((self.cluster, &mut self.view), work, &risky));
            votes.check(&mut self.view, work);
        }
    }

    pub(super) fn bring_members_up(&mut self, outcomes: &[(usize, Outcome)]) {
        if let Some(votes) = &mut self.votes {
            votes.bring_up(self.cluster, &mut self.view, outcomes);
        }
    }
}

/// The name of a member whose host was removed from the inventory.
const REMOVED_MEMBER: &str = "left";

/// The cluster variants to test, each as a number of additional nodes and their roles. Some nodes
/// are only K3s agents, with or without a database. The number of votes is always odd.
const EXTRA_NODES: [(usize, &str); 5] = [
    (0, ""),
    (1, "roles = [\"k3s_agent\", \"-etcd\", \"-postgres\", \"-patroni\"]\n"),
    (2, ""),
    (2, "roles = [\"k3s_agent\"]\n"),
    (3, "roles = [\"k3s_agent\", \"-etcd\", \"-postgres\", \"-patroni\"]\n"),
];

/// Returns a test cluster with three nodes plus one entry of [`EXTRA_NODES`].
fn model_with_extra_nodes((more, roles): (usize, &str)) -> TestModel {
    let mut text =
        "[cluster]\nname = \"any\"\n[network]\nsubnet = \"10.0.0.0/24\"\n[vip]\ndatabase = \"10.0.0.200\"\n\
                    kubernetes = \"10.0.0.201\"\n[postgres]\n[k3s]\n"
            .to_owned();
    for node in 1..=3 + more {
        let roles = if node > 3 { roles } else { "" };
        let _ = write!(text, "[[node]]\nname = \"n{node}\"\naddress = \"10.0.0.{node}\"\n{roles}");
    }
    TestModel::new(&text, &playbook::built_in().unwrap(), None)
}

/// Randomly leaves `group` intact or alters one member, which is then down, not yet joined, or
/// removed from the inventory.
fn perturb_group(sim: &mut Simulation<'_>, group: GroupId) {
    let kind = sim.rng.below(4);
    let etcd = etcd(&mut sim.view, group);
    let names: Vec<String> = etcd.hosts.keys().cloned().collect();
    let name = &names[sim.rng.below(names.len())];
    match kind {
        0 => return,
        1 => etcd.healthy.retain(|other| other != name),
        2 => {
            etcd.healthy.retain(|other| other != name);
            etcd.members.retain(|row| row.name != *name);
            elect(etcd, std::slice::from_ref(name));
        }
        _ => etcd.members.push(EtcdRow {
            id: REMOVED_MEMBER.into(),
            name: REMOVED_MEMBER.into(),
            ..EtcdRow::default()
        }),
    }
    for (index, task) in &mut sim.schedule.tasks {
        task.has_change |= match &sim.cluster.resources[*index].kind {
            other if let Some(member) = other.downcast::<EtcdMember>() => {
                kind == 2 && group == GroupId::ETCD && member.name == *name
            }
            other if let Some(member) = other.downcast::<K3sMember>() => {
                kind == 2 && group == GroupId::K3S && member.name == *name
            }
            other if other.is::<EtcdMembers>() => kind == 3 && group == GroupId::ETCD,
            other if other.is::<K3sMembers>() => kind == 3 && group == GroupId::K3S,
            _ => false,
        };
    }
}

#[test]
fn run_never_loses_quorum_or_disrupts_two_hosts() {
    let (mut rolled, mut refused) = (0, 0);
    for more in EXTRA_NODES {
        let cluster = model_with_extra_nodes(more);
        for seed in 1..65 {
            let rng = &mut SeededRng(seed);
            let mut tasks = all_changing_tasks(&cluster);
            for (index, task) in &mut tasks {
                task.has_change = rng.below(2) == 0;
                task.disrupts_host = rng.below(16) == 0 && !cluster.resources[*index].rolling;
            }
            let breaks = tasks.keys().copied().filter(|_| rng.below(32) == 0).collect();
            let mut sim = Simulation::new(&cluster, tasks, &[].into(), seed);
            for &group in GroupId::built_in() {
                set_group_formed(&mut sim.view, &cluster, group, ["n1", "n2", "n3"][rng.below(3)]);
            }
            for group in VOTING {
                perturb_group(&mut sim, group);
            }
            sim.votes = Some(VoteTracker {
                initial_view: sim.view.clone(),
                breaking_steps: breaks,
                ..VoteTracker::default()
            });
            let votes = sim.run().votes.unwrap();
            rolled += votes.rolled;
            refused += votes.refused;
        }
    }
    assert!(
        rolled > 1000 && refused > 100,
        "{rolled} members were disturbed, {refused} times it was refused"
    );
}
