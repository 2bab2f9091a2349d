//! Decides whether each orphaned ledger entry is removed, forgotten, or kept to protect data.
//!
//! The decision uses only the ledger and the configuration. Checks that need facts from the host
//! happen during planning.

use std::collections::BTreeSet;

use super::{DesiredState, OrphanEntry};
use crate::playbook::resource::{Kind, OrphanAction, RemovalPolicy};

/// Returns a hint with the command that removes the kept data as well.
fn destroy_hint(desired: &DesiredState<'_>) -> &'static str {
    if desired.is_destroying_cluster {
        "`destroy --data` removes it"
    } else {
        "`apply --allow-destroy` removes it"
    }
}

/// Returns the action for each of `entries`, in the same order. If `destroy` is set, data may be
/// removed.
pub(super) fn orphan_actions(
    desired: &DesiredState<'_>,
    host: &str,
    entries: &[OrphanEntry<'_>],
    destroy: bool,
) -> Vec<OrphanAction> {
    let kept = if destroy { DataRetention::default() } else { DataRetention::new(desired, entries) };
    let initial: Vec<OrphanAction> =
        entries.iter().map(|entry| orphan_action(desired, host, entry, &kept)).collect();
    let removed_names = |(entry, action): (&OrphanEntry<'_>, &OrphanAction)| {
        matches!(action, OrphanAction::Remove { .. })
            .then(|| object_locations(&entry.kind))
            .unwrap_or_default()
    };
    let removed: Vec<(String, String)> = entries.iter().zip(&initial).flat_map(removed_names).collect();
    let add_cascade =
        |(entry, action): (&OrphanEntry<'_>, OrphanAction)| match (action, entry.kind.manage().cascades_to())
        {
            (OrphanAction::Remove { .. }, Some(container)) => {
                let here = removed.iter().filter(|(other, _)| other == container);
                OrphanAction::Remove { also_removed: here.map(|(_, name)| name.clone()).collect() }
            }
            (unchanged, _) => unchanged,
        };
    entries.iter().zip(initial).map(add_cascade).collect()
}

/// The objects that must not be removed while the data that depends on them is kept.
#[derive(Default)]
struct DataRetention<'a> {
    /// The playbooks of groups that are removed entirely, and the playbooks that they need.
    playbooks: BTreeSet<&'a str>,
    /// The users and groups that own data directories.
    owners: BTreeSet<&'a str>,
    /// The playbooks that have left a data directory behind.
    with_directories: BTreeSet<&'a str>,
    keeps_data: bool,
}

impl<'a> DataRetention<'a> {
    fn new(desired: &DesiredState<'a>, entries: &'a [OrphanEntry<'a>]) -> Self {
        // When the whole cluster is destroyed, its services are removed and only the data is kept.
        let is_in_removed_group = |entry: &&OrphanEntry<'a>| {
            entry.owned.and_then(|owned| owned.group).is_some_and(|group| !desired.has_members(group))
                && !desired.is_destroying_cluster
        };
        let mut open: Vec<&str> =
            entries.iter().filter(is_in_removed_group).map(OrphanEntry::playbook).collect();
        let mut playbooks = BTreeSet::new();
        while let Some(name) = open.pop() {
            if playbooks.insert(name)
                && let Some(playbook) = desired.playbooks.iter().find(|playbook| playbook.name == name)
            {
                open.extend(playbook.needs.iter().map(String::as_str));
            }
        }
        let owners = entries.iter().flat_map(|entry| match &entry.kind {
            Kind::Directory(d) if d.data => vec![d.owner.as_str(), d.group.as_str()],
            _ => Vec::new(),
        });
        let directories = entries.iter().filter(|entry| matches!(&entry.kind, Kind::Directory(d) if d.data));
        let with_directories = directories.map(OrphanEntry::playbook).collect();
        Self { playbooks, owners: owners.collect(), with_directories, keeps_data: true }
    }
}

fn orphan_action(
    desired: &DesiredState<'_>,
    host: &str,
    entry: &OrphanEntry<'_>,
    kept: &DataRetention<'_>,
) -> OrphanAction {
    let Some(owned) = entry.owned else {
        let why = "the ledger does not record how the resource was created or how to remove it";
        return OrphanAction::Forget(why.to_owned());
    };
    if kept.playbooks.contains(entry.playbook()) {
        return OrphanAction::Keep(format!(
            "the data of a removed replicated service depends on this resource; {}",
            destroy_hint(desired)
        ));
    }
    // An object inside a server that is being removed is kept or deleted with the server's data
    // directory. Shared objects are exempt, because they are pruned only while some of their
    // servers remain.
    let is_inside_server = entry.kind.manage().shared_store().is_some() && !entry.is_shared();
    if is_inside_server && !desired.resources_on(host).any(|resource| resource.playbook == entry.playbook()) {
        return OrphanAction::Forget("the server that contains this object is also being removed".to_owned());
    }
    if owned.before {
        return OrphanAction::Forget("the resource existed before hacluster managed it".to_owned());
    }
    if kept.keeps_data
        && let RemovalPolicy::WithData { why, .. } = entry.kind.manage().removal_policy()
    {
        return OrphanAction::Keep(format!("{why}; {}", destroy_hint(desired)));
    }
    match &entry.kind {
        Kind::File(file) if file.keep => OrphanAction::Forget("the node still needs this file".to_owned()),
        Kind::Directory(d) if desired.resources_on(host).any(|r| is_under_directory(&r.kind, &d.path)) => {
            OrphanAction::Forget("other steps still use this resource".to_owned())
        }
        Kind::Package(package) if may_be_loaded(desired, host, entry, &package.name) => {
            OrphanAction::Forget("stored data may still depend on this package".to_owned())
        }
        Kind::Package(_) if has_left_data(desired, host, entry, kept) => keep_for_data(desired),
        Kind::User(user) if kept.owners.contains(user.name.as_str()) => keep_data_owner(desired),
        Kind::Group(group) if kept.owners.contains(group.name.as_str()) => keep_data_owner(desired),
        Kind::Sysctl(_) if owned.was.is_none() => {
            OrphanAction::Forget("the current value stays in effect until the next reboot".to_owned())
        }
        _ => OrphanAction::Remove { also_removed: BTreeSet::new() },
    }
}

/// Returns whether `package` may be a plugin of a server on `host`, and its playbook still runs there.
fn may_be_loaded(desired: &DesiredState<'_>, host: &str, entry: &OrphanEntry<'_>, package: &str) -> bool {
    desired.resources_on(host).any(|resource| resource.playbook == entry.playbook())
        && desired.resources_on(host).any(|resource| resource.kind.manage().may_load_package(package))
}

/// Returns whether the entry's playbook has moved on to another version, whose programs cannot read the kept data.
fn has_left_data(
    desired: &DesiredState<'_>,
    host: &str,
    entry: &OrphanEntry<'_>,
    kept: &DataRetention<'_>,
) -> bool {
    kept.with_directories.contains(entry.playbook())
        && desired.resources_on(host).any(|resource| resource.playbook == entry.playbook())
}

fn keep_for_data(desired: &DesiredState<'_>) -> OrphanAction {
    OrphanAction::Keep(format!("data that is being kept may need it; {}", destroy_hint(desired)))
}

fn keep_data_owner(desired: &DesiredState<'_>) -> OrphanAction {
    OrphanAction::Keep(format!("it owns data that is being kept; {}", destroy_hint(desired)))
}

/// Returns whether `kind` manages a path inside `directory`.
fn is_under_directory(kind: &Kind, directory: &str) -> bool {
    let objects = super::object::object_keys(kind);
    objects.iter().any(|o| o.strip_prefix(&format!("path:{directory}/")).is_some_and(|rest| !rest.is_empty()))
}

/// Returns the container (such as the parent directory) and the name of each object that is removed
/// with `kind`.
fn object_locations(kind: &Kind) -> Vec<(String, String)> {
    if let Some((container, name)) = kind.manage().container_and_name() {
        return vec![(container.to_owned(), name.to_owned())];
    }
    let objects = super::object::object_keys(kind);
    let split = |object: &String| {
        let path = object.strip_prefix("path:")?.rsplit_once('/')?;
        Some((path.0.to_owned(), path.1.to_owned()))
    };
    objects.iter().filter_map(split).collect()
}
