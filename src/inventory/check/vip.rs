//! Rules for virtual IP addresses (VIPs) and their VRRP router ids.

use std::net::Ipv4Addr;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::overlay::Overlay;

use super::free::{FreeAddresses, is_subnet_wrong, machines};

pub(crate) fn missing_database_vip(inventory: &Inventory, free: &FreeAddresses<'_>) -> Vec<Problem> {
    // The database VIP is optional with HAProxy, which routes clients to the primary. A cluster that spans
    // sites relies on that, because a VIP cannot move between sites.
    let has_haproxy = inventory.enabled_components().any(|component| component.name == "haproxy");
    let needed = inventory.postgres.enabled.on() && inventory.cluster.ha && !has_haproxy;
    if !needed || inventory.vip.database.is_some() || inventory.is_written("vip.database") {
        return Vec::new();
    }
    let path = if inventory.is_written("vip") { "vip" } else { "postgres" };
    let message = "[vip] has no `database`: PostgreSQL requires a VIP that follows the primary";
    let near = Ipv4Addr::from(u32::from(inventory.network.subnet.network()).saturating_add(200));
    let help = match Overlay::of(inventory) {
        Some(_) => "add [haproxy] instead, because an overlay network cannot have a VIP".to_owned(),
        None => format!("add database = \"...\" to [vip]; {}", free.hint("vip.database", near).text),
    };
    vec![inventory.problem("HAC-E014", path, message).help(help)]
}

pub(crate) fn used_by_node(inventory: &Inventory, free: &FreeAddresses<'_>) -> Vec<Problem> {
    let machines = machines(inventory);
    let mut problems = Vec::new();
    for (path, vip) in inventory.vip.addresses() {
        let Some(machine) = machines.iter().find(|machine| machine.address == vip) else { continue };
        let message = format!("VIP {vip} is already the address of {}", machine.description);
        let problem = inventory.problem("HAC-E021", path, message);
        let problem = problem.label(format!("choose a free address in {}", inventory.network.subnet));
        let note = format!("{} uses it here", machine.description);
        problems.push(problem.also(inventory.span(&machine.path), note).help(free.hint(path, vip)));
    }
    problems
}

pub(crate) fn duplicates(inventory: &Inventory, free: &FreeAddresses<'_>) -> Vec<Problem> {
    let (vips, mut problems) = (inventory.vip.addresses(), Vec::new());
    for (index, (path, vip)) in vips.iter().enumerate() {
        let Some((first, _)) = vips[..index].iter().find(|(_, other)| other == vip) else { continue };
        let [one, other] = [first, path].map(|path| path.trim_start_matches("vip."));
        let message = format!("{one} VIP and {other} VIP are both {vip}; each needs its own address");
        let problem = inventory.problem("HAC-E023", path, message);
        let problem = problem.also(inventory.span(first), format!("the {one} VIP"));
        problems.push(problem.help(free.hint(path, *vip)));
    }
    problems
}

pub(crate) fn outside_subnet(inventory: &Inventory, free: &FreeAddresses<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    if is_subnet_wrong(inventory) {
        return problems;
    }
    for (path, vip) in inventory.vip.addresses() {
        let lan = inventory.lan_meant(vip);
        let subnet = lan.subnet;
        // A provider routes a floating address to any of its servers.
        if path == "vip.edge" && !subnet.contains(vip) && inventory.has_built_in("vip_provider") {
            continue;
        }
        let reason = if !subnet.contains(vip) {
            format!("outside the subnet {subnet}, so clients cannot reach it")
        } else if vip == subnet.network() {
            format!("the network address of {subnet}")
        } else if vip == subnet.broadcast() {
            format!("the broadcast address of {subnet}")
        } else if Some(vip) == lan.gateway {
            "the gateway's address".to_owned()
        } else {
            continue;
        };
        let problem = inventory.problem("HAC-E022", path, format!("VIP {vip} is {reason}"));
        let key = if Some(vip) == lan.gateway { "gateway" } else { "subnet" };
        let other = inventory.span(&format!("{}.{key}", lan.path));
        problems.push(problem.also(other, "declared here").help(free.hint(path, vip)));
    }
    problems
}

pub(crate) fn in_dhcp_range(inventory: &Inventory, free: &FreeAddresses<'_>) -> Vec<Problem> {
    let Some(range) = inventory.network.dhcp_range else { return Vec::new() };
    let inside = inventory.vip.addresses().into_iter().filter(|(_, vip)| range.contains(*vip));
    let problem = |(path, vip): (&str, Ipv4Addr)| {
        let message = format!("VIP {vip} is in the DHCP range {range}; it may be leased to another machine");
        let problem = inventory.problem("HAC-E025", path, message);
        problem.also(inventory.span("network.dhcp_range"), "the DHCP range").help(free.hint(path, vip))
    };
    inside.map(problem).collect()
}

pub(crate) fn router_id(inventory: &Inventory) -> Vec<Problem> {
    let Some(id) = inventory.vip.virtual_router_id else { return Vec::new() };
    let same =
        inventory.virtual_routers().into_iter().find(|router| router.name != "database" && router.id == id);
    let message = match same {
        _ if !(1..=255).contains(&id) && inventory.is_written("vip.virtual_router_id") => {
            format!("`vip.virtual_router_id` is {id}; a VRRP id must be between 1 and 255")
        }
        _ if !(1..=255).contains(&id) => {
            format!("the last octet of the database VIP is {id}, which is not a VRRP id (1 to 255)")
        }
        Some(router) => {
            format!(
                "{id} is the VRRP id of both the database VIP and the {} VIP {}",
                router.name, router.address
            )
        }
        None => return Vec::new(),
    };
    let help = Hint::set("write", "virtual_router_id", "51")
        .in_table("vip")
        .then(", or any id that no other VRRP router on this LAN uses");
    vec![inventory.problem("HAC-E045", "vip.virtual_router_id", message).help(help)]
}

/// Checks the router id of the Kubernetes API VIP. No key sets this id; it is the VIP's last octet.
pub(crate) fn kubernetes_router_id(inventory: &Inventory, free: &FreeAddresses<'_>) -> Vec<Problem> {
    let Some(vip) = inventory.vip.kubernetes.filter(|vip| vip.octets()[3] == 0) else { return Vec::new() };
    let message =
        format!("the last octet of the kubernetes VIP {vip} is 0, which is not a VRRP id (1 to 255)");
    vec![inventory.problem("HAC-E045", "vip.kubernetes", message).help(free.hint("vip.kubernetes", vip))]
}

/// Warns if the primary cannot log in through a VIP that a provider moves. Such a VIP is not a secondary address of the
/// node's subnet, so it is also the source address of the holder's own connections to it.
pub(crate) fn unadmitted_source(inventory: &Inventory) -> Vec<Problem> {
    let Some(vip) = inventory.vip.database.filter(|_| inventory.has_built_in("vip_provider")) else {
        return Vec::new();
    };
    let is_allowed = |address| inventory.postgres.allow.iter().any(|network| network.contains(address));
    let has_local_clients =
        inventory.hosts().iter().any(|host| host.has("patroni") && is_allowed(host.address));
    if is_allowed(vip) || !has_local_clients || inventory.lan_of(vip).is_none() {
        return Vec::new();
    }
    let message =
        format!("clients on the primary connect from the VIP {vip}, which `postgres.allow` does not admit");
    let help = format!("add \"{vip}/32\" to `postgres.allow`");
    vec![inventory.problem("HAC-W481", "postgres.allow", message).warning().help(help)]
}
