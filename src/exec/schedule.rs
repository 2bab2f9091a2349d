//! The scheduler: tracks the state of every node of the dependency graph and decides which nodes
//! may run. It performs no I/O.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::graph::NodeIndex;

use super::event::Outcome;
use super::task::{Parallelism, State, Task, Work};
use crate::expand::Resource;
use crate::facts::View;
use crate::graph::{Edge, Graph, Node};
use crate::group::GroupId;

/// The scheduling state of a run.
#[derive(Debug)]
pub(super) struct Schedule<'a> {
    pub(super) graph: &'a Graph,
    pub(super) resources: &'a [Resource],
    pub(super) tasks: BTreeMap<usize, Task>,
    pub(super) states: Vec<State>,
    pub(super) busy: BTreeSet<String>,
    /// Whether a group is being formed or one of its members is being changed.
    pub(super) rolling: bool,
    pub(super) parallelism: Parallelism,
    /// The changes that were not selected.
    left_out: BTreeSet<usize>,
    /// The groups that were already formed before the run.
    pub(super) formed: Vec<GroupId>,
    /// The gates that need no polling, because neither a member nor a later resource changes.
    idle: BTreeSet<NodeIndex>,
    /// The nodes to skip because the corresponding step failed on another host, each with the id of
    /// that step.
    pub(super) stopped: BTreeMap<NodeIndex, String>,
    /// Whether the first failure halts the whole run.
    pub(super) fail_fast: bool,
    /// The id of the failure that halted the run. No new work starts once it is set.
    pub(super) halted: Option<String>,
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
        let mut states = vec![State::Waiting; graph.dag.node_count()];
        for (node, weight) in graph.dag.node_indices().zip(graph.dag.node_weights()) {
            if let Node::Resource(index) = weight
                && let Some(because) = deferred.get(index)
            {
                states[node.index()] = State::Ended(Outcome::Deferred { because: because.clone() });
            }
        }
        Self {
            graph,
            resources,
            idle: graph.idle_gates(|index| tasks.get(&index).is_some_and(|task| task.changes)),
            tasks,
            states,
            busy: BTreeSet::new(),
            rolling: false,
            parallelism: Parallelism::default(),
            left_out: BTreeSet::new(),
            formed: Vec::new(),
            stopped: BTreeMap::new(),
            fail_fast: false,
            halted: None,
        }
    }

    /// Marks which of the deferred resources were merely unselected, and may therefore be in
    /// working order. `initial_view` is the state of the cluster before the run.
    pub(super) fn leaving_out(mut self, left_out: BTreeSet<usize>, began: &View) -> Self {
        let changes = |index: usize| self.tasks.get(&index).is_some_and(|task| task.changes);
        self.idle = self.graph.idle_gates(|index| changes(index) && !left_out.contains(&index));
        self.left_out = left_out;
        self.formed = GroupId::ALL.into_iter().filter(|group| group.formed(began)).collect();
        self
    }

    pub(super) fn within(mut self, parallelism: Parallelism) -> Self {
        self.parallelism = parallelism;
        self
    }

    pub(super) fn fail_fast(mut self, fail_fast: bool) -> Self {
        self.fail_fast = fail_fast;
        self
    }

    pub(super) fn state(&self, node: NodeIndex) -> &State {
        &self.states[node.index()]
    }

    /// Returns whether `node` is waiting and all of its dependencies are satisfied.
    pub(super) fn ready(&self, node: NodeIndex) -> bool {
        *self.state(node) == State::Waiting
            && self.graph.predecessors(node).all(|(from, edge)| self.passed(from, edge, node))
    }

    /// Returns whether the state of `from` lets `to` proceed. A hard dependency must have
    /// succeeded, whereas a soft dependency only has to have ended.
    pub(super) fn passed(&self, from: NodeIndex, edge: Edge, to: NodeIndex) -> bool {
        let soft = edge.soft || self.only_first(from, to);
        if soft { self.state(from).ended() } else { self.state(from).succeeded() }
    }

    /// Returns whether `to` may proceed after any outcome of `from`.
    ///
    /// A resource without changes does not block removals on its host. An unselected resource
    /// blocks nothing, because the planner has already excluded the resources that depend on it.
    fn only_first(&self, from: NodeIndex, to: NodeIndex) -> bool {
        self.was_left_out(from) || (self.graph.is_order_only(to) && self.needs_no_work(from))
    }

    pub(super) fn was_left_out(&self, node: NodeIndex) -> bool {
        matches!(&self.graph.dag[node], Node::Resource(index) if self.left_out.contains(index))
    }

    /// Returns the outcome of a node that can never run, because it was cancelled or a hard
    /// dependency did not succeed.
    fn doom(&self, node: NodeIndex) -> Option<Outcome> {
        if let Some(because) = self.stopped.get(&node) {
            return Some(Outcome::Skipped { because: because.clone() });
        }
        let hard = |(from, edge): &(NodeIndex, Edge)| !edge.soft && !self.only_first(*from, node);
        self.graph.predecessors(node).filter(hard).find_map(|(from, _)| match self.state(from) {
            State::Ended(Outcome::Failed { .. }) => {
                Some(Outcome::Skipped { because: self.graph.label(from, self.resources) })
            }
            State::Ended(outcome @ (Outcome::Skipped { .. } | Outcome::Deferred { .. })) => {
                Some(outcome.clone())
            }
            _ => None,
        })
    }

    /// Ends every node that is blocked or needs no work, and returns the resources among them with
    /// their outcomes.
    pub(super) fn settle(&mut self) -> Vec<(usize, Outcome)> {
        let mut ended = Vec::new();
        for node in self.graph.order.clone() {
            if *self.state(node) != State::Waiting {
                continue;
            }
            let outcome = if let Some(doom) = self.doom(node).or_else(|| self.hopeless(node)) {
                doom
            } else if self.ready(node) && self.needs_no_work(node) {
                Outcome::Unchanged
            } else {
                continue;
            };
            self.states[node.index()] = State::Ended(outcome.clone());
            if let Node::Resource(index) = self.graph.dag[node] {
                ended.push((index, outcome));
            }
        }
        ended
    }

    pub(super) fn needs_no_work(&self, node: NodeIndex) -> bool {
        match &self.graph.dag[node] {
            Node::Resource(index) => self.tasks.get(index).is_none_or(|task| !task.changes),
            Node::Phase(..) | Node::Done(..) | Node::Gone(..) => true,
            Node::Gate(_) => self.idle.contains(&node),
        }
    }

    pub(super) fn resource_nodes(&self) -> impl Iterator<Item = (NodeIndex, usize)> {
        self.graph.order.iter().filter_map(|node| match self.graph.dag[*node] {
            Node::Resource(index) => Some((*node, index)),
            _ => None,
        })
    }

    /// Records the outcomes of a finished piece of work and frees its hosts.
    pub(super) fn end(&mut self, work: &Work, outcomes: &[(usize, Outcome)]) {
        self.halt(work, outcomes);
        match work {
            Work::Batch { host, .. } | Work::Late { host, .. } => drop(self.busy.remove(host)),
            Work::Form { steps, .. } => {
                self.rolling = false;
                for step in steps {
                    self.busy.remove(&self.tasks[step].host);
                }
            }
            Work::Roll { step, .. } => {
                self.rolling = false;
                self.busy.remove(&self.tasks[step].host);
                if outcomes.is_empty() {
                    self.back_in_line(*step);
                }
            }
            Work::Gate { node, .. } => {
                let outcome = outcomes.first().map_or(Outcome::Unchanged, |(_, outcome)| outcome.clone());
                self.states[*node] = State::Ended(outcome);
                return;
            }
        }
        if let Work::Roll { group, .. } = work {
            self.stop_rolling(*group, outcomes);
        }
        self.stop_serial(outcomes);
        let by_index: BTreeMap<usize, Outcome> = outcomes.iter().cloned().collect();
        let nodes: Vec<(NodeIndex, usize)> = self.resource_nodes().collect();
        for (node, index) in nodes {
            if let Some(outcome) = by_index.get(&index) {
                self.states[node.index()] = State::Ended(outcome.clone());
            }
        }
    }

    /// Returns `step` to the waiting state, so that it is scheduled again after other steps.
    fn back_in_line(&mut self, step: usize) {
        let node = self.resource_nodes().find(|(_, index)| *index == step).map(|(node, _)| node);
        if let Some(node) = node {
            self.states[node.index()] = State::Waiting;
        }
    }
}
