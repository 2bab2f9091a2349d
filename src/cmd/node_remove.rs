//! `node remove`: takes a node out of the cluster.
//!
//! If the node is reachable, its leader roles are handed over and its services are stopped. The
//! node is then deleted from the inventory, and an `apply` removes it from the remaining members.

use std::collections::BTreeMap;

use super::handover::{self, Leaving, member_needs, members};
use super::unlock::Vault;
use super::world::World;
use super::{apply, block_on, consent, node, reach, reading, status};
use crate::cli::{ApplyArgs, Globals, RemoveArgs};
use crate::error::{Exit, Failure, Reason};
use crate::exec::{Retirement, now, probe_all};
use crate::expand::Resource;
use crate::group::{GroupId, Handover};
use crate::report::Reporter;
use crate::report::clean::clean_line;
use crate::report::ui::Ui;
use crate::resource::Kind;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &RemoveArgs) -> Result<Exit, Failure> {
    let mut world = World::load(globals, Vault::Open)?;
    let text = edited(&world, &args.name)?;
    block_on(stop(ui, &mut world, args))??;
    if let Some(text) = text {
        node::write(&world.inventory, &globals.file, &text, &format!("without {}", args.name))?;
        ui.say(&format!("Removed {} from {}.\n\n", args.name, globals.file.display()))?;
    }
    apply::run(ui, globals, &ApplyArgs { auto_approve: args.auto_approve, ..ApplyArgs::default() })
}

/// Asks for confirmation, hands over the node's leader roles and stops its services.
///
/// All of this is one future because a connection cannot outlive the runtime that opened it.
async fn stop(ui: &Ui, world: &mut World, args: &RemoveArgs) -> Result<(), Failure> {
    let reporter = Reporter::reading(ui);
    let leaving = look(world, &args.name, &reporter).await;
    reporter.finish();
    let mut leaving = leaving?;
    leaving.allowed()?;
    ui.say(&leaving.text())?;
    let pending = pending(ui, world, &leaving).await?;
    ui.say(&also(&pending))?;
    if !args.auto_approve {
        consent::yes(ui, &format!("\nTake {} out of service?", args.name))?;
    }
    let retirement =
        Retirement::begin(&leaving.reached.ok, leaving.name, "node remove").await.map_err(apply::failure)?;
    let Some(retirement) = retirement else { return Ok(()) };
    leaving.hand_over(ui, world, &retirement).await?;
    retirement.stop(&leaving.units).await.map_err(apply::failure)
}

/// Returns the ids of unrelated pending changes on other hosts, which the final `apply` also makes.
async fn pending(ui: &Ui, world: &mut World, leaving: &Leaving<'_>) -> Result<Vec<String>, Failure> {
    let reached = reach::handles(&leaving.reached);
    let reading = reading::read(world, ui, &reached, &reading::Asked::default(), &()).await?;
    let others = reading.chosen().filter(|a| a.host != leaving.name);
    Ok(others.filter(|a| !a.kind.manage().takes_members_out()).map(|a| a.id.to_string()).collect())
}

/// The maximum number of pending changes listed. The rest are counted.
const NAMED: usize = 8;

fn also(pending: &[String]) -> String {
    if pending.is_empty() {
        return String::new();
    }
    let more = pending.len().saturating_sub(NAMED);
    let more = if more > 0 { format!("  and {more} more\n") } else { String::new() };
    let named: String = pending.iter().take(NAMED).map(|id| format!("  {}\n", clean_line(id))).collect();
    format!("The following apply also makes these unrelated pending changes:\n{named}{more}")
}

/// Returns the inventory text without the node, or `None` if the node has already been deleted from
/// it.
fn edited(world: &World, name: &str) -> Result<Option<String>, Failure> {
    let shown = world.file.display();
    let Some(host) = world.hosts.iter().find(|host| host.name == name) else { return Ok(None) };
    let by_hand = |message: String| {
        Err(Failure::new(Reason::Usage, message)
            .hint("remove the node from the inventory manually, then run this command again"))
    };
    if host.is_nas {
        return by_hand(format!("cannot remove {name}: {shown} defines it in [truenas], not in a [[node]] table"));
    }
    let Some(text) = world.inventory.without_node(name) else {
        return by_hand(format!("cannot remove {name}: {shown} does not use [[node]] tables"));
    };
    node::check(&world.inventory, &text, &format!("without {name}")).map_err(|failure| {
        let source = world.inventory.source();
        let index = world.inventory.node.iter().position(|node| *node.name == *name);
        let table = index.and_then(|index| world.inventory.written(&format!("node[{index}]")));
        let at = table.map_or(0, |table| table.span.start);
        let edit = node::Edit { at, added: 0, taken: source.text.len().saturating_sub(text.len()) };
        edit.in_file(source, failure).hint(format!("remove the node and fix these problems in one edit, then run `hacluster node remove {name}` again, or `hacluster apply` if the node is dead"))
    })?;
    Ok(Some(text))
}

/// Probes the cluster to find the services and leader roles of the node `name`. A node that is no
/// longer in the inventory is contacted at the address that the other members report for it.
pub(super) async fn look<'a>(
    world: &World,
    name: &'a str,
    reporter: &Reporter,
) -> Result<Leaving<'a>, Failure> {
    let names = reading::names(world);
    let mut reached = reach::connections(world, &names, reporter).await?;
    let mut needs = status::group_needs(world);
    let mut observed = reach::observe(world, &reach::handles(&reached), &needs, reporter).await?;
    let mut members = members(world, name, None);
    if !names.contains(&name) {
        let address = observed.view.services.address_of(name).ok_or_else(|| {
            Failure::new(
                Reason::Usage,
                format!(
                    "unknown node {name}: it is not in {} and is not a member of any service",
                    world.file.display()
                ),
            )
        })?;
        let found = reach::stranger(world, name, &address, reporter).await?;
        members = handover::members(world, name, Some(&address));
        let own = BTreeMap::from([(name.to_owned(), member_needs(&members))]);
        let probed = probe_all(&reach::handles(&found).ok, &own, reporter).await;
        observed.update(probed.ok, now());
        needs.extend(own);
        reached.ok.extend(found.ok);
        reached.failed.extend(found.failed);
        reached.failed.extend(probed.failed);
    }
    Ok(Leaving { name, units: units(&members), members, reached, needs, observed })
}

fn units(members: &[Resource]) -> Vec<String> {
    let unit = |resource: &Resource| match &resource.kind {
        Kind::Unit(unit) => Some(unit.full_name()),
        _ => None,
    };
    members.iter().filter_map(unit).collect()
}

impl Leaving<'_> {
    pub(super) fn answers(&self) -> bool {
        self.reached.ok.contains_key(self.name)
    }

    /// Fails unless every group keeps its quorum and has a candidate for leader without this node.
    pub(super) fn allowed(&self) -> Result<(), Failure> {
        reach::one_cluster(&self.observed)?;
        let view = &self.observed.view;
        let leads = |group: &GroupId| group.leader_host(view).as_deref() == Some(self.name);
        let last = |group: &GroupId| leads(group) && group.tally(view).is_some_and(|tally| tally.total == 1);
        if let Some(group) = self.groups().iter().find(|group| last(group)) {
            return Err(self.refusal(&format!("it is the only member of {}", group.word())));
        }
        let refuses =
            |group: GroupId| group.refuses(self.name, None, view).or_else(|| self.handover(group).err());
        match self.groups().into_iter().find_map(refuses).filter(|_| self.answers()) {
            Some(why) => Err(self.refusal(&why.says)),
            None => Ok(()),
        }
    }

    /// Describes what the removal does to the node, for the confirmation prompt.
    fn text(&self) -> String {
        let name = self.name;
        if !self.answers() {
            let away = self.reached.failed.get(name).map(|away| (away.kind.words(), away.why.as_str()));
            let (words, why) = away.unwrap_or(("was not contacted", ""));
            let why = why.lines().map(|line| format!("  {line}\n")).collect::<String>();
            return format!(
                "{name} {words}, so the remaining nodes will remove it from the cluster.\n{why}  Wipe its disk before starting it on this network again, or it will come back with its old configuration and data.\n"
            );
        }
        format!(
            "{name} is reachable:\n{}  services to stop permanently: {}\n  its data stays on its disk\n",
            self.leads(),
            self.units.join(", ")
        )
    }

    /// Describes each leader role that moves to another node, one per line.
    pub(super) fn leads(&self) -> String {
        let leads = self.groups().into_iter().filter_map(|group| {
            let Handover { word, from, to, cost, .. } = self.handover(group).ok()??;
            let cost = if cost.is_empty() { String::new() } else { format!(", {cost}") };
            Some(format!("  {}: {word} from {from} to {to}{cost}\n", group.word()))
        });
        leads.collect()
    }
}

#[cfg(test)]
#[path = "tests/node_remove.rs"]
mod tests;
