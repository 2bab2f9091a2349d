//! Inventory rules for MetalLB and its address pools.

use std::net::Ipv4Addr;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::{AddressRange, Cidr, Inventory};

use crate::inventory::check::access::quoted_list;
use crate::inventory::check::free::{is_subnet_wrong, machines};

fn pools(inventory: &Inventory) -> Vec<(String, AddressRange)> {
    if !inventory.metallb.enabled.on() {
        return Vec::new();
    }
    let numbered = inventory.metallb.pool.iter().enumerate();
    numbered.map(|(index, range)| (format!("metallb.pool[{index}]"), *range)).collect()
}

pub(crate) fn contains_used_address(inventory: &Inventory) -> Vec<Problem> {
    let mut taken: Vec<(Ipv4Addr, String, String)> = machines(inventory)
        .into_iter()
        .map(|machine| (machine.address, machine.path, machine.description))
        .collect();
    let others = [
        ("network.gateway", "the gateway", inventory.network.gateway),
        ("vip.database", "the database VIP", inventory.vip.database),
        ("vip.kubernetes", "the Kubernetes API VIP", inventory.vip.kubernetes),
        ("vip.edge", "the edge VIP", inventory.vip.edge),
    ];
    for (path, description, address) in others {
        taken.extend(address.map(|address| (address, path.to_owned(), description.to_owned())));
    }
    let mut problems = Vec::new();
    for (path, pool) in pools(inventory) {
        for (address, other, description) in taken.iter().filter(|(address, ..)| pool.contains(*address)) {
            let message = format!("the MetalLB pool {pool} contains {address}, the address of {description}");
            let problem = inventory.problem("HAC-E024", &path, message);
            let help = "exclude the address from the pool, or MetalLB may assign it to a service";
            problems.push(problem.also(inventory.span(other), description.clone()).help(help));
        }
    }
    problems
}

/// Rejects overlapping ranges, because `MetalLB` would refuse the whole pool.
pub(crate) fn overlapping_pools(inventory: &Inventory) -> Vec<Problem> {
    let pools = pools(inventory);
    let problem = |(index, (path, pool)): (usize, &(String, AddressRange))| {
        let (first, shared) =
            pools[..index].iter().find_map(|(first, other)| Some((first, pool.overlap(*other)?)))?;
        let problem = inventory.problem("HAC-E024", path, format!("the MetalLB pool lists {shared} twice"));
        Some(
            problem
                .also(inventory.span(first), "the other range")
                .help("list each address in one range only"),
        )
    };
    pools.iter().enumerate().filter_map(problem).collect()
}

pub(crate) fn in_dhcp_range(inventory: &Inventory) -> Vec<Problem> {
    let Some(range) = inventory.network.dhcp_range else { return Vec::new() };
    let mut problems = Vec::new();
    for (path, pool) in pools(inventory) {
        // Skip the default pool, which is the ingress VIP, because `vip::in_dhcp_range` already
        // reports it.
        let Some(overlap) = pool.overlap(range).filter(|_| inventory.is_written(&path)) else { continue };
        let count = overlap.count();
        let message = format!("the MetalLB pool {pool} and the DHCP range {range} share {overlap} ({count})");
        let problem = inventory.problem("HAC-E025", &path, message);
        let help = "shrink one of the ranges so that no address is assigned twice";
        problems.push(problem.also(inventory.span("network.dhcp_range"), "the DHCP range").help(help));
    }
    problems
}

pub(crate) fn outside_subnet(inventory: &Inventory) -> Vec<Problem> {
    let subnet = inventory.network.subnet;
    let within =
        |subnet: Cidr, range: AddressRange| subnet.contains(range.first) && subnet.contains(range.last);
    let outside = |range: AddressRange| !inventory.lans().any(|lan| within(lan.subnet, range));
    let mut problems = Vec::new();
    if is_subnet_wrong(inventory) {
        return problems;
    }
    for (path, pool) in
        pools(inventory).into_iter().filter(|(path, pool)| inventory.is_written(path) && outside(*pool))
    {
        let message = format!("the MetalLB pool {pool} is not inside the subnet {subnet}");
        let problem = inventory
            .problem("HAC-E022", &path, message)
            .also(inventory.span("network.subnet"), "the subnet");
        problems.push(
            problem.help("use addresses in the subnet: MetalLB announces them by ARP, which is not routed"),
        );
    }
    if let Some(range) = inventory.network.dhcp_range.filter(|range| outside(*range)) {
        let message = format!("the DHCP range {range} is not inside the subnet {subnet}");
        let problem = inventory.problem("HAC-E022", "network.dhcp_range", message);
        let problem = problem.also(inventory.span("network.subnet"), "the subnet");
        problems.push(problem.help("use the range that the DHCP server of this LAN assigns"));
    }
    problems
}

pub(crate) fn missing_ingress_vip(inventory: &Inventory) -> Vec<Problem> {
    let Some(vip) = inventory.vip.ingress.filter(|_| inventory.metallb.enabled.on()) else {
        return Vec::new();
    };
    let pools = pools(inventory);
    if pools.iter().any(|(_, pool)| pool.contains(vip)) {
        return Vec::new();
    }
    let shown: Vec<String> = pools.iter().map(|(_, pool)| pool.to_string()).collect();
    let message = format!("no MetalLB pool ({}) contains the ingress VIP {vip}", shown.join(", "));
    let problem = inventory.problem("HAC-E027", "metallb.pool", message);
    vec![
        problem
            .also(inventory.span("vip.ingress"), "the ingress VIP")
            .help(format!("add \"{vip}\" to the pool")),
    ]
}

pub(crate) fn servicelb_conflict(inventory: &Inventory) -> Vec<Problem> {
    let is_disabled = |name: &str| inventory.k3s.disable.iter().any(|component| &**component == name);
    let mut problems = Vec::new();
    if inventory.k3s.enabled.on() && inventory.metallb.enabled.on() && !is_disabled("servicelb") {
        let message =
            "`k3s.disable` does not include servicelb, the K3s load balancer, which conflicts with MetalLB";
        let problem = inventory.problem("HAC-E047", "k3s.disable", message);
        let disabled = inventory.k3s.disable.iter().map(|name| &**name).chain(["servicelb"]);
        problems.push(
            problem
                .help(Hint::set("write", "disable", format!("[{}]", quoted_list(disabled))).in_table("k3s")),
        );
    }
    problems
}
