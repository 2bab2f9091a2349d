//! Read-only discovery for `init`: the machines' network, an existing Patroni cluster, and a free
//! address for the VIP.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::world::World;
use super::{block_on, reach};
use crate::component::patroni::found;
use crate::error::{Failure, Reason};
use crate::exec::probe_all;
use crate::facts::{Fact, Facts, LanFact, LanNeeds, Needs};
use crate::inventory::{Cidr, Found, Sketch};
use crate::release::Release;
use crate::report::Reporter;
use crate::report::ui::Ui;

const ASK: &str = "ip -o -4 addr show; ip -4 route show default";
/// The last octets that are tried first for the VIP, because DHCP servers rarely assign them.
const USUAL: std::ops::RangeInclusive<u8> = 200..=209;
/// The number of candidate addresses that are probed.
const ASKED: usize = 10;

/// The interface, subnet and gateway of a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Seat {
    interface: String,
    subnet: Cidr,
    gateway: Option<Ipv4Addr>,
}

/// Probes the machines, records their network and a free VIP in `draft`, and returns their facts.
pub(super) fn at(ui: &Ui, world: &World, sketch: &mut Sketch) -> Result<BTreeMap<String, Facts>, Failure> {
    let names: Vec<&str> = world.hosts.iter().map(|host| host.name.as_str()).collect();
    let needs = Needs { asks: [ASK.to_owned(), found::question()].into(), ..Needs::default() };
    let needs = names.iter().map(|name| ((*name).to_owned(), needs.clone())).collect();
    let reporter = Reporter::reading(ui);
    let looked = block_on(async {
        let reached = reach::probers(world, &names, &reporter).await?;
        let observed = reach::observe(world, &reached, &needs, &reporter).await?;
        if let Some(away) = observed.unreachable.values().next() {
            let failure =
                Failure::new(Reason::Unreachable, "cannot probe all nodes: the inventory was not written");
            return Err(failure.hint(away.why.clone()));
        }
        let seat = learn(sketch, &observed.facts)?;
        sketch.found = leading(&observed.facts)?;
        let free = free(sketch, &observed.facts);
        let addresses = free.iter().map(ToString::to_string).collect();
        let lan = Some(LanNeeds { interface: seat.interface, addresses });
        let asked = [(names[0].to_owned(), Needs { lan, ..Needs::default() })].into();
        let heard = probe_all(&reached.ok, &asked, &reporter).await.ok.remove(names[0]);
        sketch.vip = unused(&free, heard.and_then(|facts| facts.lan));
        Ok(observed.facts)
    });
    reporter.finish();
    looked?
}

/// Records the shared subnet, the gateway and the default PostgreSQL version in `draft`, and
/// returns the first machine's network settings.
fn learn(sketch: &mut Sketch, facts: &BTreeMap<String, Facts>) -> Result<Seat, Failure> {
    let mut seats = Vec::new();
    for machine in sketch.all() {
        let said = facts.get(&machine.name).and_then(|facts| facts.asks.get(ASK)).and_then(Fact::present);
        let seat = said.and_then(|said| Seat::read(said, machine.address)).ok_or_else(|| {
            let message =
                format!("no interface on {0} has the address {0}: the inventory was not written", machine.address);
            Failure::new(Reason::Usage, message).hint("pass the node's own address on the LAN")
        })?;
        seats.push(seat);
    }
    let seat = seats.remove(0);
    if let Some(other) = seats.iter().find(|other| other.subnet != seat.subnet) {
        let message =
            format!("the nodes are in different subnets ({}, {}): the inventory was not written", seat.subnet, other.subnet);
        return Err(Failure::new(Reason::Usage, message)
            .hint("a VIP requires a single LAN; for several, write the inventory manually with [[site]]"));
    }
    (sketch.subnet, sketch.gateway) = (seat.subnet, seat.gateway);
    let first = facts.get(&sketch.machines[0].name);
    let release = first.and_then(|facts| Release::of(&facts.identity));
    sketch.postgres = release.map_or(sketch.postgres, |release| release.postgres);
    Ok(seat)
}

/// Returns the primary of a Patroni cluster that already runs on the machines, if there is one.
fn leading(facts: &BTreeMap<String, Facts>) -> Result<Option<Found>, Failure> {
    let question = found::question();
    let mut all = Vec::new();
    for (host, facts) in facts {
        let said = match facts.asks.get(&question) {
            Some(Fact::Unreadable(why)) => Err(why.clone()),
            said => said.and_then(Fact::present).map_or(Ok(None), |said| found::read(said)),
        };
        all.extend(said.map_err(|why| {
            let message = format!("cannot inspect Patroni on {host}: the inventory was not written");
            Failure::new(Reason::Host, message).hint(why)
        })?);
    }
    let leads = all.iter().position(|found| found.leads);
    if leads.is_none() && !all.is_empty() {
        let failure =
            Failure::new(Reason::Unsafe, "the Patroni cluster has no leader: the inventory was not written");
        return Err(failure.hint("check the members with `patronictl list` on one of the nodes"));
    }
    Ok(leads.map(|at| all.remove(at)))
}

impl Seat {
    /// Parses the output of `NETWORK_PROBE`. Returns `None` if no interface has `address`.
    fn read(said: &str, address: Ipv4Addr) -> Option<Self> {
        let row = |line: &str| {
            let words: Vec<&str> = line.split_whitespace().collect();
            let (own, prefix) = words.get(3)?.split_once('/')?;
            let interface = words[1].split('@').next()?.to_owned();
            (own.parse() == Ok(address)).then_some((interface, Cidr::new(address, prefix.parse().ok()?)))
        };
        let (interface, subnet) = said.lines().find_map(row)?;
        let route =
            said.lines().find_map(|line| line.strip_prefix("default via ")?.split(' ').next()?.parse().ok());
        Some(Self { interface, subnet, gateway: route.filter(|gateway| subnet.contains(*gateway)) })
    }
}

/// Returns candidate VIPs: addresses in the subnet that neither the gateway nor any of the machines
/// holds, even temporarily.
fn free(sketch: &Sketch, facts: &BTreeMap<String, Facts>) -> Vec<Ipv4Addr> {
    let (first, last) = (sketch.subnet.network(), sketch.subnet.broadcast());
    let taken: BTreeSet<Ipv4Addr> =
        sketch.all().map(|machine| machine.address).chain(sketch.gateway).chain([first, last]).collect();
    let [a, b, c, _] = last.octets();
    let usual = USUAL.map(|number| Ipv4Addr::new(a, b, c, number));
    let below = (1..=64).filter_map(|down| u32::from(last).checked_sub(down)).map(Ipv4Addr::from);
    let held = |address: &Ipv4Addr| {
        let address = address.to_string();
        facts.values().any(|facts| facts.identity.interface_of(&address).is_some())
    };
    let fits =
        |address: &Ipv4Addr| sketch.subnet.contains(*address) && !taken.contains(address) && !held(address);
    usual.chain(below).filter(fits).take(ASKED).collect()
}

/// Returns the first candidate that no machine answers for and whose last octet is not in use as a
/// VRRP router ID. Without a LAN scan, returns the first candidate.
fn unused(free: &[Ipv4Addr], heard: Option<Fact<LanFact>>) -> Option<Ipv4Addr> {
    let Some(Fact::Present(lan)) = heard else { return free.first().copied() };
    let owned = |address: &Ipv4Addr| lan.owners.iter().any(|(owned, _)| *owned == address.to_string());
    let routed =
        |address: &Ipv4Addr| lan.routers.iter().any(|router| router.id == u32::from(address.octets()[3]));
    free.iter().find(|address| !owned(address) && !routed(address)).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_says_where_it_stands() {
        let said = "1: lo    inet 127.0.0.1/8 scope host lo\\ valid_lft forever\n\
                    3: eth0.15@eth0    inet 192.168.15.101/24 brd 192.168.15.255 scope global eth0.15\n\
                    default via 192.168.15.1 dev eth0.15 proto static\n";
        let seat = Seat::read(said, Ipv4Addr::new(192, 168, 15, 101)).unwrap();
        assert_eq!(
            (seat.interface.as_str(), seat.subnet.to_string()),
            ("eth0.15", "192.168.15.0/24".to_owned())
        );
        assert_eq!(seat.gateway, Some(Ipv4Addr::new(192, 168, 15, 1)));
        assert_eq!(Seat::read(said, Ipv4Addr::new(10, 0, 0, 1)), None);
    }

    #[test]
    fn an_address_that_somebody_has_is_not_proposed() {
        let address = |last| Ipv4Addr::new(192, 168, 15, last);
        let heard = |owner: u8, id| {
            let router = crate::facts::VrrpRouter { id, address: "x".into(), mac: "b".into() };
            let owners = vec![(address(owner).to_string(), "a".to_owned())];
            Some(Fact::Present(LanFact { owners, routers: vec![router] }))
        };
        let all = [200, 201, 202].map(address);
        assert_eq!(unused(&all, heard(200, 201)), Some(address(202)));
        assert_eq!(unused(&all[..1], heard(200, 9)), None);
        assert_eq!(unused(&all, None), Some(address(200)));
    }
}
