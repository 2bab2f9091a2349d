//! Rules for clusters that span several sites.

use std::collections::BTreeMap;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;

pub(crate) fn duplicate_names(inventory: &Inventory) -> Vec<Problem> {
    let mut seen = BTreeMap::new();
    let duplicate = |(index, site): (usize, &crate::inventory::Site)| {
        let path = format!("site[{index}].name");
        let first = seen.insert(site.name.clone(), path.clone())?;
        let message = format!("two sites are named \"{}\"", site.name);
        let problem =
            inventory.problem("HAC-E032", &path, message).also(inventory.span(&first), "first used here");
        Some(problem.help("give each site a unique name"))
    };
    inventory.site.iter().enumerate().filter_map(duplicate).collect()
}

/// Reports overlapping subnets, because a node's address determines its site.
pub(crate) fn overlapping_subnets(inventory: &Inventory) -> Vec<Problem> {
    let lans: Vec<_> = inventory.lans().collect();
    let mut problems = Vec::new();
    for (index, lan) in lans.iter().enumerate() {
        let same =
            lans[..index].iter().find(|first| first.subnet.range().overlap(lan.subnet.range()).is_some());
        let Some(first) = same else { continue };
        let (path, other) = (format!("{}.subnet", lan.path), format!("{}.subnet", first.path));
        let message =
            format!("the subnet {} overlaps {}, the subnet of another site", lan.subnet, first.subnet);
        let problem =
            inventory.problem("HAC-E028", &path, message).also(inventory.span(&other), "the other subnet");
        problems
            .push(problem.help("use separate subnets, or nodes in the two sites cannot reach each other"));
    }
    problems
}

/// Reports failover candidates outside the LAN of the database VIP. The VIP relies on ARP, so it cannot
/// move to another site.
pub(crate) fn candidates_outside_vip_lan(inventory: &Inventory) -> Vec<Problem> {
    let Some(vip) = inventory.vip.database else { return Vec::new() };
    let hosts = inventory.hosts();
    let elsewhere = hosts.iter().filter(|host| {
        host.has("patroni") && host.failover_priority > 0 && !inventory.share_a_lan(vip, host.address)
    });
    let problem = |host: &crate::inventory::Host| {
        let message =
            format!("{} can become primary, but the database VIP {vip} cannot move to its site", host.name);
        let problem = inventory.problem("HAC-E052", &host.path, message);
        let problem = problem.also(inventory.span("vip.database"), "the database VIP");
        problem.help(
            Hint::set("write", "failover_priority", "0")
                .then(" to keep the node as a replica, or use [haproxy] instead of a VIP"),
        )
    };
    elsewhere.map(problem).collect()
}
