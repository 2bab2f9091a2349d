//! Owns which products' services are asked on a host, and what they say: a field for each
//! product, named here only. Must not know what follows from an answer.

use std::collections::BTreeMap;

use super::etcd::facts::{self as etcd, EtcdEndpoint, EtcdFact};
use super::k3s::facts::kubernetes::{self, KubernetesFact};
use super::k3s::facts::{self as k3s, K3sEndpoint};
use super::patroni::facts::{self as patroni, PatroniEndpoint, PatroniFact};
use super::peers::{self, PeerFacts, PeerNeeds};
use super::postgres::facts::{self as postgres, PostgresFacts, PostgresNeeds, PostgresServer};
use crate::reading::{Fact, missing};

/// A section of a probe: its name, and the text that asks.
pub type Section = (String, String);

/// What to ask of services.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceNeeds {
    /// Members by name.
    pub etcd: BTreeMap<String, EtcdEndpoint>,
    pub patroni: Option<PatroniEndpoint>,
    /// Patroni does not wait for its server: the question comes again soon.
    pub patroni_at_once: bool,
    pub k3s: Option<K3sEndpoint>,
    /// Servers by their port.
    pub postgres: BTreeMap<String, PostgresNeeds>,
    /// What is asked about other hosts.
    pub peers: PeerNeeds,
}

impl ServiceNeeds {
    /// What is asked of a local server, to add to.
    pub fn postgres(&mut self, server: &PostgresServer) -> &mut PostgresNeeds {
        self.postgres.entry(server.port.clone()).or_insert_with(|| PostgresNeeds::new(server))
    }

    /// Only what tells how groups and their members are.
    #[must_use]
    pub fn of_groups(self) -> Self {
        Self { etcd: self.etcd, patroni: self.patroni, k3s: self.k3s, ..Self::default() }
    }

    /// The same of the group that is called `word`, for those who wait for it.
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

    /// Sections that wait for each other stand in one list; the lists are asked at once.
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

    /// Reads the answers: `section` gives the body and the exit status of one by its name.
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

/// What services of one host said.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceFacts {
    pub etcd: BTreeMap<String, Fact<EtcdFact>>,
    pub patroni: Option<Fact<PatroniFact>>,
    /// The etcd within its server of K3s.
    pub k3s: Option<Fact<EtcdFact>>,
    /// What its API said of the cluster, where that was asked.
    pub kubernetes: Option<KubernetesFact>,
    /// What is inside each server, by its port.
    pub postgres: BTreeMap<String, PostgresFacts>,
    /// What they said of others.
    pub peers: PeerFacts,
}

impl ServiceFacts {
    /// What is inside one server, where it was asked.
    pub fn server(&self, server: &PostgresServer) -> Option<&PostgresFacts> {
        self.postgres.get(&server.port)
    }

    /// What members said of themselves counts no more, only that they hold data.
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

    /// Takes over every reading of `newer`; what it did not ask stays.
    pub fn merge(&mut self, newer: Self) {
        // A word about others is as old as what its host said of its own members.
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
