//! Planning: compares the desired resources with the observed facts and lists the differences.
//!
//! [`Planner::plan`] walks the dependency graph in topological order and compares each resource
//! with the [`ObservedState`] of its host. Each comparison produces an [`Assessment`]. The
//! resulting [`Plan`] holds the assessments, the resources that are deferred because their hosts
//! are unreachable, and a description of the effects on the cluster.
//!
//! The order matters because an earlier change can affect a later assessment: a changed file gives
//! the unit that it notifies a pending restart, and a resource whose facts depend on a planned
//! change becomes `Change::Late`.
//!
//! A [`Selection`] narrows a finished plan to the changes that the user requested and their
//! dependencies. A [`SavedPlan`] records reviewed changes so that they can be applied later.
//! [`change_cause`] and [`drift_verdict`] compare an assessment with the host's ledger to
//! distinguish drift from configuration that has not been applied yet.
//!
//! Planning never contacts a host. Probing and applying belong to `exec`.

mod assess;
mod unreachable;
mod cause;
pub(crate) mod disruption;
mod effects;
mod foreign;
mod lint;
mod member_removal;
mod observed;
mod outdated_secrets;
mod saved;
mod selection;
mod exclusion;
pub(crate) mod package_updates;
mod verdict;
mod walk;
mod restart_predictor;
pub mod graph;
pub mod ledger;
pub mod renames;
mod ledger_migration;
pub mod prune;

use std::collections::BTreeMap;

pub use assess::{Assessment, ForeignStatus, Planner};
pub use cause::{ChangeCause, FIRST_APPLY_REASON, change_cause, change_reason, drifted_fields};
pub use effects::describe_effects;
pub use exclusion::ExcludedChanges;
pub use observed::ObservedState;
pub use outdated_secrets::OutdatedSecrets;
pub(crate) use restart_predictor::{RESTART_PREDICTOR, RestartPredictor};
pub use saved::{ConfigParts, PlanInputs, PlanPermissions, SavedChange, SavedPlan, SavedPlanError};
pub use selection::{Selection, Selector, UnmatchedPattern, matches_resource};
pub use unreachable::{Unreachable, UnreachableKind};
pub use verdict::{DriftVerdict, drift_verdict};

use crate::facts::Needs;
use crate::playbook::resource::Change;

/// The changes that a run would make.
#[derive(Debug, Default)]
pub struct Plan {
    /// One assessment for each resource that could be assessed, in graph order. Converged resources
    /// are included because the ledger records them.
    pub assessments: Vec<Assessment>,
    /// The ids of the resources whose hosts are unreachable, each with the reason.
    pub deferred: BTreeMap<String, String>,
    /// The effects of the plan on the cluster, one sentence each.
    pub effects: Vec<String>,
}

impl Plan {
    /// Returns the assessments whose change is not `Change::None`.
    pub fn changes(&self) -> impl Iterator<Item = &Assessment> {
        self.assessments.iter().filter(|a| !a.change.is_none())
    }

    /// Returns the assessments that are blocked because they would overwrite an object that
    /// hacluster does not manage.
    pub fn foreign_conflicts(&self) -> impl Iterator<Item = &Assessment> {
        self.assessments.iter().filter(|a| a.foreign == ForeignStatus::Conflict)
    }

    /// Returns, by host, the probes that determine whether a package installed the unmanaged files that this
    /// plan would overwrite. Files from a package may be overwritten.
    pub fn package_ownership_needs(&self) -> BTreeMap<String, Needs> {
        let mut needs: BTreeMap<String, Needs> = BTreeMap::new();
        for assessment in self.assessments.iter().filter(|a| a.foreign != ForeignStatus::NotForeign) {
            let path = foreign::written_path(&assessment.kind).map(|(path, _)| path.to_owned());
            needs.entry(assessment.host.to_string()).or_default().package_defaults.extend(path);
        }
        needs
    }

    /// Returns the location, label and retention reason of each orphaned resource that is kept. The
    /// location is the host or, for a shared resource, the service that stores it.
    pub fn retained_orphans(&self) -> impl Iterator<Item = (&str, String, &str)> {
        self.assessments.iter().filter_map(|a| {
            let location = a.kind.manage().shared_store().unwrap_or(&a.host);
            Some((location, a.kind.label(), a.retention_reason.as_deref()?))
        })
    }

    pub fn is_empty(&self) -> bool {
        self.changes().next().is_none()
    }

    /// Returns the changes that are not in `excluded`.
    pub fn selected_changes<'a>(
        &'a self,
        excluded: &'a ExcludedChanges,
    ) -> impl Iterator<Item = &'a Assessment> {
        self.changes().filter(|a| !excluded.contains_key(&a.index))
    }

    /// Returns the id of a resource whose change differs between this plan and `newer`. Resources
    /// that `newer` defers because their host has become unreachable are ignored.
    pub fn first_differing_change(&self, newer: &Self) -> Option<String> {
        let by_id = |plan: &Self| -> BTreeMap<String, Change> {
            plan.changes().map(|a| (a.id.to_string(), a.change.clone())).collect()
        };
        let (old, new) = (by_id(self), by_id(newer));
        let is_reachable = |id: &&String| !newer.deferred.contains_key(*id);
        old.keys().chain(new.keys()).filter(is_reachable).find(|id| old.get(*id) != new.get(*id)).cloned()
    }
}

#[cfg(test)]
mod tests;
