//! Rules for a node's `ssh_host`.

use std::net::Ipv6Addr;

use crate::base::problem::Problem;
use crate::inventory::{Host, Inventory};

/// Reports an SSH host that also leads to another node.
pub(crate) fn ambiguous(inventory: &Inventory) -> Vec<Problem> {
    let (hosts, vips) = (inventory.hosts(), inventory.vip.addresses());
    let problem = |host: &Host| {
        let is_same = |other: &&Host| {
            (other.index < host.index || !other.has_own_ssh_host())
                && (&other.ssh_host, other.ssh_port, &other.ssh_jump)
                    == (&host.ssh_host, host.ssh_port, &host.ssh_jump)
        };
        let is_vip = vips.iter().any(|(_, vip)| host.ssh_host.parse() == Ok(*vip));
        let message = if is_vip {
            format!("{} is a VIP, which moves between nodes", host.ssh_host)
        } else {
            format!("{} has the same SSH host and port as {}", host.name, hosts.iter().find(is_same)?.name)
        };
        let problem = inventory.problem("HAC-E194", &format!("{}.ssh_host", host.path), message);
        Some(problem.help(format!("write a host name or address that leads only to {}", host.name)))
    };
    hosts.iter().filter(|host| host.has_own_ssh_host()).filter_map(problem).collect()
}

/// Reports an IPv6 SSH host if the firewall admits SSH only from certain IPv4 networks.
pub(crate) fn blocked_ipv6(inventory: &Inventory) -> Vec<Problem> {
    let firewall = &inventory.firewall;
    if firewall.ssh_from.iter().any(|network| network.prefix() == 0) {
        return Vec::new();
    }
    let is_blocked = |host: &&Host| host.has("firewall") && host.ssh_host.parse::<Ipv6Addr>().is_ok();
    let problem = |host: &Host| {
        let message =
            format!("{} is reached over IPv6, but `firewall.ssh_from` admits only IPv4 networks", host.name);
        inventory
            .problem("HAC-E064", &format!("{}.ssh_host", host.path), message)
            .help("use an IPv4 address, or remove `ssh_from`")
    };
    inventory.hosts().iter().filter(is_blocked).map(problem).collect()
}
