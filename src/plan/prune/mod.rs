//! Pruning: turns ledger entries that the configuration no longer declares into orphaned resources.
//!
//! [`orphaned_resources`] compares each host's ledger with the [`DesiredState`]. An entry is
//! orphaned only if no desired resource manages the same object (see `object`), so renaming a host
//! or a step removes nothing. `action` decides whether each orphan is removed, forgotten or kept,
//! and `reason` explains why it is no longer declared. `shared` finds the orphans that belong to a
//! whole group and not to one host.
//!
//! Data is removed only with explicit permission, and objects that existed before hacluster managed
//! them are never removed. The ledger of another cluster is ignored.
//!
//! This module is pure and uses no facts. `graph` orders the removals, and `plan` assesses them
//! like any other resource.

mod action;
mod object;
mod reason;
mod shared;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::plan::ledger::{Ledger, OwnedResource};
use crate::playbook::expand::{Resource, member_hosts};
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Kind, Orphan, OrphanAction};
use crate::playbook::{Once, Playbook};

/// The state that the inventory and the playbooks declare.
#[derive(Debug, Clone, Copy)]
pub struct DesiredState<'a> {
    pub cluster: &'a str,
    pub resources: &'a [Resource],
    pub playbooks: &'a [Playbook],
    /// The inventory values, flattened to one entry per key.
    pub inventory: &'a BTreeMap<String, String>,
    /// Whether the whole cluster is being destroyed. Its services are then removed even if its data
    /// is kept.
    pub is_destroying_cluster: bool,
}

impl DesiredState<'_> {
    fn resources_on<'a>(&'a self, host: &'a str) -> impl Iterator<Item = &'a Resource> {
        self.resources.iter().filter(move |resource| resource.hosts.iter().any(|h| h == host))
    }

    /// Returns whether any host is declared to have a member of `group`.
    fn has_members(&self, group: GroupId) -> bool {
        self.resources.iter().any(|resource| resource.rolling && resource.group == Some(group))
    }
}

/// The id prefix of resources that all members of a group share.
const SHARED_ID_PREFIX: &str = "cluster/";

/// A ledger entry that no desired resource accounts for.
struct OrphanEntry<'a> {
    id: &'a str,
    /// The ownership record. It is `None` if an older hacluster wrote the entry without one, or a
    /// newer hacluster wrote it in a format that this version cannot parse.
    owned: Option<&'a OwnedResource>,
    kind: Kind,
}

impl OrphanEntry<'_> {
    fn playbook(&self) -> &str {
        self.owned.map_or("", |owned| &owned.playbook)
    }

    /// Returns whether the entry is shared by all members of a group and so has no host of its own.
    fn is_shared(&self) -> bool {
        self.id.starts_with(SHARED_ID_PREFIX)
    }
}

/// Returns an orphaned resource for each ledger entry that no step declares. If `destroy` is set,
/// data may be removed too. Ledgers of other clusters are ignored.
pub fn orphaned_resources<'a>(
    desired: &DesiredState<'_>,
    ledgers: impl Iterator<Item = (&'a str, Ledger)>,
    destroy: bool,
) -> Vec<Resource> {
    let (mut all, mut shared) = (Vec::new(), BTreeMap::new());
    for (host, mut ledger) in ledgers.filter(|(_, ledger)| ledger.cluster == desired.cluster) {
        let entries = orphan_entries(desired, host, &ledger);
        let actions = action::orphan_actions(desired, host, &entries, destroy);
        for (entry, action) in entries.into_iter().zip(actions) {
            let reason = reason::orphan_reason(desired, host, entry.playbook(), &ledger);
            all.push(orphan_resource(desired, host, entry, action, reason));
        }
        ledger.owned.retain(|id, _| id.starts_with(SHARED_ID_PREFIX));
        shared.insert(host.to_owned(), ledger.owned);
    }
    let groups: BTreeSet<GroupId> = desired.resources.iter().filter_map(|resource| resource.group).collect();
    all.extend(
        groups.into_iter().flat_map(|group| shared_orphaned_resources(desired, group, &shared, destroy)),
    );
    all
}

/// Returns the orphaned resources that the members of `group` share. They are removed on the
/// group's leader.
fn shared_orphaned_resources(
    desired: &DesiredState<'_>,
    group: GroupId,
    owned: &BTreeMap<String, shared::SharedEntries>,
    destroy: bool,
) -> Vec<Resource> {
    let hosts = member_hosts(desired.resources, group);
    let Some(first) = hosts.first() else { return Vec::new() };
    let entries = shared::shared_orphan_entries(desired, group, &hosts, owned);
    let actions = action::orphan_actions(desired, first, &entries, destroy);
    let removal = |(entry, action)| {
        let reason = "no longer declared".to_owned();
        let mut resource = orphan_resource(desired, first, entry, action, reason);
        resource.hosts = hosts.clone().into();
        (resource.once, resource.group) = (Some(Once::Leader), Some(group));
        resource
    };
    entries.into_iter().zip(actions).map(removal).collect()
}

fn orphan_entries<'a>(desired: &DesiredState<'_>, host: &str, ledger: &'a Ledger) -> Vec<OrphanEntry<'a>> {
    let desired_ids: HashSet<&str> =
        desired.resources_on(host).map(|resource| resource.id.as_str()).collect();
    let ids = ledger.owned.keys().chain(ledger.resources.keys());
    let ids: BTreeSet<&String> = ids.filter(|id| !desired_ids.contains(id.as_str())).collect();
    if ids.is_empty() {
        return Vec::new();
    }
    let mut taken: BTreeSet<String> =
        desired.resources_on(host).flat_map(|resource| object::object_keys(&resource.kind)).collect();
    let mut entries = Vec::new();
    for id in ids {
        let Some((host, label)) = id.split_once('/') else { continue };
        let Some((owned, kind)) = object::parse_entry(label, ledger.owned.get(id)) else { continue };
        // Compare objects instead of ids, so that renaming a host or a step removes nothing.
        let objects = object::object_keys(&kind);
        if host == "cluster" || objects.iter().any(|object| taken.contains(object)) {
            continue;
        }
        taken.extend(objects);
        entries.push(OrphanEntry { id, owned, kind });
    }
    entries
}

fn orphan_resource(
    desired: &DesiredState<'_>,
    host: &str,
    entry: OrphanEntry<'_>,
    action: OrphanAction,
    reason: String,
) -> Resource {
    let owned = entry.owned.cloned().unwrap_or_default();
    // If all members of a group are removed, the removal does not wait for the group to be healthy.
    let is_group_removed = owned.group.is_some_and(|group| !desired.has_members(group));
    let mut kind = entry.kind;
    if let Kind::Sysctl(sysctl) = &mut kind {
        sysctl.value = owned.was.clone().unwrap_or_default();
    }
    kind.manage_mut().prepare_removal(is_group_removed);
    let orphan = Orphan { kind, reason, action };
    let mut resource = Resource::orphaned(entry.id, host, orphan, &owned.playbook);
    resource.rolling = owned.group.is_some() && !is_group_removed;
    resource.group = owned.group;
    resource.item = owned.item;
    let desired_objects: BTreeSet<String> =
        desired.resources_on(host).flat_map(|r| object::object_keys(&r.kind)).collect();
    resource.notifies = owned.notifies;
    resource.notifies.retain(|(unit, _)| desired_objects.contains(&object::unit_key(unit)));
    resource
}
