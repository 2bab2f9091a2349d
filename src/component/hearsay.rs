//! Plans the probes that reachable hosts send to unreachable ones over the cluster's own network.
//!
//! A host that hacluster cannot reach may still be a working member, so its peers are used to
//! check.

use std::collections::BTreeMap;

use crate::component::patroni::facts::PatroniEndpoint;
use crate::component::peers::{Peer, PeerNeeds};
use crate::component::services::ServiceNeeds;
use crate::facts::{Health, Needs};
use crate::inventory::Host;
use crate::plan::Observed;

/// The number of hosts that probe their peers. A single host could itself be cut off from the peer.
const ASKED: usize = 2;

/// Returns the peer probes to run, by probing host. The map is empty if there is nothing left to
/// find out.
pub(crate) fn questions(
    hosts: &[Host],
    vip: Option<String>,
    needs: &BTreeMap<String, Needs>,
    observed: &Observed,
) -> BTreeMap<String, Needs> {
    let view = &observed.view;
    let mut about = PeerNeeds::default();
    for (host, asked) in needs {
        let peer = unknown(hosts, host, asked, observed);
        if peer != Peer::default() {
            about.peers.insert(host.clone(), peer);
        }
    }
    let unseen = vip.filter(|address| !view.addresses.contains_key(address));
    if let Some(address) = unseen.filter(|_| view.services.patroni.formed && !about.peers.is_empty()) {
        let patroni = needs.values().find_map(|asked| Some(at(asked.services.patroni.as_ref()?, &address)));
        about.peers.insert(address, Peer { patroni, ..Peer::default() });
    }
    let leads = view.services.patroni.locked().map(|row| view.services.patroni.host(&row.name));
    let lost = leads.is_some_and(|host| !view.services.patroni.well(host));
    let answer = |host: &&String| observed.facts.contains_key(*host);
    let member = |host: &String| {
        needs[host].services.etcd.iter().find(|(name, _)| view.services.etcd.healthy.contains(name))
    };
    if lost {
        about.locks = needs.keys().filter(answer).find_map(|host| Some(member(host)?.1.clone()));
    }
    if about == PeerNeeds::default() {
        return BTreeMap::new();
    }
    let members =
        needs.iter().filter(|(_, asked)| asked.services.patroni.is_some() || !asked.services.etcd.is_empty());
    let askers = members.map(|(host, _)| host).filter(answer).take(ASKED);
    askers
        .map(|host| {
            (
                host.clone(),
                Needs {
                    services: ServiceNeeds { peers: about.clone(), ..ServiceNeeds::default() },
                    ..Needs::default()
                },
            )
        })
        .collect()
}

/// Returns the endpoints of the members on `host` whose health is unknown.
fn unknown(hosts: &[Host], host: &str, asked: &Needs, observed: &Observed) -> Peer {
    let view = &observed.view;
    let etcd = asked.services.etcd.iter().filter(|(name, _)| {
        view.services.etcd.formed && view.services.etcd.known(name).health == Health::Unknown
    });
    let patroni = asked.services.patroni.as_ref().filter(|_| {
        view.services.patroni.formed && view.services.patroni.known(host).health == Health::Unknown
    });
    let address = hosts.iter().find(|known| known.name == host).map(|known| known.address.to_string());
    Peer {
        etcd: etcd.map(|(name, endpoint)| (name.clone(), endpoint.clone())).collect(),
        patroni: address.and_then(|address| Some(at(patroni?, &address))),
    }
}

/// Converts a local Patroni endpoint to the endpoint that other hosts reach at `address`.
fn at(local: &PatroniEndpoint, address: &str) -> PatroniEndpoint {
    PatroniEndpoint { url: local.url.replace("127.0.0.1", address), ..local.clone() }
}
