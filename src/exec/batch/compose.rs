//! Converts assessed resources into the steps of a batch, merging package installations into one
//! transaction where possible.

use std::collections::{BTreeMap, BTreeSet};

use super::BatchStep;
use super::revert_timer::with_revert_timer;
use crate::plan::graph::Graph;
use crate::plan::{Assessment, Planner};
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Change, Kind, Package};

/// The steps of a batch, and a map from resource index to step position.
pub(crate) type ComposedBatch = (Vec<BatchStep>, BTreeMap<usize, usize>);

/// The index of a resource, and the indices of its dependencies within the batch.
type StepWithDependencies = (usize, Vec<usize>);

/// Builds a batch in which files are written before units are started. If `guard`, the id of a
/// revert timer, is given, the steps keep their original order.
pub(crate) fn ordered_batch(
    planner: &Planner<'_>,
    assessments: &BTreeMap<usize, Assessment>,
    steps: &[StepWithDependencies],
    guard: Option<&str>,
) -> ComposedBatch {
    let Planner { graph, resources, .. } = planner;
    if guard.is_some() {
        return compose_batch(resources, assessments, steps, guard);
    }
    compose_batch(resources, assessments, &files_first(graph, resources, steps), None)
}

/// Moves files, directories, certificates, users and groups ahead of the units that they do not
/// depend on. One `daemon-reload`, which takes 0.15 s, then covers all units.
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

/// Builds the steps of a batch from assessed resources. Changes that need confirmation arm the
/// revert timer with the id `guard`.
pub(crate) fn compose_batch(
    resources: &[Resource],
    assessments: &BTreeMap<usize, Assessment>,
    steps: &[StepWithDependencies],
    guard: Option<&str>,
) -> ComposedBatch {
    let mut batch: Vec<BatchStep> = Vec::new();
    let mut positions = BTreeMap::new();
    let mut packages: Option<(usize, Vec<&Package>)> = None;
    for (index, requires) in steps {
        let Some(assessment) = assessments.get(index) else { continue };
        let requires: Vec<usize> = requires.iter().filter_map(|r| positions.get(r).copied()).collect();
        let mut position = batch.len();
        if let Some(package) = package_to_install(assessment) {
            // A package starts a new install transaction if it depends on the transaction that is
            // being built, or on a step after that transaction.
            let open = packages.take().filter(|(first, _)| requires.iter().all(|r| r < first));
            let (first, mut names) = open.unwrap_or((position, Vec::new()));
            names.push(package);
            if let Some(step) = batch.get_mut(first) {
                step.ids.push(assessment.id.to_string());
                step.requires.extend(&requires);
                step.script = Package::install_script(&names, &held_units(resources, &assessment.host));
            }
            position = first;
            packages = Some((first, names));
        }
        positions.insert(*index, position);
        if position == batch.len() {
            batch.push(build_step(resources, assessment, requires, guard));
        }
    }
    (batch, positions)
}

fn build_step(
    resources: &[Resource],
    assessment: &Assessment,
    requires: Vec<usize>,
    guard: Option<&str>,
) -> BatchStep {
    let resource = &resources[assessment.index];
    let script = match package_to_install(assessment) {
        Some(package) => Package::install_script(&[package], &held_units(resources, &assessment.host)),
        None => assessment.kind.manage().apply_script(&assessment.change),
    };
    let unit = match &assessment.kind {
        Kind::Unit(unit) => Some(unit.full_name()),
        _ => None,
    };
    let guard = guard.filter(|_| resource.confirm);
    let pending_restarts = assessment
        .notified_units(resources)
        .iter()
        .filter_map(|(unit, on)| on.action().map(|action| (unit.clone(), action.name())));
    BatchStep {
        ids: vec![assessment.id.to_string()],
        script: guard.map_or(script.clone(), |id| with_revert_timer(id, unit.as_deref(), &script)),
        requires,
        pending_restarts: pending_restarts.collect(),
    }
}

/// Returns the units on `host` that package maintainer scripts must not restart, because hacluster
/// restarts them in order.
pub(crate) fn held_units(resources: &[Resource], host: &str) -> Vec<String> {
    let on_host = resources.iter().filter(|resource| resource.host() == Some(host));
    let unit = |resource: &Resource| match &resource.kind {
        Kind::Unit(unit) if !unit.packages.is_empty() => Some(unit.full_name()),
        _ => None,
    };
    on_host.filter_map(unit).collect()
}

/// Returns the package that the assessment installs or updates, if any.
fn package_to_install(assessment: &Assessment) -> Option<&Package> {
    match (&assessment.kind, &assessment.change) {
        (_, Change::Remove | Change::Forget(_)) => None,
        (Kind::Package(package), _) => Some(package),
        _ => None,
    }
}
