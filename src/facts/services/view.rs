//! The cluster-wide state of the services, combined from the facts of all hosts.

use std::collections::{BTreeMap, BTreeSet};

use crate::facts::group_member::MemberFact;
use crate::facts::reading::{Fact, describe_split_brain};
use crate::facts::services::etcd::EtcdView;
use crate::facts::services::k3s::K3S_ETCD;
use crate::facts::services::k3s::kubernetes::KubernetesFact;
use crate::facts::services::patroni::PatroniView;
use crate::facts::services::peers::PeerFacts;
use crate::facts::services::postgres::{PostgresFacts, RuntimeConfig};
use crate::facts::services::probes::ServiceFacts;

/// The combined state of all services, with one field per product.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServicesView {
    pub etcd: EtcdView,
    /// The etcd cluster embedded in K3s. Each member is named after its host.
    pub k3s: EtcdView,
    pub kubernetes: KubernetesFact,
    pub patroni: PatroniView,
    /// The members of the groups that playbooks declare, by group and host.
    pub declared: BTreeMap<&'static str, BTreeMap<String, MemberFact>>,
    /// The effective configuration of each PostgreSQL server that reported it, by host and port.
    pub runtime_configs: BTreeMap<String, BTreeMap<String, RuntimeConfig>>,
}

/// A member as its group lists it, which is independent of the inventory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedMember {
    pub group: &'static str,
    /// The role of a node that runs such a member, or `None` if the member is known not to be declared.
    pub role: Option<&'static str>,
    pub name: String,
    pub address: String,
    /// The port on which the member accepts connections from other members.
    pub port: Option<u16>,
}

/// Splits `HOST:PORT`, in which the port is optional.
fn split_endpoint(endpoint: &str) -> (String, Option<u16>) {
    let (host, port) = endpoint.rsplit_once(':').unwrap_or((endpoint, ""));
    (host.to_owned(), port.parse().ok())
}

impl ServicesView {
    /// Returns the members of the built-in groups, and those voters of the declared groups that the inventory
    /// does not declare.
    pub fn listed_members(&self) -> Vec<ListedMember> {
        let mut members = Vec::new();
        for row in &self.patroni.members {
            let (name, address) = (self.patroni.host_of(&row.name).to_owned(), row.host.clone());
            let port = row.port.and_then(|port| port.try_into().ok());
            members.push(ListedMember { group: "patroni", role: Some("patroni"), name, address, port });
        }
        for (group, etcd) in [("etcd", &self.etcd), ("k3s", &self.k3s)] {
            for row in &etcd.members {
                let url = row.peer_urls.first().and_then(|url| url.split_once("://"));
                let (address, port) = split_endpoint(url.map_or(&row.name, |(_, endpoint)| endpoint));
                let name = if row.name.is_empty() { address.clone() } else { row.name.clone() };
                members.push(ListedMember { group, role: Some(group), name, address, port });
            }
        }
        for (group, facts) in &self.declared {
            for fact in facts.values() {
                for voter in fact.voters.iter().flatten().filter(|voter| !fact.member.hosts.contains(voter)) {
                    let (address, port) = split_endpoint(voter);
                    members.push(ListedMember { group, role: None, name: address.clone(), address, port });
                }
            }
        }
        members
    }

    /// Adds the facts of one host. If the host has become unreachable, its facts are stale and do
    /// not count as its current state.
    pub(crate) fn add(&mut self, host: &str, facts: &ServiceFacts, is_unreachable: bool) {
        for (name, fact) in &facts.etcd {
            self.etcd.add_probe_result(name, host, fact, is_unreachable);
        }
        if let Some(fact) = &facts.k3s {
            self.k3s.add_probe_result(host, host, fact, is_unreachable);
        }
        if let Some(fact) = facts.kubernetes.as_ref().filter(|_| !is_unreachable) {
            self.kubernetes.merge(fact);
        }
        if let Some(Fact::Present(fact)) = &facts.patroni {
            self.patroni.add(host, fact);
            if !is_unreachable {
                self.patroni.probed_hosts.insert(host.to_owned());
            }
        }
        for (group, fact) in &facts.declared {
            let fact = if is_unreachable { fact.without_state() } else { fact.clone() };
            self.declared.entry(group).or_default().insert(host.to_owned(), fact);
        }
        self.add_peer_facts(host, &facts.peers);
        let runtime_config = |(port, server): (&String, &PostgresFacts)| {
            Some((port.clone(), server.runtime_config.as_ref()?.present()?.clone()))
        };
        self.runtime_configs
            .insert(host.to_owned(), facts.postgres.iter().filter_map(runtime_config).collect());
    }

    /// Adds the results of the peer probes that `observer` ran. One successful probe outweighs any
    /// number of failed ones.
    fn add_peer_facts(&mut self, observer: &str, facts: &PeerFacts) {
        for (host, fact) in &facts.peers {
            for (name, member) in &fact.etcd {
                self.etcd.add_peer_report(observer, name, member.is_healthy);
            }
            if let Some(patroni) = &fact.patroni {
                self.patroni.add_peer_report(observer, host, patroni.member.as_ref());
            }
        }
        if self.patroni.lease_ages.is_empty() {
            self.patroni.lease_ages.clone_from(&facts.lease_ages);
        }
    }

    /// Makes the health of the members whose check timed out unknown, for a report. A plan counts them as
    /// unhealthy, so that it can restart a member that hangs.
    pub(crate) fn forget_timed_out(&mut self) {
        self.etcd.forget_timed_out();
        self.k3s.forget_timed_out();
        self.patroni.probed_hosts.retain(|host| !self.patroni.timed_out_hosts.contains(host));
    }

    /// Returns the host and the group of each member whose check timed out.
    pub(crate) fn timed_out_members(&self) -> BTreeSet<(&str, &str)> {
        let mut members: BTreeSet<_> =
            self.patroni.timed_out_hosts.iter().map(|host| (host.as_str(), "patroni")).collect();
        for (group, view) in [("etcd", &self.etcd), ("k3s", &self.k3s)] {
            let hosts = view.timed_out.iter().filter_map(|name| view.hosts.get(name));
            members.extend(hosts.map(|host| (host.as_str(), group)));
        }
        for (group, facts) in &self.declared {
            let slow = facts.iter().filter(|(_, fact)| fact.has_timed_out);
            members.extend(slow.map(|(host, _)| (host.as_str(), *group)));
        }
        members
    }

    /// Returns the effective configuration of the PostgreSQL server that Patroni manages on `host`.
    pub fn patroni_runtime_config(&self, host: &str) -> Option<&RuntimeConfig> {
        let member = self.patroni.members.iter().find(|row| row.name == self.patroni.member_name(host));
        let port = member.and_then(|row| row.port).map(|port| port.to_string());
        let servers = self.runtime_configs.get(host)?;
        port.map_or_else(|| servers.values().next(), |port| servers.get(&port))
    }

    /// Returns a message, including the remedy, for each etcd cluster whose alarms block writes.
    pub fn alarms(&self) -> Vec<String> {
        self.etcd.alarm_message("etcd").into_iter().chain(self.k3s.alarm_message(K3S_ETCD)).collect()
    }

    /// Returns the address of the named member, if Patroni or either etcd cluster lists it.
    pub fn address_of(&self, name: &str) -> Option<String> {
        let patroni = self.patroni.members.iter().find(|row| row.name == name).map(|row| row.host.clone());
        let etcd = || {
            let mut rows = self.etcd.members.iter().chain(&self.k3s.members);
            let row = rows.find(|row| row.name == name)?;
            let url = row.peer_urls.first()?.strip_prefix("https://")?;
            url.rsplit_once(':').map(|(address, _)| address.to_owned())
        };
        patroni.or_else(etcd)
    }

    /// Returns a message for each split brain, listing the hosts on each side. Nothing may be
    /// changed during a split brain, because a change would discard one of the sides.
    pub fn split_brain_messages(&self) -> Vec<String> {
        let identifiers = self.patroni.hosts_by_system_identifier();
        let leaders = self.patroni.primary_hosts();
        let leaders = (leaders.len() > 1 && identifiers.len() < 2)
            .then(|| format!("{} PostgreSQL primaries are running: {}", leaders.len(), leaders.join(", ")));
        [
            describe_split_brain(
                "separate etcd clusters are running (listed by cluster ID)",
                &self.etcd.clusters,
            ),
            describe_split_brain(
                "separate K3s clusters are running (listed by cluster ID)",
                &self.k3s.clusters,
            ),
            describe_split_brain(
                "separate PostgreSQL clusters are running (listed by system identifier)",
                &identifiers,
            ),
            leaders,
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}
