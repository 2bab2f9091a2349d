//! Detects that the cluster was last applied from a git commit that this checkout lacks.

use std::collections::BTreeSet;

use crate::exec::Provenance;
use crate::ledger::AppliedCommit;
use crate::plan::ObservedState;
use crate::workspace::Workspace;

const SHORT_COMMIT_LENGTH: usize = 8;

/// Returns a warning for each applied commit that is not an ancestor of the checked-out commit.
pub(super) fn warnings(workspace: &Workspace, observed: &ObservedState) -> Vec<String> {
    let applied: BTreeSet<&AppliedCommit> =
        observed.ledger_heads().filter_map(|(_, head)| head.applied.as_ref()).collect();
    let warning = |AppliedCommit { commit, user }: &AppliedCommit| {
        format!(
            "Warning: {} applied commit {}, which this checkout lacks, so this plan may revert its changes. \
             Run `git pull`, or merge that commit",
            user.as_deref().unwrap_or("someone"),
            &commit[..SHORT_COMMIT_LENGTH]
        )
    };
    let is_missing =
        |applied: &&AppliedCommit| Provenance::is_missing_from_checkout(&workspace.file, &applied.commit);
    applied.into_iter().filter(is_missing).map(warning).collect()
}
