//! The scheduler, which decides which nodes of the dependency graph may run. It performs no I/O.
//!
//! A [`Schedule`] holds a `NodeState` for every node, and a `Task` for every resource that has a change.
//! The run loop repeats three calls:
//!
//! 1. `resolve_without_work` ends the nodes that are converged, unselected or blocked by a failure.
//! 2. `start_next` (in `next_work`) returns the next `Work` that may start, and marks it as running.
//! 3. `complete` records the outcomes of finished work.
//!
//! A host runs one batch at a time, and at most one group is formed or has a member changed at a time.
//! A serial step runs on one host at a time, and its failure cancels the step on the remaining hosts.

pub(crate) mod next_work;
pub(crate) mod task;

use std::collections::{BTreeMap, BTreeSet};

use petgraph::graph::NodeIndex;

use super::event::Outcome;
use crate::facts::View;
use crate::plan::graph::{AFTER, Edge, Graph, GraphNode};
use crate::playbook::Once;
use crate::playbook::expand::Resource;
use crate::playbook::group::GroupId;
use task::{NodeState, Parallelism, Task, Work};

/// The scheduling state of a run.
#[derive(Debug)]
pub(super) struct Schedule<'a> {
    pub(super) graph: &'a Graph,
    pub(super) resources: &'a [Resource],
    pub(super) tasks: BTreeMap<usize, Task>,
    pub(super) states: Vec<NodeState>,
    pub(super) busy_hosts: BTreeSet<String>,
    /// Whether a replicated group, such as etcd, is being bootstrapped or one of its members is being
    /// changed.
    pub(super) is_rolling: bool,
    pub(super) parallelism: Parallelism,
    /// The changes that were not selected.
    unselected: BTreeSet<usize>,
    /// The replicated groups, such as etcd, that were already bootstrapped before the run.
    pub(super) formed_groups: Vec<GroupId>,
    /// The health gates that need no polling, because the run changes neither a member of the group nor a
    /// resource that waits for the gate.
    idle_gates: BTreeSet<NodeIndex>,
    /// The graph nodes to skip because the corresponding step failed on another host, each with the id of
    /// that step.
    pub(super) cancelled: BTreeMap<NodeIndex, String>,
    /// Whether the first failure halts the whole run.
    pub(super) fail_fast: bool,
    /// The id of the failure that halted the run. No new work starts once it is set.
    pub(super) halted_by: Option<String>,
}

impl<'a> Schedule<'a> {
    /// Creates a schedule from `tasks`, which are keyed by resource index. The resources in
    /// `deferred` end immediately with the given reason.
    pub(super) fn new(
        graph: &'a Graph,
        resources: &'a [Resource],
        tasks: BTreeMap<usize, Task>,
        deferred: &BTreeMap<usize, String>,
    ) -> Self {
        let mut states = vec![NodeState::Waiting; graph.dag.node_count()];
        for (node, weight) in graph.dag.node_indices().zip(graph.dag.node_weights()) {
            if let GraphNode::Resource(index) = weight
                && let Some(because) = deferred.get(index)
            {
                states[node.index()] = NodeState::Ended(Outcome::Deferred { because: because.clone() });
            }
        }
        Self {
            graph,
            resources,
            idle_gates: graph.idle_gates(|index| tasks.get(&index).is_some_and(|task| task.has_change)),
            tasks,
            states,
            busy_hosts: BTreeSet::new(),
            is_rolling: false,
            parallelism: Parallelism::default(),
            unselected: BTreeSet::new(),
            formed_groups: Vec::new(),
            cancelled: BTreeMap::new(),
            fail_fast: false,
            halted_by: None,
        }
    }

    /// Records which resources were deferred only because they are not selected. Such resources may
    /// already be working. `initial_view` is the state of the cluster before the run.
    pub(super) fn with_unselected(mut self, unselected: BTreeSet<usize>, initial_view: &View) -> Self {
        let changes = |index: usize| self.tasks.get(&index).is_some_and(|task| task.has_change);
        self.idle_gates = self.graph.idle_gates(|index| changes(index) && !unselected.contains(&index));
        self.unselected = unselected;
        self.formed_groups =
            GroupId::all(initial_view).into_iter().filter(|group| group.is_formed(initial_view)).collect();
        self
    }

    pub(super) fn with_parallelism(mut self, parallelism: Parallelism) -> Self {
        self.parallelism = parallelism;
        self
    }

    pub(super) fn fail_fast(mut self, fail_fast: bool) -> Self {
        self.fail_fast = fail_fast;
        self
    }

    pub(super) fn state(&self, node: NodeIndex) -> &NodeState {
        &self.states[node.index()]
    }

    /// Returns whether the graph node is waiting and all of its dependencies are satisfied.
    pub(super) fn is_ready(&self, node: NodeIndex) -> bool {
        *self.state(node) == NodeState::Waiting
            && self.graph.predecessors(node).all(|(from, edge)| self.is_satisfied(from, edge, node))
    }

    /// Returns whether the state of the dependency `from` lets the graph node `to` proceed. A hard
    /// dependency must have succeeded, whereas a soft dependency only has to have ended.
    pub(super) fn is_satisfied(&self, from: NodeIndex, edge: Edge, to: NodeIndex) -> bool {
        let soft = self.is_order_only(from, edge, to);
        if soft { self.state(from).has_ended() } else { self.state(from).has_succeeded() }
    }

    /// Returns whether the graph node `to` may proceed regardless of the outcome of its dependency `from`.
    ///
    /// A resource without changes does not block removals on its host. An unselected resource
    /// blocks nothing, because the planner has already excluded the resources that depend on it.
    fn is_order_only(&self, from: NodeIndex, edge: Edge, to: NodeIndex) -> bool {
        edge.is_soft
            || self.is_unselected(from)
            || (self.graph.is_order_only(to) && self.needs_no_work(from))
            || (self.is_deferred_elsewhere(from, to) && edge.why == AFTER)
    }

    /// Returns whether `to` can run on any host, and `from` is deferred on a host other than the chosen one.
    fn is_deferred_elsewhere(&self, from: NodeIndex, to: NodeIndex) -> bool {
        let (NodeState::Ended(Outcome::Deferred { .. }), GraphNode::Resource(from), GraphNode::Resource(to)) =
            (self.state(from), &self.graph.dag[from], &self.graph.dag[to])
        else {
            return false;
        };
        let chosen = self.tasks.get(to).map(|task| task.host.as_str());
        self.resources[*to].once == Some(Once::Any)
            && self.resources[*from].host().is_some_and(|host| Some(host) != chosen)
    }

    pub(super) fn is_unselected(&self, node: NodeIndex) -> bool {
        matches!(&self.graph.dag[node], GraphNode::Resource(index) if self.unselected.contains(index))
    }

    /// Returns the outcome of a graph node that can never run, because it was cancelled or a hard
    /// dependency did not succeed.
    fn blocked_outcome(&self, node: NodeIndex) -> Option<Outcome> {
        if let Some(because) = self.cancelled.get(&node) {
            return Some(Outcome::Skipped { because: because.clone() });
        }
        let hard = |(from, edge): &(NodeIndex, Edge)| !self.is_order_only(*from, *edge, node);
        self.graph.predecessors(node).filter(hard).find_map(|(from, _)| match self.state(from) {
            NodeState::Ended(Outcome::Failed { .. }) => {
                Some(Outcome::Skipped { because: self.graph.label(from, self.resources) })
            }
            NodeState::Ended(outcome @ (Outcome::Skipped { .. } | Outcome::Deferred { .. })) => {
                Some(outcome.clone())
            }
            _ => None,
        })
    }

    /// Finishes every graph node that is blocked or needs no work, and returns the resources among them
    /// with their outcomes.
    pub(super) fn resolve_without_work(&mut self) -> Vec<(usize, Outcome)> {
        let mut ended = Vec::new();
        for node in self.graph.order.clone() {
            if *self.state(node) != NodeState::Waiting {
                continue;
            }
            let outcome = if let Some(blocked) =
                self.blocked_outcome(node).or_else(|| self.blocked_gate_outcome(node))
            {
                blocked
            } else if self.is_ready(node) && self.needs_no_work(node) {
                Outcome::Unchanged
            } else {
                continue;
            };
            self.states[node.index()] = NodeState::Ended(outcome.clone());
            if let GraphNode::Resource(index) = self.graph.dag[node] {
                ended.push((index, outcome));
            }
        }
        ended
    }

    pub(super) fn needs_no_work(&self, node: NodeIndex) -> bool {
        match &self.graph.dag[node] {
            GraphNode::Resource(index) => self.tasks.get(index).is_none_or(|task| !task.has_change),
            GraphNode::Phase(..) | GraphNode::PlaybookDone(..) | GraphNode::RemovalBarrier(..) => true,
            GraphNode::Gate(_) => self.idle_gates.contains(&node),
        }
    }

    pub(super) fn resource_nodes(&self) -> impl Iterator<Item = (NodeIndex, usize)> {
        self.graph.order.iter().filter_map(|node| match self.graph.dag[*node] {
            GraphNode::Resource(index) => Some((*node, index)),
            _ => None,
        })
    }

    /// Records the outcomes of a finished piece of work and frees its hosts.
    pub(super) fn complete(&mut self, work: &Work, outcomes: &[(usize, Outcome)]) {
        self.halt_on_failure(work, outcomes);
        match work {
            Work::Batch { host, .. } | Work::Late { host, .. } => drop(self.busy_hosts.remove(host)),
            Work::Form { steps, .. } => {
                self.is_rolling = false;
                for step in steps {
                    self.busy_hosts.remove(&self.tasks[step].host);
                }
            }
            Work::Roll { step, .. } => {
                self.is_rolling = false;
                self.busy_hosts.remove(&self.tasks[step].host);
                if outcomes.is_empty() {
                    self.requeue(*step);
                }
            }
            Work::Gate { node, .. } => {
                let outcome = outcomes.first().map_or(Outcome::Unchanged, |(_, outcome)| outcome.clone());
                self.states[*node] = NodeState::Ended(outcome);
                return;
            }
        }
        if let Work::Roll { group, .. } = work {
            self.cancel_rolling_steps(*group, outcomes);
        }
        self.cancel_serial_steps(outcomes);
        let by_index: BTreeMap<usize, Outcome> = outcomes.iter().cloned().collect();
        let nodes: Vec<(NodeIndex, usize)> = self.resource_nodes().collect();
        for (node, index) in nodes {
            if let Some(outcome) = by_index.get(&index) {
                self.states[node.index()] = NodeState::Ended(outcome.clone());
            }
        }
    }

    /// Returns `step` to the waiting state, so that it is scheduled again after other steps.
    fn requeue(&mut self, step: usize) {
        let node = self.resource_nodes().find(|(_, index)| *index == step).map(|(node, _)| node);
        if let Some(node) = node {
            self.states[node.index()] = NodeState::Waiting;
        }
    }

    /// Returns the outcome of a group's health gate if none of the steps that create the group's members
    /// succeeded, and `None` if the gate must be polled.
    ///
    /// In an existing group, a member that this run does not select counts as a success, because it may be
    /// running.
    pub(super) fn blocked_gate_outcome(&self, node: NodeIndex) -> Option<Outcome> {
        let GraphNode::Gate(group) = self.graph.dag[node] else { return None };
        let members: Vec<NodeIndex> = self.graph.predecessors(node).map(|(from, _)| from).collect();
        let first = members.first().filter(|_| self.is_ready(node))?;
        let may_be_running =
            |from: &NodeIndex| self.formed_groups.contains(&group) && self.is_unselected(*from);
        if members.iter().any(|from| self.state(*from).has_succeeded() || may_be_running(from)) {
            return None;
        }
        let is_not_deferred =
            |from: &&NodeIndex| !matches!(self.state(**from), NodeState::Ended(Outcome::Deferred { .. }));
        let blamed = *members.iter().find(is_not_deferred).unwrap_or(first);
        match self.state(blamed) {
            NodeState::Ended(outcome @ Outcome::Deferred { .. }) => Some(outcome.clone()),
            _ => Some(Outcome::Skipped { because: self.graph.label(blamed, self.resources) }),
        }
    }

    /// Returns whether the step has to wait for another host.
    ///
    /// A serial step waits for running serial steps of the same playbook. If any group is formed, a
    /// disruptive step also waits for all other work that may take down a member.
    pub(super) fn must_wait_for_other_host(&self, index: usize, view: &View) -> bool {
        let formed = || GroupId::all(view).into_iter().any(|group| group.is_formed(view));
        let is_peer_running =
            self.serial_peers(index).any(|(node, _)| *self.state(node) == NodeState::Running);
        is_peer_running
            || (self.is_disruptive(index) && (self.is_rolling || self.is_disruption_running()) && formed())
    }

    /// Returns whether a step that may take down the members on its host is running.
    pub(super) fn is_disruption_running(&self) -> bool {
        let mut nodes = self.resource_nodes();
        nodes.any(|(node, index)| *self.state(node) == NodeState::Running && self.is_disruptive(index))
    }

    fn is_disruptive(&self, index: usize) -> bool {
        self.tasks.get(&index).is_some_and(|task| task.disrupts_host && task.has_change)
    }

    /// If a `serial` step (which runs on one host at a time) failed, cancels the waiting serial steps of
    /// its playbook, except for those of other scopes.
    pub(super) fn cancel_serial_steps(&mut self, outcomes: &[(usize, Outcome)]) {
        for (index, _) in outcomes.iter().filter(|(_, outcome)| matches!(outcome, Outcome::Failed { .. })) {
            let failed = &self.resources[*index];
            let is_affected = |(node, other): &(NodeIndex, usize)| {
                *self.state(*node) == NodeState::Waiting && !failed.is_independent_of(&self.resources[*other])
            };
            for (node, _) in self.serial_peers(*index).filter(is_affected).collect::<Vec<_>>() {
                self.cancelled.entry(node).or_insert_with(|| failed.id.to_string());
            }
        }
    }

    /// If a member's step failed, cancels the waiting rolling changes of its group.
    pub(super) fn cancel_rolling_steps(&mut self, group: GroupId, outcomes: &[(usize, Outcome)]) {
        let failed = outcomes.iter().find(|(_, outcome)| matches!(outcome, Outcome::Failed { .. }));
        let Some((index, _)) = failed else { return };
        let because = self.resources[*index].id.clone();
        let waiting = |node: &NodeIndex, other: usize| {
            let resource = &self.resources[other];
            resource.rolling
                && resource.group == Some(group)
                && *self.state(*node) == NodeState::Waiting
                && self.tasks.get(&other).is_some_and(|task| task.has_change)
        };
        let nodes: Vec<NodeIndex> = self
            .resource_nodes()
            .filter(|(node, other)| waiting(node, *other))
            .map(|(node, _)| node)
            .collect();
        for node in nodes {
            self.cancelled.insert(node, because.to_string());
        }
    }

    /// Halts the run if a step or a group's health check failed and `--fail-fast` is set.
    pub(super) fn halt_on_failure(&mut self, work: &Work, outcomes: &[(usize, Outcome)]) {
        let failed = outcomes.iter().find(|(_, outcome)| matches!(outcome, Outcome::Failed { .. }));
        let Some((index, _)) = failed.filter(|_| self.fail_fast) else { return };
        let failed_id = match work {
            Work::Gate { group, .. } => format!("cluster/gate:{}", group.name()),
            _ => self.resources[*index].id.to_string(),
        };
        self.halted_by.get_or_insert(failed_id);
    }

    fn is_serial(&self, index: usize) -> bool {
        self.tasks.get(&index).is_some_and(|task| task.is_serial && task.has_change)
    }

    /// Returns the steps of the same playbook that run on one host at a time (`serial`), or nothing if this
    /// step is not serial.
    fn serial_peers(&self, index: usize) -> impl Iterator<Item = (NodeIndex, usize)> {
        let playbook = &self.resources[index].playbook;
        let is_peer =
            move |other: usize| self.is_serial(other) && self.resources[other].playbook == *playbook;
        let serial = self.is_serial(index);
        self.resource_nodes().filter(move |(_, other)| serial && is_peer(*other))
    }
}
