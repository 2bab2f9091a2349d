//! Probes that one host runs against its peers: the health of their etcd members and Patroni, and
//! the age of Patroni's leases in etcd.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::facts::services::etcd::{self, EtcdEndpoint, EtcdFact};
use crate::facts::services::patroni::{self, PatroniEndpoint, PatroniFact};
use crate::facts::services::rest::json_responses;

/// The endpoints to probe on one peer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Peer {
    pub etcd: BTreeMap<String, EtcdEndpoint>,
    /// The Patroni endpoint, with the peer's network address in its URL.
    pub patroni: Option<PatroniEndpoint>,
}

/// The peer probes that one host runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerNeeds {
    pub peers: BTreeMap<String, Peer>,
    /// The etcd member to query for the time since each Patroni lease was renewed.
    pub lease_endpoint: Option<EtcdEndpoint>,
}

/// The results of probing one peer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerFact {
    pub etcd: BTreeMap<String, EtcdFact>,
    pub patroni: Option<PatroniFact>,
}

/// The results of all peer probes that one host ran.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerFacts {
    pub peers: BTreeMap<String, PeerFact>,
    /// The seconds since each Patroni lease was renewed, oldest first.
    pub lease_ages: Vec<u64>,
}

fn etcd_section(host: &str, member: &str) -> String {
    format!("peer:{host}:etcd:{member}")
}

fn patroni_section(host: &str) -> String {
    format!("peer:{host}:patroni")
}

const LEASES_SECTION: &str = "locks";

/// Returns the name and script of each probe section. Any section may block on a dead host until it
/// times out.
pub(crate) fn sections(needs: &PeerNeeds) -> Vec<(String, String)> {
    let mut sections = Vec::new();
    for (host, peer) in &needs.peers {
        let members = peer
            .etcd
            .iter()
            .map(|(name, endpoint)| (etcd_section(host, name), etcd::remote_probe_script(endpoint)));
        sections.extend(members);
        sections.extend(
            peer.patroni
                .iter()
                .map(|endpoint| (patroni_section(host), patroni::remote_probe_script(endpoint))),
        );
    }
    sections.extend(
        needs.lease_endpoint.iter().map(|endpoint| (LEASES_SECTION.to_owned(), lease_probe(endpoint))),
    );
    sections
}

/// Returns a script that prints the TTL of every lease in Patroni's etcd, one response per line.
/// Each Patroni holds one lease.
fn lease_probe(endpoint: &EtcdEndpoint) -> String {
    let etcdctl = etcd::etcdctl(endpoint);
    format!(
        "{{\nfor i in $({etcdctl} -w simple lease list | sed 1d); do\n{etcdctl} lease timetolive $i\ndone\n}}"
    )
}

/// Parses the results, using `section` to look up a section's output by name. Missing sections are
/// skipped.
pub(crate) fn parse_facts<'a>(needs: &PeerNeeds, section: impl Fn(&str) -> Option<&'a str>) -> PeerFacts {
    let mut facts = PeerFacts::default();
    for (host, peer) in &needs.peers {
        let etcd =
            |name: &String| Some((name.clone(), etcd::parse_fact(section(&etcd_section(host, name))?)));
        let fact = PeerFact {
            etcd: peer.etcd.keys().filter_map(etcd).collect(),
            patroni: peer
                .patroni
                .as_ref()
                .and_then(|_| section(&patroni_section(host)))
                .map(patroni::parse_fact),
        };
        facts.peers.insert(host.clone(), fact);
    }
    if needs.lease_endpoint.is_some() {
        facts.lease_ages = section(LEASES_SECTION).map_or_default(parse_lease_ages);
    }
    facts
}

fn parse_lease_ages(body: &str) -> Vec<u64> {
    let number = |json: &Value, key: &str| json[key].as_u64();
    let age = |json: Value| number(&json, "granted-ttl")?.checked_sub(number(&json, "ttl")?);
    let mut ages: Vec<u64> = json_responses(body).filter_map(age).collect();
    ages.sort_unstable_by(|one, other| other.cmp(one));
    ages
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last lease expired during the query.
    #[test]
    fn the_age_of_a_lease_is_its_elapsed_ttl() {
        let body = r#"{"member_id":59,"id":5771822721872816700,"ttl":17,"granted-ttl":20,"keys":null}
{"member_id":59,"id":4036810965428331822,"ttl":9,"granted-ttl":20,"keys":null}
{"member_id":59,"id":1,"ttl":-1,"granted-ttl":0,"keys":null}
Error: context deadline exceeded"#;
        assert_eq!(parse_lease_ages(body), [11, 3]);
    }
}
