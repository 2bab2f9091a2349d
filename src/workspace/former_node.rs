//! Adds a node that was deleted from the inventory back to a workspace, so that it can be taken out of service.
//!
//! The node's own ledger supplies its roles, tags, site and its etcd members. The playbooks are then expanded
//! for the node like for any other.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::Workspace;
use crate::inventory::host::{FormerNode, Host, former_node};
use crate::plan::ObservedState;
use crate::plan::graph::Graph;
use crate::plan::ledger::Ledger;
use crate::playbook::expand::{expand, expand_stores};
use crate::playbook::group::GroupId;
use crate::project::secrets_access;
use crate::report::error::Failure;

impl Workspace {
    /// Adds the node `name`. Without a ledger that lists its resources, it gets the roles of the first node.
    pub(crate) fn add_former_node(
        &mut self,
        name: &str,
        address: Ipv4Addr,
        observed: &ObservedState,
    ) -> Result<(), Failure> {
        let node = if let Some(ledger) = observed.ledger(name).filter(|ledger| !ledger.owned.is_empty()) {
            FormerNode {
                name,
                address,
                roles: self.recorded_roles(ledger),
                site: recorded_value(ledger, name, "site"),
                tags: recorded_value(ledger, name, "tags").unwrap_or_default(),
                etcd_members: recorded_names(ledger, "etcd_member").map(str::to_owned).collect(),
            }
        } else {
            let roles = self.hosts.first().map_or_default(|host| host.roles.clone());
            let etcd_members = roles.contains(&"etcd").then(|| name.to_owned()).into_iter().collect();
            FormerNode { name, address, roles, site: None, tags: Vec::new(), etcd_members }
        };
        let mut hosts: Vec<Host> =
            self.hosts.iter().map(|host| self.without_new_members(host, observed)).collect();
        hosts.push(former_node(&self.inventory, node, hosts.len()));
        self.cluster.inventory = self.inventory.with_hosts(hosts);
        self.cluster.hosts = self.inventory.hosts();
        let context = secrets_access::template_context(&self.inventory, self.secrets.as_deref());
        self.resources = expand(&self.playbooks, &context, &self.renderer)?;
        self.stores = expand_stores(&self.playbooks, &context, &self.renderer)?;
        self.graph = Graph::build(&self.resources, &self.playbooks)?;
        Ok(())
    }

    /// Returns `host` without the roles of the stateless groups that it has not joined yet. Such a group takes
    /// its voters from the inventory, so the replacement of the former node would count as a failed member.
    fn without_new_members(&self, host: &Host, observed: &ObservedState) -> Host {
        let mut host = host.clone();
        let owned = observed.ledger(&host.name).map(|ledger| &ledger.owned);
        if !observed.facts.contains_key(&host.name) || owned.is_some_and(BTreeMap::is_empty) {
            return host;
        }
        for resource in self.resources.iter().filter(|resource| resource.host() == Some(&host.name)) {
            let is_stateless =
                resource.group_member().is_some_and(|member| member.commands.has_data.is_none());
            if is_stateless && owned.is_none_or(|owned| !owned.contains_key(&*resource.id)) {
                let playbook = self.playbooks.iter().find(|playbook| playbook.name == resource.playbook);
                host.roles.retain(|role| playbook.is_none_or(|playbook| playbook.on != *role));
            }
        }
        host
    }

    /// Returns the roles whose playbooks have run on the node. A role that no listed node has is left out,
    /// because its table may have been deleted in the same edit.
    fn recorded_roles(&self, ledger: &Ledger) -> Vec<&'static str> {
        let applied: BTreeSet<&str> = ledger.owned.values().map(|owned| owned.playbook.as_str()).collect();
        let playbooks = self.playbooks.iter().filter(|playbook| applied.contains(playbook.name.as_str()));
        let mut roles: BTreeSet<&str> = playbooks.map(|playbook| playbook.on.as_str()).collect();
        // A role such as `nomad_server` has no playbook of its own, but makes the node a member of a group.
        let groups: BTreeSet<GroupId> = ledger.owned.values().filter_map(|owned| owned.group).collect();
        let is_member = |name: &str| groups.iter().any(|group| group.name().split('@').next() == Some(name));
        for component in self.inventory.catalog.components().filter(|component| is_member(component.name)) {
            roles.extend(component.setting_roles().map(|(_, role)| role));
        }
        if recorded_names(ledger, "k3s_member").next().is_some() {
            roles.insert("k3s");
        }
        let is_in_use = |role: &&str| roles.contains(role) && self.hosts.iter().any(|host| host.has(role));
        let mut roles: Vec<&'static str> = self.inventory.catalog.roles().filter(is_in_use).collect();
        if roles.contains(&"k3s_node") && !roles.contains(&"k3s") {
            roles.push("k3s_agent");
        }
        roles
    }
}

/// Returns the names of the node's resources of one kind.
fn recorded_names<'a>(ledger: &'a Ledger, kind: &'a str) -> impl Iterator<Item = &'a str> {
    let ids: BTreeSet<&String> = ledger.owned.keys().chain(ledger.resources.keys()).collect();
    ids.into_iter().filter_map(move |id| id.split_once('/')?.1.strip_prefix(kind)?.strip_prefix(':'))
}

/// Returns a key of the node's table, which is `[truenas]` if no `[[node]]` has the name.
fn recorded_value<T: DeserializeOwned>(ledger: &Ledger, name: &str, key: &str) -> Option<T> {
    let read = |path: &str| serde_json::from_str::<Json>(ledger.inventory.get(path)?).ok();
    let node =
        read("node").and_then(|nodes| nodes.as_array()?.iter().find(|node| node["name"] == name).cloned());
    let value = node.map_or_else(|| read(&format!("truenas.{key}")), |node| Some(node[key].clone()))?;
    serde_json::from_value(value).ok()
}
