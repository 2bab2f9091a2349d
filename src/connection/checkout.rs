//! Compares the local checkout with the running cluster before a command changes it.
//!
//! A checkout can lack the commit that was applied last, and its inventory can lack members. Commands take
//! the cluster lock through [`lock_cluster`], which checks both. A command that prompts before it takes the
//! lock also calls [`check`] before the prompt, so that the user sees the warnings in time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::PoisonError;

use super::connect::{HostConnections, probers_for};
use super::unlisted_nodes::{self, UnlistedNode};
use crate::exec::{HostResults, LockedHosts, Provenance, now, probe_all};
use crate::facts::Needs;
use crate::facts::services::patroni::PatroniEndpoint;
use crate::plan::ObservedState;
use crate::plan::ledger::AppliedCommit;
use crate::playbook::expand::needs;
use crate::report::error::{Failure, Reason};
use crate::report::sanitize::sanitize_line;
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use std::path::Path;

const SHORT_COMMIT_LENGTH: usize = 8;

/// How a command treats a running member that the inventory lacks.
#[derive(Debug, Clone, Copy)]
pub(crate) enum UnlistedPolicy<'a> {
    Refuse,
    /// Refuse only a node that the inventory lacks entirely, because the command ignores the roles.
    RefuseMissingNode,
    /// Only warn, because the service itself performs the operation, and it knows all members.
    Warn,
    /// The named node is being removed. Other members may leave in the same edit, so they are refused only
    /// if the checkout also lacks an applied commit.
    Removing(&'a str),
}

/// Locks the hosts, and fails if the inventory lacks a running member. `command` is shown to other runs.
pub(crate) async fn lock_cluster(
    ui: &Ui,
    workspace: &Workspace,
    hosts: &HostConnections,
    command: &str,
) -> Result<LockedHosts, Failure> {
    Ok(lock_cluster_with(ui, workspace, hosts, command, UnlistedPolicy::Refuse).await?.0)
}

/// Like [`lock_cluster`], with a choice of policy. Also returns the unlisted nodes that the policy accepts.
pub(crate) async fn lock_cluster_with(
    ui: &Ui,
    workspace: &Workspace,
    hosts: &HostConnections,
    command: &str,
    policy: UnlistedPolicy<'_>,
) -> Result<(LockedHosts, Vec<UnlistedNode>), Failure> {
    let locked = LockedHosts::lock(hosts, command).await?;
    Ok((locked, check(ui, workspace, hosts, policy).await?))
}

/// Warns about missing commits and unlisted nodes, and returns those nodes. Fails if `policy` refuses one.
pub(crate) async fn check(
    ui: &Ui,
    workspace: &Workspace,
    hosts: &HostConnections,
    policy: UnlistedPolicy<'_>,
) -> Result<Vec<UnlistedNode>, Failure> {
    let probers = probers_for(&HostResults { ok: hosts.clone(), ..HostResults::default() }).ok;
    let probed = Box::pin(probe_all(&probers, &membership_needs(workspace), &())).await;
    let observed = ObservedState::new(probed.ok, probed.failed, now());
    let commits = missing_commits(&workspace.file, &observed);
    for commit in &commits {
        let advice = "so the inventory may be outdated; run `git pull`, or merge that commit";
        warn_once(ui, workspace, &format!("{commit}, {advice}"));
    }
    let mut nodes = Box::pin(unlisted_nodes::find(&workspace.hosts, &observed, &probers)).await;
    nodes.retain(|node| !matches!(policy, UnlistedPolicy::Removing(name) if name == node.name));
    let refuses = |node: &UnlistedNode| match policy {
        UnlistedPolicy::Refuse => true,
        UnlistedPolicy::RefuseMissingNode => !node.is_in_inventory,
        UnlistedPolicy::Warn => false,
        UnlistedPolicy::Removing(_) => !commits.is_empty() && !node.is_in_inventory,
    };
    if let Some(node) = nodes.iter().find(|node| node.is_running && refuses(node)) {
        let message = format!("{}; nothing was changed", node.describe(workspace));
        return Err(Failure::new(Reason::Unsafe, message).hint(node.advice()));
    }
    for node in &nodes {
        warn_once(ui, workspace, &format!("{}; {}", node.describe(workspace), node.advice()));
    }
    Ok(nodes)
}

/// Returns the probes that list the members of all groups.
fn membership_needs(workspace: &Workspace) -> BTreeMap<String, Needs> {
    let mut all = needs(&workspace.resources);
    let of_host = |host: &crate::inventory::Host| {
        let mut needs = all.remove(&host.name).unwrap_or_default().only_group_health();
        // The workspace of another region has no resources.
        if host.has("patroni") && needs.services.patroni.is_none() {
            needs.services.patroni = Some(PatroniEndpoint::local(&workspace.inventory));
        }
        needs.services.patroni_no_wait = needs.services.patroni.is_some();
        (host.name.clone(), needs)
    };
    workspace.hosts.iter().map(of_host).collect()
}

/// Describes each applied commit that is not an ancestor of the checked-out commit.
pub(crate) fn missing_commits(file: &Path, observed: &ObservedState) -> Vec<String> {
    let applied: BTreeSet<&AppliedCommit> =
        observed.ledger_heads().filter_map(|(_, head)| head.applied.as_ref()).collect();
    let describe = |AppliedCommit { commit, user }: &AppliedCommit| {
        let user = user.as_deref().unwrap_or("someone");
        format!("{user} applied commit {}, which this checkout lacks", &commit[..SHORT_COMMIT_LENGTH])
    };
    let is_missing = |applied: &&AppliedCommit| Provenance::is_missing_from_checkout(file, &applied.commit);
    applied.into_iter().filter(is_missing).map(describe).collect()
}

fn warn_once(ui: &Ui, workspace: &Workspace, warning: &str) {
    if workspace.printed_warnings.lock().unwrap_or_else(PoisonError::into_inner).insert(warning.to_owned()) {
        ui.print_error(&format!("warning: {}", sanitize_line(warning)));
    }
}
