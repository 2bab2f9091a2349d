//! Plans the probes that reachable hosts send to unreachable ones over the cluster's own network.
//!
//! A host that hacluster cannot reach may still be a working member, so the other hosts probe it.

use std::collections::BTreeMap;

use crate::facts::services::patroni::PatroniEndpoint;
use crate::facts::services::peers::{Peer, PeerNeeds};
use crate::facts::services::probes::ServiceNeeds;
use crate::facts::{Health, Needs};
use crate::inventory::Host;
use crate::plan::ObservedState;

/// The number of hosts that probe an unreachable peer. One is not enough, because that host could itself be
/// cut off from the peer.
const PROBING_HOSTS: usize = 2;

/// Returns the peer probes to run, by probing host. The map is empty if no member's health is
/// unknown.
pub(crate) fn peer_probes(
    hosts: &[Host],
    vip: Option<String>,
    needs: &BTreeMap<String, Needs>,
    observed: &ObservedState,
) -> BTreeMap<String, Needs> {
    let view = &observed.view;
    let mut peer_needs = PeerNeeds::default();
    for (host, host_needs) in needs {
        let peer = unobserved_members(hosts, host, host_needs, observed);
        if peer != Peer::default() {
            peer_needs.peers.insert(host.clone(), peer);
        }
    }
    let unlocated_vip = vip.filter(|address| !view.addresses.contains_key(address));
    if let Some(address) =
        unlocated_vip.filter(|_| view.services.patroni.is_formed && !peer_needs.peers.is_empty())
    {
        let patroni = needs
            .values()
            .find_map(|host_needs| Some(remote_endpoint(host_needs.services.patroni.as_ref()?, &address)));
        peer_needs.peers.insert(address, Peer { patroni, ..Peer::default() });
    }
    let leader_host = view.services.patroni.lock_holder().map(|row| view.services.patroni.host_of(&row.name));
    let is_leader_unhealthy = leader_host.is_some_and(|host| !view.services.patroni.is_healthy(host));
    let is_reachable = |host: &&String| observed.facts.contains_key(*host);
    let healthy_etcd_member = |host: &String| {
        needs[host].services.etcd.iter().find(|(name, _)| view.services.etcd.healthy.contains(name))
    };
    if is_leader_unhealthy {
        peer_needs.lease_endpoint =
            needs.keys().filter(is_reachable).find_map(|host| Some(healthy_etcd_member(host)?.1.clone()));
    }
    if peer_needs == PeerNeeds::default() {
        return BTreeMap::new();
    }
    let members = needs.iter().filter(|(_, host_needs)| {
        host_needs.services.patroni.is_some() || !host_needs.services.etcd.is_empty()
    });
    let probing_hosts = members.map(|(host, _)| host).filter(is_reachable).take(PROBING_HOSTS);
    let services = || ServiceNeeds { peers: peer_needs.clone(), ..ServiceNeeds::default() };
    probing_hosts.map(|host| (host.clone(), Needs { services: services(), ..Needs::default() })).collect()
}

/// Returns the endpoints of the members on `host` whose health is unknown.
fn unobserved_members(hosts: &[Host], host: &str, needs: &Needs, observed: &ObservedState) -> Peer {
    let view = &observed.view;
    let etcd = needs.services.etcd.iter().filter(|(name, _)| {
        view.services.etcd.is_formed && view.services.etcd.member_health(name).health == Health::Unknown
    });
    let patroni = needs.services.patroni.as_ref().filter(|_| {
        view.services.patroni.is_formed && view.services.patroni.member_health(host).health == Health::Unknown
    });
    let address = hosts.iter().find(|known| known.name == host).map(|known| known.address.to_string());
    Peer {
        etcd: etcd.map(|(name, endpoint)| (name.clone(), endpoint.clone())).collect(),
        patroni: address.and_then(|address| Some(remote_endpoint(patroni?, &address))),
    }
}

/// Converts a local Patroni endpoint to the endpoint that other hosts reach at `address`.
fn remote_endpoint(local: &PatroniEndpoint, address: &str) -> PatroniEndpoint {
    PatroniEndpoint { url: local.url.replace("127.0.0.1", address), ..local.clone() }
}
