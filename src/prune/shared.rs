//! Finds orphaned ledger entries for objects that all members of a group share and that have no
//! host of their own.

use std::collections::{BTreeMap, BTreeSet};

use super::{Entry, SHARED, Wanted, object};
use crate::group::GroupId;
use crate::ledger::Owned;
use crate::quorum::majority;

/// The entries for shared objects in one host's ledger, by id.
pub(super) type Things = BTreeMap<String, Owned>;

/// Returns the hosts on which the leader of `group` can run.
pub(super) fn hosts(wanted: &Wanted<'_>, group: GroupId) -> Vec<String> {
    let members = wanted.resources.iter().filter(|r| r.rolling && r.group == Some(group));
    let mut seen = BTreeSet::new();
    members.flat_map(|r| &r.hosts).filter(|host| seen.insert(*host)).cloned().collect()
}

/// Returns the shared entries of `group` that are no longer declared.
///
/// A shared entry is written to the ledger of every member host, whichever was the leader. A
/// majority of the ledgers must contain the entry, so that a host that was unreachable during the
/// removal does not bring the entry back.
pub(super) fn unwanted<'a>(
    wanted: &Wanted<'_>,
    group: GroupId,
    hosts: &[String],
    owned: &'a BTreeMap<String, Things>,
) -> Vec<Entry<'a>> {
    let ledgers: Vec<&Things> = hosts.iter().filter_map(|host| owned.get(host)).collect();
    let asked: BTreeSet<&str> = wanted.resources.iter().map(|r| r.id.as_str()).collect();
    let ids: BTreeSet<&String> = ledgers.iter().flat_map(|owned| owned.keys()).collect();
    let entry = |id: &'a String| {
        let label = id.strip_prefix(SHARED).filter(|_| !asked.contains(id.as_str()))?;
        let holders = || ledgers.iter().filter_map(|owned| owned.get(id));
        // Prefer the record of a host that saw hacluster create the object over the record of a
        // host that found it already present.
        let owned = holders().find(|owned| !owned.before).or_else(|| holders().next());
        let owned = owned.filter(|owned| owned.group.is_none_or(|own| own == group))?;
        let (owned, kind) = object::read(label, Some(owned))?;
        (kind.manage().shared_in().is_some_and(|place| group.keeps() == Some(place))
            && holders().count() >= majority(ledgers.len()))
        .then_some(Entry { id, owned, kind })
    };
    ids.into_iter().filter_map(entry).collect()
}
