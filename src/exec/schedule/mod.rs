//! The scheduler: tracks the state of every node of the dependency graph and decides which nodes
//! may run. It performs no I/O.

pub(crate) mod confirm_order;
pub(crate) mod formation;
pub(crate) mod gates;
pub(crate) mod next_work;
pub(crate) mod serial;
pub(crate) mod task;

use std::collections::{BTreeMap, BTreeSet};

use petgraph::graph::NodeIndex;

use super::event::Outcome;
use crate::expand::Resource;
use crate::facts::View;
use crate::graph::{Edge, Graph, GraphNode};
use crate::group::GroupId;
use task::{NodeState, Parallelism, Task, Work};

/// The scheduling state of a run.
#[derive(Debug)]
pub(super) struct Schedule<'a> {
    pub(super) graph: &'a Graph,
    pub(super) resources: &'a [Resource],
    pub(super) tasks: BTreeMap<usize, Task>,
    pub(super) states: Vec<NodeState>,
    pub(super) busy_hosts: BTreeSet<String>,
    /// Whether a group is being formed or one of its members is being changed.
    pub(super) is_rolling: bool,
    pub(super) parallelism: Parallelism,
    /// The changes that were not selected.
    unselected: BTreeSet<usize>,
    /// The groups that were already formed before the run.
    pub(super) formed_groups: Vec<GroupId>,
    /// The gates that need no polling, because neither a member nor a later resource changes.
    idle_gates: BTreeSet<NodeIndex>,
    /// The nodes to skip because the corresponding step failed on another host, each with the id of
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

    /// Marks which of the deferred resources were merely unselected, and may therefore be in
    /// working order. `initial_view` is the state of the cluster before the run.
    pub(super) fn with_unselected(mut self, unselected: BTreeSet<usize>, initial_view: &View) -> Self {
        let changes = |index: usize| self.tasks.get(&index).is_some_and(|task| task.has_change);
        self.idle_gates = self.graph.idle_gates(|index| changes(index) && !unselected.contains(&index));
        self.unselected = unselected;
        self.formed_groups = GroupId::ALL.into_iter().filter(|group| group.is_formed(initial_view)).collect();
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

    /// Returns whether `node` is waiting and all of its dependencies are satisfied.
    pub(super) fn is_ready(&self, node: NodeIndex) -> bool {
        *self.state(node) == NodeState::Waiting
            && self.graph.predecessors(node).all(|(from, edge)| self.is_satisfied(from, edge, node))
    }

    /// Returns whether the state of `from` lets `to` proceed. A hard dependency must have
    /// succeeded, whereas a soft dependency only has to have ended.
    pub(super) fn is_satisfied(&self, from: NodeIndex, edge: Edge, to: NodeIndex) -> bool {
        let soft = edge.is_soft || self.is_order_only(from, to);
        if soft { self.state(from).has_ended() } else { self.state(from).has_succeeded() }
    }

    /// Returns whether `to` may proceed after any outcome of `from`.
    ///
    /// A resource without changes does not block removals on its host. An unselected resource
    /// blocks nothing, because the planner has already excluded the resources that depend on it.
    fn is_order_only(&self, from: NodeIndex, to: NodeIndex) -> bool {
        self.is_unselected(from) || (self.graph.is_order_only(to) && self.needs_no_work(from))
    }

    pub(super) fn is_unselected(&self, node: NodeIndex) -> bool {
        matches!(&self.graph.dag[node], GraphNode::Resource(index) if self.unselected.contains(index))
    }

    /// Returns the outcome of a node that can never run, because it was cancelled or a hard
    /// dependency did not succeed.
    fn blocked_outcome(&self, node: NodeIndex) -> Option<Outcome> {
        if let Some(because) = self.cancelled.get(&node) {
            return Some(Outcome::Skipped { because: because.clone() });
        }
        let hard = |(from, edge): &(NodeIndex, Edge)| !edge.is_soft && !self.is_order_only(*from, node);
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

    /// Ends every node that is blocked or needs no work, and returns the resources among them with
    /// their outcomes.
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
}
