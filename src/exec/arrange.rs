//! Owns what makes a batch cheap for its host: files before units, and one process for a row of
//! like steps. Pure. Must not change what a batch does, nor an order that the graph asks for.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use super::batch::{BatchStep, FastPath};
use super::compose::{ComposedBatch, compose_batch};
use crate::expand::Resource;
use crate::graph::Graph;
use crate::plan::{Assessment, Planner};
use crate::resource::{BulkOp, Kind};

/// A resource, and those of its batch that it requires.
type Ordered = (usize, Vec<usize>);

/// The batch of `steps`. What must be confirmed under `guard` takes no shortcut: each step of it
/// sets the timer first.
pub(super) fn arranged(
    planner: &Planner<'_>,
    judged: &BTreeMap<usize, Assessment>,
    steps: &[Ordered],
    guard: Option<&str>,
) -> ComposedBatch {
    let Planner { graph, resources, .. } = planner;
    if guard.is_some() {
        return compose_batch(resources, judged, steps, guard);
    }
    let (mut steps, positions) =
        compose_batch(resources, judged, &files_first(graph, resources, steps), None);
    join(graph, judged, &positions, &mut steps);
    (steps, positions)
}

/// What only lies on the disk goes before units that it does not wait for. systemd then reads its
/// files once for all of them, which takes 0.15 s each time.
fn files_first(graph: &Graph, resources: &[Resource], steps: &[Ordered]) -> Vec<Ordered> {
    let (mut arranged, mut units, mut behind) = (Vec::new(), Vec::new(), BTreeSet::new());
    for step @ (index, _) in steps {
        match &resources[*index].kind {
            Kind::Unit(_) => {
                behind.extend(graph.descendants(*index));
                units.push(step.clone());
                continue;
            }
            Kind::File(_) | Kind::Directory(_) | Kind::Certificate(_) | Kind::User(_) | Kind::Group(_)
                if !behind.contains(index) => {}
            _ => {
                arranged.append(&mut units);
                behind.clear();
            }
        }
        arranged.push(step.clone());
    }
    arranged.extend(units);
    arranged
}

/// Steps that follow each other, and that one process can do.
#[derive(Default)]
struct Row<'a> {
    first: usize,
    changes: Vec<BulkOp<'a>>,
    /// Resources that wait for a unit of it.
    behind: BTreeSet<usize>,
}

impl Row<'_> {
    fn takes(&self, index: usize, position: usize, change: &BulkOp<'_>) -> bool {
        let alike = self.changes.first().is_some_and(|first| discriminant(first) == discriminant(change));
        alike && position == self.first + self.changes.len() && !self.behind.contains(&index)
    }

    fn close(self, steps: &mut [BatchStep]) {
        if self.changes.len() > 1 {
            let shortcut = FastPath { script: BulkOp::script(&self.changes), steps: self.changes.len() };
            steps[self.first].fast_path = Some(shortcut);
        }
    }
}

/// Gives each row of `steps` its shortcut. `positions` says which step each resource is.
fn join(
    graph: &Graph,
    judged: &BTreeMap<usize, Assessment>,
    positions: &BTreeMap<usize, usize>,
    steps: &mut [BatchStep],
) {
    let resources: BTreeMap<usize, usize> = positions.iter().map(|(index, at)| (*at, *index)).collect();
    let mut row = Row::default();
    for (position, index) in resources {
        // A debt is written down before its file changes, and the way back with it.
        let plain = judged.get(&index).filter(|_| steps[position].pending_restarts.is_empty());
        let Some(change) = plain.and_then(|a| a.kind.manage().bulk_op(&a.change)) else { continue };
        if !row.takes(index, position, &change) {
            std::mem::replace(&mut row, Row { first: position, ..Row::default() }).close(steps);
        }
        if matches!(change, BulkOp::Start { .. }) {
            row.behind.extend(graph.descendants(index));
        }
        row.changes.push(change);
    }
    row.close(steps);
}
