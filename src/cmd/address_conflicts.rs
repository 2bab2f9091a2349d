//! Preflight check that no other machine on the LAN uses a VIP or its VRRP router ID.
//!
//! The check runs before keepalived first assigns the VIP, and uses read-only probes.

use std::collections::{BTreeMap, BTreeSet};

use super::world::World;
use crate::exec::{Event, Gathered, Sink, probe_all};
use crate::facts::{Fact, Facts, LanFact, LanNeeds, Needs};
use crate::inventory::{Host, VirtualRouter};
use crate::plan::{Assessment, Observed};
use crate::transport::Prober;

/// The role, and the playbook, of the hosts that can hold a VIP.
const ROLE: &str = "keepalived";

/// The result of the check, as messages for the user.
#[derive(Debug, Default)]
pub(super) struct Strangers {
    /// Conflicts that block the apply.
    pub(super) refusals: Vec<String>,
    /// Warnings that the LAN could not be probed.
    pub(super) remarks: Vec<String>,
}

/// Probes the LAN for machines that use one of the cluster's VIPs or VRRP router IDs.
///
/// The probe takes several seconds, so it only runs for VIPs that no cluster host holds yet.
pub(super) async fn look<'a>(
    world: &World,
    observed: &Observed,
    chosen: impl Iterator<Item = &'a Assessment>,
    reached: &Gathered<Prober>,
    sink: &dyn Sink,
) -> Strangers {
    let routers = taken(world, observed, chosen);
    if routers.is_empty() {
        return Strangers::default();
    }
    let needs = needs(world, observed, &routers);
    sink.event(Event::waiting("the network", format!("checking whether {} is in use", addresses(&routers))));
    let probed = probe_all(&reached.ok, &needs, &()).await;
    judge(world, &routers, &probed.ok)
}

/// Returns the virtual routers whose VIP no host holds yet, or none if the plan does not change
/// keepalived.
fn taken<'a>(
    world: &World,
    observed: &Observed,
    mut chosen: impl Iterator<Item = &'a Assessment>,
) -> Vec<VirtualRouter> {
    let mut routers = world.virtual_routers();
    routers.retain(|router| !observed.view.addresses.contains_key(&router.address.to_string()));
    if routers.is_empty() || !chosen.any(|a| world.resources[a.index].playbook == ROLE) {
        return Vec::new();
    }
    routers
}

fn addresses(routers: &[VirtualRouter]) -> String {
    routers.iter().map(|router| router.address.to_string()).collect::<Vec<_>>().join(" and ")
}

fn members(world: &World) -> impl Iterator<Item = &Host> {
    world.hosts.iter().filter(|host| host.has(ROLE))
}

/// Returns the LAN probe for each keepalived host.
///
/// The probe also resolves the hosts' own addresses. A host may hold the VIP without our knowledge,
/// because it is unreachable or took over after the facts were gathered. Its own address then has
/// the same MAC as the VIP.
fn needs(world: &World, observed: &Observed, routers: &[VirtualRouter]) -> BTreeMap<String, Needs> {
    let moving = routers.iter().map(|router| router.address);
    let addresses: Vec<String> =
        moving.chain(members(world).map(|host| host.address)).map(|address| address.to_string()).collect();
    let ask = |host: &Host| {
        let identity = &observed.facts.get(&host.name)?.identity;
        let own = || identity.interface_of(&host.address.to_string()).map(str::to_owned);
        let interface = host.interface.clone().or_else(own)?;
        let lan = Some(LanNeeds { interface, addresses: addresses.clone() });
        Some((host.name.clone(), Needs { lan, ..Needs::default() }))
    };
    members(world).filter_map(ask).collect()
}

fn judge(world: &World, routers: &[VirtualRouter], facts: &BTreeMap<String, Facts>) -> Strangers {
    let mut found = Strangers::default();
    let (mut heard, mut deaf) = (BTreeMap::new(), BTreeMap::new());
    for (host, facts) in facts {
        match &facts.lan {
            Some(Fact::Present(lan)) => drop(heard.insert(host.as_str(), lan)),
            Some(Fact::Unreadable(why)) => drop(deaf.insert(host.as_str(), why.as_str())),
            _ => {}
        }
    }
    if heard.is_empty() {
        let why: Vec<String> = deaf.iter().map(|(host, why)| format!("{host}: {why}")).collect();
        let why = if why.is_empty() { "cannot determine the network interface".to_owned() } else { why.join("; ") };
        found.remarks.push(format!("cannot check whether {} is already in use ({why})", addresses(routers)));
    }
    for router in routers {
        found.refusals.extend(owner(world, router, &heard));
        found.refusals.extend(same_id(world, router, &heard));
    }
    found
}

/// Returns a message if a machine outside the cluster answers ARP requests for the VIP.
fn owner(world: &World, router: &VirtualRouter, heard: &BTreeMap<&str, &LanFact>) -> Option<String> {
    let address = router.address.to_string();
    let ours: BTreeSet<String> = members(world).map(|host| host.address.to_string()).collect();
    let all = || heard.iter().flat_map(|(host, lan)| lan.owners.iter().map(move |row| (*host, row)));
    let known: BTreeSet<&str> =
        all().filter(|(_, (has, _))| ours.contains(has)).map(|(_, (_, mac))| mac.as_str()).collect();
    let strange = || all().filter(|(_, (has, mac))| *has == address && !known.contains(mac.as_str()));
    let (_, (_, mac)) = strange().next()?;
    let from = listed(strange().map(|(host, _)| host));
    let (name, place) = (router.name, place(world, &router.path()));
    Some(format!(
        "VIP {address} is already in use by MAC {mac} (seen from {from}): remove it from that machine \
         (find it with `ip neigh` or on the switch), or set `{name}` in [vip] to a free address{place}"
    ))
}

/// Returns a message if a machine outside the cluster sends VRRP advertisements with the same
/// router ID.
fn same_id(world: &World, router: &VirtualRouter, heard: &BTreeMap<&str, &LanFact>) -> Option<String> {
    let id = router.id;
    let own: BTreeSet<String> = world.hosts.iter().map(|host| host.address.to_string()).collect();
    let all = || heard.iter().flat_map(|(host, lan)| lan.routers.iter().map(move |row| (*host, row)));
    let strange = || all().filter(|(_, other)| other.id == id && !own.contains(&other.address));
    let (_, other) = strange().next()?;
    let (address, mac) = (&other.address, &other.mac);
    let from = listed(strange().map(|(host, _)| host));
    // Only the database VIP has a configurable router ID. The other ID is the last octet of the
    // VIP.
    let (cure, path) = match router.name {
        "database" => ("router_id", "vip.router_id".to_owned()),
        name => (name, router.path()),
    };
    let place = place(world, &path);
    Some(format!(
        "VRRP router ID {id} is already in use by {address}, MAC {mac} (seen from {from}): groups that share \
         an ID accept each other's advertisements; change `{cure}` in [vip] to get another ID (1 to 255){place}"
    ))
}

fn listed<'h>(hosts: impl Iterator<Item = &'h str>) -> String {
    hosts.collect::<BTreeSet<&str>>().into_iter().collect::<Vec<_>>().join(", ")
}

/// Returns the location of an inventory key as ` (cluster.toml:31)`, or an empty string if it has
/// none.
fn place(world: &World, path: &str) -> String {
    let place = world.inventory.place_of(path);
    place.map(|place| format!(" ({})", crate::report::problems::line_of(&place))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load;
    use crate::facts::{Interface, VrrpRouter};

    fn world(dir: &tempfile::TempDir) -> World {
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, include_str!("../../inventories/lab.toml")).unwrap();
        load(file)
    }

    fn host(world: &World, name: &str, lan: Option<Fact<LanFact>>) -> (String, Facts) {
        let mut facts = Facts { lan, ..Facts::default() };
        let address = world.hosts.iter().find(|host| host.name == name).unwrap().address.to_string();
        facts.identity.interfaces = vec![Interface { name: "eth7".into(), addresses: vec![address] }];
        (name.to_owned(), facts)
    }

    fn lan(owners: &[(&str, &str)], routers: &[(u32, &str)]) -> Fact<LanFact> {
        let owned = |(has, mac): &(&str, &str)| ((*has).to_owned(), (*mac).to_owned());
        let router =
            |(id, address): &(u32, &str)| VrrpRouter { id: *id, address: (*address).into(), mac: "b".into() };
        let (owners, routers) = (owners.iter().map(owned).collect(), routers.iter().map(router).collect());
        Fact::Present(LanFact { owners, routers })
    }

    const VIP: &str = "192.168.15.200";

    /// Assesses the LAN scans of node1, node2 and nas. node3 is unreachable.
    fn judged(dir: &tempfile::TempDir, seen: [Option<Fact<LanFact>>; 3]) -> Strangers {
        let world = world(dir);
        let names = ["node1", "node2", "nas"].into_iter();
        let facts: BTreeMap<String, Facts> =
            names.zip(seen).map(|(name, lan)| host(&world, name, lan)).collect();
        judge(&world, &world.virtual_routers(), &facts)
    }

    #[test]
    fn a_stranger_is_named_with_what_to_do() {
        let dir = tempfile::tempdir().unwrap();
        let other = [(VIP, "52:54:00:12:34:56")];
        let found = judged(
            &dir,
            [Some(lan(&other, &[(200, "192.168.15.7")])), Some(lan(&other, &[])), Some(lan(&[], &[]))],
        );
        let said = found.refusals.join("\n").replace(&format!("{}/", dir.path().display()), "");
        insta::assert_snapshot!(said, @r"
        VIP 192.168.15.200 is already in use by MAC 52:54:00:12:34:56 (seen from node1, node2): remove it from that machine (find it with `ip neigh` or on the switch), or set `database` in [vip] to a free address (cluster.toml:37)
        VRRP router ID 200 is already in use by 192.168.15.7, MAC b (seen from node1): groups that share an ID accept each other's advertisements; change `router_id` in [vip] to get another ID (1 to 255) (cluster.toml:37)
        ");
        assert!(found.remarks.is_empty());
    }

    #[test]
    fn whose_it_is_by_right_is_no_stranger() {
        let dir = tempfile::tempdir().unwrap();
        // The VIP is held by an unreachable host, and by a host that has just taken it over.
        let ours = [(VIP, "aa"), ("192.168.15.103", "aa"), (VIP, "bb"), ("192.168.15.101", "bb")];
        let found =
            judged(&dir, [Some(lan(&ours, &[(200, "192.168.15.103"), (7, "192.168.15.7")])), None, None]);
        assert_eq!((found.refusals.len(), found.remarks.len()), (0, 0), "{found:?}");
    }

    #[test]
    fn who_cannot_look_says_so_and_stops_nobody() {
        let dir = tempfile::tempdir().unwrap();
        let deaf = || Some(Fact::Unreadable("there is no perl".to_owned()));
        let found = judged(&dir, [deaf(), deaf(), None]);
        assert_eq!(found.refusals.len(), 0);
        assert_eq!(
            found.remarks,
            [
                "cannot check whether 192.168.15.200 is already in use (node1: there is no perl; node2: there is no perl)"
            ]
        );
        let one = judged(&dir, [deaf(), Some(lan(&[], &[])), None]);
        assert!(one.remarks.is_empty(), "one that can look is enough");
    }

    #[test]
    fn it_is_looked_for_from_the_card_that_would_get_it() {
        let dir = tempfile::tempdir().unwrap();
        let world = world(&dir);
        let facts = BTreeMap::from([host(&world, "node1", None), host(&world, "nas", None)]);
        let observed = Observed::new(facts, BTreeMap::new(), 1);
        let asked = needs(&world, &observed, &world.virtual_routers());
        let lan = asked["node1"].lan.as_ref().unwrap();
        assert_eq!((asked.len(), lan.interface.as_str()), (2, "eth7"));
        assert_eq!(
            lan.addresses,
            [VIP, "192.168.15.101", "192.168.15.102", "192.168.15.103", "192.168.15.50"]
        );
    }
}
