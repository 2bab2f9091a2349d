//! Orders the removal of orphaned resources. In general they are removed after all desired
//! resources are applied, in the reverse order of their creation.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::graph::NodeIndex;

use super::GraphNode;
use super::build::GraphBuilder;
use crate::playbook::Phase;
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Kind, RemovalPolicy, RemovalStage};

/// The rank of the barrier at which all desired resources have been applied.
const BEGIN: u8 = 0;
const SERVICES: u8 = RemovalStage::Services as u8;
const LAST: u8 = RemovalStage::Masks as u8;

/// Returns the position of `kind` in the order of removals. Lower ranks are removed first.
fn removal_rank(kind: &Kind) -> u8 {
    match kind.manage().removal_policy() {
        RemovalPolicy::InStage(turn) | RemovalPolicy::WithData { stage: turn, .. } => turn as u8,
        RemovalPolicy::Never => RemovalStage::Objects as u8,
    }
}

impl<'a> GraphBuilder<'a> {
    fn orphans(&self) -> Vec<(usize, &'a Resource, &'a Kind)> {
        let all = self.resources.iter().enumerate();
        all.filter_map(|(index, resource)| match &resource.kind {
            Kind::Gone(orphan) => Some((index, resource, &orphan.kind)),
            _ => None,
        })
        .collect()
    }

    pub(super) fn add_removal_edges(&mut self) {
        let all_orphans = self.orphans();
        if all_orphans.is_empty() {
            return;
        }
        let (shared, host_orphans): (Vec<_>, Vec<_>) =
            all_orphans.into_iter().partition(|(_, r, _)| r.once.is_some());
        self.add_shared_removal_edges(&shared);
        self.add_start_barriers();
        let mut late_orphans = Vec::new();
        for &(index, resource, kind) in &host_orphans {
            if self.is_early_removal(&host_orphans, resource, kind) {
                self.add_early_removal_edges(self.nodes[index], resource);
            } else {
                self.add_rank_edges(self.nodes[index], resource, removal_rank(kind));
                late_orphans.push((index, resource, kind));
            }
        }
        self.add_reversed_edges(&host_orphans);
        self.add_services_first_edges(&late_orphans);
        self.add_cleanup_edges(&late_orphans);
    }

    /// Runs each `on_remove` command while its host still has its other files, and after the other hosts have had
    /// the chance to fetch whatever it deletes.
    fn add_cleanup_edges(&mut self, orphans: &[(usize, &Resource, &Kind)]) {
        let has_command = |kind: &Kind| matches!(kind, Kind::File(file) if file.on_remove.is_some());
        let hosts: BTreeSet<&str> = self.desired_resources().filter_map(|(_, other)| other.host()).collect();
        for (index, resource, kind) in orphans.iter().filter(|(.., kind)| has_command(kind)) {
            for host in &hosts {
                let begin = self.get_or_add_node(GraphNode::RemovalBarrier((*host).into(), BEGIN));
                self.add_edge(
                    begin,
                    self.nodes[*index],
                    "declared resources are applied before removals",
                    true,
                );
            }
            for (other, later, later_kind) in orphans.iter().filter(|(.., kind)| !has_command(kind)) {
                if later.hosts == resource.hosts && removal_rank(later_kind) == removal_rank(kind) {
                    self.add_edge(
                        self.nodes[*index],
                        self.nodes[*other],
                        "cleanup commands run first",
                        false,
                    );
                }
            }
        }
    }

    /// Orders the removal of objects that a group's members share. They are removed after all
    /// desired run-once resources, so that ownership moves to a new owner before the old owner is
    /// dropped.
    fn add_shared_removal_edges(&mut self, orphans: &[(usize, &'a Resource, &'a Kind)]) {
        let begin = GraphNode::RemovalBarrier("cluster".into(), BEGIN);
        for (index, resource, _) in orphans {
            let begin = self.get_or_add_node(begin.clone());
            self.add_edge(begin, self.nodes[*index], "declared resources are applied before removals", false);
            if let Some(group) = resource.group {
                let gate = self.get_or_add_node(GraphNode::Gate(group));
                self.add_edge(gate, self.nodes[*index], "requires a healthy group", false);
            }
        }
        let once = |(_, other): &(usize, &Resource)| other.once.is_some() && !orphans.is_empty();
        for (index, _) in self.desired_resources().filter(once) {
            let begin = self.get_or_add_node(begin.clone());
            self.add_edge(self.nodes[index], begin, "declared resources are applied before removals", false);
        }
        self.add_reversed_edges(orphans);
    }

    /// Makes each host's removals depend on its desired resources. If a step fails, the old resource that the
    /// step may have been meant to replace is then kept.
    fn add_start_barriers(&mut self) {
        for (index, resource) in self.desired_resources() {
            let Some(host) = resource.host() else { continue };
            let begin = self.get_or_add_node(GraphNode::RemovalBarrier(host.into(), BEGIN));
            self.add_edge(self.nodes[index], begin, "declared resources are applied before removals", false);
        }
    }

    fn add_rank_edges(&mut self, node: NodeIndex, resource: &Resource, rank: u8) {
        let host = &resource.hosts[0];
        let begin = self.get_or_add_node(GraphNode::RemovalBarrier(host.into(), BEGIN));
        self.add_edge(begin, node, "declared resources are applied before removals", false);
        for earlier in 1..=LAST {
            let passed = self.get_or_add_node(GraphNode::RemovalBarrier(host.into(), earlier));
            if earlier < rank {
                self.add_edge(passed, node, "resources are removed in reverse order of creation", true);
            } else if earlier == rank {
                self.add_edge(node, passed, "resources are removed in reverse order of creation", true);
            }
        }
        let evicts = |other: &Resource| other.kind.manage().evicts_members() && other.group == resource.group;
        for (index, _) in self.desired_resources().filter(|(_, other)| evicts(other)) {
            self.add_edge(self.nodes[index], node, "member leaves the quorum first", false);
        }
        if resource.rolling {
            // Before a member is removed, the other hosts must be reconfigured to stop contacting it.
            for other in self.desired_resources().filter_map(|(_, other)| other.host()) {
                let begin = self.get_or_add_node(GraphNode::RemovalBarrier(other.into(), BEGIN));
                self.add_edge(begin, node, "declared resources are applied before removals", true);
            }
        }
    }

    /// Returns whether an orphan is configuration of a unit that remains. Such an orphan is removed
    /// early, so that the unit restarts or reloads after the removal.
    fn is_early_removal(
        &self,
        orphans: &[(usize, &Resource, &Kind)],
        resource: &Resource,
        kind: &Kind,
    ) -> bool {
        let label = kind.label();
        let depends_on_it = |(_, other, kind): &(usize, &Resource, &Kind)| {
            other.hosts == resource.hosts
                && removal_rank(kind) <= SERVICES
                && kind.manage().implicit_prerequisites().iter().any(|(needed, _)| *needed == label)
        };
        let is_file_like =
            matches!(kind, Kind::File(_) | Kind::Link(_) | Kind::Certificate(_) | Kind::Download(_));
        let configured = self
            .notified_units(resource)
            .iter()
            .all(|index| self.resources[*index].phase == Phase::Configure);
        is_file_like && !resource.notifies.is_empty() && configured && !orphans.iter().any(depends_on_it)
    }

    fn add_early_removal_edges(&mut self, node: NodeIndex, resource: &Resource) {
        let installed =
            self.get_or_add_node(GraphNode::Phase(resource.hosts[0].as_str().into(), Phase::Packages));
        self.add_edge(installed, node, "packages come first", false);
        for index in self.notified_units(resource) {
            self.add_edge(node, self.nodes[index], "removal notifies the unit", true);
        }
    }

    /// Returns the indices of the units that must restart or reload when `resource` is removed.
    fn notified_units(&self, resource: &Resource) -> Vec<usize> {
        let is_notified = |other: &Resource| match &other.kind {
            Kind::Unit(unit) => resource.notifies.iter().any(|(name, _)| *name == unit.full_name()),
            _ => false,
        };
        let is_on_same_host = |other: &Resource| other.host() == resource.hosts.first().map(String::as_str);
        self.desired_resources()
            .filter(|(_, other)| is_on_same_host(other) && is_notified(other))
            .map(|(index, _)| index)
            .collect()
    }

    /// Reverses the implicit edges between orphans, so that a resource is removed before the
    /// resources that it depends on.
    fn add_reversed_edges(&mut self, orphans: &[(usize, &'a Resource, &'a Kind)]) {
        let label =
            |(index, r, kind): &(usize, &'a Resource, &'a Kind)| ((&*r.hosts[0], kind.label()), *index);
        let by_label: BTreeMap<(&str, String), usize> = orphans.iter().map(label).collect();
        for (index, resource, kind) in orphans.iter().filter(|(_, _, kind)| removal_rank(kind) < LAST) {
            for (needed, _) in kind.manage().implicit_prerequisites() {
                if let Some(other) = by_label.get(&(&*resource.hosts[0], needed)) {
                    self.add_edge(
                        self.nodes[*index],
                        self.nodes[*other],
                        "dependents are removed first",
                        false,
                    );
                }
            }
        }
    }

    /// Adds hard edges from member and service removals to later removals. If a member fails to
    /// leave its group, the later removals on its host are skipped. If a unit fails to stop, the
    /// host's data directories are kept.
    fn add_services_first_edges(&mut self, orphans: &[(usize, &Resource, &Kind)]) {
        for (index, resource, kind) in orphans.iter().filter(|(_, _, kind)| removal_rank(kind) <= SERVICES) {
            for (other, later, later_kind) in
                orphans.iter().filter(|(_, _, what)| removal_rank(what) > removal_rank(kind))
            {
                let is_data = matches!(later_kind, Kind::Directory(directory) if directory.data);
                if later.hosts == resource.hosts && (is_data || resource.group.is_some()) {
                    self.add_edge(self.nodes[*index], self.nodes[*other], "service is stopped first", false);
                }
            }
        }
    }
}
