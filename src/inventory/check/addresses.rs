//! Rules for the addresses of nodes and the NAS.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::{Cidr, Inventory, Lan};

use super::free::{FreeAddresses, MachineAddress, is_subnet_wrong, machines};

/// Describes why a node cannot have `address`, or returns `None` if it can.
fn unusable_reason(address: Ipv4Addr) -> Option<&'static str> {
    match address {
        a if a.is_loopback() => Some("a loopback address, which other nodes cannot reach"),
        a if a.is_unspecified() => Some("the unspecified address"),
        a if a.is_link_local() => Some("a link-local address, which is self-assigned when DHCP has no lease"),
        a if a.is_multicast() => Some("a multicast address"),
        a if a.is_broadcast() || a.octets()[0] >= 240 => Some("a reserved address"),
        a if a.octets()[0] == 0 => Some("in 0.0.0.0/8, which is not routed"),
        _ => None,
    }
}

pub(crate) fn unusable(inventory: &Inventory) -> Vec<Problem> {
    let problem = |machine: MachineAddress| {
        let reason = unusable_reason(machine.address)?;
        let message = format!("{} of {} is {reason}", machine.address, machine.description);
        let help = format!("use the node's address in the subnet {}", inventory.network.subnet);
        Some(inventory.problem("HAC-E029", &machine.path, message).help(help))
    };
    machines(inventory).into_iter().filter_map(problem).collect()
}

pub(crate) fn duplicates(inventory: &Inventory, free: &FreeAddresses<'_>) -> Vec<Problem> {
    let mut seen = BTreeMap::new();
    let mut problems = Vec::new();
    let mut machines = machines(inventory);
    machines.sort_by_key(|machine| inventory.span(&machine.path).start);
    for machine in machines {
        let (address, path, description) =
            (machine.address, machine.path.clone(), machine.description.clone());
        if let Some(lan) = inventory.lans().find(|lan| lan.gateway == Some(address)) {
            let message = format!("{address} of {description} is the gateway's address");
            let problem = inventory.problem("HAC-E020", &path, message).help(free.hint(&path, address));
            problems.push(problem.also(inventory.span(&format!("{}.gateway", lan.path)), "the gateway"));
        }
        let Some(first): Option<MachineAddress> = seen.insert(address, machine) else { continue };
        let message = format!("{address} of {description} is already the address of {}", first.description);
        let problem = inventory.problem("HAC-E020", &path, message).label("choose another address");
        let note = format!("{} uses it here", first.description);
        problems.push(problem.also(inventory.span(&first.path), note).help(free.hint(&path, address)));
    }
    problems
}

/// Reports the subnet, instead of every address, if no node is inside it.
pub(crate) fn wrong_subnet(inventory: &Inventory) -> Vec<Problem> {
    let Some(first) = machines(inventory).into_iter().next().filter(|_| is_subnet_wrong(inventory)) else {
        return Vec::new();
    };
    let subnet = inventory.network.subnet;
    let suggestion = Cidr::new(first.address, subnet.prefix().clamp(8, 30));
    let message = format!("no node is in the subnet {subnet}");
    let problem = inventory.problem("HAC-E022", "network.subnet", message);
    let problem = problem.also(inventory.span(&first.path), first.description);
    vec![
        problem.help(
            Hint::set("write", "subnet", format!("\"{suggestion}\"")).then(", the network of the nodes"),
        ),
    ]
}

pub(crate) fn outside_subnet(inventory: &Inventory, free: &FreeAddresses<'_>) -> Vec<Problem> {
    if is_subnet_wrong(inventory) {
        return Vec::new();
    }
    let mut problems = Vec::new();
    for machine in
        machines(inventory).into_iter().filter(|machine| unusable_reason(machine.address).is_none())
    {
        let address = machine.address;
        let Lan { path, subnet, .. } = inventory.lan_meant(address);
        let outside = !subnet.contains(address);
        let message = if outside {
            format!("{address} of {} is outside the subnet {subnet}", machine.description)
        } else if address == subnet.network() || address == subnet.broadcast() {
            let kind = if address == subnet.network() { "network" } else { "broadcast" };
            format!("{address} of {} is the {kind} address of {subnet}", machine.description)
        } else {
            continue;
        };
        let problem = inventory.problem("HAC-E022", &machine.path, message);
        let problem = problem.also(inventory.span(&format!("{path}.subnet")), "the subnet");
        let help = "VIPs rely on ARP, so all nodes must share a LAN (layer 2)";
        let site = if outside { "; a node on another LAN needs a [[site]]" } else { "" };
        problems.push(problem.help(format!("{help}{site}; {}", free.hint(&machine.path, address).text)));
    }
    problems.extend(gateways_outside_subnet(inventory));
    problems
}

fn gateways_outside_subnet(inventory: &Inventory) -> impl Iterator<Item = Problem> {
    inventory.lans().filter_map(|Lan { path, subnet, gateway, .. }| {
        let gateway = gateway.filter(|gateway| !subnet.contains(*gateway))?;
        let message = format!("the gateway {gateway} is outside the subnet {subnet}");
        let problem = inventory.problem("HAC-E022", &format!("{path}.gateway"), message);
        let first = Ipv4Addr::from(u32::from(subnet.network()).saturating_add(1));
        let problem = problem.also(inventory.span(&format!("{path}.subnet")), "the subnet");
        Some(problem.help(format!("the gateway is often {first}; check with `ip route` on a node")))
    })
}

pub(crate) fn in_dhcp_range(inventory: &Inventory) -> Vec<Problem> {
    let Some(range) = inventory.network.dhcp_range else { return Vec::new() };
    let inside = machines(inventory).into_iter().filter(|machine| range.contains(machine.address));
    let problem = |machine: MachineAddress| {
        let message = format!("{} of {} is in the DHCP range {range}", machine.address, machine.description);
        let problem = inventory.problem("HAC-W025", &machine.path, message).warning();
        let help = "reserve the address in the DHCP server, or the address may be leased to another machine";
        problem.also(inventory.span("network.dhcp_range"), "the DHCP range").help(help)
    };
    inside.map(problem).collect()
}
