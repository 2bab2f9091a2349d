//! `patch`: installs package updates and reboots the nodes, one at a time.
//!
//! The command reads each node's `NodeState` and shows a `NodePlan` for it. After the confirmation, a
//! `Rollout` patches the nodes under the cluster lock, with the primary last. The `outage` module takes
//! each node out of service, and for a reboot it requires that all nodes are healthy.
//!
//! The progress is stored on the nodes, so any machine can resume an interrupted run.

mod node_plan;
mod node_state;
mod rollout;
mod unattended;
mod window;
pub(crate) mod args;

use std::time::Duration;

use futures_util::future::try_join_all;
use serde_json::json;

use super::consent;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::patch::args::{PatchArgs, PatchCommand};
use crate::cmd::runtime::block_on;
use crate::connection::checkout::{self, UnlistedPolicy};
use crate::connection::connect::{self, HostConnections};
use crate::inventory::Host;
use crate::outage::Outage;
use crate::outage::cluster_health::{ClusterHealth, OutageKind};
use crate::pipeline::snapshot::{managed_host_names, reachability_exit};
use crate::plan::{ObservedState, Selection, Selector};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::Connection;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;
use node_plan::NodePlan;
use node_state::{NodeState, PackageUpdate, inspect_script};
use rollout::Rollout;

/// The time limit for refreshing a node's package lists, including the wait for apt's lock.
const INSPECT_TIMEOUT: Duration = Duration::from_mins(15);

pub(super) fn run(ui: &Ui, globals: &Globals, args: &PatchArgs) -> Result<Exit, Failure> {
    match (&args.command, &args.notify) {
        (Some(PatchCommand::Timer(args)), _) => unattended::install_timer(ui, globals, args),
        (None, Some(command)) => unattended::notify(globals, command, load_and_patch(ui, globals, args)),
        (None, None) => load_and_patch(ui, globals, args),
    }
}

fn load_and_patch(ui: &Ui, globals: &Globals, args: &PatchArgs) -> Result<Exit, Failure> {
    unattended::check_window(args.window)?;
    let secrets = if args.check { SecretsAccess::Skip } else { SecretsAccess::IfReadable };
    let workspace = Workspace::load(globals, secrets)?;
    let selection =
        Selection::new(Selector { on: args.on.clone(), ..Selector::default() }, &workspace.hosts)?;
    block_on(Box::pin(patch(ui, &workspace, &selection, args)))?
}

async fn patch(
    ui: &Ui,
    workspace: &Workspace,
    selection: &Selection,
    args: &PatchArgs,
) -> Result<Exit, Failure> {
    let reached = connect::connect_hosts(workspace, &managed_host_names(workspace), &()).await?;
    let kind = OutageKind::Reboot { allows_downtime: args.allow_downtime };
    let health = ClusterHealth::observe(workspace, &connect::probers_for(&reached), kind).await?;
    check_access(ui, workspace, &health.observed, args.check)?;
    let policy = if args.check { UnlistedPolicy::Warn } else { UnlistedPolicy::Refuse };
    checkout::check(ui, workspace, &reached.ok, policy).await?;
    ui.note("Checking for updates...");
    let mut plans = plan_nodes(workspace, &health, &reached.ok, selection, args.reboot).await?;
    print_plans(ui, &plans)?;
    plans.retain(|plan| plan.state.needs_work());
    if args.check || plans.is_empty() {
        let exit = if plans.is_empty() { Exit::Clean } else { Exit::Differs };
        return Ok(exit.max(reachability_exit(&health.observed)));
    }
    if args.window.is_some() {
        unattended::check_cluster(&workspace.inventory, &health.status, &plans)?;
    }
    check_safety(&health, &plans, args.allow_downtime)?;
    for plan in &plans {
        health.check_unlogged_tables(plan.host, &connect::probers_for(&reached)).await?;
    }
    let names = plans.iter().map(|plan| plan.host.name.as_str()).collect::<Vec<_>>().join(", ");
    if !args.auto_approve {
        consent::confirm_yes(
            ui,
            &format!("\nA reboot closes all connections to the node. Patch {names} in this order?"),
        )?;
    }
    let hosts = checkout::lock_cluster(ui, workspace, &reached.ok, "patch").await?;
    let entry = HistoryEntry::start(ui, workspace, format!("patch ({names})"));
    let timeout = Duration::from_secs(args.timeout.into());
    let outage = Outage { ui, workspace, hosts, unreachable: reached.failed, kind, timeout };
    entry.finish_with_exit(Rollout { outage, window: args.window }.run(&plans).await)
}

fn print_plans(ui: &Ui, plans: &[NodePlan<'_>]) -> Result<(), Failure> {
    for plan in plans {
        ui.json(&plan.json())?;
        if plan.state.needs_work() || !ui.is_quiet() {
            ui.print(&plan.text())?;
        }
    }
    Ok(())
}

/// Fails if another run is active. Unless the command only checks for updates, it also requires every node
/// and the current secrets.
fn check_access(
    ui: &Ui,
    workspace: &Workspace,
    observed: &ObservedState,
    is_check: bool,
) -> Result<(), Failure> {
    connect::check_single_cluster(observed)?;
    for (host, facts) in &observed.facts {
        if let Some(holder) = &facts.identity.holder {
            return Err(Failure::new(Reason::Locked, format!("{host} is locked by {holder}")));
        }
    }
    for (host, error) in &observed.unreachable {
        if !is_check {
            let failure =
                Failure::new(Reason::Unreachable, format!("cannot patch while {host} is unreachable"));
            return Err(failure
                .hint(&error.why)
                .hint(format!("nothing was changed; try again when {host} is back")));
        }
        ui.json(&json!({ "type": "unreachable", "host": host, "message": error.why }))?;
        ui.print_error(&format!("warning: {}", error.why));
    }
    match &workspace.secrets {
        Some(secrets) => {
            observed.find_outdated_secrets(secrets).map_or(Ok(()), |outdated| Err(outdated.into()))
        }
        None if is_check => Ok(()),
        None => {
            let failure = Failure::new(Reason::Secrets, "cannot patch without the cluster's secrets");
            let cause = workspace.secrets_unavailable.as_deref();
            Err(failure
                .hint(cause.unwrap_or("copy the secrets file from the machine that created the cluster")))
        }
    }
}

/// Returns the plans of the selected nodes, in the order in which they are patched.
async fn plan_nodes<'a>(
    workspace: &'a Workspace,
    health: &ClusterHealth<'_>,
    connections: &HostConnections,
    selection: &Selection,
    reboots_all: bool,
) -> Result<Vec<NodePlan<'a>>, Failure> {
    // TrueNAS is an appliance with its own updater, and apt would damage it.
    let is_selected = |host: &&Host| {
        selection.includes_host(&host.name)
            && !host.is_hypervisor()
            && health.observed.facts.contains_key(&host.name)
    };
    let hosts: Vec<&Host> = workspace.hosts.iter().filter(is_selected).collect();
    let inspections = hosts
        .iter()
        .map(|host| inspect_node(workspace, &health.observed, &host.name, &connections[&host.name]));
    let states = try_join_all(inspections).await?;
    // Repeating an interrupted `patch --reboot` must not reboot the finished nodes again.
    let reboots_all = reboots_all && states.iter().all(|state| state.progress.is_none());
    let mut plans = Vec::new();
    for (host, mut state) in hosts.into_iter().zip(states) {
        if reboots_all {
            state.reboot_reason.get_or_insert_with(|| "--reboot was given".to_owned());
        }
        plans.push(NodePlan::new(health, host, state));
    }
    plans.sort_by_key(|plan| {
        (
            !plan.state.is_interrupted(),
            health.is_postgres_primary(plan.host),
            health.is_redis_primary(plan.host),
        )
    });
    Ok(plans)
}

async fn inspect_node(
    workspace: &Workspace,
    observed: &ObservedState,
    host: &str,
    connection: &Connection,
) -> Result<NodeState, Failure> {
    let failed =
        |why: String| Failure::new(Reason::Host, format!("cannot list the updates of {host}: {why}"));
    let script =
        inspect_script(workspace, observed, host).standalone(workspace.inventory.network.proxy.as_deref());
    Ok(NodeState::parse(&connection.run_checked(&script, INSPECT_TIMEOUT).await.map_err(failed)?))
}

/// Fails before the first change if the run could not finish, or would cause downtime that is not allowed.
fn check_safety(
    health: &ClusterHealth<'_>,
    plans: &[NodePlan<'_>],
    allows_downtime: bool,
) -> Result<(), Failure> {
    let refuse = |why: String| Failure::new(Reason::Unsafe, format!("cannot patch: {why}"));
    // The node of an interrupted run may still be starting or cordoned, so the rollout waits for it instead.
    if !plans.iter().any(|plan| plan.state.is_interrupted()) {
        health
            .check_everything()
            .map_err(|why| refuse(why).hint(format!("repair the cluster first; see `{HACLUSTER} status`")))?;
        plans.iter().try_for_each(|plan| health.check_groups(plan.host)).map_err(refuse)?;
    }
    for plan in plans {
        let name = &plan.host.name;
        if plan.state.updates.iter().any(PackageUpdate::is_release_upgrade) {
            return Err(refuse(format!("the apt sources of {name} point to a new release of the operating system"))
                .hint("use the code name of the installed release in the sources, instead of a name such as `stable`"));
        }
        if !plan.downtime.is_empty() && !allows_downtime {
            return Err(refuse(format!("while {name} reboots, {}", plan.downtime.join(" and ")))
                .hint("accept the outage with --allow-downtime, or select other nodes with --on"));
        }
    }
    Ok(())
}
