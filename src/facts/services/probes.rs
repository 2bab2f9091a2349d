//! The service probes of one host and their results, with one field per product.

use std::collections::BTreeMap;

use crate::base::shared::Shared;
use crate::facts::group_member::{GroupMember, MemberFact};
use crate::facts::reading::{Fact, unanswered_fact};
use crate::facts::services::etcd::{self, EtcdEndpoint, EtcdFact};
use crate::facts::services::k3s::kubernetes::KubernetesFact;
use crate::facts::services::k3s::{self, K3sEndpoint, kubernetes};
use crate::facts::services::patroni::{self, PatroniEndpoint, PatroniFact};
use crate::facts::services::peers;
use crate::facts::services::peers::{PeerFacts, PeerNeeds};
use crate::facts::services::postgres::{self, PostgresFacts, PostgresNeeds, PostgresServer};

/// The name and shell script of one section of a probe.
pub type ProbeSection = (String, String);

/// The service probes to run on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceNeeds {
    /// The local etcd members, by name.
    pub etcd: BTreeMap<String, EtcdEndpoint>,
    pub patroni: Option<PatroniEndpoint>,
    /// Whether Patroni should respond without waiting for PostgreSQL, because the probe is repeated
    /// soon.
    pub patroni_no_wait: bool,
    pub k3s: Option<K3sEndpoint>,
    /// The queries for each local PostgreSQL server, by port.
    pub postgres: BTreeMap<String, PostgresNeeds>,
    /// The probes that this host runs against other hosts.
    pub peers: PeerNeeds,
    /// The local members of the groups that playbooks declare, by group.
    pub declared: BTreeMap<&'static str, Shared<GroupMember>>,
}

impl ServiceNeeds {
    /// Returns the queries for a local PostgreSQL server, inserting an empty set if there is none.
    pub fn postgres(&mut self, server: &PostgresServer) -> &mut PostgresNeeds {
        self.postgres.entry(server.port.clone()).or_insert_with(|| PostgresNeeds::new(server))
    }

    /// Keeps only the probes that report the health of replicated groups, such as etcd or Patroni,
    /// and of their members.
    #[must_use]
    pub fn group_probes_only(self) -> Self {
        Self {
            etcd: self.etcd,
            patroni: self.patroni,
            k3s: self.k3s,
            declared: self.declared,
            ..Self::default()
        }
    }

    /// Returns only the health probes of the named group, for polling it.
    #[must_use]
    pub fn probes_for_group(&self, group: &str) -> Self {
        match group {
            "etcd" => Self { etcd: self.etcd.clone(), ..Self::default() },
            "patroni" => Self {
                patroni: self.patroni.clone(),
                patroni_no_wait: self.patroni.is_some(),
                ..Self::default()
            },
            "k3s" => Self { k3s: self.k3s.clone(), ..Self::default() },
            _ => {
                let mut declared = self.declared.clone();
                declared.retain(|name, _| *name == group);
                Self { declared, ..Self::default() }
            }
        }
    }

    /// Returns the probe sections as lists. The lists run in parallel, and the sections within a
    /// list run in sequence.
    pub fn sections(&self, seconds: u32) -> Vec<Vec<ProbeSection>> {
        let members =
            self.etcd.iter().map(|(name, endpoint)| (format!("etcd:{name}"), etcd::probe_script(endpoint)));
        let patroni = self
            .patroni
            .iter()
            .map(|endpoint| ("patroni".to_owned(), patroni::probe_script(endpoint, self.patroni_no_wait)));
        let k3s = self.k3s.iter().map(|endpoint| ("k3s".to_owned(), k3s::probe_script(endpoint)));
        let servers = self.postgres.iter();
        let servers =
            servers.map(|(port, needs)| (format!("postgres:{port}"), postgres::probe_script(needs, seconds)));
        let peer_sections = peers::sections(&self.peers).into_iter().map(|section| vec![section]);
        [members.collect(), patroni.collect(), k3s.collect(), servers.collect()]
            .into_iter()
            .chain(peer_sections)
            .chain(
                self.declared
                    .iter()
                    .map(|(name, member)| vec![(format!("group:{name}"), member.probe_script())]),
            )
            .collect()
    }

    /// Parses the results, using `section` to look up a section's output and exit status by name.
    pub fn parse_facts<'a>(&self, section: impl Fn(&str) -> Option<(&'a str, i32)>) -> ServiceFacts {
        let body = |name: &str| section(name).map(|(body, _)| body);
        let member = |name: &String| {
            let output = body(&format!("etcd:{name}"));
            (name.clone(), output.map_or_else(unanswered_fact, |text| Fact::Present(etcd::parse_fact(text))))
        };
        let patroni = || {
            body("patroni").map_or_else(unanswered_fact, |output| Fact::Present(patroni::parse_fact(output)))
        };
        let k3s =
            || body("k3s").map_or_else(unanswered_fact, |output| Fact::Present(k3s::parse_fact(output)));
        let server = |(port, needs): (&String, &PostgresNeeds)| {
            (port.clone(), postgres::parse_facts(needs, section(&format!("postgres:{port}"))))
        };
        let declared = |member: &Shared<GroupMember>| {
            let output = body(&format!("group:{}", member.group));
            (member.group, MemberFact::parse(member, output.unwrap_or_default()))
        };
        let api_endpoint = self.k3s.as_ref().filter(|endpoint| !endpoint.extra_paths.is_empty());
        ServiceFacts {
            etcd: self.etcd.keys().map(member).collect(),
            patroni: self.patroni.as_ref().map(|_| patroni()),
            k3s: self.k3s.as_ref().map(|_| k3s()),
            kubernetes: api_endpoint.and_then(|_| body("k3s")).map(kubernetes::parse_fact),
            postgres: self.postgres.iter().map(server).collect(),
            declared: self.declared.values().map(declared).collect(),
            peers: peers::parse_facts(&self.peers, body),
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
    /// The local members of the groups that playbooks declare, by group.
    pub declared: BTreeMap<&'static str, MemberFact>,
}

impl ServiceFacts {
    /// Returns the facts of a PostgreSQL server, if it was queried.
    pub fn server(&self, server: &PostgresServer) -> Option<&PostgresFacts> {
        self.postgres.get(&server.port)
    }

    /// Discards the state that the host's cluster members reported, except whether each member has
    /// data.
    pub fn clear_member_state(&mut self) {
        for fact in self.etcd.values_mut().chain(&mut self.k3s) {
            if let Fact::Present(member) = fact {
                *member = EtcdFact { has_data: member.has_data, ..EtcdFact::default() };
            }
        }
        if let Some(Fact::Present(member)) = &mut self.patroni {
            *member = PatroniFact { has_data: member.has_data, ..PatroniFact::default() };
        }
        self.declared.values_mut().for_each(|member| *member = member.without_state());
        self.postgres.values_mut().for_each(|server| server.runtime_config = None);
    }

    /// Overwrites these facts with those in `newer`, and keeps the facts that `newer` did not
    /// probe.
    pub fn merge(&mut self, newer: Self) {
        // The results of probing other hosts are discarded as soon as a newer probe reports on this
        // host's own members.
        if newer.patroni.is_some() || !newer.etcd.is_empty() || newer.peers != PeerFacts::default() {
            self.peers = newer.peers;
        }
        self.etcd.extend(newer.etcd);
        self.declared.extend(newer.declared);
        self.patroni = newer.patroni.or(self.patroni.take());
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
