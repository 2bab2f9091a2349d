//! A simulated worker that runs a schedule to completion in a seeded random order, and checks the
//! scheduling invariants whenever work starts.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::graph::NodeIndex;

use super::TestModel;
use super::votes::VoteTracker;
use crate::exec::event::Outcome;
use crate::exec::schedule::Schedule;
use crate::exec::schedule::task::{Task, Work};
use crate::facts::View;
use crate::facts::services::etcd::{EtcdRow, EtcdView};
use crate::facts::services::patroni::PatroniRow;
use crate::playbook::group::GroupId;

/// A random number generator that gives the same sequence for the same seed.
pub(super) struct SeededRng(pub(super) u64);

impl SeededRng {
    /// Returns a number below `bound`, using xorshift64* (Vigna 2014).
    pub(super) fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        let value = self.0.wrapping_mul(0x2545_F491_4F6C_DD1D) >> 33;
        usize::try_from(value).unwrap() % bound
    }
}

/// A schedule together with the simulated cluster that it runs against.
pub(super) struct Simulation<'a> {
    pub(super) cluster: &'a TestModel,
    pub(super) schedule: Schedule<'a>,
    pub(super) view: View,
    pub(super) rng: SeededRng,
    /// All work, in the order in which it started.
    pub(super) log: Vec<Work>,
    /// The outcome of each resource. A resource may end only once.
    pub(super) outcomes: BTreeMap<usize, Outcome>,
    /// The resources whose script fails.
    pub(super) failing_steps: BTreeSet<usize>,
    /// The group whose health check fails in the simulation.
    pub(super) failing_gate: Option<GroupId>,
    /// The vote tracker, in tests that check quorum.
    pub(super) votes: Option<VoteTracker>,
    /// The peak number of concurrently running batches that contained a step with a concurrency limit.
    pub(super) peak_limited: usize,
    running: Vec<Work>,
}

/// Returns tasks in which every resource has a change.
pub(super) fn all_changing_tasks(cluster: &TestModel) -> BTreeMap<usize, Task> {
    let task = |(index, resource): (usize, &crate::playbook::expand::Resource)| {
        (
            index,
            Task {
                host: resource.hosts[0].clone(),
                has_change: true,
                is_unknown: false,
                is_serial: false,
                starts_unit: false,
                interrupts_service: false,
                disrupts_host: false,
            },
        )
    };
    cluster.resources.iter().enumerate().map(task).collect()
}

impl<'a> Simulation<'a> {
    pub(super) fn new(
        cluster: &'a TestModel,
        tasks: BTreeMap<usize, Task>,
        deferred: &BTreeMap<usize, String>,
        seed: u64,
    ) -> Self {
        Self {
            cluster,
            schedule: Schedule::new(&cluster.graph, &cluster.resources, tasks, deferred),
            view: View::default(),
            rng: SeededRng(seed | 1),
            log: Vec::new(),
            outcomes: BTreeMap::new(),
            failing_steps: BTreeSet::new(),
            failing_gate: None,
            votes: None,
            peak_limited: 0,
            running: Vec::new(),
        }
    }

    /// Runs the schedule until no work is left, and asserts that every resource has ended.
    pub(super) fn run(mut self) -> Self {
        loop {
            for (index, outcome) in self.schedule.resolve_without_work() {
                self.record_outcome(index, outcome);
            }
            while let Some(work) = self.schedule.start_next(&self.view) {
                self.check_invariants(&work);
                self.take_members_down(&work);
                self.log.push(work.clone());
                self.running.push(work);
            }
            let is_limited = |step: &usize| self.cluster.resources[*step].limit.is_some();
            let limited = self.running.iter().filter(|work| steps_of(work).iter().any(is_limited)).count();
            self.peak_limited = self.peak_limited.max(limited);
            if self.running.is_empty() {
                break;
            }
            let next = self.rng.below(self.running.len());
            let work = self.running.swap_remove(next);
            let outcomes = self.perform(&work);
            for (index, outcome) in outcomes.iter().filter(|_| !matches!(work, Work::Gate { .. })) {
                self.record_outcome(*index, outcome.clone());
            }
            self.schedule.complete(&work, &outcomes);
            self.bring_members_up(&outcomes);
        }
        let is_unfinished = |(node, _): &(NodeIndex, usize)| !self.schedule.state(*node).has_ended();
        let unfinished =
            self.schedule.resource_nodes().filter(is_unfinished).map(|(_, index)| self.cluster.id(index));
        assert_eq!(unfinished.collect::<Vec<_>>(), [""; 0], "never ended");
        self
    }

    fn record_outcome(&mut self, index: usize, outcome: Outcome) {
        let previous = self.outcomes.insert(index, outcome);
        assert_eq!(previous, None, "{} ended twice", self.cluster.id(index));
    }

    fn perform(&mut self, work: &Work) -> Vec<(usize, Outcome)> {
        let mut outcomes: Vec<(usize, Outcome)> = Vec::new();
        let failed = || Outcome::Failed { why: "as told".to_owned() };
        let steps = match work {
            Work::Gate { group, .. } => {
                let outcome = if self.failing_gate == Some(*group) { failed() } else { Outcome::Unchanged };
                return vec![(0, outcome)];
            }
            Work::Batch { steps, .. } => steps.clone(),
            _ => steps_of(work).into_iter().map(|step| (step, Vec::new())).collect(),
        };
        for (index, requires) in steps {
            let broken = |required: &&usize| {
                outcomes.iter().any(|(other, outcome)| other == *required && *outcome != Outcome::Changed)
            };
            let outcome = match requires.iter().find(broken) {
                Some(broken) => Outcome::Skipped { because: self.cluster.id(*broken).to_owned() },
                None if self.failing_steps.contains(&index) => failed(),
                None => Outcome::Changed,
            };
            outcomes.push((index, outcome));
        }
        if let Work::Form { group, .. } = work
            && outcomes.iter().any(|(_, outcome)| *outcome == Outcome::Changed)
        {
            set_group_formed(&mut self.view, self.cluster, *group, "node1");
        }
        outcomes
    }

    /// Asserts the invariants that must hold whenever work starts.
    fn check_invariants(&self, work: &Work) {
        let busy: BTreeSet<String> = self.running.iter().flat_map(|work| self.hosts(work)).collect();
        for host in self.hosts(work) {
            assert!(!busy.contains(&host), "{host} already runs something when {work:?} starts");
        }
        let rolls = |work: &Work| matches!(work, Work::Roll { .. } | Work::Form { .. });
        assert!(
            !rolls(work) || !self.running.iter().any(rolls),
            "two groups are disturbed at once: {work:?}"
        );
        let disrupts = |work: &Work| {
            let is_disruptive =
                |step: usize| self.schedule.tasks.get(&step).is_some_and(|task| task.disrupts_host);
            matches!(work, Work::Roll { .. }) || steps_of(work).into_iter().any(is_disruptive)
        };
        let formed = GroupId::built_in().iter().any(|group| group.is_formed(&self.view));
        assert!(
            !formed || !disrupts(work) || !self.running.iter().any(disrupts),
            "two hosts may lose their members at once: {work:?} beside {:?}",
            self.running
        );
        self.check_limits(work);
        let mut done = Vec::new();
        for step in steps_of(work) {
            for before in self.cluster.hard_dependencies(step) {
                let succeeded =
                    matches!(self.outcomes.get(&before), Some(Outcome::Changed | Outcome::Unchanged));
                // Within a batch, a dependency that needs no work counts as satisfied.
                let idle = self.schedule.tasks.get(&before).is_some_and(|task| !task.has_change);
                let inside = matches!(work, Work::Batch { .. }) && (idle || done.contains(&before));
                let (step, before) = (self.cluster.id(step), self.cluster.id(before));
                assert!(succeeded || inside, "{step} starts before {before} succeeded");
            }
            done.push(step);
        }
    }

    /// Asserts the parallelism limits. Bootstrapping a group is exempt from the host limit.
    fn check_limits(&self, work: &Work) {
        let hosts = |of: &dyn Fn(usize) -> bool| -> BTreeSet<String> {
            let steps = self.running.iter().chain([work]).flat_map(steps_of).filter(|step| of(*step));
            steps.map(|step| self.cluster.resources[step].hosts[0].clone()).collect()
        };
        let parallelism = &self.schedule.parallelism;
        let forms = self.running.iter().chain([work]).any(|work| matches!(work, Work::Form { .. }));
        assert!(forms || hosts(&|_| true).len() <= parallelism.hosts, "too many hosts at once: {work:?}");
        for (name, max_hosts) in &parallelism.named {
            let named = |step: usize| self.cluster.resources[step].limit.as_deref() == Some(name);
            assert!(hosts(&named).len() <= *max_hosts, "more than {max_hosts} at {name}: {work:?}");
        }
    }

    pub(super) fn hosts(&self, work: &Work) -> BTreeSet<String> {
        if let Work::Batch { host, .. } | Work::Late { host, .. } = work {
            return [host.clone()].into();
        }
        steps_of(work).iter().map(|step| self.cluster.resources[*step].hosts[0].clone()).collect()
    }
}

/// Returns the resources of a piece of work, in order.
pub(super) fn steps_of(work: &Work) -> Vec<usize> {
    match work {
        Work::Batch { steps, .. } => steps.iter().map(|(step, _)| *step).collect(),
        Work::Late { steps, .. } | Work::Form { steps, .. } => steps.clone(),
        Work::Roll { step, .. } => vec![*step],
        Work::Gate { .. } => Vec::new(),
    }
}

/// Updates `view` to show `group` as formed and healthy, with its leader on the host `leader`.
pub(super) fn set_group_formed(view: &mut View, cluster: &TestModel, group: GroupId, leader: &str) {
    let voters = |etcd: &mut EtcdView, members: BTreeMap<String, String>| {
        let row = |name: &String| EtcdRow { id: name.clone(), name: name.clone(), ..EtcdRow::default() };
        etcd.is_formed = true;
        etcd.members = members.keys().map(row).collect();
        etcd.healthy = members.keys().cloned().collect();
        etcd.leader = members.iter().find(|(_, host)| *host == leader).map(|(name, _)| name.clone());
        etcd.hosts = members;
    };
    if group == GroupId::ETCD {
        voters(&mut view.services.etcd, cluster.etcd_members());
    } else if group == GroupId::K3S {
        voters(&mut view.services.k3s, cluster.k3s_servers());
    } else {
        view.services.patroni.is_formed = true;
        view.services.patroni.members = vec![PatroniRow {
            name: leader.to_owned(),
            role: "leader".to_owned(),
            state: "running".to_owned(),
            ..PatroniRow::default()
        }];
    }
}
