//! Warns about a plan that comes from an outdated checkout, and refuses one that would cut a member off.

use std::collections::BTreeMap;

use crate::component::plan_checks::Findings;
use crate::connection::{checkout, unlisted_nodes};
use crate::plan::ObservedState;
use crate::transport::Prober;
use crate::workspace::Workspace;

/// Compares the checkout with the cluster.
///
/// Deleting a node from the inventory is the way to remove it, so a running member that the inventory lacks is
/// refused only if the checkout also lacks an applied commit.
pub(super) async fn examine(
    workspace: &Workspace,
    observed: &ObservedState,
    probers: &BTreeMap<String, Prober>,
) -> Findings {
    let commits = checkout::missing_commits(&workspace.file, observed);
    let warning = |commit: &String| {
        format!(
            "Warning: {commit}, so this plan may revert its changes. Run `git pull`, or merge that commit"
        )
    };
    let mut findings = Findings { warnings: commits.iter().map(warning).collect(), refusals: Vec::new() };
    let nodes = unlisted_nodes::find(&workspace.hosts, observed, probers).await;
    for node in nodes.iter().filter(|node| node.is_running && !node.is_in_inventory) {
        let text = format!("{}: {}", node.describe(workspace), node.advice());
        if commits.is_empty() {
            findings.warnings.push(format!("Warning: {text}"));
        } else {
            findings.refusals.push(text);
        }
    }
    findings
}
