//! Batch optimization: writes files before starting units, and runs consecutive similar steps in one
//! process.
//!
//! Neither changes the effect of a batch or an order that the graph requires.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use super::batch::{BatchStep, FastPath};
use super::compose::{ComposedBatch, compose_batch};
use crate::expand::Resource;
use crate::graph::Graph;
use crate::plan::{Assessment, Planner};
use crate::resource::{BulkOp, Kind};

/// The index of a resource, and the indices of its dependencies within the batch.
type StepWithDependencies = (usize, Vec<usize>);

/// Composes an optimized batch from `steps`. A batch that must be confirmed under `guard` is not
/// optimized, because each of its steps has to arm the rollback timer first.
pub(super) fn optimized_batch(
    planner: &Planner<'_>,
    assessments: &BTreeMap<usize, Assessment>,
    steps: &[StepWithDependencies],
    guard: Option<&str>,
) -> ComposedBatch {
    let Planner { graph, resources, .. } = planner;
    if guard.is_some() {
        return compose_batch(resources, assessments, steps, guard);
    }
    let (mut steps, positions) =
        compose_batch(resources, assessments, &files_first(graph, resources, steps), None);
    attach_fast_paths(graph, assessments, &positions, &mut steps);
    (steps, positions)
}

/// Moves files, directories, certificates, users and groups ahead of units that they do not depend on.
/// systemd then reloads once for all units; each reload takes 0.15 s.
fn files_first(
    graph: &Graph,
    resources: &[Resource],
    steps: &[StepWithDependencies],
) -> Vec<StepWithDependencies> {
    let (mut arranged, mut units, mut dependents) = (Vec::new(), Vec::new(), BTreeSet::new());
    for step @ (index, _) in steps {
        match &resources[*index].kind {
            Kind::Unit(_) => {
                dependents.extend(graph.descendants(*index));
                units.push(step.clone());
                continue;
            }
            Kind::File(_) | Kind::Directory(_) | Kind::Certificate(_) | Kind::User(_) | Kind::Group(_)
                if !dependents.contains(index) => {}
            _ => {
                arranged.append(&mut units);
                dependents.clear();
            }
        }
        arranged.push(step.clone());
    }
    arranged.extend(units);
    arranged
}

/// Consecutive steps that one process can perform.
#[derive(Default)]
struct BulkGroup<'a> {
    first: usize,
    changes: Vec<BulkOp<'a>>,
    /// The resources that depend on a unit in this group.
    dependents: BTreeSet<usize>,
}

impl BulkGroup<'_> {
    fn can_append(&self, index: usize, position: usize, change: &BulkOp<'_>) -> bool {
        let is_same_kind =
            self.changes.first().is_some_and(|first| discriminant(first) == discriminant(change));
        is_same_kind && position == self.first + self.changes.len() && !self.dependents.contains(&index)
    }

    fn close(self, steps: &mut [BatchStep]) {
        if self.changes.len() > 1 {
            let fast_path = FastPath { script: BulkOp::script(&self.changes), steps: self.changes.len() };
            steps[self.first].fast_path = Some(fast_path);
        }
    }
}

/// Attaches a fast path to each group of similar steps. `positions` maps resources to steps.
fn attach_fast_paths(
    graph: &Graph,
    assessments: &BTreeMap<usize, Assessment>,
    positions: &BTreeMap<usize, usize>,
    steps: &mut [BatchStep],
) {
    let resources: BTreeMap<usize, usize> = positions.iter().map(|(index, at)| (*at, *index)).collect();
    let mut group = BulkGroup::default();
    for (position, index) in resources {
        // A step with pending restarts runs alone, because it must record them and its rollback data
        // before it changes the file.
        let plain = assessments.get(&index).filter(|_| steps[position].pending_restarts.is_empty());
        let Some(change) = plain.and_then(|a| a.kind.manage().bulk_op(&a.change)) else { continue };
        if !group.can_append(index, position, &change) {
            std::mem::replace(&mut group, BulkGroup { first: position, ..BulkGroup::default() }).close(steps);
        }
        if matches!(change, BulkOp::Start { .. }) {
            group.dependents.extend(graph.descendants(index));
        }
        group.changes.push(change);
    }
    group.close(steps);
}
