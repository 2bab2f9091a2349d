//! Decides whether each orphaned ledger entry is removed, forgotten, or kept to protect data.
//!
//! The decision uses only the ledger and the configuration. Checks that need facts from the host
//! happen during planning.

use std::collections::BTreeSet;

use super::{Entry, Wanted};
use crate::resource::{Fate, Kind, Removal};

/// Returns the hint that names the command that also removes data.
fn how(wanted: &Wanted<'_>) -> &'static str {
    if wanted.whole { "`destroy --data` removes it" } else { "`apply --allow-destroy` removes it" }
}

/// Returns the action for each of `entries`, in the same order. If `destroy` is set, data may be
/// removed.
pub(super) fn fates(wanted: &Wanted<'_>, host: &str, entries: &[Entry<'_>], destroy: bool) -> Vec<Fate> {
    let kept = if destroy { Kept::default() } else { Kept::new(wanted, entries) };
    let first: Vec<Fate> = entries.iter().map(|entry| fate(wanted, host, entry, &kept)).collect();
    let goes = |(entry, fate): (&Entry<'_>, &Fate)| {
        matches!(fate, Fate::Removed { .. }).then(|| names(&entry.kind)).unwrap_or_default()
    };
    let going: Vec<(String, String)> = entries.iter().zip(&first).flat_map(goes).collect();
    let with = |(entry, fate): (&Entry<'_>, Fate)| match (fate, entry.kind.manage().takes_along()) {
        (Fate::Removed { .. }, Some(place)) => {
            let here = going.iter().filter(|(other, _)| other == place);
            Fate::Removed { with: here.map(|(_, name)| name.clone()).collect() }
        }
        (fate, _) => fate,
    };
    entries.iter().zip(first).map(with).collect()
}

/// The objects that must be kept as long as data is kept.
#[derive(Default)]
struct Kept<'a> {
    /// The playbooks of groups that are removed entirely, and the playbooks that they need.
    playbooks: BTreeSet<&'a str>,
    /// The users and groups that own data directories.
    owners: BTreeSet<&'a str>,
    data: bool,
}

impl<'a> Kept<'a> {
    fn new(wanted: &Wanted<'a>, entries: &'a [Entry<'a>]) -> Self {
        // When the whole cluster is destroyed, its services are removed and only the data is kept.
        let last = |entry: &&Entry<'a>| {
            entry.owned.and_then(|owned| owned.group).is_some_and(|group| !wanted.has(group)) && !wanted.whole
        };
        let mut open: Vec<&str> = entries.iter().filter(last).map(Entry::playbook).collect();
        let mut playbooks = BTreeSet::new();
        while let Some(name) = open.pop() {
            if playbooks.insert(name)
                && let Some(playbook) = wanted.playbooks.iter().find(|playbook| playbook.name == name)
            {
                open.extend(playbook.needs.iter().map(String::as_str));
            }
        }
        let owners = entries.iter().flat_map(|entry| match &entry.kind {
            Kind::Directory(d) if d.data => vec![d.owner.as_str(), d.group.as_str()],
            _ => Vec::new(),
        });
        Self { playbooks, owners: owners.collect(), data: true }
    }
}

fn fate(wanted: &Wanted<'_>, host: &str, entry: &Entry<'_>, kept: &Kept<'_>) -> Fate {
    let Some(owned) = entry.owned else {
        let why = "the ledger does not record how it was created or how to remove it";
        return Fate::Forgotten(why.to_owned());
    };
    if kept.playbooks.contains(entry.playbook()) {
        return Fate::Kept(format!("the data of a removed group depends on it; {}", how(wanted)));
    }
    // An object inside a server that is being removed is kept or deleted with the server's data
    // directory. Shared objects are exempt, because they are pruned only while some of their
    // servers remain.
    let inside = entry.kind.manage().shared_in().is_some() && !entry.is_shared();
    if inside && !wanted.on(host).any(|resource| resource.playbook == entry.playbook()) {
        return Fate::Forgotten("the server that contains it is also being removed".to_owned());
    }
    if owned.before {
        return Fate::Forgotten("it existed before hacluster managed it".to_owned());
    }
    match entry.kind.manage().removal() {
        Removal::WithData { why, .. } if kept.data => return Fate::Kept(format!("{why}; {}", how(wanted))),
        _ => {}
    }
    match &entry.kind {
        Kind::Directory(d) if wanted.on(host).any(|r| below(&r.kind, &d.path)) => {
            Fate::Forgotten("other steps still use it".to_owned())
        }
        Kind::User(user) if kept.owners.contains(user.name.as_str()) => owner(wanted),
        Kind::Group(group) if kept.owners.contains(group.name.as_str()) => owner(wanted),
        Kind::Sysctl(_) if owned.was.is_none() => {
            Fate::Forgotten("its value stays in effect until the next reboot".to_owned())
        }
        _ => Fate::Removed { with: BTreeSet::new() },
    }
}

fn owner(wanted: &Wanted<'_>) -> Fate {
    Fate::Kept(format!("it owns data that is being kept; {}", how(wanted)))
}

/// Returns whether `kind` manages a path inside `directory`.
fn below(kind: &Kind, directory: &str) -> bool {
    let objects = super::object::objects(kind);
    objects.iter().any(|o| o.strip_prefix(&format!("path:{directory}/")).is_some_and(|rest| !rest.is_empty()))
}

/// Returns the container (such as the parent directory) and the name of each object that is removed
/// with `kind`.
fn names(kind: &Kind) -> Vec<(String, String)> {
    if let Some((place, name)) = kind.manage().within() {
        return vec![(place.to_owned(), name.to_owned())];
    }
    let objects = super::object::objects(kind);
    let split = |object: &String| {
        let path = object.strip_prefix("path:")?.rsplit_once('/')?;
        Some((path.0.to_owned(), path.1.to_owned()))
    };
    objects.iter().filter_map(split).collect()
}
