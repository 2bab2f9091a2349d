//! Orders the removal of orphaned resources. In general they are removed after all desired
//! resources are applied, in the reverse order of their creation.

use std::collections::BTreeMap;

use petgraph::graph::NodeIndex;

use super::Node;
use super::build::Builder;
use crate::expand::Resource;
use crate::playbook::Phase;
use crate::resource::{Kind, Removal, Turn};

/// The rank of the barrier at which all desired resources have been applied.
const BEGIN: u8 = 0;
const SERVICES: u8 = Turn::Services as u8;
const LAST: u8 = Turn::Masks as u8;

/// Returns the removal stage of `kind`. Lower ranks are removed first.
fn rank(kind: &Kind) -> u8 {
    match kind.manage().removal() {
        Removal::In(turn) | Removal::WithData { turn, .. } => turn as u8,
        Removal::Never => Turn::Things as u8,
    }
}

impl<'a> Builder<'a> {
    fn gone(&self) -> Vec<(usize, &'a Resource, &'a Kind)> {
        let all = self.resources.iter().enumerate();
        all.filter_map(|(index, resource)| match &resource.kind {
            Kind::Gone(gone) => Some((index, resource, &gone.kind)),
            _ => None,
        })
        .collect()
    }

    pub(super) fn removals(&mut self) {
        let gone = self.gone();
        if gone.is_empty() {
            return;
        }
        let (inside, gone): (Vec<_>, Vec<_>) = gone.into_iter().partition(|(_, r, _)| r.once.is_some());
        self.inside(&inside);
        self.begin();
        let early: Vec<bool> =
            gone.iter().map(|(_, resource, kind)| self.early(&gone, resource, kind)).collect();
        for ((index, resource, kind), early) in gone.iter().zip(&early) {
            let node = self.nodes[*index];
            if *early {
                self.early_edges(node, resource);
            } else {
                self.ranked(node, resource, rank(kind));
            }
        }
        self.reversed(&gone);
        let mut late = early.iter().map(|early| !early);
        let gone: Vec<_> = gone.into_iter().filter(|_| late.next() == Some(true)).collect();
        self.services_first(&gone);
    }

    /// Orders the removal of objects that a group's members share. They are removed after all
    /// desired run-once resources, so that ownership moves to a new owner before the old owner is
    /// dropped.
    fn inside(&mut self, gone: &[(usize, &'a Resource, &'a Kind)]) {
        let begin = Node::Gone("cluster".into(), BEGIN);
        for (index, resource, _) in gone {
            let begin = self.node(begin.clone());
            self.edge(begin, self.nodes[*index], "declared resources before removals", false);
            if let Some(group) = resource.group {
                let gate = self.node(Node::Gate(group));
                self.edge(gate, self.nodes[*index], "requires a healthy group", false);
            }
        }
        let once = |(_, other): &(usize, &Resource)| other.once.is_some() && !gone.is_empty();
        for (index, _) in self.wanted().filter(once) {
            let begin = self.node(begin.clone());
            self.edge(self.nodes[index], begin, "declared resources before removals", false);
        }
        self.reversed(gone);
    }

    /// Makes each host's removals depend on its desired resources, so that a failed step keeps the
    /// resource that it may have been meant to replace.
    fn begin(&mut self) {
        let wanted: Vec<(usize, String)> =
            self.wanted().filter_map(|(index, r)| Some((index, r.host()?.to_owned()))).collect();
        for (index, host) in wanted {
            let begin = self.node(Node::Gone(host.into(), BEGIN));
            self.edge(self.nodes[index], begin, "declared resources before removals", false);
        }
    }

    fn ranked(&mut self, node: NodeIndex, resource: &Resource, rank: u8) {
        let host = &resource.hosts[0];
        let begin = self.node(Node::Gone(host.into(), BEGIN));
        self.edge(begin, node, "declared resources before removals", false);
        for earlier in 1..=LAST {
            let passed = self.node(Node::Gone(host.into(), earlier));
            if earlier < rank {
                self.edge(passed, node, "reverse order of creation", true);
            } else if earlier == rank {
                self.edge(node, passed, "reverse order of creation", true);
            }
        }
        let votes: Vec<usize> = self
            .wanted()
            .filter(|(_, other)| other.kind.manage().takes_members_out() && other.group == resource.group)
            .map(|(index, _)| index)
            .collect();
        for index in votes {
            self.edge(self.nodes[index], node, "member leaves the quorum first", false);
        }
        if resource.rolling {
            // The other hosts must first be reconfigured to stop contacting this member.
            let hosts: Vec<String> =
                self.wanted().filter_map(|(_, other)| other.host().map(str::to_owned)).collect();
            for other in hosts {
                let begin = self.node(Node::Gone(other.into(), BEGIN));
                self.edge(begin, node, "declared resources before removals", true);
            }
        }
    }

    /// Returns whether an orphan is configuration of a unit that remains. Such an orphan is removed
    /// early, so that the unit restarts or reloads after the removal.
    fn early(&self, gone: &[(usize, &Resource, &Kind)], resource: &Resource, kind: &Kind) -> bool {
        let label = kind.label();
        let stands_on = |(_, other, kind): &(usize, &Resource, &Kind)| {
            other.hosts == resource.hosts
                && rank(kind) <= SERVICES
                && kind.manage().after().iter().any(|(needed, _)| *needed == label)
        };
        let plain = matches!(kind, Kind::File(_) | Kind::Link(_) | Kind::Certificate(_));
        let configured =
            self.notified(resource).iter().all(|index| self.resources[*index].phase == Phase::Configure);
        plain && !resource.notifies.is_empty() && configured && !gone.iter().any(stands_on)
    }

    fn early_edges(&mut self, node: NodeIndex, resource: &Resource) {
        let installed = self.node(Node::Phase(resource.hosts[0].as_str().into(), Phase::Packages));
        self.edge(installed, node, "packages come first", false);
        for index in self.notified(resource) {
            self.edge(node, self.nodes[index], "removal notifies the unit", true);
        }
    }

    /// Returns the indices of the units that must restart or reload when `resource` is removed.
    fn notified(&self, resource: &Resource) -> Vec<usize> {
        let owes = |other: &Resource| match &other.kind {
            Kind::Unit(unit) => resource.notifies.iter().any(|(name, _)| *name == unit.full_name()),
            _ => false,
        };
        let here = |other: &Resource| other.host() == resource.hosts.first().map(String::as_str);
        self.wanted().filter(|(_, other)| here(other) && owes(other)).map(|(index, _)| index).collect()
    }

    /// Reverses the implicit edges between orphans, so that a resource is removed before the
    /// resources that it depends on.
    fn reversed(&mut self, gone: &[(usize, &'a Resource, &'a Kind)]) {
        let label =
            |(index, r, kind): &(usize, &'a Resource, &'a Kind)| ((&*r.hosts[0], kind.label()), *index);
        let by_label: BTreeMap<(&str, String), usize> = gone.iter().map(label).collect();
        for (index, resource, kind) in gone.iter().filter(|(_, _, kind)| rank(kind) < LAST) {
            for (needed, _) in kind.manage().after() {
                if let Some(other) = by_label.get(&(&*resource.hosts[0], needed)) {
                    self.edge(self.nodes[*index], self.nodes[*other], "dependents are removed first", false);
                }
            }
        }
    }

    /// Adds hard edges from member and service removals to later removals. If a member fails to
    /// leave its group, the later removals on its host are skipped. If a unit fails to stop, the
    /// host's data directories are kept.
    fn services_first(&mut self, gone: &[(usize, &Resource, &Kind)]) {
        for (index, resource, kind) in gone.iter().filter(|(_, _, kind)| rank(kind) <= SERVICES) {
            for (other, later, what) in gone.iter().filter(|(_, _, what)| rank(what) > rank(kind)) {
                let data = matches!(what, Kind::Directory(directory) if directory.data);
                if later.hosts == resource.hosts && (data || resource.group.is_some()) {
                    self.edge(self.nodes[*index], self.nodes[*other], "service is stopped first", false);
                }
            }
        }
    }
}
