//! The effect of lost hosts on Consul, for `explain faults`.

use super::config::servers_by_datacenter;
use crate::base::quorum::majority;
use crate::inventory::Inventory;
use crate::report::faults::LossOutcome;

pub(crate) fn single_loss(inventory: &Inventory) -> Option<LossOutcome> {
    let hosts = inventory.has_built_in("consul").then(|| inventory.hosts())?;
    servers_by_datacenter(&hosts).values().any(|servers| servers.len() == 1).then(|| LossOutcome {
        component: "consul",
        description: "a datacenter has no service discovery while its only server is down".to_owned(),
    })
}

pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    if !inventory.has_built_in("consul") {
        return Vec::new();
    }
    let hosts = inventory.hosts();
    let mut down = servers_by_datacenter(&hosts);
    down.retain(|_, servers| {
        servers.iter().filter(|name| !lost.contains(name)).count() < majority(servers.len())
    });
    let names = down.into_keys().collect::<Vec<_>>().join(", ");
    let description = format!("no service discovery in {names} until the servers return");
    (!names.is_empty()).then_some(LossOutcome { component: "consul", description }).into_iter().collect()
}
