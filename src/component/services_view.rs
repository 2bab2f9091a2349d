//! The cluster-wide state of the services, combined from the facts of all hosts.

use std::collections::BTreeMap;

use super::etcd::facts::EtcdView;
use super::k3s::facts::K3S_ETCD;
use super::k3s::facts::kubernetes::KubernetesFact;
use super::patroni::facts::PatroniView;
use super::peers::PeerFacts;
use super::postgres::facts::{InForce, PostgresFacts};
use super::services::ServiceFacts;
use crate::reading::{Fact, several};

/// The combined state of all services, with one field per product.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServicesView {
    pub etcd: EtcdView,
    /// The etcd cluster embedded in K3s. Each member is named after its host.
    pub k3s: EtcdView,
    pub kubernetes: KubernetesFact,
    pub patroni: PatroniView,
    /// The effective configuration of each PostgreSQL server that reported it, by host and port.
    pub in_force: BTreeMap<String, BTreeMap<String, InForce>>,
}

impl ServicesView {
    /// Adds the facts of one host. If the host has become unreachable, its facts are stale and do
    /// not count as its current state.
    pub(crate) fn add(&mut self, host: &str, said: &ServiceFacts, silent: bool) {
        for (name, fact) in &said.etcd {
            self.etcd.asked(name, host, fact, silent);
        }
        if let Some(fact) = &said.k3s {
            self.k3s.asked(host, host, fact, silent);
        }
        if let Some(fact) = said.kubernetes.as_ref().filter(|_| !silent) {
            self.kubernetes.add(fact);
        }
        if let Some(Fact::Present(fact)) = &said.patroni {
            self.patroni.add(host, fact);
            if !silent {
                self.patroni.asked.insert(host.to_owned());
            }
        }
        self.hear(host, &said.peers);
        let told = |(port, server): (&String, &PostgresFacts)| {
            Some((port.clone(), server.in_force.as_ref()?.present()?.clone()))
        };
        self.in_force.insert(host.to_owned(), said.postgres.iter().filter_map(told).collect());
    }

    /// Adds the results of the peer probes that `observer` ran. One successful probe outweighs any
    /// number of failed ones.
    fn hear(&mut self, by: &str, said: &PeerFacts) {
        for (host, fact) in &said.peers {
            for (name, member) in &fact.etcd {
                self.etcd.hear(by, name, member.healthy);
            }
            if let Some(patroni) = &fact.patroni {
                self.patroni.hear(by, host, patroni.member.as_ref());
            }
        }
        if self.patroni.locks.is_empty() {
            self.patroni.locks.clone_from(&said.locks);
        }
    }

    /// Returns the effective configuration of the PostgreSQL server that Patroni manages on `host`.
    pub fn patroni_runs_with(&self, host: &str) -> Option<&InForce> {
        let own = self.patroni.members.iter().find(|row| row.name == self.patroni.name(host));
        let port = own.and_then(|row| row.port).map(|port| port.to_string());
        let servers = self.in_force.get(host)?;
        port.map_or_else(|| servers.values().next(), |port| servers.get(&port))
    }

    /// Returns a message, including the remedy, for each etcd cluster whose alarms block writes.
    pub fn alarms(&self) -> Vec<String> {
        self.etcd.alarm("etcd").into_iter().chain(self.k3s.alarm(K3S_ETCD)).collect()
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
    pub fn divided(&self) -> Vec<String> {
        let identifiers = self.patroni.identifiers();
        let leaders = self.patroni.leaders();
        let leaders = (leaders.len() > 1 && identifiers.len() < 2)
            .then(|| format!("{} PostgreSQL primaries are running: {}", leaders.len(), leaders.join(", ")));
        [
            several("separate etcd clusters are running, by cluster ID", &self.etcd.clusters),
            several("separate K3s clusters are running, by cluster ID", &self.k3s.clusters),
            several("separate PostgreSQL clusters are running, by system identifier", &identifiers),
            leaders,
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}
