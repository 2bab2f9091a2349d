//! Converts assessed resources into the steps of a batch, merging package installations into one
//! transaction where possible.

use std::collections::BTreeMap;

use super::batch::Step;
use super::revert_timer::armed;
use crate::expand::Resource;
use crate::plan::Assessment;
use crate::resource::{Change, Kind, Package};

/// The steps of a batch, and a map from resource index to step position.
pub(super) type Composed = (Vec<Step>, BTreeMap<usize, usize>);

/// Builds the steps of a batch from assessed resources. Changes that need confirmation arm the
/// revert timer with the id `guard`.
pub(super) fn compose(
    resources: &[Resource],
    judged: &BTreeMap<usize, Assessment>,
    steps: &[(usize, Vec<usize>)],
    guard: Option<&str>,
) -> Composed {
    let mut made: Vec<Step> = Vec::new();
    let mut positions = BTreeMap::new();
    let mut packages: Option<(usize, Vec<&Package>)> = None;
    for (index, requires) in steps {
        let Some(assessment) = judged.get(index) else { continue };
        let requires: Vec<usize> = requires.iter().filter_map(|r| positions.get(r).copied()).collect();
        let mut position = made.len();
        if let Some(package) = installs(assessment) {
            // A package that depends on the open transaction, or on a later step, starts a new one.
            let open = packages.take().filter(|(first, _)| requires.iter().all(|r| r < first));
            let (first, mut names) = open.unwrap_or((position, Vec::new()));
            names.push(package);
            if let Some(step) = made.get_mut(first) {
                step.ids.push(assessment.id.to_string());
                step.requires.extend(&requires);
                step.script = Package::install(&names, &held(resources, &assessment.host));
            }
            position = first;
            packages = Some((first, names));
        }
        positions.insert(*index, position);
        if position == made.len() {
            made.push(step(resources, assessment, requires, guard));
        }
    }
    (made, positions)
}

fn step(resources: &[Resource], assessment: &Assessment, requires: Vec<usize>, guard: Option<&str>) -> Step {
    let resource = &resources[assessment.index];
    let script = match installs(assessment) {
        Some(package) => Package::install(&[package], &held(resources, &assessment.host)),
        None => assessment.kind.manage().apply(&assessment.change),
    };
    let unit = match &assessment.kind {
        Kind::Unit(unit) => Some(unit.full_name()),
        _ => None,
    };
    let guard = guard.filter(|_| resource.confirm);
    let owes = resource.notifies.iter().filter_map(|(unit, on)| on.word().map(|word| (unit.clone(), word)));
    Step {
        ids: vec![assessment.id.to_string()],
        script: guard.map_or(script.clone(), |id| armed(id, unit.as_deref(), &script)),
        requires,
        owes: owes.collect(),
        shortcut: None,
    }
}

/// Returns the units on `host` that package maintainer scripts must not restart, because hacluster
/// restarts them in order.
fn held(resources: &[Resource], host: &str) -> Vec<String> {
    let here = resources.iter().filter(|resource| resource.host() == Some(host));
    let unit = |resource: &Resource| match &resource.kind {
        Kind::Unit(unit) if !unit.packages.is_empty() => Some(unit.full_name()),
        _ => None,
    };
    here.filter_map(unit).collect()
}

/// Returns the package that the assessment installs or updates, if any.
fn installs(assessment: &Assessment) -> Option<&Package> {
    match (&assessment.kind, &assessment.change) {
        (_, Change::Remove | Change::Forget(_)) => None,
        (Kind::Package(package), _) => Some(package),
        _ => None,
    }
}
