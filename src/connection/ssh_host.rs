//! Checks that each node's `ssh_host` leads to the machine that has the node's cluster address.

use std::collections::BTreeMap;

use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problem;
use crate::facts::Facts;
use crate::inventory::Host;
use crate::inventory::Inventory;
use crate::inventory::product::overlay::Overlay;
use crate::project::cluster::Cluster;

/// Reports the nodes whose SSH host leads to another node, where a command would act on the wrong data.
pub(crate) fn swapped_nodes(cluster: &Cluster, facts: &BTreeMap<String, Facts>) -> Vec<Problem> {
    let swapped = without_address(cluster, facts).filter_map(|(host, facts)| {
        let other = cluster.hosts.iter().find(|other| has_address(facts, other))?;
        Some(problem(&cluster.inventory, host, &format!("has the address of {}", other.name)))
    });
    swapped.collect()
}

/// Reports the nodes that lack their cluster address. Such a node can be inspected, but not configured.
pub(crate) fn missing_addresses(cluster: &Cluster, facts: &BTreeMap<String, Facts>) -> Vec<Problem> {
    // An overlay's playbook assigns the address before it configures anything else.
    if Overlay::of(&cluster.inventory).is_some() {
        return Vec::new();
    }
    without_address(cluster, facts)
        .map(|(host, _)| {
            problem(&cluster.inventory, host, &format!("does not have the address {}", host.address))
        })
        .collect()
}

fn without_address<'a>(
    cluster: &'a Cluster,
    facts: &'a BTreeMap<String, Facts>,
) -> impl Iterator<Item = (&'a Host, &'a Facts)> {
    let hosts = cluster.hosts.iter().filter(|host| host.has_own_ssh_host());
    let reached = hosts.filter_map(|host| Some((host, facts.get(&host.name)?)));
    reached.filter(|(host, facts)| !facts.identity.interfaces.is_empty() && !has_address(facts, host))
}

fn has_address(facts: &Facts, host: &Host) -> bool {
    facts.identity.interface_of(&host.address.to_string()).is_some()
}

fn problem(inventory: &Inventory, host: &Host, finding: &str) -> Problem {
    let message = format!("the machine at {} should be {}, but {finding}", host.ssh_host, host.name);
    let help = format!(
        "correct `ssh_host` or `address`; to list the machine's addresses, run `ip address` after `{HACLUSTER} ssh {}`",
        host.name
    );
    inventory.problem("HAC-E194", &format!("{}.ssh_host", host.path), message).help(help)
}
