//! Read-only discovery for `init`: the machines' network, an existing Patroni cluster, and free
//! addresses for the VIPs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use crate::cmd::runtime::block_on;
use crate::component::patroni::operations::discovery;
use crate::connection::connect;
use crate::connection::targets::{self, Credentials};
use crate::exec::probe_all;
use crate::facts::release::OsRelease;
use crate::facts::{Fact, Facts, LanFact, LanNeeds, Needs};
use crate::inventory::product::postgres::existing::ExistingSettings;
use crate::inventory::value::address::is_public;
use crate::inventory::{Cidr, InventoryDraft, Machine, OverlaySeat};
use crate::pipeline::preflight::public_addresses::public_address;
use crate::report::Reporter;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::SshTarget;
use crate::workspace::Workspace;

const NETWORK_PROBE: &str = "ip -o -4 addr show; ip -4 route show; ss -Hltn";
/// Prints the sockets that other machines can reach, except those of the base system.
const SERVICES_PROBE: &str = r#"ss -Hltunp | grep -Ev ' (127[.][0-9.]+|\[::1\])[:%]|"(sshd|systemd[^"]*|dhclient|dhcpcd|chronyd|ntpd|avahi-daemon)"' || :"#;
/// The last octets that are tried first for the VIP, because DHCP servers rarely assign them.
const PREFERRED_OCTETS: std::ops::RangeInclusive<u8> = 200..=209;
/// The number of candidate addresses that are probed.
const MAX_CANDIDATES: usize = 10;

/// The interface, subnet and gateway of a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
struct HostInfo {
    interface: String,
    subnet: Cidr,
    gateway: Option<Ipv4Addr>,
    /// Whether the machine reaches the rest of the subnet through a router, as in many cloud networks.
    is_routed: bool,
}

/// Probes the machines, records their network and a free VIP in `draft`, and returns their facts.
pub(crate) fn discover(
    ui: &Ui,
    workspace: &Workspace,
    draft: &mut InventoryDraft,
) -> Result<BTreeMap<String, Facts>, Failure> {
    let names = workspace.host_names();
    let needs = Needs {
        queries: [NETWORK_PROBE.to_owned(), SERVICES_PROBE.to_owned(), discovery::probe_script()].into(),
        ..Needs::default()
    };
    let reporter = Reporter::for_read_only(ui);
    block_on(async {
        let reached = connect::connect_probers(workspace, &names, &reporter).await?;
        let observed = connect::observe(workspace, &reached, &needs.on(&names), &reporter).await?;
        if let Some(failed_host) = observed.unreachable.values().next() {
            let failure =
                Failure::new(Reason::Unreachable, "cannot probe all nodes: the inventory was not written");
            return Err(failure.hint(failed_host.why.clone()));
        }
        let hosts = Vec::from_iter(&workspace.hosts);
        record_logins(
            draft,
            &targets::build_targets(workspace, &hosts, Credentials::None).await?,
            &observed.facts,
        );
        draft.found = find_existing_primary(&observed.facts)?;
        let network = record_network(draft, &observed.facts)?;
        draft.has_other_services =
            observed.facts.values().any(|facts| !output_of(facts, SERVICES_PROBE).trim().is_empty());
        draft.has_public_address =
            observed.facts.values().any(|facts| public_address(&facts.identity).is_some());
        // The provider assigns the addresses of such a network, so an unused address is not available.
        if draft.has_overlay() || network.is_routed || is_public(network.subnet.network()) {
            return assign_addresses(draft, Vec::new()).map(|()| observed.facts);
        }
        let candidates = vip_candidates(draft, &observed.facts);
        let addresses = candidates.iter().map(ToString::to_string).collect();
        let lan = Some(LanNeeds { interface: network.interface, addresses });
        let lan_needs = Needs { lan, ..Needs::default() }.on(&names[..1]);
        let scan = probe_all(&reached.ok, &lan_needs, &reporter).await.ok.remove(names[0]);
        assign_addresses(draft, unused_addresses(&candidates, scan.and_then(|facts| facts.lan)))?;
        Ok(observed.facts)
    })?
}

fn record_logins(draft: &mut InventoryDraft, targets: &[SshTarget], facts: &BTreeMap<String, Facts>) {
    for machine in draft.machines.iter_mut().chain(&mut draft.witness).chain(&mut draft.nas) {
        let target = targets.iter().find(|target| target.name == machine.name);
        if let Some((target, facts)) = target.zip(facts.get(&machine.name)) {
            record_login(machine, target, output_of(facts, NETWORK_PROBE));
        }
    }
}

/// Records the port that the firewall must leave open, and the address of a machine that was given by name.
fn record_login(machine: &mut Machine, target: &SshTarget, network: &str) {
    machine.port = Some(target.port).filter(|port| *port != 22 && network.contains(&format!(":{port} ")));
    if machine.alias.is_none() {
        return;
    }
    let words = |line| str::split_whitespace(line).collect::<Vec<_>>();
    let route = network.lines().find(|line| line.starts_with("default ")).map_or_default(words);
    let assigned = network.lines().map(words).filter_map(|columns| {
        let address: Ipv4Addr = columns.get(3)?.split_once('/')?.0.parse().ok()?;
        let has_default_route = route.contains(&columns[1].split('@').next()?);
        (!address.is_loopback()).then_some((
            address.to_string() != target.address,
            !has_default_route,
            address,
        ))
    });
    machine.address =
        assigned.min_by_key(|(a, b, _)| (*a, *b)).map_or(machine.address, |(.., address)| address);
}

fn output_of<'f>(facts: &'f Facts, query: &str) -> &'f str {
    facts.query_outputs.get(query).and_then(Fact::present).map_or("", String::as_str)
}

/// Gives the last `free` address to the member on TrueNAS, and the others to the VIPs.
fn assign_addresses(draft: &mut InventoryDraft, mut free: Vec<Ipv4Addr>) -> Result<(), Failure> {
    let guest = draft.truenas.map(|_| free.pop());
    draft.free_addresses = free;
    draft.nas = guest.flatten().map(|address| Machine::new("nas", address)).or(draft.nas.take());
    let services = &draft.services;
    let needs_entrance = services.has("dns") || (services.has("k3s") && services.hostname.is_some());
    let has_entrance = draft.vips().any(|(key, _)| ["edge", "ingress"].contains(&key));
    if guest == Some(None) || (needs_entrance && !has_entrance) {
        let message = "TrueNAS, local DNS and the ingress need a VIP or another free address in a LAN: the inventory was not written";
        return Err(
            Failure::new(Reason::Usage, message).hint("leave them out; `--with edge` needs no such address")
        );
    }
    Ok(())
}

/// Gives each machine an address in a subnet that none of them has a route to. Machines in one subnet form a site.
fn add_overlay(
    draft: &mut InventoryDraft,
    networks: &[HostInfo],
    facts: &BTreeMap<String, Facts>,
) -> Option<()> {
    let routes = facts.values().flat_map(|facts| output_of(facts, NETWORK_PROBE).lines());
    let used: Vec<Cidr> = routes.filter_map(|line| Cidr::parse(line.split(' ').next()?).ok()).collect();
    let candidates = [[10, 90, 0], [172, 29, 90], [192, 168, 190]]
        .map(|[a, b, c]| Cidr::new(Ipv4Addr::new(a, b, c, 0), 24));
    let is_free = |subnet: &Cidr| used.iter().all(|other| other.range().overlap(subnet.range()).is_none());
    (draft.subnet, draft.gateway) = (candidates.into_iter().find(is_free)?, None);
    let mut sites: Vec<Cidr> = Vec::new();
    for ((machine, network), number) in
        draft.machines.iter_mut().chain(&mut draft.witness).zip(networks).zip(1..)
    {
        sites.extend((!sites.contains(&network.subnet)).then_some(network.subnet));
        let site = sites.iter().position(|subnet| *subnet == network.subnet)? + 1;
        let address = Ipv4Addr::from_bits(draft.subnet.network().to_bits() + number);
        machine.overlay = Some(OverlaySeat { address, site });
    }
    Some(())
}

/// Records the shared subnet, the gateway and the default PostgreSQL version in `draft`, and
/// returns the first machine's network settings.
fn record_network(draft: &mut InventoryDraft, facts: &BTreeMap<String, Facts>) -> Result<HostInfo, Failure> {
    let mut networks = Vec::new();
    for machine in draft.all() {
        let output = facts.get(&machine.name).map(|facts| output_of(facts, NETWORK_PROBE));
        let network = output.and_then(|text| HostInfo::parse(text, machine.address)).ok_or_else(|| {
            let message = format!(
                "no interface on {0} has the address {0}: the inventory was not written",
                machine.address
            );
            Failure::new(Reason::Usage, message)
                .hint("pass the IP address that is configured on the node's LAN interface")
        })?;
        networks.push(network);
    }
    let network = networks[0].clone();
    (draft.subnet, draft.gateway) = (network.subnet, network.gateway);
    if let Some(other) = networks.iter().find(|other| other.subnet != network.subnet) {
        // An overlay excludes a NAS, and would change the addresses of an existing cluster.
        let is_possible = draft.nas.is_none() && draft.truenas.is_none() && draft.found.is_none();
        if !is_possible || add_overlay(draft, &networks, facts).is_none() {
            let message = format!(
                "the nodes are in different subnets ({}, {}): the inventory was not written",
                network.subnet, other.subnet
            );
            return Err(Failure::new(Reason::Usage, message)
                .hint("write the inventory manually, with [[site]] or [wireguard]"));
        }
    }
    let first = facts.get(&draft.machines[0].name);
    let release = first.and_then(|facts| OsRelease::of(&facts.identity));
    draft.postgres = release.map_or(draft.postgres, |release| release.postgres);
    Ok(network)
}

/// Returns the primary of a Patroni cluster on the machines, or else their only standalone server.
fn find_existing_primary(facts: &BTreeMap<String, Facts>) -> Result<Option<ExistingSettings>, Failure> {
    let query = discovery::probe_script();
    let mut members = Vec::new();
    for (host, facts) in facts {
        let parsed = match facts.query_outputs.get(&query) {
            Some(Fact::Unreadable(why)) => Err(why.clone()),
            fact => fact.and_then(Fact::present).map_or(Ok(None), |text| discovery::parse_output(text)),
        };
        members.extend(parsed.map_err(|why| {
            let message = format!("cannot inspect PostgreSQL on {host}: the inventory was not written");
            Failure::new(Reason::Host, message).hint(why)
        })?);
    }
    let is_alone = members.len() == 1;
    members.retain(|found| found.scope.is_some() || (is_alone && found.leads));
    let primary_index = members.iter().position(|found| found.leads);
    if primary_index.is_none() && !members.is_empty() {
        let failure =
            Failure::new(Reason::Unsafe, "the Patroni cluster has no leader: the inventory was not written");
        return Err(failure.hint("check the members with `patronictl list` on one of the nodes"));
    }
    Ok(primary_index.map(|at| members.remove(at)))
}

impl HostInfo {
    /// Parses the output of `NETWORK_PROBE`. Returns `None` if no interface has `address`.
    fn parse(output: &str, address: Ipv4Addr) -> Option<Self> {
        let row = |line: &str| {
            let columns: Vec<&str> = line.split_whitespace().collect();
            let (assigned, prefix) = columns.get(3)?.split_once('/')?;
            let interface = columns[1].split('@').next()?.to_owned();
            (assigned.parse() == Ok(address)).then_some((interface, Cidr::new(address, prefix.parse().ok()?)))
        };
        let (interface, subnet) = output.lines().find_map(row)?;
        let is_routed = subnet.prefix() == 32;
        let subnet = routed_subnet(output, &interface, address).filter(|_| is_routed).unwrap_or(subnet);
        let route = output
            .lines()
            .find_map(|line| line.strip_prefix("default via ")?.split(' ').next()?.parse().ok());
        Some(Self {
            interface,
            subnet,
            gateway: route.filter(|gateway| subnet.contains(*gateway)),
            is_routed,
        })
    }
}

/// Returns the smallest network around `address` that has a route on `interface`.
fn routed_subnet(output: &str, interface: &str, address: Ipv4Addr) -> Option<Cidr> {
    let destination = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        words.windows(2).any(|pair| pair == ["dev", interface]).then(|| Cidr::parse(words[0]).ok())?
    };
    let networks = output.lines().filter_map(destination);
    networks
        .filter(|network| network.contains(address) && network.prefix() < 32)
        .max_by_key(|network| network.prefix())
}

/// Returns candidate VIPs: addresses in the subnet that neither the gateway nor any of the machines
/// holds, even temporarily.
fn vip_candidates(draft: &InventoryDraft, facts: &BTreeMap<String, Facts>) -> Vec<Ipv4Addr> {
    let (first, last) = (draft.subnet.network(), draft.subnet.broadcast());
    let taken: BTreeSet<Ipv4Addr> = draft
        .all()
        .map(|machine| machine.address)
        .chain(draft.gateway)
        .chain(draft.truenas)
        .chain([first, last])
        .collect();
    let [a, b, c, _] = last.octets();
    let preferred = PREFERRED_OCTETS.map(|number| Ipv4Addr::new(a, b, c, number));
    let below = (1..=64).filter_map(|down| u32::from(last).checked_sub(down)).map(Ipv4Addr::from);
    let is_assigned = |address: &Ipv4Addr| {
        let address = address.to_string();
        facts.values().any(|facts| facts.identity.interface_of(&address).is_some())
    };
    let is_available = |address: &Ipv4Addr| {
        draft.subnet.contains(*address) && !taken.contains(address) && !is_assigned(address)
    };
    preferred.chain(below).filter(is_available).take(MAX_CANDIDATES).collect()
}

/// Returns the candidates that are free: no machine on the LAN has the address, and no VRRP router uses its last
/// octet as an ID. Without a LAN scan, returns all of them.
fn unused_addresses(candidates: &[Ipv4Addr], scan: Option<Fact<LanFact>>) -> Vec<Ipv4Addr> {
    let Some(Fact::Present(lan)) = scan else { return candidates.to_vec() };
    let is_in_use = |address: &Ipv4Addr| lan.owners.iter().any(|(owned, _)| *owned == address.to_string());
    let is_router_id_in_use =
        |address: &Ipv4Addr| lan.routers.iter().any(|router| router.id == u32::from(address.octets()[3]));
    candidates
        .iter()
        .filter(|address| !is_in_use(address) && !is_router_id_in_use(address))
        .copied()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn network_settings_are_parsed_from_ip_output() {
        let output = "1: lo    inet 127.0.0.1/8 scope host lo\\ valid_lft forever\n\
                    3: eth0.15@eth0    inet 192.168.15.101/24 brd 192.168.15.255 scope global eth0.15\n\
                    default via 192.168.15.1 dev eth0.15 proto static\n";
        let network = HostInfo::parse(output, Ipv4Addr::new(192, 168, 15, 101)).unwrap();
        assert_eq!(
            (network.interface.as_str(), network.subnet.to_string()),
            ("eth0.15", "192.168.15.0/24".to_owned())
        );
        assert_eq!(network.gateway, Some(Ipv4Addr::new(192, 168, 15, 1)));
        assert_eq!(HostInfo::parse(output, Ipv4Addr::new(10, 0, 0, 1)), None);
    }

    #[test]
    fn a_single_address_gets_its_subnet_from_the_routes() {
        let output = "2: eth0    inet 203.0.113.9/32 scope global eth0\n\
                    3: eth1    inet 10.4.0.2/32 scope global eth1\n\
                    default via 192.0.2.1 dev eth0\n\
                    10.4.0.0/16 via 10.4.0.1 dev eth1\n\
                    10.4.0.1 dev eth1 scope link\n";
        for (address, subnet) in [("10.4.0.2", "10.4.0.0/16"), ("203.0.113.9", "203.0.113.9/32")] {
            let network = HostInfo::parse(output, address.parse().unwrap()).unwrap();
            assert_eq!(
                (&*network.subnet.to_string(), network.gateway, network.is_routed),
                (subnet, None, true)
            );
        }
    }

    #[test]
    fn address_in_use_is_not_proposed() {
        let address = |last| Ipv4Addr::new(192, 168, 15, last);
        let scan = |owner: u8, id| {
            let router = crate::facts::VrrpRouter { id, address: "x".into(), mac: "b".into() };
            let owners = vec![(address(owner).to_string(), "a".to_owned())];
            Some(Fact::Present(LanFact { owners, routers: vec![router] }))
        };
        let all = [200, 201, 202].map(address);
        assert_eq!(unused_addresses(&all, scan(200, 201)), [address(202)]);
        assert_eq!(unused_addresses(&all, scan(200, 9)), all[1..]);
        assert_eq!(unused_addresses(&all, None), all);
    }
}
