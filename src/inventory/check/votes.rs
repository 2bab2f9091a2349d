//! Rules for the etcd and K3s quorums and for PostgreSQL failover candidates.

use crate::inventory::Inventory;
use crate::problem::Problem;

pub(super) fn no_nodes(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.node.is_empty() || inventory.is_written("node") {
        return Vec::new();
    }
    let message = "the inventory has no [[node]]; a cluster requires at least one";
    let help = "add [[node]] with name = \"node1\" and address = \"192.168.15.101\"";
    vec![inventory.problem("HAC-E014", "node", message).help(help)]
}

pub(super) fn single_node(inventory: &Inventory) -> Vec<Problem> {
    let votes = inventory.votes();
    if !inventory.cluster.ha || votes.hosts.len() != 1 {
        return Vec::new();
    }
    let host = &votes.hosts[0].host;
    let message = format!("{host} is the only node that runs etcd, so failover is impossible");
    let help = "add [[node]] tables (three is typical), or write ha = false in [cluster]";
    vec![inventory.problem("HAC-E040", "node", message).help(help)]
}

/// Rejects an even number of etcd members, which tolerates no more failures than one member fewer. Also
/// rejects a NAS with at least half of the members, which is a single point of failure.
pub(super) fn etcd_layout(inventory: &Inventory) -> Vec<Problem> {
    let votes = inventory.votes();
    let (total, quorum) = (votes.total(), votes.quorum());
    if votes.hosts.len() < 2 {
        return Vec::new();
    }
    let nas = votes.hosts.iter().find(|host| host.is_nas).map_or(0, |host| host.votes);
    let nodes = total - nas;
    let layout = votes.layout();
    let survives = match votes.tolerated() {
        losses if losses.is_empty() => "no failure".to_owned(),
        losses => format!("losing {}", losses.join(" or ")),
    };
    let message = if nas > 0 && nas * 2 >= total {
        format!(
            "the NAS has {nas} of {total} etcd members ({layout}); losing it leaves {nodes}, \
             below the quorum of {quorum}"
        )
    } else if total.is_multiple_of(2) {
        format!(
            "{total} etcd members ({layout}) need a quorum of {quorum} and tolerate {survives}, \
             no better than one member fewer"
        )
    } else {
        return Vec::new();
    };
    let path = if nas > 0 { "truenas.etcd_members" } else { "node" };
    vec![inventory.problem("HAC-E042", path, message).help(etcd_layout_hint(inventory, nodes))]
}

/// Suggests a valid layout, given the number of etcd members outside the NAS.
fn etcd_layout_hint(inventory: &Inventory, nodes: u32) -> String {
    let better = (1..nodes).find(|nas| (nodes + nas) % 2 == 1 && nas * 2 < nodes + nas && nodes > 1);
    match better {
        Some(members) if inventory.truenas.enabled.on() && nodes == 3 => {
            format!(
                "write etcd_members = {members} in [truenas]: {nodes} + {members} members tolerate \
                 losing any 2 nodes or the NAS"
            )
        }
        Some(members) if inventory.truenas.enabled.on() => {
            format!("write etcd_members = {members} in [truenas]")
        }
        _ if nodes > 3 => {
            "use an odd number of nodes, or write roles = [\"-etcd\"] for one of them".to_owned()
        }
        _ => "use an odd number of nodes; three is typical".to_owned(),
    }
}

/// The largest cluster size that etcd recommends. More members make every write wait for more disks.
const MAX_MEMBERS: u32 = 7;

pub(super) fn too_many_members(inventory: &Inventory) -> Vec<Problem> {
    let total = inventory.votes().total();
    if total <= MAX_MEMBERS {
        return Vec::new();
    }
    let message =
        format!("{total} etcd members; more than {MAX_MEMBERS} slow down every write for little benefit");
    let help =
        format!("remove {} of them by setting roles = [\"-etcd\"] for those nodes", total - MAX_MEMBERS);
    vec![inventory.problem("HAC-W042", "node", message).warning().help(help)]
}

pub(super) fn even_k3s_servers(inventory: &Inventory) -> Vec<Problem> {
    let servers = inventory.hosts().iter().filter(|host| host.has("k3s")).count();
    if !servers.is_multiple_of(2) || servers == 0 {
        return Vec::new();
    }
    let message = format!("{servers} K3s servers tolerate no more failures than {}", servers - 1);
    let help = "use an odd number, or write roles = [\"k3s_agent\"] for one node";
    vec![inventory.problem("HAC-W044", "k3s", message).warning().help(help)]
}

pub(super) fn no_failover_candidate(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let members: Vec<_> = hosts.iter().filter(|host| host.has("patroni")).collect();
    if members.is_empty() || members.iter().any(|host| host.failover_priority > 0) {
        return Vec::new();
    }
    let path = format!("{}.failover_priority", members[0].path);
    let message = "every failover_priority is 0, so no node can become the PostgreSQL primary";
    vec![
        inventory
            .problem("HAC-E044", &path, message)
            .help("remove the line from the nodes; the default is 100"),
    ]
}
