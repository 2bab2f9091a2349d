//! Builds a plan by walking the dependency graph and assessing each resource after its
//! predecessors.

use std::collections::{BTreeMap, BTreeSet};

use arcstr::ArcStr;
use petgraph::graph::NodeIndex;

use super::{Assessment, Observed, Plan, Planner, effects, foreign, updates};
use crate::component::foresight;
use crate::expand::Resource;
use crate::facts::{Facts, View};
use crate::graph::Node;
use crate::problem::{Problem, Problems};
use crate::resource::{Change, Kind};

struct Walk<'a> {
    planner: &'a Planner<'a>,
    observed: &'a Observed,
    plan: Plan,
    problems: Vec<Problem>,
    /// The resources that have changes, and the synchronization nodes that wait for them.
    pending: BTreeSet<NodeIndex>,
    /// The positions in `plan.assessments` of each host's changes.
    changed: BTreeMap<ArcStr, Vec<usize>>,
}

impl Planner<'_> {
    /// Assesses every resource in topological order and returns the plan.
    pub fn plan(&self, observed: &Observed) -> Result<Plan, Problems> {
        let mut walk = Walk {
            planner: self,
            observed,
            plan: Plan { assessments: Vec::with_capacity(self.resources.len()), ..Plan::default() },
            problems: Vec::new(),
            pending: BTreeSet::new(),
            changed: BTreeMap::new(),
        };
        for node in &self.graph.order {
            walk.node(*node);
        }
        Problems::check(walk.problems)?;
        let mut plan = walk.plan;
        plan.effects = effects(&plan, self.resources, &observed.view);
        Ok(plan)
    }
}

impl Walk<'_> {
    fn node(&mut self, node: NodeIndex) {
        let graph = self.planner.graph;
        let before = graph.predecessors(node).map(|(from, _)| from);
        let waits: Vec<NodeIndex> = before.filter(|from| self.pending.contains(from)).collect();
        match graph.dag[node] {
            Node::Resource(index) => self.resource(node, index, &waits),
            _ if !waits.is_empty() => drop(self.pending.insert(node)),
            _ => {}
        }
    }

    fn resource(&mut self, node: NodeIndex, index: usize, waits: &[NodeIndex]) {
        let resource = &self.planner.resources[index];
        let Some(host) = self.planner.host_of(resource, self.observed) else {
            return self.defer(resource);
        };
        let concerned = |facts| resource.kind.manage().concerns(facts);
        if !self.observed.facts.get(&host).is_some_and(concerned) {
            return;
        }
        match self.planner.assess(index, &host, self.observed) {
            Ok(mut assessment) => {
                self.wait(&mut assessment, resource, waits);
                self.add(node, assessment, resource);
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
        let why = why.map(|away| away.why.clone()).unwrap_or_default();
        self.plan.deferred.insert(resource.id.to_string(), why);
    }

    /// Marks the assessment as `Change::Late` if its facts depend on a planned change, because the
    /// difference is known only after that change is applied.
    fn wait(&self, assessment: &mut Assessment, resource: &Resource, waits: &[NodeIndex]) {
        let graph = self.planner.graph;
        // Changes in another playbook run earlier but do not produce this resource's facts.
        let makes_facts = |from: &&NodeIndex| !matches!(graph.dag[**from], Node::Done(..));
        let early = |facts: &Facts| assessment.kind.manage().is_early(facts);
        let late =
            resource.kind.manage().is_late() || self.observed.facts.get(&*assessment.host).is_some_and(early);
        let first = waits.iter().find(makes_facts).filter(|_| late);
        if let Some(first) = first {
            let first = graph.label(*first, self.planner.resources);
            assessment.change = Change::Late(format!("known after {first}"));
        }
        if assessment.change.is_none() && assessment.kind.manage().follows_packages() {
            let brings = |a: &&Assessment| matches!(a.kind, Kind::Package(_));
            if let Some(package) = self.changes_on(&assessment.host).find(brings) {
                assessment.change = Change::Late(format!("known after {}", package.id));
            }
        }
    }

    fn add(&mut self, node: NodeIndex, mut assessment: Assessment, resource: &Resource) {
        let holds = |host: &String| self.observed.ledger(host).is_some_and(|l| l.holds(&assessment.id));
        if matches!(assessment.kind, Kind::Gone(_)) && !resource.hosts.iter().any(holds) {
            // Another run has removed the ledger entry since the orphans were collected.
            assessment.change = Change::None;
        }
        let view = &self.observed.view;
        self.owe(&mut assessment, view);
        if !foresight::needless(&mut assessment, &self.plan, self.planner.resources, view) {
            let before = self.changes_on(&assessment.host);
            updates::owe(&mut assessment, before);
        }
        if let Some(facts) = self.observed.facts.get(&*assessment.host) {
            assessment.foreign =
                foreign::foreign(&assessment, || self.observed.ledger(&assessment.host), facts);
        }
        if !assessment.change.is_none() {
            self.pending.insert(node);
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
    fn owe(&self, assessment: &mut Assessment, view: &View) {
        foresight::foresee(assessment, &self.plan, view);
        let Kind::Unit(unit) = &assessment.kind else { return };
        let name = unit.full_name();
        let notifiers = self.changes_on(&assessment.host).filter_map(|a| {
            let notified = self.planner.resources[a.index].notifies.iter().find(|(n, _)| n == &name)?;
            Some((notified.1, a.id.clone()))
        });
        // A restart also covers a reload, so it takes precedence.
        let Some((action, from)) = notifiers.min_by_key(|(action, _)| *action as u8) else { return };
        let Some(word) = action.word() else { return };
        // Which of several configuration files takes effect is known only after the managed file is
        // written, so the refusal is premature.
        if matches!(assessment.change, Change::Refused(_)) {
            assessment.change = Change::None;
        }
        assessment.owe(word, &from);
    }
}
