//! Assignment of resources to the groups that playbooks declare.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::Resource;
use super::expansion::{Expansion, location};
use crate::base::problem::Problems;
use crate::base::shared::Shared;
use crate::facts::group_member::GroupMember;
use crate::playbook::Playbook;
use crate::playbook::resource::Kind;

/// Moves each resource of a declared group to its node's partition, and gives the units that run members
/// their rendered commands.
pub(super) fn assign_declared_groups(
    work: &mut Expansion<'_>,
    playbooks: &[Playbook],
    hosts: &[Json],
) -> Result<(), Problems> {
    let node = |host: &Json| Some((host["name"].as_str()?.to_owned(), host["address"].as_str()?.to_owned()));
    let nodes = Shared::from(hosts.iter().filter_map(node).collect::<Vec<_>>());
    let mut resources = std::mem::take(&mut work.resources);
    for resource in &mut resources {
        let Some(group) = resource.group.filter(|group| !group.is_built_in()) else { continue };
        let Some(owner) = playbooks.iter().find(|playbook| playbook.name == group.name()) else { continue };
        let Some(table) = owner.group_commands() else { continue };
        let at = location(&owner.source, table);
        let partition = work.fill(&table.get_ref().partition, &at, &resource.context)?;
        let group = partition.map_or(group, |label| group.partition(&label));
        (resource.group, resource.guest) = (Some(group), resource.playbook != owner.name);
        if let Kind::Unit(unit) = &mut resource.kind
            && resource.rolling
            && !resource.guest
        {
            let commands = work.fill(table.get_ref(), &at, &resource.context)?;
            unit.member = Some(
                GroupMember { group: group.name(), commands, hosts: Vec::new(), nodes: nodes.clone() }.into(),
            );
        }
    }
    list_member_hosts(&mut resources);
    work.resources = resources;
    Ok(())
}

fn list_member_hosts(resources: &mut [Resource]) {
    let mut hosts = BTreeMap::<&'static str, Vec<String>>::new();
    for (member, host) in resources.iter().filter_map(|resource| resource.group_member().zip(resource.host()))
    {
        hosts.entry(member.group).or_default().push(host.to_owned());
    }
    for resource in resources.iter_mut().filter(|resource| resource.group_member().is_some()) {
        if let Kind::Unit(unit) = &mut resource.kind
            && let Some(member) = &mut unit.member
        {
            let own = hosts[member.group].clone();
            member.hosts = own;
        }
    }
}
