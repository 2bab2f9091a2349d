//! The state of an etcd cluster, combined from the facts of its members.

use std::collections::{BTreeMap, BTreeSet};

use super::{EtcdFact, EtcdRow};
use crate::quorum::margin;
use crate::reading::{Fact, Health, Known, Tally};

/// The membership, health and remaining fault tolerance of an etcd cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EtcdView {
    /// Whether any member has data.
    pub formed: bool,
    /// The member list from the member with the highest applied index. A removed member still
    /// returns an outdated list.
    pub members: Vec<EtcdRow>,
    /// The applied index of the member that supplied `members`.
    applied: u64,
    /// The names of the members that report themselves healthy.
    pub healthy: Vec<String>,
    /// The members that respond but fail their health check, and whether each has a leader.
    failing: BTreeMap<String, bool>,
    /// The name of the Raft leader.
    pub leader: Option<String>,
    pub auth: Option<bool>,
    /// The alarms that block writes: `NOSPACE` or `CORRUPT`.
    pub alarms: BTreeSet<String>,
    /// The hosts that run a member of each cluster, by cluster id.
    pub clusters: BTreeMap<String, Vec<String>>,
    /// The names of the members that have no data on their host.
    pub empty: Vec<String>,
    /// The names of the members whose probe failed.
    pub unread: Vec<String>,
    /// The results of peer probes, for members that could not be probed directly: the probing host,
    /// and whether the member is healthy.
    pub heard: BTreeMap<String, (String, bool)>,
    /// The host of each probed member.
    pub hosts: BTreeMap<String, String>,
}

impl EtcdView {
    /// Adds the result of probing a member on its own host. If the host has become unreachable, the
    /// result is stale and the member counts as unreadable.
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

    /// Describes the active alarms and their remedy, using `title` as the cluster's display name.
    /// Failover is impossible until the alarms are cleared.
    pub fn alarm(&self, title: &str) -> Option<String> {
        let alarms: Vec<&str> = self.alarms.iter().map(String::as_str).collect();
        (!alarms.is_empty()).then(|| {
            format!(
                "{title} rejects writes (alarm {}): free space with `etcdctl compact REVISION` and \
                 `etcdctl defrag --cluster`, then `etcdctl alarm disarm` (for CORRUPT, remove the affected \
                 member and run `hacluster apply` to rejoin it)",
                alarms.join(", ")
            )
        })
    }

    /// Returns the number of voting members in the member list.
    pub fn voters(&self) -> usize {
        self.votes(&self.members).0
    }

    /// Returns how many votes can be lost before writes stop. The result is negative if quorum is
    /// already lost.
    pub fn margin(&self) -> isize {
        self.votes(&self.members).1
    }

    /// Returns the number of voters and the margin of a cluster with the given members.
    pub fn votes<'a>(&self, members: impl IntoIterator<Item = &'a EtcdRow>) -> (usize, isize) {
        let voters: Vec<&EtcdRow> = members.into_iter().filter(|m| !m.learner).collect();
        let alive = voters.iter().filter(|m| self.healthy.contains(&m.name)).count();
        (voters.len(), margin(alive, voters.len()))
    }

    /// Records that `host` runs a member of the cluster `id`. The id is stored in hexadecimal, as
    /// etcd's tools print it.
    fn belongs(&mut self, id: &str, host: &str) {
        let id = id.parse::<u64>().map_or_else(|_| id.to_owned(), |id| format!("{id:x}"));
        let hosts = self.clusters.entry(id).or_default();
        if !hosts.iter().any(|known| known == host) {
            hosts.push(host.to_owned());
        }
    }

    /// Returns those of `members` that could not be probed.
    ///
    /// While there are any, a member without data must not bootstrap a cluster. It would forget the
    /// votes that it has cast, or create a second cluster.
    pub fn unseen<'a>(&self, members: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
        let unread = |name: &str| self.unread.iter().any(|unread| unread == name);
        members.filter(|name| !self.hosts.contains_key(*name) || unread(name)).collect()
    }

    /// Returns whether a running member has a leader, if no member of the cluster is healthy.
    /// Returns `None` otherwise.
    ///
    /// Without a quorum, or with an alarm, all members fail their health check. They are not down.
    pub fn stalled(&self, name: &str) -> Option<bool> {
        let has_healthy = !self.healthy.is_empty() || self.heard.values().any(|(_, healthy)| *healthy);
        self.failing.get(name).copied().filter(|_| !has_healthy)
    }

    /// Returns whether members of more than one cluster respond.
    pub fn split(&self) -> bool {
        self.clusters.len() > 1
    }

    /// Adds the result of a peer probe. One successful probe outweighs any number of failed ones.
    pub(crate) fn hear(&mut self, by: &str, name: &str, healthy: bool) {
        let heard = self.heard.entry(name.to_owned()).or_insert_with(|| (by.to_owned(), false));
        if healthy && !heard.1 {
            *heard = (by.to_owned(), true);
        }
    }

    /// Returns a member's health, from its own probe or else from a peer probe.
    pub fn known(&self, name: &str) -> Known<'_> {
        let asked = self.hosts.contains_key(name) && !self.unread.iter().any(|unread| unread == name);
        let own = asked.then(|| self.healthy.iter().any(|healthy| healthy == name));
        Known::new(own, self.heard.get(name).map(|(by, well)| (by, *well)))
    }

    /// Counts the votes of a cluster with the given members, using both direct and peer probes.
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
