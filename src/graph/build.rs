//! Owns the edges: phases, gates, what playbooks need, what steps say.
//! Must not know what is found to be a circle.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use petgraph::graph::{DiGraph, NodeIndex};

use super::{Dag, Edge, Node};
use crate::expand::Resource;
use crate::group::GroupId;
use crate::playbook::{Phase, Playbook, Step, StepKind};
use crate::resource::Kind;
use crate::shared::Shared;

/// All nodes and edges.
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
    /// Edges that each playbook's users get, found once.
    needed: BTreeMap<&'a str, Vec<(NodeIndex, Edge)>>,
    /// Those that have members.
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

    /// What steps ask for.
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

    /// prepare, then packages, then configure, on each host.
    fn phases(&mut self) {
        for (index, resource) in self.wanted() {
            let Some(host) = resource.host() else { continue };
            let prepared = self.node(Node::Phase(host.into(), Phase::Prepare));
            let installed = self.node(Node::Phase(host.into(), Phase::Packages));
            let node = self.nodes[index];
            self.edge(prepared, installed, "packages come after prepare", false);
            match resource.phase {
                Phase::Prepare => self.edge(node, prepared, "its phase is prepare", false),
                Phase::Packages => {
                    self.edge(prepared, node, "packages come after prepare", false);
                    self.edge(node, installed, "its phase is packages", false);
                }
                Phase::Configure => self.edge(installed, node, "packages come first", false),
            }
        }
    }

    /// A group's gate waits for every member to have been tried; what runs once
    /// in the group's playbook waits for the gate, unless members wait for it; so does
    /// what disturbs members. A group without members is waited for by nobody.
    fn gates(&mut self) {
        for (index, resource) in self.wanted() {
            let Some(group) = resource.group.filter(|group| self.groups.contains(group)) else { continue };
            let node = self.nodes[index];
            if resource.rolling && resource.makes_member() {
                let gate = self.node(Node::Gate(group));
                self.edge(node, gate, "the group's members start first", true);
            } else if resource.rolling || (resource.once.is_some() && !self.precedes_members(resource)) {
                let gate = self.node(Node::Gate(group));
                self.edge(gate, node, "it runs once the group is healthy", false);
            }
        }
    }

    /// A step of the group's members waits for this one.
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

    /// `needs`: on the same host, and the health of the needed playbook's group.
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
                    self.edge(node, done, "it is part of the playbook", false);
                }
                for needed in &playbook.needs {
                    let needed_done = self.node(Node::Done(host.into(), needed.into()));
                    self.edge(needed_done, node, "its playbook needs that one", resource.once.is_some());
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

    /// Where a playbook as a whole is done: its group's gate, what runs once, its hosts.
    fn ends_of(&mut self, needed: &Playbook) -> Vec<(NodeIndex, Edge)> {
        let mut edges = Vec::new();
        let present = self.resources.iter().any(|r| r.playbook == needed.name && r.rolling);
        if let Some(group) = needed.group.filter(|group| present && self.groups.contains(group)) {
            edges.push((
                self.node(Node::Gate(group)),
                Edge { why: "its playbook needs that group", soft: false },
            ));
        }
        let mut hosts = BTreeSet::new();
        for (index, other) in self.wanted().filter(|(_, other)| other.playbook == needed.name) {
            if other.once.is_some() {
                edges.push((self.nodes[index], Edge { why: "its playbook needs that one", soft: false }));
            } else if needed.everywhere {
                // A host that cannot be reached must not hold up the others.
                for host in other.hosts.iter().filter(|host| hosts.insert(*host)) {
                    let done = self.node(Node::Done(host.into(), needed.name.clone()));
                    edges.push((done, Edge { why: "its playbook needs that one everywhere", soft: true }));
                }
            }
        }
        edges
    }

    /// `needs`, `after` and `notify`, as the steps say.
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
                    // One member less does not stop what runs once: the gate decides. What runs
                    // once and failed stops the members: they would miss what it was to make.
                    let members = resource.once.is_some() && other.once.is_none();
                    let soft = why == AFTER && members && resource.group.is_some();
                    let (from, to) = if why == NOTIFY { (this, that) } else { (that, this) };
                    self.edge(from, to, why, soft);
                }
            }
        }
    }

    /// A file after its directory, its owner and group; a unit after its file.
    fn implied(&mut self) {
        let mut by_label: HashMap<(&str, String), usize> = HashMap::with_capacity(self.resources.len());
        // No host is called so: what runs once is before and after its like only.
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

const NEEDS: &str = "it says `needs`";
const AFTER: &str = "it says `after`";
const NOTIFY: &str = "it says `notify`";

/// The steps that a step names, with the word by which it does.
fn said(step: &Step) -> impl Iterator<Item = (&str, &'static str)> {
    let lists = [(&step.needs, NEEDS), (&step.after, AFTER), (&step.notify, NOTIFY)];
    lists.into_iter().flat_map(|(list, why)| list.iter().map(move |(name, _)| (name.as_str(), why)))
}

/// Two resources of one playbook belong together: same host, same item.
fn together(one: &Resource, other: &Resource) -> bool {
    let host = one.once.is_some() || other.once.is_some() || one.hosts == other.hosts;
    let item = one.item.is_none() || other.item.is_none() || one.item == other.item;
    host && item
}
