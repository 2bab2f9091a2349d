//! The dependency graph that determines the order in which resources are applied.
//!
//! [`Graph::build`] creates one [`GraphNode`] for each resource, plus synchronization nodes for
//! phases, completed playbooks, group health gates and removal stages. Edges come from the `needs`,
//! `after` and `notify` keys of steps, from the `needs` of playbooks, and from implicit rules such
//! as "a file comes after its directory". `build` adds the edges for desired resources and
//! `removal` those for orphaned resources.
//!
//! A hard [`Edge`] requires its predecessor to succeed, while a soft edge only requires it to
//! finish. A cycle is reported as a configuration error, so every [`Graph`] has a topological
//! order. The graph is built from resources and playbooks alone and does not depend on facts.
//!
//! [`ComponentSummary`] is a coarse view of the same dependencies for display, with one entry per
//! playbook.

mod build;
mod component;
mod removal;

use std::collections::BTreeSet;

use arcstr::ArcStr;
use petgraph::Direction;
use petgraph::algo::{tarjan_scc, toposort};
use petgraph::graph::{DiGraph, NodeIndex};
use petgraph::visit::{Dfs, EdgeRef as _, Walker as _};

pub(crate) use build::{AFTER, NEEDS, SAME_SCOPE};
pub use component::ComponentSummary;

use crate::base::problem::{Problem, Problems};
use crate::base::shared::Shared;
use crate::playbook::expand::Resource;
use crate::playbook::group::GroupId;
use crate::playbook::{Phase, Playbook};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum GraphNode {
    /// The resource at this index.
    Resource(usize),
    /// The point at which a host has completed this phase and all earlier phases.
    Phase(ArcStr, Phase),
    /// The point at which a host (first field) has completed a playbook (second field).
    PlaybookDone(ArcStr, ArcStr),
    /// The point at which a group is healthy.
    Gate(GroupId),
    /// The point at which a host's orphaned resources up to this removal rank have been removed. Lower ranks
    /// are removed first. At rank 0, all desired resources of the host have been applied.
    RemovalBarrier(ArcStr, u8),
}

impl GraphNode {
    pub(super) fn resource_index(&self) -> Option<usize> {
        if let Self::Resource(index) = self { Some(*index) } else { None }
    }
}

/// A dependency between two graph nodes, with its reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Edge {
    pub why: &'static str,
    /// Whether the successor may run after the predecessor ends with any outcome. A hard edge
    /// requires success.
    pub is_soft: bool,
}

/// The graph storage. There are only a few distinct edge values, so edges share them.
type Dag = DiGraph<GraphNode, Shared<Edge>>;

#[derive(Debug)]
pub struct Graph {
    pub dag: Dag,
    /// The graph nodes in topological order, which is the same in every run.
    pub order: Vec<NodeIndex>,
}

impl Graph {
    pub fn build(resources: &[Resource], playbooks: &[Playbook]) -> Result<Self, Problems> {
        let mut dag = build::build_dag(resources, playbooks);
        dag.shrink_to_fit();
        match toposort(&dag, None) {
            Ok(order) => Ok(Self { dag, order }),
            Err(_) => Err(cycle_error(&dag, resources).into()),
        }
    }

    /// Returns the indices of the resources in the graph.
    pub fn resources(&self) -> impl Iterator<Item = usize> {
        self.dag.node_weights().filter_map(GraphNode::resource_index)
    }

    /// Returns the groups' health gates that need not be checked because none of their members change and
    /// no change depends on them.
    pub fn idle_gates(&self, changes: impl Fn(usize) -> bool) -> BTreeSet<NodeIndex> {
        let changes = |node: NodeIndex| self.dag[node].resource_index().is_some_and(&changes);
        let is_idle = |gate: &NodeIndex| {
            let members = self.predecessors(*gate).map(|(member, _)| member);
            !Dfs::new(&self.dag, *gate).iter(&self.dag).chain(members).any(changes)
        };
        let gates = self.order.iter().copied().filter(|node| matches!(self.dag[*node], GraphNode::Gate(_)));
        gates.filter(is_idle).collect()
    }

    /// Returns the index `resource` and the indices of all resources that depend on it, directly or
    /// indirectly.
    pub fn descendants(&self, resource: usize) -> impl Iterator<Item = usize> {
        let start = self.dag.node_indices().find(|node| self.dag[*node] == GraphNode::Resource(resource));
        let reached = start.into_iter().flat_map(|start| Dfs::new(&self.dag, start).iter(&self.dag));
        reached.filter_map(|node| self.dag[node].resource_index())
    }

    pub fn predecessors(&self, node: NodeIndex) -> impl Iterator<Item = (NodeIndex, Edge)> {
        self.dag.edges_directed(node, Direction::Incoming).map(|e| (e.source(), **e.weight()))
    }

    /// Returns whether `node` only orders its neighbours and creates no dependency between them. For example,
    /// removals run after a host's desired resources, but either can be selected or excluded without the
    /// other.
    pub fn is_order_only(&self, node: NodeIndex) -> bool {
        matches!(self.dag[node], GraphNode::RemovalBarrier(..))
    }

    /// Returns the subgraph of the selected resources and their transitive dependencies.
    #[must_use]
    pub fn dependency_subgraph(&self, is_selected: impl Fn(usize) -> bool) -> Self {
        let mut kept = BTreeSet::new();
        for node in self.order.iter().rev() {
            if kept.contains(node) || self.dag[*node].resource_index().is_some_and(&is_selected) {
                kept.insert(*node);
                kept.extend(self.predecessors(*node).map(|(from, _)| from));
            }
        }
        let node = |index: NodeIndex, node: &GraphNode| kept.contains(&index).then(|| node.clone());
        let dag = self.dag.filter_map(node, |_, edge| Some(edge.clone()));
        // A subgraph of an acyclic graph is acyclic, so the sort cannot fail.
        let order = toposort(&dag, None).unwrap_or_default();
        Self { dag, order }
    }

    /// Returns the name of `node` for display.
    pub fn label(&self, node: NodeIndex, resources: &[Resource]) -> String {
        match &self.dag[node] {
            GraphNode::Resource(index) => resources[*index].id.to_string(),
            GraphNode::Phase(host, phase) => format!("{host}/phase:{phase:?}").to_lowercase(),
            GraphNode::PlaybookDone(host, playbook) => format!("{host}/playbook:{playbook}"),
            GraphNode::Gate(group) => format!("cluster/gate:{}", group.name()),
            GraphNode::RemovalBarrier(host, rank) => format!("{host}/removal:{rank}"),
        }
    }
}

/// Builds the error for a dependency cycle. It lists the steps of the cycle and points at the first
/// of them.
fn cycle_error(dag: &Dag, resources: &[Resource]) -> Problem {
    let cycle_nodes = tarjan_scc(dag).into_iter().find(|scc| scc.len() > 1).unwrap_or_default();
    let indices = cycle_nodes.iter().filter_map(|node| dag[*node].resource_index());
    let steps: Vec<&Resource> = indices.map(|index| &resources[index]).collect();
    let names = steps.iter().map(|r| format!("{} ({})", r.id, r.step)).collect::<Vec<_>>().join(" <- ");
    let Some(first) = steps.first() else {
        return Problem::error(
            &crate::base::span::Source::new("playbooks", ""),
            "HAC-E088",
            0..0,
            "dependency cycle between playbooks",
        );
    };
    Problem::error(
        &first.location.source,
        "HAC-E088",
        first.location.span.clone(),
        format!("dependency cycle between steps: {names}"),
    )
    .help("remove one `after`, `notify` or `needs` entry to break the cycle")
}
