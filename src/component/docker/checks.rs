//! Validation of `[docker]`.

use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::check::networks::free_network;

/// Rejects a container network that overlaps a LAN or a Kubernetes network, whose addresses Docker would
/// route to its own bridge.
pub(crate) fn overlapping_subnet(inventory: &Inventory) -> Vec<Problem> {
    let Some(subnet) = inventory.container_network() else { return Vec::new() };
    let overlapping =
        inventory.inside().into_iter().find(|other| subnet.range().overlap(other.range()).is_some());
    let problem = overlapping.map(|other| {
        let message = format!("the container network {subnet} overlaps the cluster's network {other}");
        inventory.problem("HAC-E028", "docker.subnet", message).help(format!(
            "write subnet = \"{}\" in [docker], or another private network",
            free_network(inventory, "docker.subnet")
        ))
    });
    problem.into_iter().collect()
}
