//! Inventory rules for the number, placement and timing of the etcd members.

use crate::base::hint::Hint;
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::base::problem::Problem;
use crate::inventory::{Host, Inventory};

pub(crate) fn single_node(inventory: &Inventory) -> Vec<Problem> {
    let votes = inventory.votes();
    if !inventory.cluster.ha || votes.hosts.len() != 1 {
        return Vec::new();
    }
    let host = &votes.hosts[0].host;
    let message = format!("{host} is the only node that runs etcd, so failover is impossible");
    let help = "add [[node]] tables (three is typical), or write ha = false in [cluster]";
    vec![inventory.problem("HAC-E040", "node", message).help(help)]
}

/// Returns whether the cluster is two servers without a witness: both run PostgreSQL and etcd, and no other
/// node runs either.
pub(crate) fn is_pair(inventory: &Inventory) -> bool {
    let hosts = inventory.hosts();
    let members = || hosts.iter().filter(|host| host.has("patroni") || !host.etcd_members.is_empty());
    let is_server = |host: &Host| host.has("patroni") && host.etcd_members.len() == 1 && !host.is_nas;
    members().count() == 2 && members().all(is_server)
}

pub(crate) fn manual_failover(inventory: &Inventory) -> Vec<Problem> {
    if !is_pair(inventory) {
        return Vec::new();
    }
    let message = static_message!(
        "two servers have no witness: if the primary's server fails, writes stop until you run \
                   `{HACLUSTER} failover`"
    );
    let help = "for automatic failover, add a small third node with roles = [\"-postgres\", \"-patroni\", \"-keepalived\"]";
    vec![inventory.problem("HAC-W205", "node", message).warning().help(help)]
}

/// Rejects an even number of etcd members, which tolerates no more failures than one member fewer. Also
/// rejects a NAS with at least half of the members, which is a single point of failure.
/// Two servers are exempt, because the `etcd-pair` playbook lets the primary continue alone.
pub(crate) fn etcd_layout(inventory: &Inventory) -> Vec<Problem> {
    let votes = inventory.votes();
    let (total, quorum) = (votes.total(), votes.quorum());
    if votes.hosts.len() < 2 || is_pair(inventory) {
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
fn etcd_layout_hint(inventory: &Inventory, nodes: u32) -> Hint {
    let better = (1..nodes).find(|nas| (nodes + nas) % 2 == 1 && nas * 2 < nodes + nas && nodes > 1);
    match better {
        Some(members) if inventory.truenas.enabled.on() && nodes == 3 => {
            Hint::set("write", "etcd_members", members)
                .in_table("truenas")
                .then(format!(": {nodes} + {members} members tolerate losing any 2 nodes or the NAS"))
        }
        Some(members) if inventory.truenas.enabled.on() => {
            Hint::set("write", "etcd_members", members).in_table("truenas")
        }
        _ if nodes > 3 => "use an odd number of nodes, or write roles = [\"-etcd\"] for one of them".into(),
        _ => "use an odd number of nodes; three is typical".into(),
    }
}

/// The largest cluster size that etcd recommends. More members make every write wait for more disks.
const MAX_MEMBERS: u32 = 7;

pub(crate) fn too_many_members(inventory: &Inventory) -> Vec<Problem> {
    let total = inventory.votes().total();
    if total <= MAX_MEMBERS {
        return Vec::new();
    }
    let message =
        format!("{total} etcd members; more than {MAX_MEMBERS} slow down every write for little benefit");
    let help = format!(
        "remove {} of the etcd members by setting roles = [\"-etcd\"] for those nodes",
        total - MAX_MEMBERS
    );
    vec![inventory.problem("HAC-W042", "node", message).warning().help(help)]
}

/// etcd refuses an election timeout below five heartbeats, and one above 50 s.
pub(crate) fn timing(inventory: &Inventory) -> Vec<Problem> {
    let etcd = &inventory.etcd;
    let (beat, election) =
        (etcd.heartbeat_interval.unwrap_or_default().0, etcd.election_timeout.unwrap_or_default().0);
    let (path, message) = if beat == 0 {
        (
            "etcd.heartbeat_interval",
            "`etcd.heartbeat_interval` is 0 ms; etcd requires at least 1 ms".to_owned(),
        )
    } else if election > 50_000 {
        (
            "etcd.election_timeout",
            format!("`etcd.election_timeout` is {election} ms; etcd allows at most 50000 ms"),
        )
    } else if u64::from(election) < u64::from(beat) * 5 {
        let election_set = inventory.is_written("etcd.election_timeout");
        let path = if election_set { "etcd.election_timeout" } else { "etcd.heartbeat_interval" };
        (
            path,
            format!(
                "election_timeout {election} ms is less than five heartbeats of {beat} ms, which etcd rejects"
            ),
        )
    } else {
        return Vec::new();
    };
    let help = "a timeout of ten heartbeats is typical: 100 and 1000 on a quiet LAN, otherwise 200 and 2000";
    vec![inventory.problem("HAC-E050", path, message).help(help)]
}
