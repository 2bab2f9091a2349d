//! Describes the effect of permanently removing members from their groups: which members leave and
//! how much redundancy remains.

use std::collections::BTreeSet;

use super::Plan;
use crate::facts::View;
use crate::playbook::expand::Resource;
use crate::playbook::group::{Departures, GroupId};
use crate::playbook::resource::{Change, Kind};

/// Returns one sentence for each group that loses members or is removed entirely.
pub(super) fn describe_removals(plan: &Plan, resources: &[Resource], view: &View) -> Vec<String> {
    let orphans: Vec<(GroupId, &str, &Kind, bool)> = plan
        .changes()
        .filter(|a| a.change == Change::Remove)
        .filter_map(|a| match &a.kind {
            Kind::Gone(orphan) => {
                let resource = Some(&resources[a.index]).filter(|resource| resource.once.is_none())?;
                Some((resource.group?, a.host.as_str(), &orphan.kind, resource.rolling))
            }
            _ => None,
        })
        .collect();
    let removed_groups: BTreeSet<GroupId> =
        orphans.iter().filter(|(.., rolling)| !rolling).map(|(group, ..)| *group).collect();
    let mut messages: Vec<String> = removed_groups
        .iter()
        .map(|group| format!("{} is removed entirely, with all its members", group.name()))
        .collect();
    let evictions = plan.changes().filter(|a| a.kind.manage().evicts_members());
    let evicted_ids: Vec<&str> =
        evictions.filter_map(|a| a.change.new_value("removes")).flat_map(str::split_whitespace).collect();
    for group in GroupId::all(view).into_iter().filter(|group| !removed_groups.contains(group)) {
        let mut departed = Departures {
            members: evicted_ids.iter().map(|id| (*id).to_owned()).collect(),
            ..Departures::default()
        };
        for (_, host, kind, rolling) in orphans.iter().filter(|(of, ..)| *of == group) {
            if kind.manage().has_vote() {
                departed.members.insert(kind.manage().name());
            } else if *rolling && matches!(kind, Kind::Unit(_)) {
                departed.hosts.insert((*host).to_owned());
            }
        }
        messages.extend(group.describe_removal(&departed, view));
    }
    messages
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::facts::services::etcd::EtcdRow;
    use crate::plan::Assessment;
    use crate::playbook::resource::{FieldChange, Orphan, OrphanAction};

    /// Describes the removal of `orphans`, each given as its group, its host, whether other members
    /// remain, and its kind.
    fn describe(orphans: &[(GroupId, &str, bool, Value)]) -> String {
        let (mut plan, mut resources) = (Plan::default(), Vec::new());
        for (index, (group, host, rolling, kind)) in orphans.iter().enumerate() {
            let kind: Kind = serde_json::from_value(kind.clone()).unwrap();
            let id = format!("{host}/{}", kind.label());
            let action = OrphanAction::Remove { also_removed: BTreeSet::new() };
            let orphan = Orphan { kind, reason: String::new(), action };
            let mut resource = Resource::orphaned(&id, host, orphan, "own");
            (resource.group, resource.rolling) = (Some(*group), *rolling);
            plan.assessments.push(Assessment::new(
                index,
                id.into(),
                host,
                resource.kind.clone(),
                Change::Remove,
            ));
            resources.push(resource);
        }
        describe_removals(&plan, &resources, &view()).join("\n")
    }

    /// Returns a cluster with five etcd voters, one of them down, and a Patroni leader on node1
    /// with three streaming replicas.
    fn view() -> View {
        let mut view = View::default();
        for name in ["node1", "node2", "node3", "nas-a", "nas-b"] {
            let row = EtcdRow {
                id: name.to_uppercase(),
                name: name.to_owned(),
                peer_urls: Vec::new(),
                is_learner: false,
            };
            view.services.etcd.members.push(row);
        }
        view.services.etcd.hosts =
            view.services.etcd.members.iter().map(|row| (row.name.clone(), row.name.clone())).collect();
        view.services.etcd.healthy = ["node1", "node2", "nas-a", "nas-b"].map(str::to_owned).into();
        for name in ["node1", "node2", "node3", "nas"] {
            let role = if name == "node1" { "leader" } else { "replica" };
            view.services.patroni.members.push(crate::facts::services::patroni::PatroniRow {
                name: name.to_owned(),
                role: role.to_owned(),
                state: if name == "node1" { "running" } else { "streaming" }.to_owned(),
                ..Default::default()
            });
            let status = json!({ "state": "running", "role": if name == "node1" { "primary" } else { role },
                "timeline": 1, "replication_state": "streaming" });
            view.services.patroni.statuses.insert(name.to_owned(), status);
            view.services.patroni.probed_hosts.insert(name.to_owned());
        }
        view
    }

    fn member(name: &str) -> Value {
        let keys = ["peer", "client", "metrics", "data", "unit", "cluster", "endpoints", "ca", "identity"];
        let mut fields: serde_json::Map<String, Value> =
            keys.map(|key| (key.to_owned(), json!(""))).into_iter().collect();
        fields.insert("name".to_owned(), json!(name));
        json!({ "etcd_member": fields })
    }

    #[test]
    fn describes_removed_members_and_remaining_redundancy() {
        let (etcd, patroni) = (GroupId::ETCD, GroupId::PATRONI);
        let unit = || json!({ "unit": { "name": "patroni", "state": "started", "enabled": true } });
        let nas = [(etcd, "nas", true, member("nas-a")), (etcd, "nas", true, member("nas-b"))];
        insta::assert_snapshot!([
            describe(&nas),
            describe(&[(patroni, "nas", true, unit())]),
            describe(&[(patroni, "node1", true, unit()), (etcd, "node1", true, member("node1"))]),
            describe(&[(patroni, "node1", false, unit())]),
        ].join("\n"), @"
        etcd loses nas-a, nas-b; voting members: 5 before, 3 after; member failures tolerated: 1 before, 0 after
        Patroni loses nas; streaming replicas: 3 before, 2 after
        etcd loses node1; voting members: 5 before, 4 after; member failures tolerated: 1 before, 0 after
        Patroni loses node1; node1 is the primary, so writes stop for a few seconds while a replica takes over; streaming replicas: 3 before, 2 after
        patroni is removed entirely, with all its members
        ");
        assert_eq!(describe(&[]), "");
        let file = json!({ "file": { "path": "/etc/patroni.yml", "content": "" } });
        assert_eq!(describe(&[(patroni, "nas", true, file)]), "", "its member stays");
    }

    /// Members whose hosts are no longer in the inventory are removed by the remaining members, and still
    /// count as removals.
    #[test]
    fn counts_members_removed_by_the_remaining_members() {
        let fields =
            ["name", "cluster", "endpoints", "ca", "identity"].map(|key| (key.to_owned(), json!("")));
        let kind = json!({ "etcd_members": fields.into_iter().collect::<serde_json::Map<_, _>>() });
        let ids =
            FieldChange { name: "removes".to_owned(), from: String::new(), to: "NAS-A NAS-B".to_owned() };
        let kind: Kind = serde_json::from_value(kind).unwrap();
        let id = format!("node1/{}", kind.label());
        let assessments = vec![Assessment::new(0, id.into(), "node1", kind, Change::Update(vec![ids]))];
        let messages = describe_removals(&Plan { assessments, ..Plan::default() }, &[], &view());
        let votes = "voting members: 5 before, 3 after; member failures tolerated: 1 before, 0 after";
        assert_eq!(messages, [format!("etcd loses nas-a, nas-b; {votes}")]);
    }
}
