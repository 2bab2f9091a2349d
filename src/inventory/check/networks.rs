//! Rules that give each address one owner: a machine, a VIP, or a network of containers.

use std::net::Ipv4Addr;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::host::hosts;
use crate::inventory::product::destinations;
use crate::inventory::product::dr::other_regions;
use crate::inventory::product::overlay::{declared_endpoint, parse_endpoint};
use crate::inventory::product::proxmox::hypervisors;
use crate::inventory::{AddressRange, Cidr, Inventory};

/// The key of each network that exists only inside the nodes, with the first two octets of the /16 networks to
/// suggest for it. No two keys share a suggestion.
const SUGGESTIONS: [(&str, [(u8, u8); 3]); 3] = [
    ("docker.subnet", [(10, 200), (172, 30), (172, 26)]),
    ("k3s.pod_cidr", [(10, 52), (172, 20), (172, 24)]),
    ("k3s.service_cidr", [(10, 53), (172, 21), (172, 25)]),
];

/// The keys whose servers may well be containers or Kubernetes services.
const KEYS_OF_CONTAINERS: [&str; 3] = [".upstreams[", ".probes[", ".otlp_endpoint"];

/// An address that the nodes must reach through their network interface.
struct OutsideAddress {
    address: Ipv4Addr,
    path: String,
    description: String,
}

fn outside_addresses(inventory: &Inventory) -> Vec<OutsideAddress> {
    let (nodes, mut found) = (inventory.hosts(), Vec::new());
    let mut add = |text: &str, path: &str, description: &str| {
        let (path, description) = (path.to_owned(), description.to_owned());
        found.extend(text.parse().ok().map(|address| OutsideAddress { address, path, description }));
    };
    for host in &nodes {
        let key = if host.has_own_ssh_host() { "ssh_host" } else { "address" };
        add(&host.ssh_host, &format!("{}.{key}", host.path), &format!("the SSH address of {}", host.name));
        let own = format!("{}.jump", host.path);
        for jump in &host.ssh_jump {
            add(&jump.host, if inventory.is_written(&own) { &own } else { "ssh.jump" }, "a jump host");
        }
    }
    for node in &inventory.node {
        if let Some(endpoint) =
            declared_endpoint(inventory, node).and_then(|text| parse_endpoint(inventory, text))
        {
            add(&endpoint.ip().to_string(), "wireguard.endpoints", &format!("the endpoint of {}", node.name));
        }
    }
    for server in &inventory.network.ntp_servers {
        add(server, "network.ntp_servers", "an NTP server");
    }
    for (file, region) in other_regions(inventory) {
        for host in hosts(region) {
            add(&host.address.to_string(), "dr.regions", &format!("the address of {} in {file}", host.name));
        }
    }
    for destination in destinations::all(inventory, &nodes) {
        if !KEYS_OF_CONTAINERS.iter().any(|key| destination.path.contains(key)) {
            for server in &destination.servers {
                add(server, &destination.path, &format!("which {} connects to", destination.client));
            }
        }
    }
    found
}

/// Returns the key, description and range of each network of containers.
pub(crate) fn container_networks(inventory: &Inventory) -> Vec<(&'static str, &'static str, Cidr)> {
    let k3s = &inventory.k3s;
    let of_k3s = [
        ("k3s.pod_cidr", "the pod network", k3s.pod_cidr),
        ("k3s.service_cidr", "the service network", k3s.service_cidr),
    ];
    let docker =
        inventory.container_network().map(|network| ("docker.subnet", "the container network", network));
    docker.into_iter().chain(of_k3s.into_iter().filter(|_| k3s.enabled.on())).collect()
}

/// Suggests a private network for the key `path` that contains no address of the inventory.
pub(crate) fn free_network(inventory: &Inventory, path: &str) -> Cidr {
    let outside = outside_addresses(inventory).into_iter().map(|one| AddressRange::single(one.address));
    let others = container_networks(inventory).into_iter().filter(|(key, ..)| *key != path);
    let networks = inventory.lans().map(|lan| lan.subnet).chain(others.map(|(.., network)| network));
    let taken: Vec<AddressRange> = networks.map(Cidr::range).chain(outside).collect();
    let (_, octets) = SUGGESTIONS.into_iter().find(|(key, _)| *key == path).unwrap_or(SUGGESTIONS[0]);
    let candidates = octets.map(|(first, second)| Cidr::new(Ipv4Addr::new(first, second, 0, 0), 16));
    let is_free = |network: &Cidr| taken.iter().all(|range| range.overlap(network.range()).is_none());
    candidates.into_iter().find(is_free).unwrap_or(candidates[0])
}

/// Warns about a network of containers that contains the address of a machine. It is only a warning, because a
/// node routes each /24 of such a network to its containers only once that /24 is in use.
pub(crate) fn hidden_addresses(inventory: &Inventory) -> Vec<Problem> {
    let mut networks = container_networks(inventory);
    // An overlap with a LAN is an error of the network's own table.
    networks.retain(|(.., network)| {
        inventory.lans().all(|lan| lan.subnet.range().overlap(network.range()).is_none())
    });
    let outside = if networks.is_empty() { Vec::new() } else { outside_addresses(inventory) };
    let problem = |(path, name, network): (&str, &str, Cidr)| {
        let hidden = outside.iter().find(|one| network.contains(one.address))?;
        let (table, key) = path.split_once('.')?;
        let message = format!("{name} {network} contains {}, {}", hidden.address, hidden.description);
        let caveat = if table == "k3s" { " before the first `apply`" } else { "" };
        let help = Hint::set("write", key, format!("\"{}\"", free_network(inventory, path)))
            .in_table(table)
            .then(caveat);
        let problem = inventory.problem("HAC-W412", path, message).warning().help(help);
        Some(
            problem
                .also(inventory.span(&hidden.path), "the nodes may route this address to their containers"),
        )
    };
    networks.into_iter().filter_map(problem).collect()
}

/// Warns about a VIP or `MetalLB` pool that has the address of a Proxmox server, and about a pool that has a
/// site's gateway. Other rules reject the addresses of nodes.
pub(crate) fn claimed_addresses(inventory: &Inventory) -> Vec<Problem> {
    let vips = inventory.vip.addresses();
    let pools = inventory.metallb.pool.iter().enumerate().filter(|_| inventory.metallb.enabled.on());
    let claims: Vec<(String, AddressRange)> = (vips.iter())
        .map(|(path, vip)| ((*path).to_owned(), AddressRange::single(*vip)))
        .chain(pools.map(|(index, pool)| (format!("metallb.pool[{index}]"), *pool)))
        .collect();
    let servers = hypervisors(inventory).into_iter().filter_map(|server| {
        let description = format!("the Proxmox server {}", server.text("name"));
        Some(OutsideAddress {
            address: server.text("address").parse().ok()?,
            path: server.path_of("address"),
            description,
        })
    });
    let gateways = inventory.lans().filter_map(|lan| {
        let address = lan.gateway.filter(|gateway| vips.iter().all(|(_, vip)| vip != gateway))?;
        let description = format!("the gateway of {}", lan.name?);
        Some(OutsideAddress { address, path: format!("{}.gateway", lan.path), description })
    });
    let problem = |owner: OutsideAddress| {
        let (path, _) = claims.iter().find(|(_, range)| range.contains(owner.address))?;
        let message = format!("`{path}` claims {}, the address of {}", owner.address, owner.description);
        let problem = inventory.problem("HAC-W413", path, message).warning();
        Some(
            problem
                .also(inventory.span(&owner.path), owner.description)
                .help("use only addresses that no machine has"),
        )
    };
    servers.chain(gateways).filter_map(problem).collect()
}
