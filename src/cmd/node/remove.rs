//! `node remove`: takes a node out of the cluster.
//!
//! If the node is reachable, its leader roles are handed over and its services are stopped. The
//! node is then deleted from the inventory, and an `apply` removes it from the remaining members.

use std::collections::BTreeMap;

use super::handover;
use super::handover::{LeavingNode, group_resources, member_needs};
use crate::cli::{ApplyArgs, Globals, RemoveArgs};
use crate::cmd::{apply, block_on, consent, status};
use crate::connection::connect;
use crate::error::{Exit, Failure, Reason};
use crate::exec::{Retirement, now, probe_all};
use crate::expand::Resource;
use crate::group::{GroupId, Handover};
use crate::pipeline::snapshot;
use crate::report::Reporter;
use crate::report::sanitize::sanitize_line;
use crate::report::ui::Ui;
use crate::resource::Kind;
use crate::workspace::Workspace;
use crate::workspace::secrets_access::SecretsAccess;

pub(crate) fn run(ui: &Ui, globals: &Globals, args: &RemoveArgs) -> Result<Exit, Failure> {
    let mut workspace = Workspace::load(globals, SecretsAccess::Required)?;
    let text = inventory_without_node(&workspace, &args.name)?;
    block_on(retire_node(ui, &mut workspace, args))??;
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

/// Asks for confirmation, hands over the node's leader roles and stops its services.
///
/// These actions share one async function because a connection cannot outlive the runtime that opened it.
async fn retire_node(ui: &Ui, workspace: &mut Workspace, args: &RemoveArgs) -> Result<(), Failure> {
    let reporter = Reporter::for_read_only(ui);
    let leaving = inspect_node_at(workspace, &args.name, args.ssh_host.as_deref(), &reporter).await;
    reporter.finish();
    let mut leaving = leaving?;
    leaving.wait_for_successor(ui).await;
    leaving.check_can_stop()?;
    ui.print(&leaving.describe_removal())?;
    let pending = unrelated_pending_changes(ui, workspace, &leaving).await?;
    ui.print(&describe_pending_changes(&pending))?;
    if !args.auto_approve {
        consent::confirm_yes(ui, &format!("\nTake {} out of service?", args.name))?;
    }
    let retirement = Retirement::begin(&leaving.reached.ok, leaving.name, "node remove").await?;
    let Some(retirement) = retirement else { return Ok(()) };
    leaving.hand_over(ui, workspace, &retirement).await?;
    retirement.stop(&leaving.units).await.map_err(Failure::from)
}

/// Returns the ids of unrelated pending changes on other hosts, which the final `apply` also makes.
async fn unrelated_pending_changes(
    ui: &Ui,
    workspace: &mut Workspace,
    leaving: &LeavingNode<'_>,
) -> Result<Vec<String>, Failure> {
    let reached = connect::probers_for(&leaving.reached);
    let reading =
        snapshot::take_snapshot(workspace, ui, &reached, &snapshot::SnapshotOptions::default(), &()).await?;
    let others = reading.selected_changes().filter(|a| a.host != leaving.name);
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
fn inventory_without_node(workspace: &Workspace, name: &str) -> Result<Option<String>, Failure> {
    let file_name = workspace.file.display();
    let Some(host) = workspace.hosts.iter().find(|host| host.name == name) else { return Ok(None) };
    let by_hand = |message: String| {
        Err(Failure::new(Reason::Usage, message)
            .hint("remove the node from the inventory manually, then run this command again"))
    };
    if host.is_nas {
        return by_hand(format!(
            "cannot remove {name}: {file_name} defines it in [truenas], not in a [[node]] table"
        ));
    }
    let Some(text) = workspace.inventory.without_node(name) else {
        return by_hand(format!("cannot remove {name}: {file_name} does not use [[node]] tables"));
    };
    super::validate_edit(&workspace.inventory, &text, &format!("without {name}")).map_err(|failure| {
        let source = workspace.inventory.source();
        let index = workspace.inventory.node.iter().position(|node| *node.name == *name);
        let table = index.and_then(|index| workspace.inventory.written(&format!("node[{index}]")));
        let at = table.map_or(0, |table| table.span.start);
        let edit = super::InventoryEdit { offset: at, added: 0, removed: source.text.len().saturating_sub(text.len()) };
        edit.map_spans_to_original(source, failure).hint(format!("remove the node and fix these problems in one edit, then run `hacluster node remove {name}` again, or `hacluster apply` if the node is dead"))
    })?;
    Ok(Some(text))
}

/// Probes the cluster to find the services and leader roles of the node `name`. A node that is no
/// longer in the inventory is contacted at the address that the other members report for it.
pub(crate) async fn inspect_leaving_node<'a>(
    workspace: &Workspace,
    name: &'a str,
    reporter: &Reporter,
) -> Result<LeavingNode<'a>, Failure> {
    inspect_node_at(workspace, name, None, reporter).await
}

/// Like [`inspect_leaving_node`], but contacts a node that is no longer in the inventory at `ssh_host`.
async fn inspect_node_at<'a>(
    workspace: &Workspace,
    name: &'a str,
    ssh_host: Option<&str>,
    reporter: &Reporter,
) -> Result<LeavingNode<'a>, Failure> {
    let names = snapshot::managed_host_names(workspace);
    if ssh_host.is_some() && names.contains(&name) {
        let message = format!("--ssh-host does not apply, because {name} is still in the inventory");
        return Err(Failure::new(Reason::Usage, message).hint("omit the option"));
    }
    let mut reached = connect::connect_hosts(workspace, &names, reporter).await?;
    let mut needs = status::group_needs(workspace);
    let mut observed = connect::observe(workspace, &connect::probers_for(&reached), &needs, reporter).await?;
    let mut members = group_resources(workspace, name, None);
    if !names.contains(&name) {
        let address = observed.view.services.address_of(name).ok_or_else(|| {
            Failure::new(
                Reason::Usage,
                format!(
                    "unknown node {name}: it is not in {} and is not a member of any service",
                    workspace.file.display()
                ),
            )
        })?;
        let found =
            connect::connect_unlisted_node(workspace, name, ssh_host.unwrap_or(&address), reporter).await?;
        members = handover::group_resources(workspace, name, Some(&address));
        let own = BTreeMap::from([(name.to_owned(), member_needs(&members))]);
        let probed = probe_all(&connect::probers_for(&found).ok, &own, reporter).await;
        if let (Some(ssh_host), Some(facts)) = (ssh_host, probed.ok.get(name))
            && facts.identity.interface_of(&address).is_none()
        {
            let message =
                format!("the machine at {ssh_host} is not {name}: it does not have the address {address}");
            return Err(Failure::new(Reason::Usage, message).hint("correct --ssh-host"));
        }
        observed.update(probed.ok, now());
        needs.extend(own);
        reached.ok.extend(found.ok);
        reached.failed.extend(found.failed);
        reached.failed.extend(probed.failed);
    }
    Ok(LeavingNode { name, units: unit_names(&members), members, reached, needs, observed })
}

fn unit_names(members: &[Resource]) -> Vec<String> {
    let unit = |resource: &Resource| match &resource.kind {
        Kind::Unit(unit) => Some(unit.full_name()),
        _ => None,
    };
    members.iter().filter_map(unit).collect()
}

impl LeavingNode<'_> {
    pub(crate) fn is_reachable(&self) -> bool {
        self.reached.ok.contains_key(self.name)
    }

    /// Fails unless every group keeps its quorum and has a candidate for leader without this node.
    pub(crate) fn check_can_stop(&self) -> Result<(), Failure> {
        connect::check_single_cluster(&self.observed)?;
        let view = &self.observed.view;
        let is_leader = |group: &GroupId| group.leader_host(view).as_deref() == Some(self.name);
        let is_only_member = |group: &GroupId| {
            is_leader(group)
                && !group.is_partition()
                && group.tally(view).is_some_and(|tally| tally.total == 1)
        };
        if let Some(group) = self.formed_groups().iter().find(|group| is_only_member(group)) {
            return Err(self.refusal(&format!("the node is the only member of {}", group.name())));
        }
        let find_refusal = |group: GroupId| {
            group.blocks_disruption(self.name, None, view).or_else(|| self.plan_handover(group).err())
        };
        match self.formed_groups().into_iter().find_map(find_refusal).filter(|_| self.is_reachable()) {
            Some(why) => Err(self.refusal(&why.message)),
            None => Ok(()),
        }
    }

    /// Describes what the removal does to the node, for the confirmation prompt.
    fn describe_removal(&self) -> String {
        let name = self.name;
        if !self.is_reachable() {
            let error =
                self.reached.failed.get(name).map(|error| (error.kind.singular_phrase(), error.why.as_str()));
            let (state, why) = error.unwrap_or(("was not contacted", ""));
            let why = why.lines().map(|line| format!("  {line}\n")).collect::<String>();
            return format!(
                "{name} {state}, so the remaining nodes will remove it from the cluster.\n{why}  Wipe its disk before starting it on this network again, or it will come back with its old configuration and data.\n"
            );
        }
        format!(
            "{name} is reachable:\n{}  services to stop permanently: {}\n  its data stays on its disk\n",
            self.describe_handovers(),
            self.units.join(", ")
        )
    }

    /// Describes each leader role that moves to another node, one per line.
    pub(crate) fn describe_handovers(&self) -> String {
        let lines = self.formed_groups().into_iter().filter_map(|group| {
            let Handover { operation: word, from, to, client_impact: cost, .. } =
                self.plan_handover(group).ok()??;
            let cost = if cost.is_empty() { String::new() } else { format!(", {cost}") };
            Some(format!("  {}: {word} from {from} to {to}{cost}\n", group.name()))
        });
        lines.collect()
    }
}

#[cfg(test)]
#[path = "remove_tests.rs"]
mod tests;
