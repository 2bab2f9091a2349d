//! Keeps a change that needs confirmation in the same batch as the units that it notifies.

use std::collections::BTreeSet;

use petgraph::algo::has_path_connecting;
use petgraph::graph::NodeIndex;

use super::Schedule;
use super::task::NodeState;
use crate::graph::GraphNode;
use crate::resource::Kind;

impl Schedule<'_> {
    /// Returns whether a change that needs confirmation must wait, because a unit that it notifies
    /// cannot join the batch yet.
    ///
    /// If the change were confirmed before the unit loaded it, a power failure in between would
    /// activate an untested change with nothing to revert it.
    pub(crate) fn must_wait_for_notified_unit(&self, index: usize) -> bool {
        self.resources[index].confirm
            && self.resource_nodes().find(|(_, other)| *other == index).is_some_and(|(node, _)| {
                let mut units = self.notified_units(index);
                units.any(|unit| self.is_blocked(unit, node))
            })
    }

    /// Returns whether the step's dependents must go into a later batch. This holds for serial
    /// steps, except those that need confirmation, whose units must follow in the same batch.
    pub(crate) fn ends_batch(&self, index: usize) -> bool {
        self.tasks.get(&index).is_some_and(|task| task.is_serial) && !self.resources[index].confirm
    }

    /// Returns the waiting units on the same host that the step notifies.
    fn notified_units(&self, index: usize) -> impl Iterator<Item = NodeIndex> {
        let step = &self.resources[index];
        let is_notified = |other: usize| match &self.resources[other].kind {
            Kind::Unit(unit) if self.resources[other].hosts == step.hosts => {
                let name = unit.full_name();
                step.notifies.iter().any(|(notified, _)| *notified == name)
            }
            _ => false,
        };
        self.resource_nodes()
            .filter(move |(node, other)| {
                is_notified(*other) && *self.state(*node) == NodeState::Waiting && !self.needs_no_work(*node)
            })
            .map(|(node, _)| node)
    }

    /// Returns whether `unit` has an unfinished dependency that neither depends on `change` nor can
    /// join its batch.
    fn is_blocked(&self, unit: NodeIndex, change: NodeIndex) -> bool {
        let (mut stack, mut seen) = (vec![unit], BTreeSet::new());
        while let Some(node) = stack.pop() {
            for (from, edge) in self.graph.predecessors(node) {
                let depends_on_change = || has_path_connecting(&self.graph.dag, change, from, None);
                if self.is_satisfied(from, edge, node) || !seen.insert(from) || depends_on_change() {
                    continue;
                }
                if !self.needs_no_work(from) && !self.needs_confirmation(from) {
                    return true;
                }
                stack.push(from);
            }
        }
        false
    }

    fn needs_confirmation(&self, node: NodeIndex) -> bool {
        matches!(self.graph.dag[node], GraphNode::Resource(index) if self.resources[index].confirm)
    }
}
