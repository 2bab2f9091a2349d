//! The service probes of one host and their results, with one field per product.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::shared::Shared;
use crate::facts::group_member::{GroupMember, MemberFact};
use crate::facts::reading::{Fact, unanswered_fact};
use crate::facts::services::docker::{self, DockerImage};
use crate::facts::services::etcd::{self, EtcdEndpoint, EtcdFact};
use crate::facts::services::k3s::kubernetes::KubernetesFact;
use crate::facts::services::k3s::{self, K3sEndpoint, kubernetes};
use crate::facts::services::patroni::{self, PatroniEndpoint, PatroniFact};
use crate::facts::services::peers;
use crate::facts::services::peers::{PeerFacts, PeerNeeds};
use crate::facts::services::postgres::{self, PostgresFacts, PostgresNeeds, PostgresServer};
use crate::facts::services::sql::{self, DEFAULT_PSQL, SqlQuery, SqlResult};
use crate::facts::task::{ProbeSection, SECTION_SECONDS, Task};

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
    /// Whether to list Docker's images.
    pub images: bool,
    /// The queries for each local PostgreSQL server, by port.
    pub postgres: BTreeMap<String, PostgresNeeds>,
    /// The queries that share the sessions of those servers.
    pub sql: BTreeSet<SqlQuery>,
    /// The probes that this host runs against other hosts.
    pub peers: PeerNeeds,
    /// The local members of the groups that playbooks declare, by group.
    pub declared: BTreeMap<&'static str, Shared<GroupMember>>,
}

impl ServiceNeeds {
    /// Returns the queries for a local PostgreSQL server, inserting an empty set if there is none.
    pub fn postgres(&mut self, server: &PostgresServer) -> &mut PostgresNeeds {
        let needs = self.postgres.entry(server.port.clone()).or_insert_with(|| PostgresNeeds::new(server));
        if needs.server.psql == DEFAULT_PSQL {
            needs.server.clone_from(server);
        }
        needs
    }

    pub fn add_sql(&mut self, query: &SqlQuery) {
        self.postgres(&query.default_server());
        self.sql.insert(query.clone());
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

    pub fn sections(&self) -> Vec<ProbeSection> {
        let mut sections = Vec::new();
        for (name, endpoint) in &self.etcd {
            sections.push(etcd::probe_task(endpoint).into_section(format!("etcd:{name}")));
        }
        if let Some(endpoint) = &self.patroni {
            sections.push(patroni::probe_task(endpoint, self.patroni_no_wait).into_section("patroni"));
        }
        sections.extend(self.k3s.as_ref().map(|endpoint| k3s::probe_task(endpoint).into_section("k3s")));
        if self.images {
            sections.push(ProbeSection {
                name: "images".to_owned(),
                seconds: SECTION_SECONDS,
                task: docker::probe_task(),
            });
        }
        for (port, needs) in &self.postgres {
            let queries: String = self.sql_on(port).iter().map(SqlQuery::script).collect();
            let task = postgres::probe_task(needs, &queries);
            sections.push(ProbeSection { name: format!("postgres:{port}"), seconds: SECTION_SECONDS, task });
        }
        let declared =
            self.declared.iter().map(|(name, member)| (format!("group:{name}"), member.probe_script()));
        for (name, script) in peers::sections(&self.peers).into_iter().chain(declared) {
            sections.push(Task::shell(&script).into_section(name));
        }
        sections
    }

    fn sql_on(&self, port: &str) -> BTreeSet<SqlQuery> {
        self.sql.iter().filter(|query| query.port == port).cloned().collect()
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
        let (mut servers, mut sql) = (BTreeMap::new(), BTreeMap::new());
        for (port, needs) in &self.postgres {
            let session = section(&format!("postgres:{port}"));
            let catalog = session.map(|(body, status)| (sql::catalog_output(body), status));
            let facts = postgres::parse_facts(needs, catalog);
            let has_answered = facts.server_role.present().is_some();
            sql.extend(sql::parse_results(&self.sql_on(port), session, has_answered));
            servers.insert(port.clone(), facts);
        }
        let declared = |member: &Shared<GroupMember>| {
            let output = body(&format!("group:{}", member.group));
            (member.group, MemberFact::parse(member, output.unwrap_or_default()))
        };
        let api_endpoint = self.k3s.as_ref().filter(|endpoint| !endpoint.extra_paths.is_empty());
        ServiceFacts {
            etcd: self.etcd.keys().map(member).collect(),
            patroni: self.patroni.as_ref().map(|_| patroni()),
            k3s: self.k3s.as_ref().map(|_| k3s()),
            k3s_ca_hash: body("k3s").and_then(k3s::parse_ca_hash),
            kubernetes: api_endpoint.and_then(|_| body("k3s")).map(kubernetes::parse_fact),
            images: body("images").map(docker::parse_images),
            postgres: servers,
            sql,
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
    pub k3s_ca_hash: Option<String>,
    /// The cluster state from the Kubernetes API, if it was queried.
    pub kubernetes: Option<KubernetesFact>,
    pub images: Option<Vec<DockerImage>>,
    /// The contents of each PostgreSQL server, by port.
    pub postgres: BTreeMap<String, PostgresFacts>,
    pub sql: BTreeMap<SqlQuery, SqlResult>,
    /// The results of probing other hosts.
    pub peers: PeerFacts,
    /// The local members of the groups that playbooks declare, by group.
    pub declared: BTreeMap<&'static str, MemberFact>,
}

impl ServiceFacts {
    /// Returns the entries of this host in the lists that a step can name in `observed`.
    pub(crate) fn observed(&self, host: &str) -> impl Iterator<Item = (String, String)> {
        // A server without data may still have the token of an earlier cluster.
        let has_data = self.k3s.as_ref().and_then(Fact::present).is_some_and(|server| server.has_data);
        let ca_hash = self.k3s_ca_hash.clone().filter(|_| has_data).map(|hash| ("k3s_ca".to_owned(), hash));
        let digests = self.images.iter().flatten().flat_map(DockerImage::tagged_digests);
        digests
            .map(move |(image, digest)| (format!("image_digests.{image}"), format!("{host} {digest}")))
            .chain(ca_hash)
    }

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
        self.sql.extend(newer.sql);
        self.declared.extend(newer.declared);
        self.patroni = newer.patroni.or(self.patroni.take());
        if newer.k3s.is_some() {
            (self.k3s, self.k3s_ca_hash) = (newer.k3s, newer.k3s_ca_hash);
        }
        self.images = newer.images.or(self.images.take());
        self.kubernetes = newer.kubernetes.or(self.kubernetes.take());
        for (port, newer) in newer.postgres {
            match self.postgres.get_mut(&port) {
                Some(known) => known.merge(newer),
                None => drop(self.postgres.insert(port, newer)),
            }
        }
    }
}
