//! Checks that PostgreSQL and the other services of each node fit into the node's memory.

use std::collections::BTreeMap;

use crate::base::problem::Problem;
use crate::component::postgres::tuning::node::TunedNode;
use crate::facts::Facts;
use crate::inventory::memory::reservations;
use crate::inventory::product::postgres::sizing::NodeSizing;
use crate::inventory::{Host, Inventory};

/// The largest part of a node's memory that `shared_buffers` may take.
const MAX_BUFFERS_PERCENT: u64 = 80;

/// Returns the reachable nodes that have PostgreSQL settings of their own.
pub(crate) fn tuned_nodes<'a>(
    inventory: &Inventory,
    hosts: &'a [Host],
    facts: &'a BTreeMap<String, Facts>,
) -> Vec<(&'a Host, TunedNode<'a>)> {
    let declared = reservations(inventory);
    let tune = |host: &'a Host| {
        let hardware = &facts.get(&host.name)?.identity.hardware;
        Some((host, TunedNode::new(NodeSizing::of(inventory, host, &declared)?, hardware)))
    };
    hosts.iter().filter_map(tune).collect()
}

/// Rejects a setting with which PostgreSQL would not start, or would run the node out of memory.
pub(super) fn oversized_setting(inventory: &Inventory, host: &Host, node: &TunedNode<'_>) -> Option<Problem> {
    let (total, buffers, servers) =
        (node.hardware.memory_mib, node.own_shared_buffers(), &node.sizing.servers);
    let (path, message, help) = if buffers > total * MAX_BUFFERS_PERCENT / 100 {
        let largest = servers.iter().max_by_key(|server| node.budget.own_shared_buffers(server))?;
        let path = if largest.node_parameters.contains_key("shared_buffers") {
            format!("{}.postgres_parameters.shared_buffers", host.path)
        } else {
            format!("{}.parameters.shared_buffers", largest.table)
        };
        let message = format!("shared_buffers takes {buffers} MiB, more than {MAX_BUFFERS_PERCENT}% of");
        (path, message, "write a smaller size, or a percentage such as \"25%\"")
    } else {
        let budget = servers.iter().find_map(|server| server.memory_mib).filter(|budget| *budget > total)?;
        let message = format!("`postgres.memory` is {budget} MiB, more than");
        ("postgres.memory".to_owned(), message, "write a size that fits every member, or remove the line")
    };
    let message = format!("{message} the {total} MiB of memory on {}", host.name);
    Some(inventory.problem("HAC-E183", &path, message).help(help))
}

/// Warns if the services of a tuned node need more memory than the node has.
pub(super) fn shortage_warning(host: &Host, node: &TunedNode<'_>) -> Option<String> {
    let (needed, total) = (node.budget.assigned_mib(), node.hardware.memory_mib);
    (node.sizing.workload.is_some() && needed > total).then(|| {
        format!(
            "{} has {total} MiB of memory, but its services need {needed} MiB and may be killed under load; \
             `hacluster explain tuning` lists them",
            host.name
        )
    })
}
