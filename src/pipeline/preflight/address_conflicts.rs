//! Preflight check that no other machine on the LAN uses a VIP or its VRRP router ID.
//!
//! The check runs before keepalived first assigns the VIP, and uses read-only probes.

use std::collections::{BTreeMap, BTreeSet};

use crate::exec::{Event, EventSink, HostResults, probe_all};
use crate::facts::{Fact, Facts, LanFact, LanNeeds, Needs};
use crate::inventory::Inventory;
use crate::inventory::{Host, VirtualRouter};
use crate::plan::{Assessment, ObservedState};
use crate::project::cluster::Cluster;
use crate::transport::Prober;
use crate::workspace::Workspace;

/// The role of the hosts that can hold a VIP, which is also the name of the playbook that configures them.
const KEEPALIVED_ROLE: &str = "keepalived";

/// The result of the check, as messages for the user.
#[derive(Debug, Default)]
pub(crate) struct AddressConflicts {
    /// Conflicts that block the apply.
    pub(crate) refusals: Vec<String>,
    /// Warnings that the LAN could not be probed.
    pub(crate) remarks: Vec<String>,
}

/// Probes the LAN for machines that use one of the cluster's VIPs or VRRP router IDs.
///
/// The probe takes several seconds, so it only runs for VIPs that no cluster host holds yet.
pub(crate) async fn find_conflicts<'a>(
    workspace: &Workspace,
    observed: &ObservedState,
    chosen: impl Iterator<Item = &'a Assessment>,
    reached: &HostResults<Prober>,
    sink: &dyn EventSink,
) -> AddressConflicts {
    let routers = unassigned_routers(workspace, observed, chosen);
    if routers.is_empty() {
        return AddressConflicts::default();
    }
    let needs = lan_probe_needs(&workspace.hosts, observed, &routers);
    sink.event(Event::waiting(
        "the network",
        format!("checking whether {} is in use", format_addresses(&routers)),
    ));
    let probed = probe_all(&reached.ok, &needs, &()).await;
    assess_conflicts(workspace, &routers, &probed.ok)
}

/// Returns the virtual routers whose VIP no host holds yet, or none if the plan does not change
/// keepalived.
fn unassigned_routers<'a>(
    workspace: &Workspace,
    observed: &ObservedState,
    mut chosen: impl Iterator<Item = &'a Assessment>,
) -> Vec<VirtualRouter> {
    let mut routers = workspace.virtual_routers();
    routers.retain(|router| !observed.view.addresses.contains_key(&router.address.to_string()));
    if routers.is_empty() || !chosen.any(|a| workspace.resources[a.index].playbook == KEEPALIVED_ROLE) {
        return Vec::new();
    }
    routers
}

fn format_addresses(routers: &[VirtualRouter]) -> String {
    routers.iter().map(|router| router.address.to_string()).collect::<Vec<_>>().join(" and ")
}

fn keepalived_hosts(hosts: &[Host]) -> impl Iterator<Item = &Host> {
    hosts.iter().filter(|host| host.has(KEEPALIVED_ROLE))
}

/// Returns the LAN probe for each keepalived host.
///
/// The probe also looks up the MAC addresses of the cluster's own hosts. The facts do not show that a host
/// holds the VIP if the host is unreachable or has only just taken over. Such a host is recognized because it
/// has the same MAC address as the VIP.
fn lan_probe_needs(
    hosts: &[Host],
    observed: &ObservedState,
    routers: &[VirtualRouter],
) -> BTreeMap<String, Needs> {
    let vips = routers.iter().map(|router| router.address);
    let addresses: Vec<String> = vips
        .chain(keepalived_hosts(hosts).map(|host| host.address))
        .map(|address| address.to_string())
        .collect();
    let host_needs = |host: &Host| {
        let identity = &observed.facts.get(&host.name)?.identity;
        let detected_interface = || identity.interface_of(&host.address.to_string()).map(str::to_owned);
        let interface = host.interface.clone().or_else(detected_interface)?;
        let lan = Some(LanNeeds { interface, addresses: addresses.clone() });
        Some((host.name.clone(), Needs { lan, ..Needs::default() }))
    };
    keepalived_hosts(hosts).filter_map(host_needs).collect()
}

fn assess_conflicts(
    cluster: &Cluster,
    routers: &[VirtualRouter],
    facts: &BTreeMap<String, Facts>,
) -> AddressConflicts {
    let mut conflicts = AddressConflicts::default();
    let (mut scans, mut failed_scans) = (BTreeMap::new(), BTreeMap::new());
    for (host, facts) in facts {
        match &facts.lan {
            Some(Fact::Present(lan)) => drop(scans.insert(host.as_str(), lan)),
            Some(Fact::Unreadable(why)) => drop(failed_scans.insert(host.as_str(), why.as_str())),
            _ => {}
        }
    }
    if scans.is_empty() {
        let why: Vec<String> = failed_scans.iter().map(|(host, why)| format!("{host}: {why}")).collect();
        let why =
            if why.is_empty() { "cannot determine the network interface".to_owned() } else { why.join("; ") };
        conflicts
            .remarks
            .push(format!("cannot check whether {} is already in use ({why})", format_addresses(routers)));
    }
    for router in routers {
        conflicts.refusals.extend(address_conflict(cluster, router, &scans));
        conflicts.refusals.extend(router_id_conflict(cluster, router, &scans));
    }
    conflicts
}

/// Returns a message if a machine outside the cluster answers ARP requests for the VIP.
fn address_conflict(
    cluster: &Cluster,
    router: &VirtualRouter,
    scans: &BTreeMap<&str, &LanFact>,
) -> Option<String> {
    let address = router.address.to_string();
    let member_addresses: BTreeSet<String> =
        keepalived_hosts(&cluster.hosts).map(|host| host.address.to_string()).collect();
    let all = || scans.iter().flat_map(|(host, lan)| lan.owners.iter().map(move |row| (*host, row)));
    let member_macs: BTreeSet<&str> = all()
        .filter(|(_, (ip, _))| member_addresses.contains(ip))
        .map(|(_, (_, mac))| mac.as_str())
        .collect();
    let foreign_owners =
        || all().filter(|(_, (ip, mac))| *ip == address && !member_macs.contains(mac.as_str()));
    let (_, (_, mac)) = foreign_owners().next()?;
    let observers = format_hosts(foreign_owners().map(|(host, _)| host));
    let (name, location) = (router.name, location_suffix(&cluster.inventory, &router.path()));
    Some(format!(
        "VIP {address} is already in use by MAC {mac} (seen from {observers}): remove it from that machine \
         (find it with `ip neigh` or on the switch), or set `{name}` in [vip] to a free address{location}"
    ))
}

/// Returns a message if a machine outside the cluster sends VRRP advertisements with the same
/// router ID.
fn router_id_conflict(
    cluster: &Cluster,
    router: &VirtualRouter,
    scans: &BTreeMap<&str, &LanFact>,
) -> Option<String> {
    let id = router.id;
    let cluster_addresses: BTreeSet<String> =
        cluster.hosts.iter().map(|host| host.address.to_string()).collect();
    let all = || scans.iter().flat_map(|(host, lan)| lan.routers.iter().map(move |row| (*host, row)));
    let foreign_routers =
        || all().filter(|(_, other)| other.id == id && !cluster_addresses.contains(&other.address));
    let (_, other) = foreign_routers().next()?;
    let (address, mac) = (&other.address, &other.mac);
    let observers = format_hosts(foreign_routers().map(|(host, _)| host));
    // Only the database VIP has a configurable VRRP router ID. Any other VIP uses its last octet as the ID.
    let (setting, path) = match router.name {
        "database" => ("virtual_router_id", "vip.virtual_router_id".to_owned()),
        name => (name, router.path()),
    };
    let location = location_suffix(&cluster.inventory, &path);
    Some(format!(
        "VRRP router ID {id} is already in use by {address}, MAC {mac} (seen from {observers}): groups that share \
         an ID accept each other's advertisements; change `{setting}` in [vip] to get another ID (1 to 255){location}"
    ))
}

fn format_hosts<'h>(hosts: impl Iterator<Item = &'h str>) -> String {
    hosts.collect::<BTreeSet<&str>>().into_iter().collect::<Vec<_>>().join(", ")
}

/// Returns the location of an inventory key as ` (cluster.toml:31)`, or an empty string if it has
/// none.
fn location_suffix(inventory: &Inventory, path: &str) -> String {
    let span = inventory.location_of(path);
    span.map_or_default(|location| format!(" ({})", crate::report::problems::format_location(&location)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::facts::{Interface, VrrpRouter};

    fn lab_workspace(dir: &tempfile::TempDir) -> Workspace {
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, include_str!("../../../inventories/lab.toml")).unwrap();
        load_workspace(file)
    }

    fn host_facts(hosts: &[Host], name: &str, lan: Option<Fact<LanFact>>) -> (String, Facts) {
        let mut facts = Facts { lan, ..Facts::default() };
        let address = hosts.iter().find(|host| host.name == name).unwrap().address.to_string();
        facts.identity.interfaces = vec![Interface { name: "eth7".into(), addresses: vec![address] }];
        (name.to_owned(), facts)
    }

    fn lan_fact(owners: &[(&str, &str)], routers: &[(u32, &str)]) -> Fact<LanFact> {
        let owned = |(ip, mac): &(&str, &str)| ((*ip).to_owned(), (*mac).to_owned());
        let router =
            |(id, address): &(u32, &str)| VrrpRouter { id: *id, address: (*address).into(), mac: "b".into() };
        let (owners, routers) = (owners.iter().map(owned).collect(), routers.iter().map(router).collect());
        Fact::Present(LanFact { owners, routers })
    }

    const VIP: &str = "192.168.15.200";

    /// Checks the LAN scans of node1, node2 and nas for conflicts, in a cluster where node3 is unreachable.
    fn assess_scans(dir: &tempfile::TempDir, scans: [Option<Fact<LanFact>>; 3]) -> AddressConflicts {
        let workspace = lab_workspace(dir);
        let names = ["node1", "node2", "nas"].into_iter();
        let facts: BTreeMap<String, Facts> =
            names.zip(scans).map(|(name, lan)| host_facts(&workspace.hosts, name, lan)).collect();
        assess_conflicts(&workspace, &workspace.virtual_routers(), &facts)
    }

    #[test]
    fn conflict_names_the_other_machine_and_the_fix() {
        let dir = tempfile::tempdir().unwrap();
        let other = [(VIP, "52:54:00:12:34:56")];
        let found = assess_scans(
            &dir,
            [
                Some(lan_fact(&other, &[(200, "192.168.15.7")])),
                Some(lan_fact(&other, &[])),
                Some(lan_fact(&[], &[])),
            ],
        );
        let messages = found.refusals.join("\n").replace(&format!("{}/", dir.path().display()), "");
        insta::assert_snapshot!(messages, @r"
        VIP 192.168.15.200 is already in use by MAC 52:54:00:12:34:56 (seen from node1, node2): remove it from that machine (find it with `ip neigh` or on the switch), or set `database` in [vip] to a free address (cluster.toml:37)
        VRRP router ID 200 is already in use by 192.168.15.7, MAC b (seen from node1): groups that share an ID accept each other's advertisements; change `virtual_router_id` in [vip] to get another ID (1 to 255) (cluster.toml:37)
        ");
        assert_eq!(found.remarks, [""; 0]);
    }

    #[test]
    fn vip_held_by_a_cluster_host_is_not_a_conflict() {
        let dir = tempfile::tempdir().unwrap();
        // Two cluster hosts answer for the VIP: an unreachable host, and a host that has just taken over.
        let ours = [(VIP, "aa"), ("192.168.15.103", "aa"), (VIP, "bb"), ("192.168.15.101", "bb")];
        let found = assess_scans(
            &dir,
            [Some(lan_fact(&ours, &[(200, "192.168.15.103"), (7, "192.168.15.7")])), None, None],
        );
        assert_eq!((found.refusals.len(), found.remarks.len()), (0, 0), "{found:?}");
    }

    #[test]
    fn failed_scan_warns_but_does_not_block() {
        let dir = tempfile::tempdir().unwrap();
        let failed_scan = || Some(Fact::Unreadable("there is no perl".to_owned()));
        let found = assess_scans(&dir, [failed_scan(), failed_scan(), None]);
        assert_eq!(found.refusals.len(), 0);
        assert_eq!(
            found.remarks,
            [
                "cannot check whether 192.168.15.200 is already in use (node1: there is no perl; node2: there is no perl)"
            ]
        );
        let one = assess_scans(&dir, [failed_scan(), Some(lan_fact(&[], &[])), None]);
        assert!(one.remarks.is_empty(), "one that can look is enough");
    }

    #[test]
    fn probe_uses_the_interface_that_would_hold_the_vip() {
        let dir = tempfile::tempdir().unwrap();
        let workspace = lab_workspace(&dir);
        let facts = BTreeMap::from([
            host_facts(&workspace.hosts, "node1", None),
            host_facts(&workspace.hosts, "nas", None),
        ]);
        let observed = ObservedState::new(facts, BTreeMap::new(), 1);
        let probes = lan_probe_needs(&workspace.hosts, &observed, &workspace.virtual_routers());
        let lan = probes["node1"].lan.as_ref().unwrap();
        assert_eq!((probes.len(), lan.interface.as_str()), (2, "eth7"));
        assert_eq!(
            lan.addresses,
            [VIP, "192.168.15.101", "192.168.15.102", "192.168.15.103", "192.168.15.50"]
        );
    }
}
