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

mod fate;
mod object;
mod reason;
mod shared;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::expand::Resource;
use crate::group::GroupId;
use crate::ledger::{Ledger, Owned};
use crate::playbook::{Once, Playbook};
use crate::resource::{Fate, Gone, Kind};

/// The state that the inventory and the playbooks declare.
#[derive(Debug, Clone, Copy)]
pub struct Wanted<'a> {
    pub cluster: &'a str,
    pub resources: &'a [Resource],
    pub playbooks: &'a [Playbook],
    /// The inventory values, flattened to one entry per key.
    pub inventory: &'a BTreeMap<String, String>,
    /// Whether the whole cluster is being destroyed. Its services are then removed even if its data
    /// is kept.
    pub whole: bool,
}

impl Wanted<'_> {
    fn on<'a>(&'a self, host: &'a str) -> impl Iterator<Item = &'a Resource> {
        self.resources.iter().filter(move |resource| resource.hosts.iter().any(|h| h == host))
    }

    /// Returns whether any host is declared to have a member of `group`.
    fn has(&self, group: GroupId) -> bool {
        self.resources.iter().any(|resource| resource.rolling && resource.group == Some(group))
    }
}

/// The id prefix of resources that all members of a group share.
const SHARED: &str = "cluster/";

/// A ledger entry that no desired resource accounts for.
struct Entry<'a> {
    id: &'a str,
    /// The ownership record. It is `None` if an older hacluster wrote the entry without one, or a
    /// newer hacluster wrote it in a format that this version cannot parse.
    owned: Option<&'a Owned>,
    kind: Kind,
}

impl Entry<'_> {
    fn playbook(&self) -> &str {
        self.owned.map_or("", |owned| &owned.playbook)
    }

    /// Returns whether the entry is shared by all members of a group and so has no host of its own.
    fn is_shared(&self) -> bool {
        self.id.starts_with(SHARED)
    }
}

/// Returns an orphaned resource for each ledger entry that no step declares. If `destroy` is set,
/// data may be removed too. Ledgers of other clusters are ignored.
pub fn removals<'a>(
    wanted: &Wanted<'_>,
    ledgers: impl Iterator<Item = (&'a str, Ledger)>,
    destroy: bool,
) -> Vec<Resource> {
    let (mut all, mut shared) = (Vec::new(), BTreeMap::new());
    for (host, mut ledger) in ledgers.filter(|(_, ledger)| ledger.cluster == wanted.cluster) {
        let entries = unwanted(wanted, host, &ledger);
        let fates = fate::fates(wanted, host, &entries, destroy);
        for (entry, fate) in entries.into_iter().zip(fates) {
            let reason = reason::reason(wanted, host, entry.playbook(), &ledger);
            all.push(removal(wanted, host, entry, fate, reason));
        }
        ledger.owned.retain(|id, _| id.starts_with(SHARED));
        shared.insert(host.to_owned(), ledger.owned);
    }
    all.extend(GroupId::ALL.into_iter().flat_map(|group| shared_removals(wanted, group, &shared, destroy)));
    all
}

/// Returns the orphaned resources that the members of `group` share. They are removed on the
/// group's leader.
fn shared_removals(
    wanted: &Wanted<'_>,
    group: GroupId,
    owned: &BTreeMap<String, shared::Things>,
    destroy: bool,
) -> Vec<Resource> {
    let hosts = shared::hosts(wanted, group);
    let Some(first) = hosts.first() else { return Vec::new() };
    let entries = shared::unwanted(wanted, group, &hosts, owned);
    let fates = fate::fates(wanted, first, &entries, destroy);
    let removal = |(entry, fate)| {
        let reason = "no longer declared".to_owned();
        let mut resource = removal(wanted, first, entry, fate, reason);
        resource.hosts = hosts.clone().into();
        (resource.once, resource.group) = (Some(Once::Leader), Some(group));
        resource
    };
    entries.into_iter().zip(fates).map(removal).collect()
}

fn unwanted<'a>(wanted: &Wanted<'_>, host: &str, ledger: &'a Ledger) -> Vec<Entry<'a>> {
    let asked: HashSet<&str> = wanted.on(host).map(|resource| resource.id.as_str()).collect();
    let ids = ledger.owned.keys().chain(ledger.resources.keys());
    let ids: BTreeSet<&String> = ids.filter(|id| !asked.contains(id.as_str())).collect();
    if ids.is_empty() {
        return Vec::new();
    }
    let mut taken: BTreeSet<String> =
        wanted.on(host).flat_map(|resource| object::objects(&resource.kind)).collect();
    let mut entries = Vec::new();
    for id in ids {
        let Some((host, label)) = id.split_once('/') else { continue };
        let Some((owned, kind)) = object::read(label, ledger.owned.get(id)) else { continue };
        // Compare objects instead of ids, so that renaming a host or a step removes nothing.
        let objects = object::objects(&kind);
        if host == "cluster" || objects.iter().any(|object| taken.contains(object)) {
            continue;
        }
        taken.extend(objects);
        entries.push(Entry { id, owned, kind });
    }
    entries
}

fn removal(wanted: &Wanted<'_>, host: &str, entry: Entry<'_>, fate: Fate, reason: String) -> Resource {
    let owned = entry.owned.cloned().unwrap_or_default();
    // The group disappears with its last member, so there is no group health to wait for.
    let last = owned.group.is_some_and(|group| !wanted.has(group));
    let mut kind = entry.kind;
    if let Kind::Sysctl(sysctl) = &mut kind {
        sysctl.value = owned.was.clone().unwrap_or_default();
    }
    kind.manage_mut().leave(last);
    let gone = Gone { kind, reason, fate };
    let mut resource = Resource::gone(entry.id, host, gone, &owned.playbook);
    resource.rolling = owned.group.is_some() && !last;
    resource.group = owned.group;
    resource.item = owned.item;
    let here: BTreeSet<String> = wanted.on(host).flat_map(|r| object::objects(&r.kind)).collect();
    resource.notifies = owned.notifies;
    resource.notifies.retain(|(unit, _)| here.contains(&object::unit(unit)));
    resource
}
