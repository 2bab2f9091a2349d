//! Finds the nodes that belong to the cluster although the inventory does not list them.
//!
//! The evidence is on the nodes: the member list of each group, and the inventory that the ledgers record.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::exec::probe_all;
use crate::facts::Needs;
use crate::facts::services::view::ListedMember;
use crate::inventory::Host;
use crate::plan::ObservedState;
use crate::plan::ledger::Ledger;
use crate::project::cluster::Cluster;
use crate::transport::Prober;

/// The number of hosts that try to connect to an unlisted member.
const OBSERVERS: usize = 3;

/// A node that the inventory lacks, or lists without one of the members that it runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UnlistedNode {
    pub(crate) name: String,
    pub(crate) address: String,
    /// The groups that list the node as a member. It is empty if only the ledgers list the node.
    pub(crate) groups: BTreeSet<&'static str>,
    /// Whether the inventory lists the node with other roles.
    pub(crate) is_in_inventory: bool,
    /// Whether one of the node's members accepts connections.
    pub(crate) is_running: bool,
    ports: BTreeSet<u16>,
}

impl UnlistedNode {
    pub(crate) fn describe(&self, cluster: &Cluster) -> String {
        let (name, file) = (&self.name, cluster.file.display());
        if self.groups.is_empty() {
            return format!("{name} is in the inventory that was applied last, but not in {file}");
        }
        let groups = self.groups.iter().copied().collect::<Vec<_>>().join(" and ");
        let state = if self.is_running { "a running member" } else { "a member" };
        let lack =
            if self.is_in_inventory { "does not give the node that role" } else { "does not list the node" };
        format!("{name} is {state} of {groups}, but {file} {lack}")
    }

    pub(crate) fn advice(&self) -> String {
        let removal = if self.is_running && !self.is_in_inventory {
            format!("`{HACLUSTER} node remove {}`", self.name)
        } else {
            format!("`{HACLUSTER} apply`")
        };
        format!("update the inventory, for example with `git pull`, or complete the removal with {removal}")
    }

    /// Returns the commands that succeed if the node accepts a connection, one for each port.
    fn connection_tests(&self) -> impl Iterator<Item = String> {
        let test =
            |port| format!("timeout 2 bash -c ': <\"/dev/tcp/$0/$1\"' {} {port}", quote(&self.address));
        self.ports.iter().map(test)
    }
}

/// A `[[node]]` table as the ledgers record it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
struct AppliedNode {
    name: String,
    address: String,
}

/// Returns the unlisted nodes, and tests from `probers` whether their members are running.
pub(crate) async fn find(
    hosts: &[Host],
    observed: &ObservedState,
    probers: &BTreeMap<String, Prober>,
) -> Vec<UnlistedNode> {
    let mut nodes = collect(hosts, observed);
    let queries: BTreeSet<String> = nodes.iter().flat_map(UnlistedNode::connection_tests).collect();
    if queries.is_empty() {
        return nodes;
    }
    let needs = Needs { queries, ..Needs::default() };
    let needs = observed.facts.keys().take(OBSERVERS).map(|host| (host.clone(), needs.clone())).collect();
    let results = probe_all(probers, &needs, &()).await.ok;
    let has_succeeded = |test: String| {
        results
            .values()
            .any(|facts| facts.query_outputs.get(&test).is_some_and(|fact| fact.present().is_some()))
    };
    for node in &mut nodes {
        let is_running = node.connection_tests().any(has_succeeded);
        node.is_running = is_running;
    }
    nodes
}

/// Returns the unlisted nodes without testing whether they are running.
pub(crate) fn collect(hosts: &[Host], observed: &ObservedState) -> Vec<UnlistedNode> {
    let find_host = |name: &str, address: &str| {
        hosts.iter().find(|host| host.name == name || host.address.to_string() == address)
    };
    let mut nodes: Vec<UnlistedNode> = Vec::new();
    for AppliedNode { name, address } in applied_nodes(observed) {
        if find_host(&name, &address).is_none() {
            nodes.push(UnlistedNode { name, address, ..UnlistedNode::default() });
        }
    }
    for ListedMember { group, role, name, address, port } in observed.view.services.listed_members() {
        let host = find_host(&name, &address);
        if host.is_some_and(|host| role.is_some_and(|role| host.has(role))) {
            continue;
        }
        let name = host.map_or(name, |host| host.name.clone());
        let known = nodes.iter().position(|node| node.name == name || node.address == address);
        let index = known.unwrap_or_else(|| {
            nodes.push(UnlistedNode {
                name,
                address,
                is_in_inventory: host.is_some(),
                ..UnlistedNode::default()
            });
            nodes.len() - 1
        });
        nodes[index].groups.insert(group);
        nodes[index].ports.extend(port);
    }
    nodes
}

/// Returns the nodes that all ledgers list. A host that missed an `apply` still lists the nodes that it removed.
fn applied_nodes(observed: &ObservedState) -> BTreeSet<AppliedNode> {
    let nodes_of = |(_, ledger): (&str, Ledger)| serde_json::from_str(ledger.inventory.get("node")?).ok();
    let lists = observed.ledgers().filter_map(nodes_of);
    lists.reduce(|all: BTreeSet<AppliedNode>, own| &all & &own).unwrap_or_default()
}
