//! Determines which changes a selection excludes from a plan: the changes that were not selected,
//! and the changes that depend on an excluded change.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::graph::NodeIndex;

use super::{Assessment, Plan, Planner, Selection, effects};
use crate::facts::View;
use crate::graph::Node;

/// The reason for excluding each excluded change, by resource index.
pub type LeftOut = BTreeMap<usize, String>;

impl Planner<'_> {
    /// Returns the changes of `plan` that `selection` excludes.
    pub fn left_out(&self, selection: &Selection, plan: &Plan, view: &View) -> LeftOut {
        if selection.is_whole() {
            return LeftOut::new();
        }
        let changes: BTreeMap<usize, &Assessment> = plan.changes().map(|a| (a.index, a)).collect();
        let blocked = self.blocked(selection, &changes);
        let needed = self.needed(selection, &changes, &blocked, view);
        let mut left_out = LeftOut::new();
        for node in &self.graph.order {
            let Node::Resource(index) = self.graph.dag[*node] else { continue };
            if !changes.contains_key(&index) {
                continue;
            }
            match blocked.get(node) {
                Some(why) => drop(left_out.insert(index, why.clone())),
                None if needed.contains(node) => {}
                None => drop(left_out.insert(index, "not selected with --target".to_owned())),
            }
        }
        left_out
    }

    /// Returns the nodes that the selection forbids and all nodes that require them, each with the
    /// reason.
    fn blocked(
        &self,
        selection: &Selection,
        changes: &BTreeMap<usize, &Assessment>,
    ) -> BTreeMap<NodeIndex, String> {
        let mut blocked = BTreeMap::new();
        for node in &self.graph.order {
            let own = match self.graph.dag[*node] {
                Node::Resource(index) => {
                    changes.get(&index).and_then(|a| selection.refuses(&self.resources[index], &a.host))
                }
                _ => None,
            };
            if let Some(why) = own.or_else(|| self.inherited(*node, changes, &blocked)) {
                blocked.insert(*node, why);
            }
        }
        blocked
    }

    /// Returns the reason why the predecessors of `node` block it. One blocked predecessor on a
    /// hard edge is enough. A gate is also blocked if all its members are.
    fn inherited(
        &self,
        node: NodeIndex,
        changes: &BTreeMap<usize, &Assessment>,
        blocked: &BTreeMap<NodeIndex, String>,
    ) -> Option<String> {
        if self.graph.is_order_only(node) {
            return None;
        }
        let before: Vec<_> = self.graph.predecessors(node).collect();
        let hard = before.iter().find(|(from, edge)| !edge.soft && blocked.contains_key(from));
        let gate = matches!(self.graph.dag[node], Node::Gate(_));
        let all = before.iter().all(|(from, _)| blocked.contains_key(from));
        let (from, _) = hard.or_else(|| before.first().filter(|_| gate && all))?;
        match self.graph.dag[*from] {
            Node::Resource(index) if changes.contains_key(&index) => {
                Some(format!("depends on {}, which is excluded", self.resources[index].id))
            }
            _ => blocked.get(from).cloned(),
        }
    }

    /// Returns the selected nodes and their transitive dependencies. A gate depends on its members
    /// only until the group is formed; after that, those edges only define an order.
    fn needed(
        &self,
        selection: &Selection,
        changes: &BTreeMap<usize, &Assessment>,
        blocked: &BTreeMap<NodeIndex, String>,
        view: &View,
    ) -> BTreeSet<NodeIndex> {
        let mut needed = BTreeSet::new();
        for node in self.graph.order.iter().rev() {
            let asked = match self.graph.dag[*node] {
                Node::Resource(index) => {
                    changes.contains_key(&index)
                        && !blocked.contains_key(node)
                        && selection.wants(&self.resources[index])
                }
                _ => false,
            };
            if !asked && !needed.contains(node) {
                continue;
            }
            needed.insert(*node);
            if self.graph.is_order_only(*node) {
                continue;
            }
            let forms = matches!(self.graph.dag[*node], Node::Gate(group) if !group.formed(view));
            let before = self.graph.predecessors(*node).filter(|(_, edge)| forms || !edge.soft);
            needed.extend(before.map(|(from, _)| from));
        }
        needed
    }

    /// Returns a plan with only the changes that are not in `excluded`, and recomputes its effects.
    pub fn without(&self, plan: &Plan, left_out: &LeftOut, view: &View) -> Plan {
        let kept = plan.changes().filter(|a| !left_out.contains_key(&a.index));
        let mut rest =
            Plan { assessments: kept.cloned().collect(), deferred: plan.deferred.clone(), ..Plan::default() };
        rest.effects = effects(&rest, self.resources, view);
        rest
    }
}
