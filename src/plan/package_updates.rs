//! Adds the pending restarts that package updates cause, and describes the updates and restarts.

use std::collections::BTreeMap;

use super::{Assessment, Plan};
use crate::facts::View;
use crate::playbook::expand::Resource;
use crate::playbook::group::GroupId;
use crate::playbook::resource::ServiceAction;
use crate::playbook::resource::{Change, FieldChange, Kind, Package};

/// Adds a pending restart to a server if one of its packages changes. `before` holds the earlier
/// changes of the plan; only those on the same host count.
pub(super) fn add_restart_for_update<'a>(
    assessment: &mut Assessment,
    before: impl Iterator<Item = &'a Assessment>,
) {
    let packages = assessment.kind.manage().packages();
    if packages.is_empty() {
        return;
    }
    let is_on_same_host = |a: &&Assessment| a.host == assessment.host;
    let changes_package = |a: &&Assessment| match (&a.kind, &a.change) {
        (_, Change::Remove | Change::Forget(_)) => false,
        (Kind::Package(package), _) => packages.contains(&package.name),
        _ => false,
    };
    if let Some(id) = before.filter(is_on_same_host).find(changes_package).map(|a| a.id.clone()) {
        assessment.add_pending_action(ServiceAction::Restart, &id);
    }
}

/// Returns the name of the package whose update causes the assessment's pending restart.
fn updated_package(assessment: &Assessment) -> Option<&str> {
    assessment.pending_action()?.updated_package()
}

/// Returns whether a restart is required regardless of changed settings, for example because a
/// package is updated or the server was started manually.
pub(crate) fn has_unconditional_restart(assessment: &Assessment) -> bool {
    updated_package(assessment).is_some()
        || assessment.pending_action().is_some_and(|pending| pending.reason.is_some())
}

/// Returns a suffix such as " for an update of etcd-server", or an empty string if no package
/// update causes the restarts.
pub(crate) fn restart_cause_suffix<'a>(restarting: impl Iterator<Item = &'a Assessment>) -> String {
    let mut names: Vec<&str> = restarting.filter_map(updated_package).collect();
    names.sort_unstable();
    names.dedup();
    if names.is_empty() { String::new() } else { format!(" for an update of {}", names.join(", ")) }
}

/// Describes the packages that are updated while their servers run.
pub(super) fn describe_package_updates(plan: &Plan) -> Option<String> {
    let mut host_counts: BTreeMap<String, usize> = BTreeMap::new();
    for assessment in plan.changes() {
        let Change::Update(fields) = &assessment.change else { continue };
        let version = |field: &&FieldChange| field.name == Package::VERSION && !field.from.is_empty();
        if let (Kind::Package(package), Some(field)) = (&assessment.kind, fields.iter().find(version)) {
            *host_counts.entry(format!("{} {} -> {}", package.name, field.from, field.to)).or_default() += 1;
        }
    }
    let describe = |(version_change, hosts): (String, usize)| {
        format!("{version_change} on {hosts} {}", if hosts == 1 { "node" } else { "nodes" })
    };
    let descriptions: Vec<String> = host_counts.into_iter().map(describe).collect();
    (!descriptions.is_empty()).then(|| {
        format!(
            "packages are updated while their services keep running, with no automatic restart: {}",
            descriptions.join(", ")
        )
    })
}

/// Describes the restarts of units that follow a group's rolling order without being members of the group.
pub(super) fn describe_guest_restarts(plan: &Plan, resources: &[Resource], view: &View) -> Vec<String> {
    let mut units: BTreeMap<(String, GroupId), Vec<&Assessment>> = BTreeMap::new();
    for assessment in plan.changes().filter(|a| a.has_pending_restart()) {
        let resource = &resources[assessment.index];
        if let (Kind::Unit(unit), true, true, Some(group)) =
            (&assessment.kind, resource.guest, resource.rolling, resource.group)
        {
            units.entry((unit.full_name(), group)).or_default().push(assessment);
        }
    }
    let describe = |((unit, group), found): ((String, GroupId), Vec<&Assessment>)| {
        let hosts = group.rolling_order(found.iter().map(|a| a.host.to_string()).collect(), view);
        let leader_host = group.leader_host(view).filter(|leader| hosts.contains(leader));
        let last = leader_host.map_or_default(|leader| format!(" ({leader} is the current leader)"));
        format!(
            "{unit} restarts{}, one node at a time: {}{last}",
            restart_cause_suffix(found.into_iter()),
            hosts.join(", then ")
        )
    };
    units.into_iter().map(describe).collect()
}
