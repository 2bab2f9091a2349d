//! Validation of Consul's datacenters.

use super::config::servers_by_datacenter;
use crate::base::problem::Problem;
use crate::inventory::Inventory;

/// Requires an odd number of servers in each datacenter, and a primary datacenter that exists.
pub(crate) fn datacenters(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.has_built_in("consul") {
        return Vec::new();
    }
    let (hosts, mut problems) = (inventory.hosts(), Vec::new());
    let datacenters = servers_by_datacenter(&hosts);
    for (name, servers) in datacenters.iter().filter(|(_, servers)| servers.len().is_multiple_of(2)) {
        let message = format!("the Consul datacenter {name} has {} servers", servers.len());
        let help = "select one, three or five nodes of each site in `consul.servers`";
        problems.push(inventory.problem("HAC-E098", "consul.servers", message).help(help));
    }
    let path = "consul.primary_datacenter";
    let primary = inventory.setting(path).and_then(serde_json::Value::as_str);
    if let Some(name) = primary.filter(|name| !datacenters.contains_key(name)) {
        let help = format!("use one of: {}", datacenters.into_keys().collect::<Vec<_>>().join(", "));
        problems
            .push(inventory.problem("HAC-E043", path, format!("no datacenter is named {name:?}")).help(help));
    }
    problems
}
