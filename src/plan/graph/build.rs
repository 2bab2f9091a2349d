//! Builds the graph's edges from phases, gates, playbook dependencies and step dependencies.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use petgraph::graph::NodeIndex;

use super::{Dag, Edge, GraphNode};
use crate::base::shared::Shared;
use crate::playbook::expand::Resource;
use crate::playbook::group::GroupId;
use crate::playbook::resource::Kind;
use crate::playbook::{Phase, Playbook, Step, StepKind};

/// Builds all nodes and edges. The result may contain cycles.
pub(super) fn build_dag(resources: &[Resource], playbooks: &[Playbook]) -> Dag {
    let mut builder = GraphBuilder::new(resources, playbooks);
    builder.add_phase_edges();
    builder.add_gate_edges();
    builder.add_playbook_edges();
    builder.add_step_edges();
    builder.add_held_back_edges();
    builder.add_implicit_edges();
    builder.add_removal_edges();
    builder.dag
}

#[derive(Default)]
pub(super) struct GraphBuilder<'a> {
    pub(super) resources: &'a [Resource],
    playbooks: &'a [Playbook],
    dag: Dag,
    pub(super) nodes: Vec<NodeIndex>,
    sync_nodes: BTreeMap<GraphNode, NodeIndex>,
    edges: BTreeSet<(NodeIndex, NodeIndex)>,
    reasons: BTreeMap<(&'static str, bool), Shared<Edge>>,
    /// A cache of the edges that each playbook's dependents receive, by playbook name.
    playbook_edges: BTreeMap<&'a str, Vec<(NodeIndex, Edge)>>,
    /// The groups that have members.
    groups: BTreeSet<GroupId>,
}

impl<'a> GraphBuilder<'a> {
    fn new(resources: &'a [Resource], playbooks: &'a [Playbook]) -> Self {
        let mut dag = Dag::new();
        let nodes = (0..resources.len()).map(|index| dag.add_node(GraphNode::Resource(index))).collect();
        let members = resources.iter().filter(|resource| resource.rolling && resource.makes_member());
        let groups = members.filter_map(|resource| resource.group).collect();
        Self { resources, playbooks, dag, nodes, groups, ..Self::default() }
    }

    /// Returns the desired resources, that is, all but the orphaned ones, with their indices.
    pub(super) fn desired_resources(&self) -> impl Iterator<Item = (usize, &'a Resource)> + use<'a> {
        let resources = self.resources.iter().enumerate();
        resources.filter(|(_, resource)| !matches!(resource.kind, Kind::Gone(_)))
    }

    pub(super) fn get_or_add_node(&mut self, node: GraphNode) -> NodeIndex {
        *self.sync_nodes.entry(node).or_insert_with_key(|node| self.dag.add_node(node.clone()))
    }

    pub(super) fn add_edge(&mut self, from: NodeIndex, to: NodeIndex, why: &'static str, is_soft: bool) {
        if from != to && self.edges.insert((from, to)) {
            let edge = self.reasons.entry((why, is_soft)).or_insert_with(|| Edge { why, is_soft }.into());
            self.dag.add_edge(from, to, edge.clone());
        }
    }

    /// Orders the phases on each host: prepare, then packages, then configure.
    fn add_phase_edges(&mut self) {
        for (index, resource) in self.desired_resources() {
            let Some(host) = resource.host() else { continue };
            let prepared = self.get_or_add_node(GraphNode::Phase(host.into(), Phase::Prepare));
            let installed = self.get_or_add_node(GraphNode::Phase(host.into(), Phase::Packages));
            let node = self.nodes[index];
            self.add_edge(prepared, installed, "the packages phase follows the prepare phase", false);
            match resource.phase {
                Phase::Prepare => self.add_edge(node, prepared, "part of the prepare phase", false),
                Phase::Packages => {
                    self.add_edge(prepared, node, "the packages phase follows the prepare phase", false);
                    self.add_edge(node, installed, "part of the packages phase", false);
                }
                Phase::Configure => self.add_edge(installed, node, "packages come first", false),
            }
        }
    }

    /// Adds a health gate for each group that has members.
    ///
    /// The gate waits until every member has been attempted. Rolling steps that do not create members wait
    /// for the gate. Run-once steps of the group's playbook also wait for the gate, unless a member depends
    /// on them.
    fn add_gate_edges(&mut self) {
        for (index, resource) in self.desired_resources() {
            let Some(group) = resource.group.filter(|group| self.groups.contains(group)) else { continue };
            let node = self.nodes[index];
            if resource.rolling && resource.makes_member() {
                let gate = self.get_or_add_node(GraphNode::Gate(group));
                self.add_edge(node, gate, "the group's members start first", true);
            } else if resource.rolling || (resource.once.is_some() && !self.precedes_members(resource)) {
                let gate = self.get_or_add_node(GraphNode::Gate(group));
                self.add_edge(gate, node, "requires a healthy group", false);
            }
        }
    }

    /// Returns whether a step that creates members of the group depends on `resource`.
    fn precedes_members(&self, resource: &Resource) -> bool {
        let mut playbooks = self.playbooks.iter().filter(|playbook| playbook.name == resource.playbook);
        playbooks.any(|playbook| {
            let creates_member = |step: &&Step| {
                step.rolling && matches!(&step.kind, StepKind::One(kind) if kind.manage().creates_member())
            };
            let members = playbook.steps().iter().filter(creates_member);
            members.flat_map(referenced_steps).any(|(name, why)| why != NOTIFY && name == resource.step)
        })
    }

    /// Adds the edges for each playbook's `needs`: a step waits for the needed playbook on the same
    /// host and for the health of that playbook's group.
    fn add_playbook_edges(&mut self) {
        let (playbooks, scoped) = (self.playbooks, self.scoped_playbooks());
        for (index, resource) in self.desired_resources() {
            let Some(playbook) = playbooks.iter().find(|p| p.name == resource.playbook) else {
                continue;
            };
            let node = self.nodes[index];
            if resource.phase != Phase::Configure {
                continue;
            }
            for host in &resource.hosts {
                let done = self.get_or_add_node(GraphNode::PlaybookDone(host.into(), playbook.name.clone()));
                if resource.once.is_none() {
                    self.add_edge(node, done, "part of the playbook", false);
                }
                for needed in &playbook.needs {
                    let needed_done =
                        self.get_or_add_node(GraphNode::PlaybookDone(host.into(), needed.into()));
                    let parts =
                        resource.scope().and(resource.host()).and_then(|host| scoped.get(&(host, &**needed)));
                    self.add_edge(
                        needed_done,
                        node,
                        "playbook dependency",
                        resource.once.is_some() || parts.is_some(),
                    );
                    for part in parts.into_iter().flatten() {
                        if !resource.is_independent_of(&self.resources[*part]) {
                            self.add_edge(self.nodes[*part], node, SAME_SCOPE, false);
                        }
                    }
                }
            }
            for needed in playbooks.iter().filter(|p| playbook.needs.iter().any(|name| *name == p.name)) {
                self.add_completion_edges(index, needed);
            }
        }
    }

    /// Returns, by host and name, the resources of each playbook that has scopes.
    fn scoped_playbooks(&self) -> HashMap<(&'a str, &'a str), Vec<usize>> {
        let key = |resource: &'a Resource| Some((resource.host()?, resource.playbook.as_str()));
        let scoped = self.desired_resources().filter_map(|(_, resource)| resource.scope().and(key(resource)));
        let mut parts: HashMap<_, Vec<usize>> = scoped.map(|key| (key, Vec::new())).collect();
        for (index, resource) in self.desired_resources().filter(|(_, one)| one.phase == Phase::Configure) {
            if let Some(indices) = key(resource).and_then(|key| parts.get_mut(&key)) {
                indices.push(index);
            }
        }
        parts
    }

    fn add_completion_edges(&mut self, index: usize, needed: &'a Playbook) {
        let edges =
            self.playbook_edges.remove(&*needed.name).unwrap_or_else(|| self.completion_edges(needed));
        for (from, edge) in &edges {
            let other = self.dag[*from].resource_index().map(|other| &self.resources[other]);
            let is_independent =
                other.is_some_and(|other| self.can_do_without(&self.resources[index], other));
            self.add_edge(*from, self.nodes[index], edge.why, edge.is_soft || is_independent);
        }
        self.playbook_edges.insert(&needed.name, edges);
    }

    /// Returns whether `resource` may be applied although `other`, of a playbook that it needs, is not.
    fn can_do_without(&self, resource: &Resource, other: &Resource) -> bool {
        let rotates = |one: &Resource| one.kind.manage().is_rotation_step();
        let takes_part =
            || self.resources.iter().any(|one| one.playbook == resource.playbook && rotates(one));
        other.is_independent_of(resource) || (rotates(other) && !takes_part())
    }

    /// Returns the nodes that mark a playbook as complete across the cluster: its group's gate, its
    /// run-once steps and, if it sets `barrier`, its completion on each host.
    fn completion_edges(&mut self, needed: &Playbook) -> Vec<(NodeIndex, Edge)> {
        let mut edges = Vec::new();
        let present = self.resources.iter().any(|r| r.playbook == needed.name && r.rolling);
        if let Some(group) = needed.group.filter(|group| present && self.groups.contains(group)) {
            edges.push((
                self.get_or_add_node(GraphNode::Gate(group)),
                Edge { why: "playbook requires the group", is_soft: false },
            ));
        }
        let mut hosts = BTreeSet::new();
        for (index, other) in self.desired_resources().filter(|(_, other)| other.playbook == needed.name) {
            if other.once.is_some() {
                edges.push((self.nodes[index], Edge { why: "playbook dependency", is_soft: false }));
            } else if needed.barrier {
                // The edge is soft (it does not require success), so that an unreachable host does not block
                // the other hosts.
                for host in other.hosts.iter().filter(|host| hosts.insert(*host)) {
                    let done =
                        self.get_or_add_node(GraphNode::PlaybookDone(host.into(), needed.name.clone()));
                    edges.push((
                        done,
                        Edge { why: "the required playbook must finish on all nodes", is_soft: true },
                    ));
                }
            }
        }
        edges
    }

    /// Adds the edges for the `needs`, `after` and `notify` keys of each step.
    fn add_step_edges(&mut self) {
        let mut by_step: BTreeMap<(&str, &str), StepResources<'_>> = BTreeMap::new();
        for (index, resource) in self.desired_resources() {
            let by_host = by_step.entry((&resource.playbook, &resource.step)).or_default();
            by_host.entry(resource.host()).or_default().push(index);
        }
        let steps = |of: &'a Playbook| of.steps().iter().map(move |step| ((&of.name, &step.name), step));
        let used =
            self.playbooks.iter().filter(|playbook| by_step.keys().any(|(of, _)| *of == playbook.name));
        let steps: BTreeMap<_, &Step> = used.flat_map(steps).collect();
        for (index, resource) in self.desired_resources() {
            let Some(step) = steps.get(&(&resource.playbook, &resource.step)) else { continue };
            for (name, why) in referenced_steps(step) {
                let Some(by_host) = by_step.get(&(resource.playbook.as_str(), name)) else { continue };
                for other in &candidates(by_host, resource.host().filter(|_| why != AFTER_ALL)) {
                    let (this, that) = (self.nodes[index], self.nodes[*other]);
                    let other = &self.resources[*other];
                    if why != AFTER_ALL && !is_same_instance(resource, other) {
                        continue;
                    }
                    // A failed member does not block a run-once step, because the gate decides
                    // whether the group is healthy enough. A failed run-once step does block the
                    // members, because they would lack its result.
                    let waits_for_members = resource.once.is_some() && other.once.is_none();
                    let soft = (why == AFTER && waits_for_members && resource.group.is_some())
                        || (why == AFTER_ALL && resource.hosts != other.hosts)
                        || resource.is_independent_of(other);
                    let (from, to) = if why == NOTIFY { (this, that) } else { (that, this) };
                    self.add_edge(from, to, why, soft);
                }
            }
        }
    }

    /// Orders the items of each `serial` step, so that an item runs on all hosts before those that it holds back.
    /// An edge from another host is soft, because that host may be unreachable. A failure there cancels the waiting items.
    fn add_held_back_edges(&mut self) {
        let scoped =
            self.desired_resources().filter(|(_, resource)| resource.serial && resource.scope().is_some());
        let scoped: Vec<_> = scoped.collect();
        for (index, first) in scoped.iter().filter(|(_, resource)| resource.other_scopes().next().is_some()) {
            for (other, later) in &scoped {
                let is_same_step = first.playbook == later.playbook && first.step == later.step;
                if is_same_step && first.holds_back(later) && !later.holds_back(first) {
                    let (from, to) = (self.nodes[*index], self.nodes[*other]);
                    self.add_edge(from, to, "held back by that item's scopes", first.hosts != later.hosts);
                }
            }
        }
    }

    /// Adds the implicit edges: for example, a file comes after its directory, owner and group, and
    /// a unit comes after its unit file.
    fn add_implicit_edges(&mut self) {
        let mut by_label: HashMap<(&str, String), usize> = HashMap::with_capacity(self.resources.len());
        // No host can be named "cluster", so run-once resources are ordered only among themselves.
        let scope_of = |resource: &'a Resource| resource.host().unwrap_or("cluster");
        for (index, resource) in self.desired_resources() {
            by_label.insert((scope_of(resource), resource.kind.label()), index);
        }
        for (index, resource) in self.desired_resources() {
            let host = scope_of(resource);
            for (label, why) in resource.kind.manage().implicit_prerequisites() {
                if let Some(other) = by_label.get(&(host, label)) {
                    self.add_edge(self.nodes[*other], self.nodes[index], why, false);
                }
            }
        }
    }
}

/// The indices of a step's resources by host. Run-once resources have no host.
type StepResources<'a> = BTreeMap<Option<&'a str>, Vec<usize>>;

/// Returns, in order, the resources that one on `host` can depend on. Without a host, returns all of them.
fn candidates<'a>(by_host: &StepResources<'a>, host: Option<&'a str>) -> Vec<usize> {
    let mut indices: Vec<usize> = match host {
        Some(_) => [None, host].iter().filter_map(|host| by_host.get(host)).flatten().copied().collect(),
        None => by_host.values().flatten().copied().collect(),
    };
    indices.sort_unstable();
    indices
}

pub(crate) const SAME_SCOPE: &str = "part of a required playbook that this scope uses";
pub(crate) const NEEDS: &str = "declared with `needs`";
pub(crate) const AFTER: &str = "declared with `after`";
const AFTER_ALL: &str = "declared with `after_all`";
const NOTIFY: &str = "declared with `notify`";

/// Returns the steps that `step` refers to, each with the edge reason for the key that names it.
fn referenced_steps(step: &Step) -> impl Iterator<Item = (&str, &'static str)> {
    let lists =
        [(&step.needs, NEEDS), (&step.after, AFTER), (&step.after_all, AFTER_ALL), (&step.notify, NOTIFY)];
    lists.into_iter().flat_map(|(list, why)| list.iter().map(move |name| (name.get_ref().as_str(), why)))
}

/// Returns whether two resources of one playbook have the same hosts and the same item. A run-once
/// resource matches every host, and a resource without an item matches every item.
fn is_same_instance(one: &Resource, other: &Resource) -> bool {
    let hosts_match = one.once.is_some() || other.once.is_some() || one.hosts == other.hosts;
    let items_match = one.item.is_none() || other.item.is_none() || one.item == other.item;
    hosts_match && items_match
}
