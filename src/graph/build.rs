//! Builds the graph's edges from phases, gates, playbook dependencies and step dependencies.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use petgraph::graph::{DiGraph, NodeIndex};

use super::{Dag, Edge, Node};
use crate::expand::Resource;
use crate::group::GroupId;
use crate::playbook::{Phase, Playbook, Step, StepKind};
use crate::resource::Kind;
use crate::shared::Shared;

/// Builds all nodes and edges. The result may contain cycles.
pub(super) fn dag(resources: &[Resource], playbooks: &[Playbook]) -> Dag {
    let mut builder = Builder::new(resources, playbooks);
    builder.phases();
    builder.gates();
    builder.playbooks();
    builder.steps();
    builder.implied();
    builder.removals();
    builder.dag
}

pub(super) struct Builder<'a> {
    pub(super) resources: &'a [Resource],
    playbooks: &'a [Playbook],
    dag: Dag,
    pub(super) nodes: Vec<NodeIndex>,
    others: BTreeMap<Node, NodeIndex>,
    edges: BTreeSet<(NodeIndex, NodeIndex)>,
    reasons: BTreeMap<(&'static str, bool), Shared<Edge>>,
    /// A cache of the edges that each playbook's dependents receive, by playbook name.
    needed: BTreeMap<&'a str, Vec<(NodeIndex, Edge)>>,
    /// The groups that have members.
    groups: BTreeSet<GroupId>,
}

impl<'a> Builder<'a> {
    fn new(resources: &'a [Resource], playbooks: &'a [Playbook]) -> Self {
        let mut dag = DiGraph::new();
        let nodes = (0..resources.len()).map(|index| dag.add_node(Node::Resource(index))).collect();
        let (others, edges, needed) = (BTreeMap::new(), BTreeSet::new(), BTreeMap::new());
        let members = resources.iter().filter(|resource| resource.rolling && resource.makes_member());
        let groups = members.filter_map(|resource| resource.group).collect();
        Self { resources, playbooks, dag, nodes, others, edges, reasons: BTreeMap::new(), needed, groups }
    }

    /// Returns the desired resources, that is, all but the orphaned ones, with their indices.
    pub(super) fn wanted(&self) -> impl Iterator<Item = (usize, &'a Resource)> + use<'a> {
        let resources = self.resources.iter().enumerate();
        resources.filter(|(_, resource)| !matches!(resource.kind, Kind::Gone(_)))
    }

    pub(super) fn node(&mut self, node: Node) -> NodeIndex {
        if let Some(found) = self.others.get(&node) {
            return *found;
        }
        let index = self.dag.add_node(node.clone());
        self.others.insert(node, index);
        index
    }

    pub(super) fn edge(&mut self, from: NodeIndex, to: NodeIndex, why: &'static str, soft: bool) {
        if from != to && self.edges.insert((from, to)) {
            let edge = self.reasons.entry((why, soft)).or_insert_with(|| Edge { why, soft }.into());
            self.dag.add_edge(from, to, edge.clone());
        }
    }

    /// Orders the phases on each host: prepare, then packages, then configure.
    fn phases(&mut self) {
        for (index, resource) in self.wanted() {
            let Some(host) = resource.host() else { continue };
            let prepared = self.node(Node::Phase(host.into(), Phase::Prepare));
            let installed = self.node(Node::Phase(host.into(), Phase::Packages));
            let node = self.nodes[index];
            self.edge(prepared, installed, "packages come after prepare", false);
            match resource.phase {
                Phase::Prepare => self.edge(node, prepared, "part of the prepare phase", false),
                Phase::Packages => {
                    self.edge(prepared, node, "packages come after prepare", false);
                    self.edge(node, installed, "part of the packages phase", false);
                }
                Phase::Configure => self.edge(installed, node, "packages come first", false),
            }
        }
    }

    /// Adds a health gate for each group that has members.
    ///
    /// The gate waits until every member has been attempted. Rolling steps that are not members
    /// wait for the gate. So do run-once steps of the group's playbook, unless a member depends on
    /// them.
    fn gates(&mut self) {
        for (index, resource) in self.wanted() {
            let Some(group) = resource.group.filter(|group| self.groups.contains(group)) else { continue };
            let node = self.nodes[index];
            if resource.rolling && resource.makes_member() {
                let gate = self.node(Node::Gate(group));
                self.edge(node, gate, "the group's members start first", true);
            } else if resource.rolling || (resource.once.is_some() && !self.precedes_members(resource)) {
                let gate = self.node(Node::Gate(group));
                self.edge(gate, node, "requires a healthy group", false);
            }
        }
    }

    /// Returns whether a step that creates members of the group depends on `resource`.
    fn precedes_members(&self, resource: &Resource) -> bool {
        let mut playbooks = self.playbooks.iter().filter(|playbook| playbook.name == resource.playbook);
        playbooks.any(|playbook| {
            let makes = |step: &&Step| {
                step.rolling && matches!(&step.kind, StepKind::One(kind) if kind.manage().makes_member())
            };
            let members = playbook.steps().iter().filter(makes);
            members.flat_map(said).any(|(name, why)| why != NOTIFY && name == resource.step)
        })
    }

    /// Adds the edges for each playbook's `needs`: a step waits for the needed playbook on the same
    /// host and for the health of that playbook's group.
    fn playbooks(&mut self) {
        let playbooks = self.playbooks;
        for (index, resource) in self.wanted() {
            let Some(playbook) = playbooks.iter().find(|p| p.name == resource.playbook) else {
                continue;
            };
            let node = self.nodes[index];
            if resource.phase != Phase::Configure {
                continue;
            }
            for host in &resource.hosts {
                let done = self.node(Node::Done(host.into(), playbook.name.clone()));
                if resource.once.is_none() {
                    self.edge(node, done, "part of the playbook", false);
                }
                for needed in &playbook.needs {
                    let needed_done = self.node(Node::Done(host.into(), needed.into()));
                    self.edge(needed_done, node, "playbook dependency", resource.once.is_some());
                }
            }
            for needed in playbooks.iter().filter(|p| playbook.needs.iter().any(|name| *name == p.name)) {
                self.needs_group(node, needed);
            }
        }
    }

    fn needs_group(&mut self, node: NodeIndex, needed: &'a Playbook) {
        let edges = self.needed.remove(&*needed.name).unwrap_or_else(|| self.ends_of(needed));
        for (from, edge) in &edges {
            self.edge(*from, node, edge.why, edge.soft);
        }
        self.needed.insert(&needed.name, edges);
    }

    /// Returns the nodes that mark a playbook as complete across the cluster: its group's gate, its
    /// run-once steps and, if it sets `everywhere`, its completion on each host.
    fn ends_of(&mut self, needed: &Playbook) -> Vec<(NodeIndex, Edge)> {
        let mut edges = Vec::new();
        let present = self.resources.iter().any(|r| r.playbook == needed.name && r.rolling);
        if let Some(group) = needed.group.filter(|group| present && self.groups.contains(group)) {
            edges.push((
                self.node(Node::Gate(group)),
                Edge { why: "playbook requires the group", soft: false },
            ));
        }
        let mut hosts = BTreeSet::new();
        for (index, other) in self.wanted().filter(|(_, other)| other.playbook == needed.name) {
            if other.once.is_some() {
                edges.push((self.nodes[index], Edge { why: "playbook dependency", soft: false }));
            } else if needed.everywhere {
                // The edge is soft so that an unreachable host does not block the others.
                for host in other.hosts.iter().filter(|host| hosts.insert(*host)) {
                    let done = self.node(Node::Done(host.into(), needed.name.clone()));
                    edges.push((done, Edge { why: "playbook dependency on all nodes", soft: true }));
                }
            }
        }
        edges
    }

    /// Adds the edges for the `needs`, `after` and `notify` keys of each step.
    fn steps(&mut self) {
        let mut by_step: BTreeMap<(&str, &str), Vec<usize>> = BTreeMap::new();
        for (index, resource) in self.wanted() {
            by_step.entry((&resource.playbook, &resource.step)).or_default().push(index);
        }
        let steps = |of: &'a Playbook| of.steps().iter().map(move |step| ((&of.name, &step.name), step));
        let used =
            self.playbooks.iter().filter(|playbook| by_step.keys().any(|(of, _)| *of == playbook.name));
        let steps: BTreeMap<_, &Step> = used.flat_map(steps).collect();
        for (index, resource) in self.wanted() {
            let Some(step) = steps.get(&(&resource.playbook, &resource.step)) else { continue };
            for (name, why) in said(step) {
                for other in by_step.get(&(resource.playbook.as_str(), name)).into_iter().flatten() {
                    let (this, that) = (self.nodes[index], self.nodes[*other]);
                    let other = &self.resources[*other];
                    if !together(resource, other) {
                        continue;
                    }
                    // A failed member does not block a run-once step, because the gate decides
                    // whether the group is healthy enough. A failed run-once step does block the
                    // members, because they would lack its result.
                    let members = resource.once.is_some() && other.once.is_none();
                    let soft = why == AFTER && members && resource.group.is_some();
                    let (from, to) = if why == NOTIFY { (this, that) } else { (that, this) };
                    self.edge(from, to, why, soft);
                }
            }
        }
    }

    /// Adds the implicit edges: for example, a file comes after its directory, owner and group, and
    /// a unit comes after its unit file.
    fn implied(&mut self) {
        let mut by_label: HashMap<(&str, String), usize> = HashMap::with_capacity(self.resources.len());
        // No host can be named "cluster", so run-once resources are ordered only among themselves.
        let place = |resource: &'a Resource| resource.host().unwrap_or("cluster");
        for (index, resource) in self.wanted() {
            by_label.insert((place(resource), resource.kind.label()), index);
        }
        for (index, resource) in self.wanted() {
            let host = place(resource);
            for (label, why) in resource.kind.manage().after() {
                if let Some(other) = by_label.get(&(host, label)) {
                    self.edge(self.nodes[*other], self.nodes[index], why, false);
                }
            }
        }
    }
}

const NEEDS: &str = "declared with `needs`";
const AFTER: &str = "declared with `after`";
const NOTIFY: &str = "declared with `notify`";

/// Returns the steps that `step` refers to, each with the edge reason for the key that names it.
fn said(step: &Step) -> impl Iterator<Item = (&str, &'static str)> {
    let lists = [(&step.needs, NEEDS), (&step.after, AFTER), (&step.notify, NOTIFY)];
    lists.into_iter().flat_map(|(list, why)| list.iter().map(move |(name, _)| (name.as_str(), why)))
}

/// Returns whether two resources of one playbook have the same hosts and the same item. A run-once
/// resource matches every host, and a resource without an item matches every item.
fn together(one: &Resource, other: &Resource) -> bool {
    let host = one.once.is_some() || other.once.is_some() || one.hosts == other.hosts;
    let item = one.item.is_none() || other.item.is_none() || one.item == other.item;
    host && item
}
