//! The state of an etcd cluster, combined from the facts of its members.

use std::collections::{BTreeMap, BTreeSet};

use super::{EtcdFact, EtcdRow};
use crate::base::printed_command::HACLUSTER;
use crate::base::quorum::margin;
use crate::facts::reading::{Fact, Health, ObservedHealth, VoteTally};

const COMPACT: &str = r"etcdctl compact $(etcdctl endpoint status -w fields | grep -Pom1 'Revision\D+\K\d+')";

/// The membership, health and remaining fault tolerance of an etcd cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EtcdView {
    /// Whether any member has data.
    pub is_formed: bool,
    /// The member list from the member with the highest applied index. A removed member still
    /// returns an outdated list.
    pub members: Vec<EtcdRow>,
    /// The applied index of the member that supplied `members`.
    applied_index: u64,
    /// Whether `members` comes from a healthy cluster that was rebuilt after a loss of quorum. Its log
    /// starts again at 1, so its index cannot be compared with that of the cluster it replaced.
    is_rebuilt: bool,
    /// The hosts with a member that has a leader.
    hosts_with_leader: BTreeSet<String>,
    /// The names of the members that report themselves healthy.
    pub healthy: Vec<String>,
    /// The members that respond but fail their health check. The value is true if the member has a
    /// leader.
    failing: BTreeMap<String, bool>,
    /// The name of the Raft leader.
    pub leader: Option<String>,
    pub is_auth_enabled: Option<bool>,
    /// The alarms that block writes: `NOSPACE` or `CORRUPT`.
    pub alarms: BTreeSet<String>,
    /// The hosts that run a member of each cluster, by cluster id.
    pub clusters: BTreeMap<String, Vec<String>>,
    /// The names of the members that have no data on their host.
    pub without_data: Vec<String>,
    /// The names of the members whose probe failed.
    pub unreadable: Vec<String>,
    /// The names of the members whose health check timed out.
    pub timed_out: Vec<String>,
    /// The results for members that could only be probed from another host. Each value holds the
    /// probing host and whether the member is healthy.
    pub peer_reports: BTreeMap<String, (String, bool)>,
    /// The host of each probed member.
    pub hosts: BTreeMap<String, String>,
}

impl EtcdView {
    /// Adds the result of probing a member on its own host. If the host has become unreachable, the
    /// result is stale and the member counts as unreadable.
    pub(crate) fn add_probe_result(
        &mut self,
        name: &str,
        host: &str,
        fact: &Fact<EtcdFact>,
        is_unreachable: bool,
    ) {
        self.hosts.insert(name.to_owned(), host.to_owned());
        match fact {
            Fact::Present(fact) => self.add(name, host, fact),
            _ => self.unreadable.push(name.to_owned()),
        }
        if is_unreachable {
            self.unreadable.push(name.to_owned());
        }
    }

    fn add(&mut self, name: &str, host: &str, fact: &EtcdFact) {
        if let Some(id) = &fact.cluster_id {
            self.record_cluster_id(id, host);
        }
        if !fact.has_data {
            self.without_data.push(name.to_owned());
        }
        self.is_formed |= fact.has_data || !fact.members.is_empty();
        if fact.has_timed_out {
            self.timed_out.push(name.to_owned());
        }
        if fact.is_healthy {
            self.healthy.push(name.to_owned());
        } else if fact.member_id.is_some() || !fact.members.is_empty() {
            self.failing.insert(name.to_owned(), fact.leader_id.is_some());
        }
        let is_rebuilt = fact.is_rebuilt && fact.is_healthy;
        let progress = (is_rebuilt, fact.applied_index, fact.members.len());
        if !fact.members.is_empty() && progress > (self.is_rebuilt, self.applied_index, self.members.len()) {
            self.members.clone_from(&fact.members);
            self.applied_index = fact.applied_index;
            self.is_rebuilt = is_rebuilt;
        }
        if fact.leader_id.is_some() {
            self.hosts_with_leader.insert(host.to_owned());
        }
        if self.is_rebuilt {
            // Members of the replaced cluster are not a split brain unless they elect a leader.
            self.clusters.retain(|_, hosts| hosts.iter().any(|host| self.hosts_with_leader.contains(host)));
        }
        if let Some(leader) = &fact.leader_id
            && let Some(row) = fact.members.iter().find(|m| &m.id == leader)
        {
            self.leader = Some(row.name.clone());
        }
        self.is_auth_enabled = self.is_auth_enabled.max(fact.is_auth_enabled);
        self.alarms.extend(fact.alarms.iter().cloned());
    }

    /// Makes the health of the members whose check timed out unknown.
    pub(crate) fn forget_timed_out(&mut self) {
        self.failing.retain(|name, _| !self.timed_out.contains(name));
        self.unreadable.extend(self.timed_out.iter().cloned());
    }

    /// Returns whether only members whose check timed out could have named the leader.
    pub fn is_leader_unknown(&self) -> bool {
        self.leader.is_none() && self.failing.is_empty() && !self.timed_out.is_empty()
    }

    /// Describes the active alarms and their remedy, using `title` as the cluster's display name.
    /// Failover is impossible until the alarms are cleared.
    pub fn alarm_message(&self, title: &str) -> Option<String> {
        let alarms: Vec<&str> = self.alarms.iter().map(String::as_str).collect();
        // hacluster's wrapper of etcdctl connects to Patroni's etcd, which may run on the same node.
        let place = if title == "etcd" {
            "as root on an etcd node"
        } else {
            "on a K3s server, with /usr/bin/etcdctl, https://127.0.0.1:2382 and the client certificate in \
             /var/lib/rancher/k3s/server/tls/etcd"
        };
        (!alarms.is_empty()).then(|| {
            format!(
                "{title} rejects writes (alarm {}): {place}, free space with `{COMPACT}` and \
                 `etcdctl defrag --cluster`, then `etcdctl alarm disarm` (for CORRUPT, remove the affected \
                 member and run `{HACLUSTER} apply` to rejoin it)",
                alarms.join(", ")
            )
        })
    }

    /// Returns the number of voting members in the member list.
    pub fn voters(&self) -> usize {
        self.voters_and_margin(&self.members).0
    }

    /// Returns how many votes can be lost before writes stop. The result is negative if quorum is
    /// already lost.
    pub fn margin(&self) -> isize {
        self.voters_and_margin(&self.members).1
    }

    /// Returns the number of voters among `members`, and how many votes they can lose before writes
    /// stop.
    pub fn voters_and_margin<'a>(&self, members: impl IntoIterator<Item = &'a EtcdRow>) -> (usize, isize) {
        let voters: Vec<&EtcdRow> = members.into_iter().filter(|m| !m.is_learner).collect();
        let alive = voters.iter().filter(|m| self.healthy.contains(&m.name)).count();
        (voters.len(), margin(alive, voters.len()))
    }

    /// Records that `host` runs a member of the cluster `id`. The id is stored in hexadecimal, as
    /// etcd's tools print it.
    fn record_cluster_id(&mut self, id: &str, host: &str) {
        let id = id.parse::<u64>().map_or_else(|_| id.to_owned(), |id| format!("{id:x}"));
        let hosts = self.clusters.entry(id).or_default();
        if !hosts.iter().any(|known| known == host) {
            hosts.push(host.to_owned());
        }
    }

    /// Returns the `members` that could not be probed.
    ///
    /// While any member is unobserved, a member without data must not bootstrap a cluster.
    /// Bootstrapping would discard that member's earlier votes, or create a second cluster.
    pub fn unobserved<'a>(&self, members: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
        let is_unreadable = |name: &str| self.unreadable.iter().any(|unread| unread == name);
        members.filter(|name| !self.hosts.contains_key(*name) || is_unreadable(name)).collect()
    }

    /// If no member of the cluster is healthy, returns whether the running member `name` has a
    /// leader. Returns `None` otherwise.
    ///
    /// Without a quorum, or with an alarm, all members fail their health check even though they are
    /// running.
    pub fn stalled(&self, name: &str) -> Option<bool> {
        let has_healthy = !self.healthy.is_empty() || self.peer_reports.values().any(|(_, healthy)| *healthy);
        self.failing.get(name).copied().filter(|_| !has_healthy)
    }

    /// Returns whether members of more than one cluster respond.
    pub fn has_split_brain(&self) -> bool {
        self.clusters.len() > 1
    }

    /// Adds the result of probing a member from another host. One successful probe outweighs any
    /// number of failed ones.
    pub(crate) fn add_peer_report(&mut self, observer: &str, name: &str, is_healthy: bool) {
        let report = self.peer_reports.entry(name.to_owned()).or_insert_with(|| (observer.to_owned(), false));
        if is_healthy && !report.1 {
            *report = (observer.to_owned(), true);
        }
    }

    /// Returns a member's health, as probed on its own host or else from another host.
    pub fn member_health(&self, name: &str) -> ObservedHealth<'_> {
        let was_probed =
            self.hosts.contains_key(name) && !self.unreadable.iter().any(|unreadable| unreadable == name);
        let direct = was_probed.then(|| self.healthy.iter().any(|healthy| healthy == name));
        ObservedHealth::new(
            direct,
            self.peer_reports.get(name).map(|(observer, is_healthy)| (observer, *is_healthy)),
        )
    }

    /// Counts the votes of a cluster with the given members, using both direct and peer probes.
    pub fn tally<'a>(&self, members: impl IntoIterator<Item = &'a EtcdRow>) -> VoteTally {
        let mut tally = VoteTally::default();
        for row in members.into_iter().filter(|row| !row.is_learner) {
            tally.total += 1;
            match self.member_health(&row.name).health {
                Health::Healthy => tally.healthy += 1,
                Health::Unknown => tally.unknown += 1,
                Health::Unhealthy => {}
            }
        }
        tally
    }
}
