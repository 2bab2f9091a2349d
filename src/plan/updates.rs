//! Adds the pending restarts that package updates cause, and describes the updates and restarts.

use std::collections::BTreeMap;

use super::{Assessment, Plan};
use crate::expand::Resource;
use crate::facts::View;
use crate::group::GroupId;
use crate::resource::{Change, Field, Kind, Package, owed_for};

/// Adds a pending restart to a server if one of its packages changes. `before` holds the earlier
/// changes of the plan; only those on the same host count.
pub(super) fn owe<'a>(assessment: &mut Assessment, before: impl Iterator<Item = &'a Assessment>) {
    let packages = assessment.kind.manage().packages();
    if packages.is_empty() {
        return;
    }
    let here = |a: &&Assessment| a.host == assessment.host;
    let concerns = |a: &&Assessment| match (&a.kind, &a.change) {
        (_, Change::Remove | Change::Forget(_)) => false,
        (Kind::Package(package), _) => packages.contains(&package.name),
        _ => false,
    };
    if let Some(id) = before.filter(here).find(concerns).map(|a| a.id.clone()) {
        assessment.owe("restart", &id);
    }
}

/// Returns the name of the package whose update causes the assessment's pending restart.
pub(crate) fn update(assessment: &Assessment) -> Option<&str> {
    let field = assessment.debt()?;
    let planned = field.to.split_once("/package:").map(|(_, name)| name);
    planned.or_else(|| owed_for(&field.from)?.split(' ').next())
}

/// Returns a suffix such as " for an update of etcd-server", or an empty string if no package
/// update causes the restarts.
pub(crate) fn cause<'a>(restarting: impl Iterator<Item = &'a Assessment>) -> String {
    let mut names: Vec<&str> = restarting.filter_map(update).collect();
    names.sort_unstable();
    names.dedup();
    if names.is_empty() { String::new() } else { format!(" for an update of {}", names.join(", ")) }
}

/// Describes the packages that are updated while their servers run, and the restarts of units that
/// follow a group's rolling order without being members of the group.
pub(super) fn sentences(plan: &Plan, resources: &[Resource], view: &View) -> Vec<String> {
    packages(plan).into_iter().chain(guests(plan, resources, view)).collect()
}

fn packages(plan: &Plan) -> Option<String> {
    let mut moves: BTreeMap<String, usize> = BTreeMap::new();
    for assessment in plan.changes().filter(|a| matches!(a.kind, Kind::Package(_))) {
        let Change::Update(fields) = &assessment.change else { continue };
        let version = |field: &&Field| field.name == Package::VERSION && !field.from.is_empty();
        if let (Kind::Package(package), Some(field)) = (&assessment.kind, fields.iter().find(version)) {
            *moves.entry(format!("{} {} -> {}", package.name, field.from, field.to)).or_default() += 1;
        }
    }
    let say = |(what, hosts): (String, usize)| {
        format!("{what} on {hosts} {}", if hosts == 1 { "node" } else { "nodes" })
    };
    let said: Vec<String> = moves.into_iter().map(say).collect();
    (!said.is_empty()).then(|| {
        format!(
            "packages are updated while their services keep running, with no automatic restart: {}",
            said.join(", ")
        )
    })
}

fn guests(plan: &Plan, resources: &[Resource], view: &View) -> Vec<String> {
    let mut units: BTreeMap<(String, GroupId), Vec<&Assessment>> = BTreeMap::new();
    for assessment in plan.changes().filter(|a| a.restarts()) {
        let resource = &resources[assessment.index];
        if let (Kind::Unit(unit), true, true, Some(group)) =
            (&assessment.kind, resource.guest, resource.rolling, resource.group)
        {
            units.entry((unit.full_name(), group)).or_default().push(assessment);
        }
    }
    let say = |((unit, group), found): ((String, GroupId), Vec<&Assessment>)| {
        let hosts = group.order(found.iter().map(|a| a.host.to_string()).collect(), view);
        let leads = group.leader_host(view).filter(|leader| hosts.contains(leader));
        let last = leads.map(|leader| format!(" ({leader} is the current leader)")).unwrap_or_default();
        format!(
            "{unit} restarts{}, one node at a time: {}{last}",
            cause(found.into_iter()),
            hosts.join(", then ")
        )
    };
    units.into_iter().map(say).collect()
}
