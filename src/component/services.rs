//! The service probes of one host and their results, with one field per product.

use std::collections::BTreeMap;

use super::etcd::facts::{self as etcd, EtcdEndpoint, EtcdFact};
use super::k3s::facts::kubernetes::{self, KubernetesFact};
use super::k3s::facts::{self as k3s, K3sEndpoint};
use super::patroni::facts::{self as patroni, PatroniEndpoint, PatroniFact};
use super::peers::{self, PeerFacts, PeerNeeds};
use super::postgres::facts::{self as postgres, PostgresFacts, PostgresNeeds, PostgresServer};
use crate::reading::{Fact, missing};

/// The name and shell script of one section of a probe.
pub type Section = (String, String);

/// The service probes to run on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceNeeds {
    /// The local etcd members, by name.
    pub etcd: BTreeMap<String, EtcdEndpoint>,
    pub patroni: Option<PatroniEndpoint>,
    /// Whether Patroni should respond without waiting for PostgreSQL, because the probe is repeated
    /// soon.
    pub patroni_at_once: bool,
    pub k3s: Option<K3sEndpoint>,
    /// The queries for each local PostgreSQL server, by port.
    pub postgres: BTreeMap<String, PostgresNeeds>,
    /// The probes that this host runs against other hosts.
    pub peers: PeerNeeds,
}

impl ServiceNeeds {
    /// Returns the queries for a local PostgreSQL server, inserting an empty set if there is none.
    pub fn postgres(&mut self, server: &PostgresServer) -> &mut PostgresNeeds {
        self.postgres.entry(server.port.clone()).or_insert_with(|| PostgresNeeds::new(server))
    }

    /// Keeps only the probes that report the health of groups and their members.
    #[must_use]
    pub fn of_groups(self) -> Self {
        Self { etcd: self.etcd, patroni: self.patroni, k3s: self.k3s, ..Self::default() }
    }

    /// Returns only the health probes of the named group, for polling it.
    #[must_use]
    pub fn of_group(&self, word: &str) -> Self {
        match word {
            "etcd" => Self { etcd: self.etcd.clone(), ..Self::default() },
            "patroni" => Self {
                patroni: self.patroni.clone(),
                patroni_at_once: self.patroni.is_some(),
                ..Self::default()
            },
            "k3s" => Self { k3s: self.k3s.clone(), ..Self::default() },
            _ => self.clone().of_groups(),
        }
    }

    /// Returns the probe sections as lists. The lists run in parallel, and the sections within a
    /// list run in sequence.
    pub fn sections(&self, seconds: u32) -> Vec<Vec<Section>> {
        let members = self.etcd.iter().map(|(name, at)| (format!("etcd:{name}"), etcd::question(at)));
        let patroni =
            self.patroni.iter().map(|at| ("patroni".to_owned(), patroni::question(at, self.patroni_at_once)));
        let k3s = self.k3s.iter().map(|at| ("k3s".to_owned(), k3s::question(at)));
        let servers = self.postgres.iter();
        let servers =
            servers.map(|(port, asked)| (format!("postgres:{port}"), postgres::question(asked, seconds)));
        let others = peers::sections(&self.peers).into_iter().map(|section| vec![section]);
        [members.collect(), patroni.collect(), k3s.collect(), servers.collect()]
            .into_iter()
            .chain(others)
            .collect()
    }

    /// Parses the results, using `section` to look up a section's output and exit status by name.
    pub fn read<'a>(&self, section: impl Fn(&str) -> Option<(&'a str, i32)>) -> ServiceFacts {
        let body = |name: &str| section(name).map(|(body, _)| body);
        let member = |name: &String| {
            let said = body(&format!("etcd:{name}"));
            (name.clone(), said.map_or_else(missing, |said| Fact::Present(etcd::read(said))))
        };
        let patroni = || body("patroni").map_or_else(missing, |said| Fact::Present(patroni::read(said)));
        let k3s = || body("k3s").map_or_else(missing, |said| Fact::Present(k3s::read(said)));
        let server = |(port, asked): (&String, &PostgresNeeds)| {
            (port.clone(), postgres::read(asked, section(&format!("postgres:{port}"))))
        };
        let asked = self.k3s.as_ref().filter(|at| !at.more.is_empty());
        ServiceFacts {
            etcd: self.etcd.keys().map(member).collect(),
            patroni: self.patroni.as_ref().map(|_| patroni()),
            k3s: self.k3s.as_ref().map(|_| k3s()),
            kubernetes: asked.and_then(|_| body("k3s")).map(kubernetes::read),
            postgres: self.postgres.iter().map(server).collect(),
            peers: peers::read(&self.peers, body),
        }
    }
}

/// The results of the service probes on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceFacts {
    pub etcd: BTreeMap<String, Fact<EtcdFact>>,
    pub patroni: Option<Fact<PatroniFact>>,
    /// The state of the etcd member embedded in the host's K3s server.
    pub k3s: Option<Fact<EtcdFact>>,
    /// The cluster state from the Kubernetes API, if it was queried.
    pub kubernetes: Option<KubernetesFact>,
    /// The contents of each PostgreSQL server, by port.
    pub postgres: BTreeMap<String, PostgresFacts>,
    /// The results of probing other hosts.
    pub peers: PeerFacts,
}

impl ServiceFacts {
    /// Returns the facts of a PostgreSQL server, if it was queried.
    pub fn server(&self, server: &PostgresServer) -> Option<&PostgresFacts> {
        self.postgres.get(&server.port)
    }

    /// Discards the state that members reported, and keeps only whether they have data.
    pub fn forget_members(&mut self) {
        for fact in self.etcd.values_mut().chain(&mut self.k3s) {
            if let Fact::Present(member) = fact {
                *member = EtcdFact { data: member.data, ..EtcdFact::default() };
            }
        }
        if let Some(Fact::Present(member)) = &mut self.patroni {
            *member = PatroniFact { data: member.data, ..PatroniFact::default() };
        }
        self.postgres.values_mut().for_each(|server| server.in_force = None);
    }

    /// Overwrites these facts with those in `newer`, and keeps the facts that `newer` did not
    /// probe.
    pub fn merge(&mut self, newer: Self) {
        // Peer results expire as soon as the host reports on its own members again.
        if newer.patroni.is_some() || !newer.etcd.is_empty() || newer.peers != PeerFacts::default() {
            self.peers = newer.peers;
        }
        self.etcd.extend(newer.etcd);
        if newer.patroni.is_some() {
            self.patroni = newer.patroni;
        }
        self.k3s = newer.k3s.or(self.k3s.take());
        self.kubernetes = newer.kubernetes.or(self.kubernetes.take());
        for (port, newer) in newer.postgres {
            match self.postgres.get_mut(&port) {
                Some(known) => known.merge(newer),
                None => drop(self.postgres.insert(port, newer)),
            }
        }
    }
}
