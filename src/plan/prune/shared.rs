//! Finds orphaned ledger entries for objects that all members of a group share and that have no
//! host of their own.

use std::collections::{BTreeMap, BTreeSet};

use super::{DesiredState, OrphanEntry, SHARED_ID_PREFIX, object};
use crate::base::quorum::majority;
use crate::plan::ledger::OwnedResource;
use crate::playbook::group::GroupId;

/// The entries for shared objects in one host's ledger, by id.
pub(super) type SharedEntries = BTreeMap<String, OwnedResource>;

/// Returns the ledger entries that the members of `group` share and that are no longer declared.
///
/// A shared entry is written to the ledger of every member host, regardless of which host was the leader. A
/// majority of the ledgers must contain the entry, so that a host that was unreachable during the removal
/// does not bring the entry back.
pub(super) fn shared_orphan_entries<'a>(
    desired: &DesiredState<'_>,
    group: GroupId,
    hosts: &[String],
    owned: &'a BTreeMap<String, SharedEntries>,
) -> Vec<OrphanEntry<'a>> {
    let ledgers: Vec<&SharedEntries> = hosts.iter().filter_map(|host| owned.get(host)).collect();
    let desired_ids: BTreeSet<&str> = desired.resources.iter().map(|r| r.id.as_str()).collect();
    let ids: BTreeSet<&String> = ledgers.iter().flat_map(|owned| owned.keys()).collect();
    let entry = |id: &'a String| {
        let label = id.strip_prefix(SHARED_ID_PREFIX).filter(|_| !desired_ids.contains(id.as_str()))?;
        let holders = || ledgers.iter().filter_map(|owned| owned.get(id));
        // Prefer the record of a host that saw hacluster create the object over the record of a
        // host that found it already present.
        let owned = holders().find(|owned| !owned.before).or_else(|| holders().next());
        let owned = owned.filter(|owned| owned.group.is_none_or(|own| own == group))?;
        let (owned, kind) = object::parse_entry(label, Some(owned))?;
        (kind.manage().shared_store().is_some_and(|container| group.shared_store() == Some(container))
            && holders().count() >= majority(ledgers.len()))
        .then_some(OrphanEntry { id, owned, kind })
    };
    ids.into_iter().filter_map(entry).collect()
}
