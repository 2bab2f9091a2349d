//! Replicated groups (etcd, Patroni and K3s) and the rules for disrupting their members safely.
//!
//! The [`Group`] trait is the engine's only view of a clustered service. It reports whether the
//! group and its members are healthy, which member leads, and in which order hosts are restarted.
//! Each product implements the trait in its own directory under `component`, and [`GroupId`] lists
//! the implementations.
//!
//! Before the executor disrupts a member, it checks with the group. A [`Refusal`] explains why the
//! disruption is unsafe now, and a [`Handover`] names the member that must take over as leader
//! first.
//!
//! Every method is a pure function of the cluster [`View`]. The planner can therefore simulate a
//! rolling restart with the same rules that the executor follows.

mod handover;
mod id;
mod refusal;
pub(crate) mod seen;

pub use crate::component::patroni::restart_sequence::{RestartStep, assume, simulate};
pub use crate::component::patroni::waiting::{Waiting, waiting};
pub use handover::{Announcement, Handover};
pub use id::GroupId;
pub use refusal::{Reason, Refusal};

use std::collections::BTreeSet;

use crate::facts::{Tally, View};

/// The order in which members start when none of them has data yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Formation {
    /// All members start together, because a single member cannot become healthy.
    Together,
    /// The preferred member starts first, and then all the others start together.
    Seeded,
    /// Members start one at a time, beginning with the preferred member.
    InTurn,
}

impl Formation {
    /// Splits the members into batches that start together, in start order.
    pub(crate) fn turns<T>(self, mut members: Vec<T>) -> Vec<Vec<T>> {
        match self {
            Self::Seeded if members.len() > 1 => {
                let others = members.split_off(1);
                vec![members, others]
            }
            Self::Together | Self::Seeded => vec![members],
            Self::InTurn => members.into_iter().map(|member| vec![member]).collect(),
        }
    }
}

/// The members and hosts that are being permanently removed from a group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Left {
    /// The names or ids of the departing members.
    pub members: BTreeSet<String>,
    /// The hosts on which a member stops.
    pub hosts: BTreeSet<String>,
}

/// The health, leadership and disruption rules of a replicated service.
pub trait Group: Sync {
    /// Returns the name that playbooks and ledgers use for the group.
    fn word(&self) -> &'static str;

    /// Returns whether clients immediately notice the loss of the group's leader.
    fn serves(&self) -> bool {
        false
    }

    /// Returns the store that holds the resources shared by all members, under the name that their
    /// kinds return from `shared_in`.
    fn keeps(&self) -> Option<&'static str>;

    /// Returns whether any member has data. From then on, members are changed one at a time.
    fn formed(&self, view: &View) -> bool;

    fn formation(&self) -> Formation;

    /// Returns whether the group as a whole works. This requires a quorum, not every member.
    fn healthy(&self, view: &View) -> bool;

    /// Returns whether the member on `host` is healthy. If the host runs several members, `member`
    /// selects one.
    fn member_healthy(&self, host: &str, member: Option<&str>, view: &View) -> bool;

    /// Counts the votes for display, including members that only a peer could reach. Returns `None`
    /// if the group does not vote.
    fn tally(&self, _view: &View) -> Option<Tally> {
        None
    }

    /// Summarizes the state of the members, starting with those that are not healthy yet.
    fn seen(&self, view: &View) -> String;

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
    fn hands_over(&self, host: &str, member: Option<&str>, view: &View) -> Result<Option<Handover>, Refusal>;

    /// Returns the scripts that prepare hosts for a handover, or `None` if clients do not notice
    /// handovers.
    fn announcement(&self) -> Option<Announcement> {
        None
    }

    /// Returns the reason why disrupting the members on `host` is unsafe now, or `None` if it is
    /// safe.
    fn refuses(&self, host: &str, member: Option<&str>, view: &View) -> Option<Refusal>;

    /// Returns the reason why the group cannot lose all members on `host` at once, or `None` if it
    /// can.
    fn misses(&self, host: &str, view: &View) -> Option<Refusal> {
        self.refuses(host, None, view)
    }

    /// Returns the host and name of each member that was healthy in `before` and is unhealthy in
    /// `now`. Members that were removed from the group do not count.
    fn fell(&self, before: &View, now: &View) -> Vec<(String, String)>;

    /// Describes the group that remains after a removal. Returns `None` if no member departs.
    fn without(&self, left: &Left, view: &View) -> Option<String>;

    /// Returns the log position, in bytes, of the members that are not healthy yet. While it grows,
    /// they are catching up without help.
    fn caught_up(&self, _view: &View) -> u64 {
        0
    }

    /// Returns the number of seconds that a member may take to become healthy after it starts.
    fn patience(&self) -> u64;

    /// Returns whether `host` is disrupted last because it runs the leader. An unhealthy leader of
    /// a healthy group is repaired like any other member.
    fn goes_last(&self, host: &str, view: &View) -> bool {
        let down = || self.healthy(view) && !self.member_healthy(host, None, view);
        self.leader_host(view).as_deref() == Some(host) && !down()
    }

    /// Sorts hosts into the order in which they are disrupted.
    ///
    /// Unhealthy members come first, because the change may repair them. The leader comes last,
    /// followed only by the members that must wait for it.
    fn order(&self, mut hosts: Vec<String>, view: &View) -> Vec<String> {
        hosts.sort_by_key(|host| {
            let well = self.member_healthy(host, None, view);
            (self.waits_for_leader(host, view), self.goes_last(host, view), well)
        });
        hosts
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::component::etcd::facts::EtcdRow;
    use crate::component::patroni::facts::PatroniRow;

    fn view(healthy: &[&str], streaming: &[&str]) -> View {
        let mut view = View::default();
        for host in ["a", "b", "c"] {
            view.services.etcd.hosts.insert(host.to_owned(), host.to_owned());
            let (id, name) = (host.to_owned(), host.to_owned());
            view.services.etcd.members.push(EtcdRow { id, name, peer_urls: Vec::new(), learner: false });
            let state = if streaming.contains(&host) { "streaming" } else { "starting" };
            let own =
                json!({ "state": "running", "role": "replica", "timeline": 1, "replication_state": state });
            view.services.patroni.own.insert(host.to_owned(), own);
        }
        view.services.etcd.healthy = healthy.iter().map(|name| (*name).to_owned()).collect();
        view
    }

    #[test]
    fn who_fell_did_its_part_before_and_is_still_a_member() {
        let before = view(&["a", "b"], &["a", "c"]);
        let mut now = view(&["a", "c"], &["a"]);
        let one = |host: &str| vec![(host.to_owned(), host.to_owned())];
        assert_eq!(GroupId::ETCD.fell(&before, &now), one("b"));
        assert_eq!(GroupId::PATRONI.fell(&before, &now), one("c"));
        now.services.etcd.members.retain(|row| row.name != "b");
        assert_eq!(GroupId::ETCD.fell(&before, &now), [], "it was taken out");
        assert_eq!(GroupId::ETCD.fell(&now, &now), []);
    }

    #[test]
    fn members_start_at_once_or_in_turn() {
        let turns = |formation: Formation, members: &[u8]| formation.turns(members.to_vec());
        assert_eq!(turns(Formation::Together, &[1, 2, 3]), [[1, 2, 3]]);
        assert_eq!(turns(Formation::Seeded, &[1, 2, 3]), [vec![1], vec![2, 3]]);
        assert_eq!(turns(Formation::Seeded, &[1]), [[1]]);
        assert_eq!(turns(Formation::InTurn, &[1, 2]), [[1], [2]]);
    }

    /// Covers the default methods of the trait.
    #[test]
    fn a_group_has_nothing_special() {
        let (etcd, mut view) = (GroupId::ETCD, view(&["a", "b"], &["a"]));
        assert_eq!((etcd.keeps(), etcd.serves(), etcd.caught_up(&view)), (None, false, 0));
        assert!(!etcd.waits_for_leader("a", &view));
        view.services.patroni.config = Some(json!({ "pause": true }));
        let missed = GroupId::PATRONI.misses("a", &view).unwrap();
        assert_eq!(Some(missed), GroupId::PATRONI.refuses("a", None, &view));
    }

    #[test]
    fn a_group_stands_after_those_it_leans_on_and_one_that_serves_is_missed() {
        let mut groups = [GroupId::K3S, GroupId::PATRONI, GroupId::ETCD];
        groups.sort();
        assert_eq!(groups, GroupId::ALL);
        assert!(GroupId::ETCD < GroupId::PATRONI);
        let mut view = view(&["a", "b"], &["a"]);
        assert_eq!(GroupId::serving(&view), [""; 0]);
        let row = PatroniRow {
            name: "b".into(),
            role: "leader".into(),
            state: "running".into(),
            ..PatroniRow::default()
        };
        view.services.patroni.members.push(row);
        assert_eq!(GroupId::serving(&view), ["b"]);
    }

    /// Patroni's etcd and the etcd embedded in K3s are separate clusters.
    #[test]
    fn two_etcds_fall_each_for_itself() {
        let own = |healthy: &[&str]| {
            let mut view = view(&["a", "b", "c"], &[]);
            view.services.k3s = view.services.etcd.clone();
            view.services.k3s.healthy = healthy.iter().map(|name| (*name).to_owned()).collect();
            view
        };
        let (before, now) = (own(&["a", "b"]), own(&["a"]));
        assert_eq!(GroupId::K3S.fell(&before, &now), [("b".to_owned(), "b".to_owned())]);
        assert_eq!(GroupId::ETCD.fell(&before, &now), []);
    }
}
