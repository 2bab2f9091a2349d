//! `node remove`: takes a node out of the cluster.
//!
//! If the node is reachable, it is drained and its services are stopped. The node is then deleted from the
//! inventory, and an `apply` removes it from the remaining members.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use super::leaving::LeavingNode;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::words;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::node::args::RemoveArgs;
use crate::cmd::runtime::block_on;
use crate::cmd::{apply, consent};
use crate::connection::checkout::{self, UnlistedPolicy};
use crate::connection::{connect, unlisted_nodes};
use crate::exec::{HostResults, now, probe_all};
use crate::facts::Needs;
use crate::health;
use crate::outage::Outage;
use crate::outage::cluster_health::OutageKind;
use crate::outage::handover::resources_in_stop_order;
use crate::pipeline::snapshot;
use crate::plan::{ObservedState, Unreachable};
use crate::playbook::CopyMethod;
use crate::playbook::expand::{Resource, Store};
use crate::playbook::resource::{Kind, Script};
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::Reporter;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::sanitize::sanitize_line;
use crate::report::ui::Ui;
use crate::transport::Connection;
use crate::workspace::Workspace;

/// The time limit for stopping all units. The units of PostgreSQL and Nomad alone allow 120 s and 220 s.
const STOP_TIMEOUT: Duration = Duration::from_mins(10);

/// The address of a reachable node that is no longer in the inventory, and an observation that includes the node.
type FormerNode = (Ipv4Addr, ObservedState);

pub(crate) fn run(ui: &Ui, globals: &Globals, args: &RemoveArgs) -> Result<Exit, Failure> {
    let mut workspace = Workspace::load(globals, SecretsAccess::Required)?;
    let text = inventory_without_node(&workspace, &args.name)?;
    block_on(Box::pin(retire_node(ui, &mut workspace, args)))??;
    if let Some(text) = text {
        super::write_inventory(
            &workspace.inventory,
            &globals.file,
            &text,
            &format!("without {}", args.name),
        )?;
        ui.print(&format!("Removed {} from {}.\n\n", args.name, globals.file.display()))?;
    }
    apply::run(
        ui,
        globals,
        &ApplyArgs {
            auto_approve: args.auto_approve,
            ..ApplyArgs::for_command(format!("node remove {}", args.name))
        },
    )
}

/// Asks for confirmation, takes the node out of service and stops its services.
///
/// These actions share one async function because a connection cannot outlive the runtime that opened it.
async fn retire_node(ui: &Ui, workspace: &mut Workspace, args: &RemoveArgs) -> Result<(), Failure> {
    let (name, policy) = (args.name.as_str(), UnlistedPolicy::Removing(&args.name));
    let (reached, former) = connect_to_cluster(workspace, args, &Reporter::for_read_only(ui)).await?;
    checkout::check(ui, workspace, &reached.ok, policy).await?;
    let pending = describe_pending_changes(&unrelated_pending_changes(ui, workspace, name, &reached).await?);
    if let Some((address, observed)) = former {
        workspace.add_former_node(name, address, &observed)?;
    }
    let workspace = &*workspace;
    let abandoned = describe_abandoned_stores(&workspace.stores, name, args.allow_destroy)?;
    let confirm = |description: String| {
        ui.print(&format!("{description}{abandoned}{pending}"))?;
        if args.auto_approve {
            Ok(())
        } else {
            consent::confirm_yes(ui, &format!("\nTake {name} out of service?"))
        }
    };
    let Some(host) = workspace.hosts.iter().find(|host| host.name == name && reached.ok.contains_key(name))
    else {
        return confirm(describe_unreachable(name, reached.failed.get(name)));
    };
    let (kind, units) = (OutageKind::Removal, units_to_stop(workspace, name));
    let leaving = LeavingNode::inspect(ui, workspace, host, &connect::probers_for(&reached), kind).await?;
    confirm(format!(
        "{name} is reachable:\n{}  services to stop permanently: {}\n  its data stays on its disk\n",
        leaving.describe_effects(),
        units.join(", ")
    ))?;
    let (hosts, _) = checkout::lock_cluster_with(ui, workspace, &reached.ok, "node remove", policy).await?;
    let timeout = Duration::from_secs(args.timeout.into());
    let mut outage = Outage { ui, workspace, hosts, unreachable: reached.failed, kind, timeout };
    outage.take_out(host, async |_, _| Ok(())).await?;
    outage.report(host, "stop", "stopping its services");
    outage.run_step(name, &format!("stop the services of {name}"), stop_script(&units), STOP_TIMEOUT).await
}

/// Describes the stores whose data only `node` has. Fails if there are any, unless their loss is allowed.
pub(crate) fn describe_abandoned_stores(
    stores: &[Store],
    node: &str,
    is_allowed: bool,
) -> Result<String, Failure> {
    let is_only_copy = |store: &&Store| {
        store.node == node
            && store.copy != CopyMethod::None
            && !store.is_standby
            && !(store.is_replicated && store.nodes.len() > 1)
    };
    let names = stores.iter().filter(is_only_copy).map(|store| &*store.name).collect::<Vec<_>>().join(", ");
    match (names.is_empty(), is_allowed) {
        (true, _) => Ok(String::new()),
        (false, true) => Ok(format!("  abandoned data: {names}\n")),
        (false, false) => Err(Failure::new(
            Reason::Unsafe,
            format!("nothing was changed: no other node has the data of {names} on {node}"),
        )
        .hint("move these stores to another node first, or accept that with --allow-destroy")),
    }
}

/// Connects to all nodes. Also returns the leaving node, if it is reachable but no longer in the inventory.
async fn connect_to_cluster(
    workspace: &Workspace,
    args: &RemoveArgs,
    reporter: &Reporter,
) -> Result<(HostResults<Arc<Connection>>, Option<FormerNode>), Failure> {
    let names = snapshot::managed_host_names(workspace);
    let is_listed = names.contains(&args.name.as_str());
    if args.ssh_host.is_some() && is_listed {
        let message = format!("--ssh-host does not apply, because {} is still in the inventory", args.name);
        return Err(Failure::new(Reason::Usage, message).hint("omit the option"));
    }
    let mut reached = connect::connect_hosts(workspace, &names, reporter).await?;
    let former =
        if is_listed { None } else { contact_unlisted_node(workspace, args, &mut reached, reporter).await? };
    Ok((reached, former))
}

/// Returns the ids of unrelated pending changes on other hosts, which the final `apply` also makes.
async fn unrelated_pending_changes(
    ui: &Ui,
    workspace: &mut Workspace,
    name: &str,
    reached: &HostResults<Arc<Connection>>,
) -> Result<Vec<String>, Failure> {
    let (probers, options) = (connect::probers_for(reached), snapshot::SnapshotOptions::default());
    let reading = snapshot::take_snapshot(workspace, ui, &probers, &options, &()).await?;
    let others = reading.selected_changes().filter(|a| a.host != name);
    Ok(others.filter(|a| !a.kind.manage().evicts_members()).map(|a| a.id.to_string()).collect())
}

/// The maximum number of pending changes listed. The rest are counted.
const MAX_LISTED: usize = 8;

fn describe_pending_changes(pending: &[String]) -> String {
    if pending.is_empty() {
        return String::new();
    }
    let more = pending.len().saturating_sub(MAX_LISTED);
    let more = if more > 0 { format!("  and {more} more\n") } else { String::new() };
    let listed: String =
        pending.iter().take(MAX_LISTED).map(|id| format!("  {}\n", sanitize_line(id))).collect();
    format!("The following apply also makes these unrelated pending changes:\n{listed}{more}")
}

/// Returns the inventory text without the node, or `None` if the node has already been deleted from
/// it.
fn inventory_without_node(cluster: &Cluster, name: &str) -> Result<Option<String>, Failure> {
    let file_name = cluster.file.display();
    let Some(host) = cluster.hosts.iter().find(|host| host.name == name) else { return Ok(None) };
    let by_hand = |message: String| {
        Err(Failure::new(Reason::Usage, message)
            .hint("remove the node from the inventory manually, then run this command again"))
    };
    if host.is_nas {
        return by_hand(format!(
            "cannot remove {name}: {file_name} defines it in [truenas], not in a [[node]] table"
        ));
    }
    let Some(text) = cluster.inventory.without_node(name) else {
        return by_hand(format!("cannot remove {name}: {file_name} does not use [[node]] tables"));
    };
    super::validate_edit(&cluster.inventory, &text, &format!("without {name}")).map_err(|failure| {
        let source = cluster.inventory.source();
        let index = cluster.inventory.node.iter().position(|node| *node.name == *name);
        let table = index.and_then(|index| cluster.inventory.written(&format!("node[{index}]")));
        let at = table.map_or(0, |table| table.span.start);
        let edit = super::InventoryEdit { offset: at, added: 0, removed: source.text.len().saturating_sub(text.len()) };
        edit.map_spans_to_original(source, failure).hint(format!("remove the node and fix these problems in one edit, then run `{HACLUSTER} node remove {name}` again, or `{HACLUSTER} apply` if the node is dead"))
    })?;
    Ok(Some(text))
}

/// Connects to a node that is no longer in the inventory, at the address that the cluster has for it, and adds
/// the connection to `reached`. Returns `None` if the node is unreachable.
async fn contact_unlisted_node(
    workspace: &Workspace,
    args: &RemoveArgs,
    reached: &mut HostResults<Arc<Connection>>,
    reporter: &Reporter,
) -> Result<Option<FormerNode>, Failure> {
    let (name, needs) = (&args.name, health::group_needs(workspace));
    let mut observed = connect::observe(workspace, &connect::probers_for(reached), &needs, reporter).await?;
    let unlisted = unlisted_nodes::collect(&workspace.hosts, &observed);
    let recorded = || unlisted.into_iter().find(|node| node.name == *name).map(|node| node.address);
    let address = observed.view.services.address_of(name).or_else(recorded);
    let Some(address) = address.and_then(|address| address.parse::<Ipv4Addr>().ok()) else {
        let file = workspace.file.display();
        let message = format!("unknown node {name}: it is not in {file} and is not a member of any service");
        return Err(Failure::new(Reason::Usage, message));
    };
    let ssh_host = args.ssh_host.clone().unwrap_or_else(|| address.to_string());
    let found = connect::connect_unlisted_node(workspace, name, &ssh_host, reporter).await?;
    let needs = BTreeMap::from([(name.clone(), Needs::default())]);
    let probed = probe_all(&connect::probers_for(&found).ok, &needs, reporter).await;
    reached.failed.extend(found.failed.into_iter().chain(probed.failed));
    let Some(facts) = probed.ok.get(name) else { return Ok(None) };
    if args.ssh_host.is_some() && facts.identity.interface_of(&address.to_string()).is_none() {
        let message =
            format!("the machine at {ssh_host} is not {name}: it does not have the address {address}");
        return Err(Failure::new(Reason::Usage, message).hint("correct --ssh-host"));
    }
    reached.ok.extend(found.ok);
    observed.update(probed.ok, now());
    Ok(Some((address, observed)))
}

/// Returns the units that must not outlive the node's membership, in the order in which they stop. Redis is
/// not in a group, but the remaining Sentinels could promote it.
fn units_to_stop(workspace: &Workspace, name: &str) -> Vec<String> {
    let unit = |resource: &Resource| match &resource.kind {
        Kind::Unit(unit) if !unit.masked => Some(unit.full_name()),
        _ => None,
    };
    let resources = resources_in_stop_order(workspace, name);
    resources
        .filter(|resource| resource.group.is_some() || resource.playbook == "redis")
        .filter_map(unit)
        .collect()
}

/// Returns the script that stops and disables `units` in the given order. The node's data is not touched.
fn stop_script(units: &[String]) -> Script {
    let units = words(units.iter().map(String::as_str));
    Script::new(format!(
        "for unit in {units}; do\n  systemctl cat \"$unit\" >/dev/null 2>&1 || continue\n  \
         systemctl disable --now \"$unit\" || exit 1\ndone\n"
    ))
}

/// Describes the removal of a node that cannot be stopped, for the confirmation prompt.
fn describe_unreachable(name: &str, error: Option<&Unreachable>) -> String {
    let error = error.map(|error| (error.kind.singular_phrase(), error.why.as_str()));
    let (state, why) = error.unwrap_or(("was not contacted", ""));
    let why = why.lines().map(|line| format!("  {line}\n")).collect::<String>();
    format!(
        "{name} {state}, so the remaining nodes will remove it from the cluster.\n{why}  Wipe its disk before starting it on this network again, or it will come back with its old configuration and data.\n"
    )
}

#[cfg(test)]
#[path = "remove_tests.rs"]
mod tests;
