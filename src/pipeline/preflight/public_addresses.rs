//! Warns about public addresses that the nodes have and the inventory does not name.

use std::net::Ipv4Addr;

use crate::base::problem::Problem;
use crate::facts::HostIdentity;
use crate::inventory::check::exposure::{self, PublicNode};
use crate::inventory::value::address::is_public;
use crate::plan::ObservedState;
use crate::project::cluster::Cluster;

/// Returns a public IPv4 address of the node. A global IPv6 address is not a sign of exposure, because most
/// machines behind a home router's firewall have one.
pub(crate) fn public_address(identity: &HostIdentity) -> Option<Ipv4Addr> {
    let addresses = identity.interfaces.iter().flat_map(|interface| &interface.addresses);
    addresses.filter_map(|address| address.parse().ok()).find(|address| is_public(*address))
}

pub(crate) fn warnings(cluster: &Cluster, observed: &ObservedState) -> Vec<String> {
    let inventory = &cluster.inventory;
    let undeclared = cluster.hosts.iter().filter(|host| PublicNode::declared(inventory, host).is_none());
    let nodes = undeclared.filter_map(|host| {
        let address = public_address(&observed.facts.get(&host.name)?.identity)?.into();
        Some(PublicNode { host, address, path: host.path.clone() })
    });
    let describe = |warning: &Problem| {
        format!(
            "Warning: {} ({}): {}",
            warning.message,
            warning.code,
            warning.help.as_deref().unwrap_or_default()
        )
    };
    exposure::warnings(inventory, nodes)
        .iter()
        .filter(|warning| !inventory.acknowledges(warning))
        .map(describe)
        .collect()
}
