//! Rules for nodes that are containers on Proxmox VE.

use crate::base::problem::Problem;
use crate::inventory::product::overlay::Overlay;
use crate::inventory::product::proxmox::{Guest, hypervisors};
use crate::inventory::suggest::existing_names;
use crate::inventory::{Inventory, Node};

const CODE: &str = "HAC-E311";

pub(crate) fn missing_hypervisors(inventory: &Inventory) -> Vec<Problem> {
    let is_unplaced =
        |(index, node): &(usize, &Node)| node.container.is_some() && Guest::of(inventory, *index).is_none();
    let problem = |(index, node): (usize, &Node)| {
        let message = format!("the container of {} has no Proxmox server", node.name);
        let problem = inventory.problem(CODE, &format!("node[{index}].hypervisor"), message);
        let known: Vec<&str> = hypervisors(inventory).iter().map(|table| table.text("name")).collect();
        let advice = "set the node's `hypervisor` to the name of a [[proxmox]] table";
        problem.help(existing_names(node.hypervisor.as_deref().unwrap_or_default(), &known, advice))
    };
    inventory.node.iter().enumerate().filter(is_unplaced).map(problem).collect()
}

pub(crate) fn containers(inventory: &Inventory) -> Vec<Problem> {
    let guests = Guest::all(inventory);
    let mut problems = Vec::new();
    for (position, guest) in guests.iter().enumerate() {
        problems.extend(values_out_of_range(inventory, guest));
        problems.extend(unusable_network(inventory, guest));
        problems.extend(guests[..position].iter().find_map(|first| duplicate(inventory, first, guest)));
    }
    // The containers of one hypervisor share its mistakes.
    problems.dedup();
    problems
}

fn values_out_of_range(inventory: &Inventory, guest: &Guest<'_>) -> Vec<Problem> {
    let container = guest.container;
    let limits = [
        ("id", container.id, 100..=999_999_999),
        ("cores", container.cores, 1..=8192),
        ("memory_mib", container.memory_mib, 256..=16_777_216),
        ("disk_gib", container.disk_gib, 2..=131_072),
    ];
    let invalid = limits.into_iter().filter(|(_, value, range)| !range.contains(value));
    let problems = invalid.map(|(key, value, range)| {
        let path = format!("node[{}].container.{key}", guest.index);
        let help = format!("use a value from {} to {}", range.start(), range.end());
        inventory.problem(CODE, &path, format!("`{key}` cannot be {value}")).help(help)
    });
    problems.collect()
}

fn unusable_network(inventory: &Inventory, guest: &Guest<'_>) -> Option<Problem> {
    let (name, server) = (&guest.node.name, &guest.hypervisor);
    let network = guest.subnet.zip(guest.gateway).filter(|(subnet, gateway)| subnet.contains(*gateway));
    let Some((subnet, gateway)) = network else {
        let message =
            format!("the containers on {} have no subnet with a gateway in it", server.text("name"));
        let help = "set `subnet` and `gateway` in [[proxmox]] to those of the bridge's network";
        return Some(inventory.problem(CODE, &server.path_of("gateway"), message).help(help));
    };
    let path = format!("node[{}].container.address", guest.index);
    let key = if Overlay::of(inventory).is_some() { "container.address" } else { "address" };
    if key == "address" && guest.address != Some(guest.node.address) {
        let message = format!("the container of {name} would not have the node's address");
        return Some(
            inventory.problem(CODE, &path, message).help("remove the key, which is for overlay networks"),
        );
    }
    let is_usable = guest.address.is_some_and(|address| {
        subnet.contains(address)
            && ![gateway, subnet.network(), subnet.broadcast()].contains(&address)
            && hypervisors(inventory).iter().all(|server| server.text("address").parse() != Ok(address))
    });
    let message = format!("the container of {name} has no free address in {subnet}");
    let help =
        format!("set the node's `{key}` to an unused address on the bridge of {}", server.text("name"));
    (!is_usable).then(|| inventory.problem(CODE, &path, message).help(help))
}

fn duplicate(inventory: &Inventory, first: &Guest<'_>, guest: &Guest<'_>) -> Option<Problem> {
    let shared =
        [("id", first.container.id == guest.container.id), ("address", first.address == guest.address)];
    let (key, _) =
        shared.into_iter().find(|(_, same)| *same && first.node.hypervisor == guest.node.hypervisor)?;
    let message =
        format!("the containers of {} and {} have the same {key}", first.node.name, guest.node.name);
    let problem = inventory.problem(CODE, &format!("node[{}].container.{key}", guest.index), message);
    Some(problem.help(format!("give each container its own {key}")))
}
