//! The interface through which a product takes part in a plan. `registry::plan_checks` lists the implementations.

use std::collections::BTreeMap;
use std::future::ready;

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;

use crate::base::problem::Problem;
use crate::facts::Needs;
use crate::plan::{Assessment, ObservedState};
use crate::report::error::Failure;
use crate::transport::Prober;
use crate::workspace::Workspace;

/// The selected changes of a plan, and the state from which they were computed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProposedChanges<'a> {
    pub(crate) workspace: &'a Workspace,
    pub(crate) observed: &'a ObservedState,
    pub(crate) probers: &'a BTreeMap<String, Prober>,
    pub(crate) changes: &'a [&'a Assessment],
}

impl ProposedChanges<'_> {
    /// Returns whether a step of a playbook has a change.
    pub(crate) fn has_step(&self, playbook: &str, step: &str) -> bool {
        self.changes.iter().any(|change| self.workspace.resources[change.index].is_step(playbook, step))
    }
}

#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// The lines that the plan shows as its impact.
    pub(crate) warnings: Vec<String>,
    /// The reasons why the plan cannot be applied now.
    pub(crate) refusals: Vec<String>,
}

impl FromIterator<Self> for Findings {
    fn from_iter<I: IntoIterator<Item = Self>>(all: I) -> Self {
        let (warnings, refusals): (Vec<_>, Vec<_>) =
            all.into_iter().map(|one| (one.warnings, one.refusals)).unzip();
        Self { warnings: warnings.concat(), refusals: refusals.concat() }
    }
}

/// A product's part in each phase of a plan, in the order of the phases. No method changes a node.
pub(crate) trait PlanChecks: Sync {
    /// Adds the facts that the other methods read, and that no resource needs.
    fn add_needs(&self, _: &Workspace, _: &mut BTreeMap<String, Needs>) {}

    /// Fails if no `apply` can succeed on these nodes. The secrets may not exist yet.
    fn check_nodes<'a>(
        &self,
        _: &'a Workspace,
        _: &'a ObservedState,
    ) -> LocalBoxFuture<'a, Result<(), Failure>> {
        ready(Ok(())).boxed_local()
    }

    /// Returns the problems with the secrets that the user supplies.
    fn check_secrets(&self, _: &Workspace, _: &ObservedState) -> Vec<Problem> {
        Vec::new()
    }

    fn review<'a>(&self, _: ProposedChanges<'a>) -> LocalBoxFuture<'a, Findings> {
        ready(Findings::default()).boxed_local()
    }
}
