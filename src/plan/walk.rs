//! Builds a plan by walking the dependency graph and assessing each resource after its
//! predecessors.

use std::collections::{BTreeMap, BTreeSet};

use arcstr::ArcStr;
use petgraph::graph::NodeIndex;

use super::{Assessment, ObservedState, Plan, Planner, describe_effects, foreign, package_updates};
use crate::base::problem::{Problem, Problems};
use crate::facts::{Facts, View};
use crate::plan::RESTART_PREDICTOR;
use crate::plan::graph::{Edge, GraphNode, SAME_SCOPE};
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Change, Kind};

struct PlanWalk<'a> {
    planner: &'a Planner<'a>,
    observed: &'a ObservedState,
    plan: Plan,
    problems: Vec<Problem>,
    /// The resources that have changes, and the graph's synchronization nodes that wait for them.
    pending: BTreeSet<NodeIndex>,
    /// The positions in `plan.assessments` of each host's changes.
    changed: BTreeMap<ArcStr, Vec<usize>>,
}

impl Planner<'_> {
    /// Assesses every resource in topological order and returns the plan.
    pub fn plan(&self, observed: &ObservedState) -> Result<Plan, Problems> {
        let mut walk = PlanWalk {
            planner: self,
            observed,
            plan: Plan { assessments: Vec::with_capacity(self.resources.len()), ..Plan::default() },
            problems: Vec::new(),
            pending: BTreeSet::new(),
            changed: BTreeMap::new(),
        };
        for node in &self.graph.order {
            walk.visit_node(*node);
        }
        Problems::check(walk.problems)?;
        let mut plan = walk.plan;
        plan.effects = describe_effects(&plan, self.resources, &observed.view);
        Ok(plan)
    }
}

impl PlanWalk<'_> {
    fn visit_node(&mut self, node: NodeIndex) {
        let graph = self.planner.graph;
        let pending_predecessors: Vec<_> =
            graph.predecessors(node).filter(|(from, _)| self.pending.contains(from)).collect();
        match graph.dag[node] {
            GraphNode::Resource(index) => self.visit_resource(node, index, &pending_predecessors),
            _ if !pending_predecessors.is_empty() => drop(self.pending.insert(node)),
            _ => {}
        }
    }

    fn visit_resource(&mut self, node: NodeIndex, index: usize, pending_predecessors: &[(NodeIndex, Edge)]) {
        let resource = &self.planner.resources[index];
        let Some(host) = self.planner.host_of(resource, self.observed) else {
            return self.defer(resource);
        };
        let is_applicable = |facts| resource.kind.manage().applies_to_host(facts);
        if !self.observed.facts.get(&host).is_some_and(is_applicable) {
            return;
        }
        match self.planner.assess(index, &host, self.observed) {
            Ok(mut assessment) => {
                self.mark_late_if_dependent(&mut assessment, resource, pending_predecessors);
                self.add_assessment(node, assessment, resource);
            }
            Err(Problems(more)) => self.problems.extend(more),
        }
    }

    /// Returns the changes planned so far on `host`, without scanning those of other hosts.
    fn changes_on(&self, host: &str) -> impl Iterator<Item = &Assessment> + use<'_> {
        self.changed.get(host).into_iter().flatten().map(|position| &self.plan.assessments[*position])
    }

    fn defer(&mut self, resource: &Resource) {
        let why = resource.hosts.iter().find_map(|host| self.observed.unreachable.get(host));
        let why = why.map_or_default(|unreachable| unreachable.why.clone());
        self.plan.deferred.insert(resource.id.to_string(), why);
    }

    /// Marks the assessment as `Change::Late` if its facts depend on a planned change, because the
    /// difference is known only after that change is applied.
    fn mark_late_if_dependent(
        &self,
        assessment: &mut Assessment,
        resource: &Resource,
        pending_predecessors: &[(NodeIndex, Edge)],
    ) {
        let graph = self.planner.graph;
        // Two kinds of predecessor cannot change this resource's facts: an earlier playbook, which only
        // sets the order, and an earlier phase if the resource is a command whose `creates` path already
        // exists.
        let has_created = assessment.change.is_none()
            && matches!(&assessment.kind, Kind::Command(command) if command.creates.is_some());
        let reads = if let Kind::Command(command) = &resource.kind { command.reads.as_ref() } else { None };
        let makes_facts = |(from, edge): &&(NodeIndex, Edge)| match (&graph.dag[*from], reads) {
            (GraphNode::Resource(index), Some(reads)) => {
                let written = self.planner.resources[*index].kind.manage().paths();
                reads.iter().any(|path| written.contains(&path.as_str()))
            }
            (GraphNode::Resource(index), None) => {
                edge.why != SAME_SCOPE && !resource.is_independent_of(&self.planner.resources[*index])
            }
            (GraphNode::PlaybookDone(..), _) | (_, Some(_)) => false,
            (GraphNode::Phase(..), None) => !has_created,
            _ => true,
        };
        let early = |facts: &Facts| assessment.kind.manage().is_waiting_for_server(facts);
        let late = resource.kind.manage().is_diff_deferred()
            || self.observed.facts.get(&*assessment.host).is_some_and(early);
        let first = pending_predecessors.iter().find(makes_facts).filter(|_| late);
        if let Some((first, _)) = first {
            let first = graph.label(*first, self.planner.resources);
            assessment.change = Change::Late(format!("known after {first}"));
        }
        if assessment.change.is_none() {
            let kind = assessment.kind.manage();
            let is_package = |a: &&Assessment| matches!(&a.kind, Kind::Package(package) if kind.depends_on_package(&package.name));
            if let Some(package) = self.changes_on(&assessment.host).find(is_package) {
                assessment.change = Change::Late(format!("known after {}", package.id));
            }
        }
    }

    fn add_assessment(&mut self, node: NodeIndex, mut assessment: Assessment, resource: &Resource) {
        let is_in_ledger =
            |host: &String| self.observed.ledger(host).is_some_and(|l| l.has_resource(&assessment.id));
        if matches!(assessment.kind, Kind::Gone(_)) && !resource.hosts.iter().any(is_in_ledger) {
            // Skip the orphaned resource, because another run has removed it from the ledger in the
            // meantime.
            assessment.change = Change::None;
        }
        let view = &self.observed.view;
        self.add_implied_restart(&mut assessment, view);
        if !RESTART_PREDICTOR.skip_redundant_restart(
            &mut assessment,
            &self.plan,
            self.planner.resources,
            view,
        ) {
            let before = self.changes_on(&assessment.host);
            package_updates::add_restart_for_update(&mut assessment, before);
        }
        if let Some(facts) = self.observed.facts.get(&*assessment.host) {
            assessment.foreign =
                foreign::foreign_status(&assessment, || self.observed.ledger(&assessment.host), facts);
        }
        if !assessment.change.is_none() {
            // Probes bring their own copy of the programs, so no fact depends on the installed one.
            if !matches!(assessment.kind, Kind::Programs(_)) {
                self.pending.insert(node);
            }
            self.changed.entry(assessment.host.clone()).or_default().push(self.plan.assessments.len());
        }
        // Consecutive steps are usually on the same host, so they can share one allocation of its
        // name.
        if let Some(last) = self.plan.assessments.last().filter(|last| last.host == assessment.host) {
            assessment.host = last.host.clone();
        }
        self.plan.assessments.push(assessment);
    }

    /// Adds a pending restart or reload to a unit that is notified by a planned change, and a
    /// pending restart to a server whose settings change.
    fn add_implied_restart(&self, assessment: &mut Assessment, view: &View) {
        RESTART_PREDICTOR.predict_config_effects(assessment, &self.plan, view);
        let Kind::Unit(unit) = &assessment.kind else { return };
        let name = unit.full_name();
        let notifiers = self.changes_on(&assessment.host).filter_map(|a| {
            let notified = a.notified_units(self.planner.resources).iter().find(|(n, _)| n == &name)?;
            Some((notified.1, a.id.clone()))
        });
        // A restart takes precedence over a reload, because a restart also loads the new configuration.
        let Some((action, from)) = notifiers.min_by_key(|(action, _)| *action as u8) else { return };
        let Some(action) = action.action() else { return };
        // Withdraw a refusal if the unit's configuration is about to change. Whether an unmanaged file
        // still overrides a setting is known only after the managed file is written.
        if matches!(assessment.change, Change::Refused(_)) {
            assessment.change = Change::None;
        }
        assessment.add_pending_action(action, &from);
    }
}
