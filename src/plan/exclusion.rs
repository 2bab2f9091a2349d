//! Determines which changes a selection excludes from a plan: the changes that were not selected,
//! and the changes that depend on an excluded change.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::graph::NodeIndex;

use super::{Assessment, Plan, Planner, Selection, describe_effects};
use crate::facts::View;
use crate::plan::graph::GraphNode;

/// Maps the resource index of each excluded change to the reason for its exclusion.
pub type ExcludedChanges = BTreeMap<usize, String>;

impl Planner<'_> {
    /// Returns the changes of `plan` that `selection` excludes.
    pub fn excluded_changes(&self, selection: &Selection, plan: &Plan, view: &View) -> ExcludedChanges {
        if selection.is_everything() {
            return ExcludedChanges::new();
        }
        let changes: BTreeMap<usize, &Assessment> = plan.changes().map(|a| (a.index, a)).collect();
        let blocked = self.blocked_nodes(selection, &changes);
        let needed = self.needed_nodes(selection, &changes, &blocked, view);
        let mut excluded = ExcludedChanges::new();
        for node in &self.graph.order {
            let GraphNode::Resource(index) = self.graph.dag[*node] else { continue };
            if !changes.contains_key(&index) {
                continue;
            }
            match blocked.get(node) {
                Some(why) => drop(excluded.insert(index, why.clone())),
                None if needed.contains(node) => {}
                None => drop(excluded.insert(index, "not selected with --target".to_owned())),
            }
        }
        excluded
    }

    /// Returns the graph nodes that the selection forbids and all graph nodes that require them, each with
    /// the reason.
    fn blocked_nodes(
        &self,
        selection: &Selection,
        changes: &BTreeMap<usize, &Assessment>,
    ) -> BTreeMap<NodeIndex, String> {
        let mut blocked = BTreeMap::new();
        for node in &self.graph.order {
            let direct_reason = match self.graph.dag[*node] {
                GraphNode::Resource(index) => changes
                    .get(&index)
                    .and_then(|a| selection.exclusion_reason(&self.resources[index], &a.host)),
                _ => None,
            };
            if let Some(why) = direct_reason.or_else(|| self.inherited_block_reason(*node, changes, &blocked))
            {
                blocked.insert(*node, why);
            }
        }
        blocked
    }

    /// Returns the reason why the predecessors of `node` block it. One blocked predecessor whose success is
    /// required is enough. A group's health gate is also blocked if all members are.
    fn inherited_block_reason(
        &self,
        node: NodeIndex,
        changes: &BTreeMap<usize, &Assessment>,
        blocked: &BTreeMap<NodeIndex, String>,
    ) -> Option<String> {
        if self.graph.is_order_only(node) {
            return None;
        }
        let before: Vec<_> = self.graph.predecessors(node).collect();
        let hard = before.iter().find(|(from, edge)| !edge.is_soft && blocked.contains_key(from));
        let is_gate = matches!(self.graph.dag[node], GraphNode::Gate(_));
        let are_all_blocked = before.iter().all(|(from, _)| blocked.contains_key(from));
        let (from, _) = hard.or_else(|| before.first().filter(|_| is_gate && are_all_blocked))?;
        match self.graph.dag[*from] {
            GraphNode::Resource(index) if changes.contains_key(&index) => {
                Some(format!("depends on {}, which is excluded", self.resources[index].id))
            }
            _ => blocked.get(from).cloned(),
        }
    }

    /// Returns the selected graph nodes and their transitive dependencies. A group's health gate depends on
    /// the members only until the group is formed. After that, those edges only define an order.
    fn needed_nodes(
        &self,
        selection: &Selection,
        changes: &BTreeMap<usize, &Assessment>,
        blocked: &BTreeMap<NodeIndex, String>,
        view: &View,
    ) -> BTreeSet<NodeIndex> {
        let mut needed = BTreeSet::new();
        for node in self.graph.order.iter().rev() {
            let is_selected = match self.graph.dag[*node] {
                GraphNode::Resource(index) => {
                    changes.contains_key(&index)
                        && !blocked.contains_key(node)
                        && selection.is_targeted(&self.resources[index])
                }
                _ => false,
            };
            if !is_selected && !needed.contains(node) {
                continue;
            }
            needed.insert(*node);
            if self.graph.is_order_only(*node) {
                continue;
            }
            let is_forming =
                matches!(self.graph.dag[*node], GraphNode::Gate(group) if !group.is_formed(view));
            let before = self.graph.predecessors(*node).filter(|(_, edge)| is_forming || !edge.is_soft);
            needed.extend(before.map(|(from, _)| from));
        }
        needed
    }

    /// Returns a plan with only the changes that are not in `excluded`, and recomputes its effects.
    pub fn filter_plan(&self, plan: &Plan, excluded: &ExcludedChanges, view: &View) -> Plan {
        let kept = plan.selected_changes(excluded);
        let mut rest =
            Plan { assessments: kept.cloned().collect(), deferred: plan.deferred.clone(), ..Plan::default() };
        rest.effects = describe_effects(&rest, self.resources, view);
        rest
    }
}
