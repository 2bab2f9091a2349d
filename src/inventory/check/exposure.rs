//! Warnings about nodes that can be reached from the Internet.

use std::net::IpAddr;

use super::access::anyone;
use super::ports::format_nodes;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::product::overlay::Overlay;
use crate::inventory::value::address::is_public;
use crate::inventory::{AllowedClients, Host, Inventory, PortRule};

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
    let (filtered, unfiltered): (Vec<_>, Vec<_>) =
        nodes.filter(|node| node.host.has("base")).partition(|node| node.host.has("firewall"));
    missing_firewall(inventory, &unfiltered)
        .into_iter()
        .chain(open_admin_ports(inventory, &filtered))
        .collect()
}

fn missing_firewall(inventory: &Inventory, nodes: &[PublicNode<'_>]) -> Option<Problem> {
    let first = nodes.first()?;
    let names: Vec<String> = nodes.iter().map(|node| node.host.name.clone()).collect();
    let message =
        format!("{} is a public address, but the firewall is off on {}", first.address, format_nodes(&names));
    let fix = if inventory.firewall.enabled.on() {
        Hint::from("remove \"-firewall\" from `roles`")
    } else if inventory.is_written("firewall") {
        Hint::set("write", "enabled", "true").in_table("firewall")
    } else {
        "add [firewall] with admin_from = []".into()
    };
    let help = fix.then("; `hacluster explain ports` lists the exposed services");
    Some(inventory.problem("HAC-W490", &first.path, message).warning().help(help))
}

fn open_admin_ports(inventory: &Inventory, nodes: &[PublicNode<'_>]) -> Option<Problem> {
    if inventory.firewall.admin_from.is_some() || !inventory.firewall.ssh_from.contains(&anyone()) {
        return None;
    }
    let is_open = |rule: &&PortRule| {
        rule.from.contains(&AllowedClients::Operators)
            && inventory.restriction(rule).is_none()
            && nodes.iter().any(|node| node.host.has(rule.on))
    };
    let services: Vec<&str> = inventory.catalog.ports().filter(is_open).map(|rule| rule.service).collect();
    let message = format!("anyone on the Internet can connect to {}", services.join(", "));
    let help =
        "list your own networks in `firewall.admin_from`, or write admin_from = [] and use an SSH tunnel";
    (!services.is_empty()).then(|| inventory.problem("HAC-W491", "firewall", message).warning().help(help))
}

/// Warns if a public subnet counts as the LAN only by default.
pub(crate) fn shared_subnet(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.firewall.enabled.on()
        || inventory.is_written("firewall.lan")
        || Overlay::of(inventory).is_some()
    {
        return Vec::new();
    }
    let mut shared = inventory.lans().filter(|lan| lan.subnet.prefix() < 32);
    let Some(lan) = shared.find(|lan| is_public(lan.subnet.network()) || lan.subnet == anyone()) else {
        return Vec::new();
    };
    let message =
        format!("the firewall treats every machine in the public network {} as the LAN", lan.subnet);
    let help = Hint::set("write", "lan", "\"nodes\"")
        .in_table("firewall")
        .then(", or lan = \"subnet\" if the whole network is yours");
    vec![inventory.problem("HAC-W492", &format!("{}.subnet", lan.path), message).warning().help(help)]
}
