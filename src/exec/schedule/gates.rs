//! Detects gates that are not worth polling because no member step succeeded.

use petgraph::graph::NodeIndex;

use super::Schedule;
use super::task::NodeState;
use crate::exec::event::Outcome;
use crate::graph::GraphNode;

impl Schedule<'_> {
    /// Returns the outcome of a ready gate if none of its member steps succeeded, and `None` if the
    /// gate must be polled.
    ///
    /// An unselected member of a formed group counts as a success, because it may be running.
    pub(crate) fn blocked_gate_outcome(&self, node: NodeIndex) -> Option<Outcome> {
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
}
