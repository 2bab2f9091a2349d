//! Detects gates that are not worth polling because no member step succeeded.

use petgraph::graph::NodeIndex;

use super::event::Outcome;
use super::schedule::Schedule;
use super::task::State;
use crate::graph::Node;

impl Schedule<'_> {
    /// Returns the outcome of a ready gate if none of its member steps succeeded, and `None` if the
    /// gate must be polled.
    ///
    /// An unselected member of a formed group counts as a success, because it may be running.
    pub(super) fn hopeless(&self, node: NodeIndex) -> Option<Outcome> {
        let Node::Gate(group) = self.graph.dag[node] else { return None };
        let members: Vec<NodeIndex> = self.graph.predecessors(node).map(|(from, _)| from).collect();
        let first = members.first().filter(|_| self.ready(node))?;
        let serves = |from: &NodeIndex| self.formed.contains(&group) && self.was_left_out(*from);
        if members.iter().any(|from| self.state(*from).succeeded() || serves(from)) {
            return None;
        }
        let deferred =
            |from: &&NodeIndex| !matches!(self.state(**from), State::Ended(Outcome::Deferred { .. }));
        let blamed = *members.iter().find(deferred).unwrap_or(first);
        match self.state(blamed) {
            State::Ended(outcome @ Outcome::Deferred { .. }) => Some(outcome.clone()),
            _ => Some(Outcome::Skipped { because: self.graph.label(blamed, self.resources) }),
        }
    }
}
