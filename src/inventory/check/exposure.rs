//! Rules for nodes without a firewall.

use std::net::IpAddr;

use super::ports::format_nodes;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::product::edge::Route;
use crate::inventory::product::overlay::Overlay;
use crate::inventory::value::address::is_public;
use crate::inventory::{Host, Inventory, OPEN_CHOICE};

/// A node with one of its public addresses.
#[derive(Debug)]
pub(crate) struct PublicNode<'h> {
    pub(crate) host: &'h Host,
    pub(crate) address: IpAddr,
    /// The inventory key at which a warning points.
    pub(crate) path: String,
}

impl<'h> PublicNode<'h> {
    /// Returns the node if the inventory gives it a public address. Host names are not resolved.
    pub(crate) fn declared(inventory: &Inventory, host: &'h Host) -> Option<Self> {
        let key = |name: &str| format!("{}.{name}", host.path);
        let own = Overlay::of(inventory).is_none().then(|| (key("address"), IpAddr::V4(host.address)));
        let ssh = host.ssh_host.parse().ok().map(|address| (key("ssh_host"), address));
        let vips = [("edge", "edge", inventory.vip.edge), ("database", "patroni", inventory.vip.database)];
        let vips = vips.into_iter().filter(|(_, role, _)| host.has(role));
        let vips = vips.filter_map(|(name, _, vip)| Some((format!("vip.{name}"), IpAddr::V4(vip?))));
        let (path, address) =
            own.into_iter().chain(ssh).chain(vips).find(|(_, address)| is_public(*address))?;
        Some(Self { host, address, path })
    }
}

pub(crate) fn public_nodes(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    warnings(inventory, hosts.iter().filter_map(|host| PublicNode::declared(inventory, host)))
}

/// Returns the warnings about the services that anyone can reach on `nodes`.
pub(crate) fn warnings<'h>(
    inventory: &Inventory,
    nodes: impl Iterator<Item = PublicNode<'h>>,
) -> Vec<Problem> {
    let unfiltered: Vec<_> =
        nodes.filter(|node| node.host.has("base") && !node.host.has("firewall")).collect();
    missing_firewall(inventory, &unfiltered).into_iter().collect()
}

fn missing_firewall(inventory: &Inventory, nodes: &[PublicNode<'_>]) -> Option<Problem> {
    let first = nodes.first()?;
    let names: Vec<String> = nodes.iter().map(|node| node.host.name.clone()).collect();
    let message =
        format!("{} is a public address, but the firewall is off on {}", first.address, format_nodes(&names));
    let fix = if inventory.firewall.enabled.on() {
        Hint::from("remove \"-firewall\" from `roles`")
    } else {
        Hint::set("write", "enabled", "true").in_table("firewall")
    };
    let help = fix.then("; `hacluster explain ports` lists the exposed services");
    Some(inventory.problem("HAC-W490", &first.path, message).warning().help(help))
}

/// Rejects a login at the edge that clients could bypass, because a server's node has no firewall.
pub(crate) fn bypassed_logins(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let problem = |route: &Route<'_>| {
        let key = ["forward_auth", "basic_auth"]
            .into_iter()
            .find(|key| inventory.is_written(&route.table.path_of(key)))?;
        let serves =
            |host: &Host| route.upstreams.iter().any(|one| one.starts_with(&format!("{}:", host.address)));
        let node = hosts.iter().find(|host| host.has("base") && !host.has("firewall") && serves(host))?;
        let message = format!("clients can bypass this login, because the firewall is off on {}", node.name);
        let help = "enable the firewall there; with drop_other_ports = false in [firewall], it leaves other services open";
        Some(inventory.problem(OPEN_CHOICE, &route.table.path_of(key), message).help(help))
    };
    Route::all(inventory, &hosts)
        .iter()
        .filter(|_| inventory.has_built_in("edge"))
        .filter_map(problem)
        .collect()
}
