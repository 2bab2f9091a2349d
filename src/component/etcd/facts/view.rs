//! Owns what all members of etcd say together: who they are, who is healthy, how
//! many more can be lost. Must not know other groups.

use std::collections::{BTreeMap, BTreeSet};

use super::{EtcdFact, EtcdRow};
use crate::quorum::margin;
use crate::reading::{Fact, Health, Known, Tally};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EtcdView {
    /// Some member holds data.
    pub formed: bool,
    /// Who the members are, by the word of the one that knows most of the log: one that was
    /// taken out still tells an older list.
    pub members: Vec<EtcdRow>,
    /// How much of the log it knows.
    applied: u64,
    /// Names of members that say they are healthy.
    pub healthy: Vec<String>,
    /// Names of members that respond but fail their health check, and whether each has a leader.
    failing: BTreeMap<String, bool>,
    /// Name of the raft leader.
    pub leader: Option<String>,
    pub auth: Option<bool>,
    /// What stops its writes: `NOSPACE`, `CORRUPT`.
    pub alarms: BTreeSet<String>,
    /// Hosts by the id of the etcd cluster they have a member of.
    pub clusters: BTreeMap<String, Vec<String>>,
    /// Names of members whose host has no data of them.
    pub empty: Vec<String>,
    /// Names of members that were asked but could not be read.
    pub unread: Vec<String>,
    /// What another host heard of a member that could not be asked itself: which
    /// host, and whether it is healthy.
    pub heard: BTreeMap<String, (String, bool)>,
    /// Host of each member that was asked.
    pub hosts: BTreeMap<String, String>,
}

impl EtcdView {
    /// What a member said on its host. `silent`: it does not answer any more, and what it
    /// said before is no word about now.
    pub(crate) fn asked(&mut self, name: &str, host: &str, fact: &Fact<EtcdFact>, silent: bool) {
        self.hosts.insert(name.to_owned(), host.to_owned());
        match fact {
            Fact::Present(fact) => self.add(name, host, fact),
            _ => self.unread.push(name.to_owned()),
        }
        if silent {
            self.unread.push(name.to_owned());
        }
    }

    fn add(&mut self, name: &str, host: &str, fact: &EtcdFact) {
        if let Some(id) = &fact.cluster_id {
            self.belongs(id, host);
        }
        if !fact.data {
            self.empty.push(name.to_owned());
        }
        self.formed |= fact.data || !fact.members.is_empty();
        if fact.healthy {
            self.healthy.push(name.to_owned());
        } else if fact.member_id.is_some() || !fact.members.is_empty() {
            self.failing.insert(name.to_owned(), fact.leader_id.is_some());
        }
        let known = (fact.applied, fact.members.len());
        if !fact.members.is_empty() && known > (self.applied, self.members.len()) {
            self.members.clone_from(&fact.members);
            self.applied = fact.applied;
        }
        if let Some(leader) = &fact.leader_id
            && let Some(row) = fact.members.iter().find(|m| &m.id == leader)
        {
            self.leader = Some(row.name.clone());
        }
        self.auth = self.auth.max(fact.auth);
        self.alarms.extend(fact.alarms.iter().cloned());
    }

    /// Its alarms with the way out: until then nobody can take over from a leader. `title`:
    /// as people call this etcd.
    pub fn alarm(&self, title: &str) -> Option<String> {
        let alarms: Vec<&str> = self.alarms.iter().map(String::as_str).collect();
        (!alarms.is_empty()).then(|| {
            format!(
                "{title} takes no writes, its alarm is {}: make room with `etcdctl compact REVISION` and \
                 `etcdctl defrag --cluster`, then `etcdctl alarm disarm` (CORRUPT: remove that member, and \
                 `hacluster apply` joins it anew)",
                alarms.join(", ")
            )
        })
    }

    /// Voters of the cluster as it stands, or as planned while it is not formed.
    pub fn voters(&self) -> usize {
        self.votes(&self.members).0
    }

    /// Votes that can be lost before writes stop; negative when they have.
    pub fn margin(&self) -> isize {
        self.votes(&self.members).1
    }

    /// The same two of a cluster with these members.
    pub fn votes<'a>(&self, members: impl IntoIterator<Item = &'a EtcdRow>) -> (usize, isize) {
        let voters: Vec<&EtcdRow> = members.into_iter().filter(|m| !m.learner).collect();
        let alive = voters.iter().filter(|m| self.healthy.contains(&m.name)).count();
        (voters.len(), margin(alive, voters.len()))
    }

    /// `host` has a member of the cluster with this id, which etcd's own tools
    /// show as hexadecimal.
    fn belongs(&mut self, id: &str, host: &str) {
        let id = id.parse::<u64>().map_or_else(|_| id.to_owned(), |id| format!("{id:x}"));
        let hosts = self.clusters.entry(id).or_default();
        if !hosts.iter().any(|known| known == host) {
            hosts.push(host.to_owned());
        }
    }

    /// Of these members the ones that nobody could look at. While there are any, an empty one
    /// must not start as a first one: it would forget the votes it gave, or make a second
    /// cluster.
    pub fn unseen<'a>(&self, members: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
        let unread = |name: &str| self.unread.iter().any(|unread| unread == name);
        members.filter(|name| !self.hosts.contains_key(*name) || unread(name)).collect()
    }

    /// For a running member of a cluster in which no member is healthy: whether it has a leader.
    ///
    /// Without a quorum, or with an alarm, all members fail their health check. They are not down.
    pub fn stalled(&self, name: &str) -> Option<bool> {
        let has_healthy = !self.healthy.is_empty() || self.heard.values().any(|(_, healthy)| *healthy);
        self.failing.get(name).copied().filter(|_| !has_healthy)
    }

    /// Disjoint clusters answer.
    pub fn split(&self) -> bool {
        self.clusters.len() > 1
    }

    /// One host that heard a member outweighs those that did not.
    pub(crate) fn hear(&mut self, by: &str, name: &str, healthy: bool) {
        let heard = self.heard.entry(name.to_owned()).or_insert_with(|| (by.to_owned(), false));
        if healthy && !heard.1 {
            *heard = (by.to_owned(), true);
        }
    }

    pub fn known(&self, name: &str) -> Known<'_> {
        let asked = self.hosts.contains_key(name) && !self.unread.iter().any(|unread| unread == name);
        let own = asked.then(|| self.healthy.iter().any(|healthy| healthy == name));
        Known::new(own, self.heard.get(name).map(|(by, well)| (by, *well)))
    }

    /// The votes of a cluster with these members, by everybody's word.
    pub fn tally<'a>(&self, members: impl IntoIterator<Item = &'a EtcdRow>) -> Tally {
        let mut tally = Tally::default();
        for row in members.into_iter().filter(|row| !row.learner) {
            tally.total += 1;
            match self.known(&row.name).health {
                Health::Well => tally.well += 1,
                Health::Unknown => tally.unknown += 1,
                Health::Broken => {}
            }
        }
        tally
    }
}
