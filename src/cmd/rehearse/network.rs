//! Lays out the sandbox's network, in which the nodes keep their real addresses.

use std::net::Ipv4Addr;

use super::shared::local_error;
use crate::cmd::rehearse::sandbox::SandboxHost;
use crate::inventory::{Cidr, Inventory};
use crate::report::error::Failure;

/// The prefix length that is assumed if the inventory declares no subnet.
const DEFAULT_PREFIX: u8 = 24;

/// Returns the nodes that are in any of the inventories.
pub(super) fn sandbox_hosts(inventories: &[&Inventory]) -> Result<Vec<SandboxHost>, Failure> {
    let mut hosts: Vec<_> = inventories.iter().flat_map(|inventory| inventory.hosts()).collect();
    hosts.sort_by_key(|host| host.address);
    hosts.dedup_by_key(|host| host.address);
    let vips = inventories.iter().filter_map(|inventory| inventory.vip.database);
    let used: Vec<Ipv4Addr> = hosts.iter().map(|host| host.address).chain(vips).collect();
    let declared: Vec<_> =
        inventories.iter().flat_map(|inventory| inventory.lans()).filter_map(|lan| lan.gateway).collect();
    let mut placed = Vec::new();
    for host in hosts {
        let subnet =
            if host.subnet.prefix() == 0 { Cidr::new(host.address, DEFAULT_PREFIX) } else { host.subnet };
        let all = (u32::from(subnet.network()) + 1..u32::from(subnet.broadcast())).map(Ipv4Addr::from);
        let gateway = declared
            .iter()
            .copied()
            .chain(all)
            .find(|address| subnet.contains(*address) && !used.contains(address));
        let gateway =
            gateway.ok_or_else(|| local_error(format!("{subnet} has no free address for a gateway")))?;
        placed.push(SandboxHost { name: host.name, address: host.address, prefix: subnet.prefix(), gateway });
    }
    Ok(placed)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_gateway_avoids_the_addresses_of_nodes() {
        let text = "cluster = { name = 'a', ha = false }\nnetwork.subnet = '10.4.0.0/28'\nnode = [{ name = 'n1', address = '10.4.0.1' }]";
        let inventory = crate::inventory::parse("cluster.toml", text.as_bytes()).unwrap();
        let hosts = super::sandbox_hosts(&[&inventory, &inventory]).unwrap();
        let gateways: Vec<_> = hosts.iter().map(|host| format!("{}/{}", host.gateway, host.prefix)).collect();
        assert_eq!(gateways, ["10.4.0.2/28"]);
    }
}
