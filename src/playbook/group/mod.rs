//! Replicated groups and the rules for disrupting their members safely.
//!
//! The [`Group`] trait is the engine's only view of a clustered service. It reports whether the
//! group and its members are healthy, which member leads, and in which order hosts are restarted.
//! Each product implements the trait in its own directory under `component`, and `component::registry::groups`
//! gives each implementation a [`GroupId`]. `declared` implements it for the groups that playbooks declare.
//!
//! Before the executor disrupts a member, it checks with the group. A [`Refusal`] explains why the
//! disruption is unsafe now, and a [`Handover`] names the member that must take over as leader
//! first.
//!
//! Every method is a pure function of the cluster [`View`]. The planner can therefore simulate a
//! rolling restart with the same rules that the executor follows.

mod declared;
mod handover;
mod id;
mod refusal;
pub(crate) mod member_summary;

pub use handover::{Handover, HandoverHooks};
pub(crate) use id::BUILT_IN_GROUPS;
pub use id::GroupId;
pub use refusal::{Refusal, RefusalReason};

use std::collections::BTreeSet;

use crate::facts::{View, VoteTally};

/// The order in which members start when none of them has data yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Formation {
    /// All members start together, because a single member cannot become healthy.
    Together,
    /// The preferred member starts first, and then all the others start together.
    SeedFirst,
    /// Members start one at a time, beginning with the preferred member.
    Sequential,
}

impl Formation {
    /// Splits the members into batches that start together, in start order.
    pub(crate) fn start_batches<T>(self, mut members: Vec<T>) -> Vec<Vec<T>> {
        match self {
            Self::SeedFirst if members.len() > 1 => {
                let others = members.split_off(1);
                vec![members, others]
            }
            Self::Together | Self::SeedFirst => vec![members],
            Self::Sequential => members.into_iter().map(|member| vec![member]).collect(),
        }
    }
}

/// The members and hosts that are being permanently removed from a group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Departures {
    /// The names or ids of the departing members.
    pub members: BTreeSet<String>,
    /// The hosts on which a member stops.
    pub hosts: BTreeSet<String>,
}

/// The health, leadership and disruption rules of a replicated service.
pub trait Group: Sync {
    /// Returns the name that playbooks and ledgers use for the group.
    fn name(&self) -> &'static str;

    /// Returns whether clients immediately notice the loss of the group's leader.
    fn is_client_facing(&self) -> bool {
        false
    }

    /// Returns the name of the store that holds the resources shared by all members. The kinds of
    /// those resources return the same name from their own `shared_store`.
    fn shared_store(&self) -> Option<&'static str>;

    /// Returns whether only the leader accepts changes to the shared store, because members do not forward them.
    fn writes_only_on_leader(&self) -> bool {
        false
    }

    /// Returns whether the group is a read-only copy of another cluster, which manages the shared store.
    fn is_read_only(&self, _view: &View) -> bool {
        false
    }

    /// Returns whether any member has data. From then on, members are changed one at a time.
    fn is_formed(&self, view: &View) -> bool;

    fn formation(&self) -> Formation;

    /// Returns whether the group as a whole works. This requires a quorum, not every member.
    fn is_healthy(&self, view: &View) -> bool;

    /// Returns whether the member on `host` is healthy. If the host runs several members, `member`
    /// selects one.
    fn is_member_healthy(&self, host: &str, member: Option<&str>, view: &View) -> bool;

    /// Returns whether the member on `host` runs, but cannot become healthy until other members start.
    fn is_waiting_for_peers(&self, _host: &str, _view: &View) -> bool {
        false
    }

    /// Counts the votes for display, including members that only a peer could reach. Returns `None`
    /// if the group does not vote.
    fn tally(&self, _view: &View) -> Option<VoteTally> {
        None
    }

    /// Summarizes the state of the members, starting with those that are not healthy yet.
    fn describe_members(&self, view: &View) -> String;

    /// Returns the member name of the leader.
    fn leader(&self, view: &View) -> Option<String>;

    /// Returns the host of the leader.
    fn leader_host(&self, view: &View) -> Option<String>;

    /// Returns whether restarting the member on `host` is useless until the leader has restarted.
    fn waits_for_leader(&self, _host: &str, _view: &View) -> bool {
        false
    }

    /// Returns the handover that must happen before the member on `host` is disrupted, or `None` if
    /// no handover is needed. Fails if no member can take over.
    fn plan_handover(
        &self,
        host: &str,
        member: Option<&str>,
        view: &View,
    ) -> Result<Option<Handover>, Refusal>;

    /// Returns the scripts that prepare hosts for a handover, or `None` if clients do not notice
    /// handovers.
    fn handover_hooks(&self) -> Option<HandoverHooks> {
        None
    }

    /// Returns the reason why disrupting the members on `host` is unsafe now, or `None` if it is
    /// safe.
    fn blocks_disruption(&self, host: &str, member: Option<&str>, view: &View) -> Option<Refusal>;

    /// Returns the reason why the group cannot lose all members on `host` at once, or `None` if it
    /// can.
    fn blocks_host_outage(&self, host: &str, view: &View) -> Option<Refusal> {
        self.blocks_disruption(host, None, view)
    }

    /// Returns the host and name of each member that was healthy in `before` and is unhealthy in
    /// `now`. Members that were removed from the group do not count.
    fn newly_unhealthy(&self, before: &View, now: &View) -> Vec<(String, String)>;

    /// Describes the group that remains after a removal. Returns `None` if no member departs.
    fn describe_removal(&self, departures: &Departures, view: &View) -> Option<String>;

    /// Returns the log replay position, in bytes, of the members that are not healthy yet. A
    /// growing value means that those members are catching up by themselves.
    fn replay_progress(&self, _view: &View) -> u64 {
        0
    }

    /// Returns the number of seconds that a member may take to become healthy after it starts.
    fn health_timeout(&self) -> u64;

    /// Returns whether `host` is disrupted last because it runs the leader. An unhealthy leader of
    /// a healthy group is repaired like any other member.
    fn is_disrupted_last(&self, host: &str, view: &View) -> bool {
        let is_down = || self.is_healthy(view) && !self.is_member_healthy(host, None, view);
        self.leader_host(view).as_deref() == Some(host) && !is_down()
    }

    /// Sorts hosts into the order in which they are disrupted.
    ///
    /// Unhealthy members come first, because the change may repair them. The leader comes last,
    /// followed only by the members that must wait for it.
    fn rolling_order(&self, mut hosts: Vec<String>, view: &View) -> Vec<String> {
        hosts.sort_by_key(|host| {
            let is_healthy = self.is_member_healthy(host, None, view);
            (self.waits_for_leader(host, view), self.is_disrupted_last(host, view), is_healthy)
        });
        hosts
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::facts::services::etcd::EtcdRow;
    use crate::facts::services::patroni::PatroniRow;

    fn view(healthy: &[&str], streaming: &[&str]) -> View {
        let mut view = View::default();
        for host in ["a", "b", "c"] {
            view.services.etcd.hosts.insert(host.to_owned(), host.to_owned());
            let (id, name) = (host.to_owned(), host.to_owned());
            view.services.etcd.members.push(EtcdRow { id, name, peer_urls: Vec::new(), is_learner: false });
            let state = if streaming.contains(&host) { "streaming" } else { "starting" };
            let status =
                json!({ "state": "running", "role": "replica", "timeline": 1, "replication_state": state });
            view.services.patroni.statuses.insert(host.to_owned(), status);
        }
        view.services.etcd.healthy = healthy.iter().map(|name| (*name).to_owned()).collect();
        view
    }

    #[test]
    fn newly_unhealthy_members_were_healthy_before_and_are_still_members() {
        let before = view(&["a", "b"], &["a", "c"]);
        let mut now = view(&["a", "c"], &["a"]);
        let only = |host: &str| vec![(host.to_owned(), host.to_owned())];
        assert_eq!(GroupId::ETCD.newly_unhealthy(&before, &now), only("b"));
        assert_eq!(GroupId::PATRONI.newly_unhealthy(&before, &now), only("c"));
        now.services.etcd.members.retain(|row| row.name != "b");
        assert_eq!(GroupId::ETCD.newly_unhealthy(&before, &now), [], "it was taken out");
        assert_eq!(GroupId::ETCD.newly_unhealthy(&now, &now), []);
    }

    #[test]
    fn members_start_together_or_sequentially() {
        let batches = |formation: Formation, members: &[u8]| formation.start_batches(members.to_vec());
        assert_eq!(batches(Formation::Together, &[1, 2, 3]), [[1, 2, 3]]);
        assert_eq!(batches(Formation::SeedFirst, &[1, 2, 3]), [vec![1], vec![2, 3]]);
        assert_eq!(batches(Formation::SeedFirst, &[1]), [[1]]);
        assert_eq!(batches(Formation::Sequential, &[1, 2]), [[1], [2]]);
    }

    /// A group that does not override a method of `Group` gets the default behaviour.
    #[test]
    fn groups_fall_back_to_the_default_methods() {
        let (etcd, mut view) = (GroupId::ETCD, view(&["a", "b"], &["a"]));
        assert_eq!(
            (etcd.shared_store(), etcd.is_client_facing(), etcd.replay_progress(&view)),
            (None, false, 0)
        );
        assert!(!etcd.waits_for_leader("a", &view));
        view.services.patroni.config = Some(json!({ "pause": true }));
        let refusal = GroupId::PATRONI.blocks_host_outage("a", &view).unwrap();
        assert_eq!(Some(refusal), GroupId::PATRONI.blocks_disruption("a", None, &view));
    }

    #[test]
    fn groups_sort_after_their_dependencies_and_report_client_facing_leaders() {
        let mut groups = [GroupId::K3S, GroupId::PATRONI, GroupId::ETCD];
        groups.sort();
        assert_eq!(groups, GroupId::built_in());
        assert!(GroupId::ETCD < GroupId::PATRONI);
        let mut view = view(&["a", "b"], &["a"]);
        assert_eq!(GroupId::client_facing_leaders(&view), [""; 0]);
        let row = PatroniRow {
            name: "b".into(),
            role: "leader".into(),
            state: "running".into(),
            ..PatroniRow::default()
        };
        view.services.patroni.members.push(row);
        assert_eq!(GroupId::client_facing_leaders(&view), ["b"]);
    }

    /// Patroni's etcd and the etcd embedded in K3s are separate clusters.
    #[test]
    fn the_two_etcd_clusters_become_unhealthy_independently() {
        let k3s_view = |healthy: &[&str]| {
            let mut view = view(&["a", "b", "c"], &[]);
            view.services.k3s = view.services.etcd.clone();
            view.services.k3s.healthy = healthy.iter().map(|name| (*name).to_owned()).collect();
            view
        };
        let (before, now) = (k3s_view(&["a", "b"]), k3s_view(&["a"]));
        assert_eq!(GroupId::K3S.newly_unhealthy(&before, &now), [("b".to_owned(), "b".to_owned())]);
        assert_eq!(GroupId::ETCD.newly_unhealthy(&before, &now), []);
    }
}
