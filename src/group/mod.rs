//! Owns the quorum groups: what every kind of group can say of itself, and the list of
//! them. Pure functions over the view. Must not know how a gate is run.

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

/// How members start while none holds data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Formation {
    /// All at once: a lone one never becomes healthy.
    Together,
    /// The preferred one first, then the others at once.
    Seeded,
    /// One after the other, the preferred one first.
    InTurn,
}

impl Formation {
    /// Who starts at once, in the order of starts.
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

/// Who leaves a group for good.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Left {
    /// Names or ids of members.
    pub members: BTreeSet<String>,
    /// Hosts on which a member stops.
    pub hosts: BTreeSet<String>,
}

/// One kind of group.
pub trait Group: Sync {
    /// As playbooks and ledgers call it.
    fn word(&self) -> &'static str;

    /// Clients notice at once when its leader is gone.
    fn serves(&self) -> bool {
        false
    }

    /// What holds things that all its members share, as `shared_in` of their kinds says it.
    fn keeps(&self) -> Option<&'static str>;

    /// Some member holds data: from now on one at a time.
    fn formed(&self, view: &View) -> bool;

    fn formation(&self) -> Formation;

    /// The group as a whole does its work: quorum, not every member.
    fn healthy(&self, view: &View) -> bool;

    /// The member on `host` does its part. A host may carry several: `member` names one.
    fn member_healthy(&self, host: &str, member: Option<&str>, view: &View) -> bool;

    /// Votes by everybody's word, for people; `None` where no votes count.
    fn tally(&self, _view: &View) -> Option<Tally> {
        None
    }

    /// What was seen of its members, those that are waited for first.
    fn seen(&self, view: &View) -> String;

    /// Name of the member that leads.
    fn leader(&self, view: &View) -> Option<String>;

    /// The host of the member that leads.
    fn leader_host(&self, view: &View) -> Option<String>;

    /// Disturbing the member on `host` is of no use before the leader was.
    fn waits_for_leader(&self, _host: &str, _view: &View) -> bool {
        false
    }

    /// Who leads instead before the member on `host` is disturbed; `None` where
    /// that is not needed, an error where nobody can.
    fn hands_over(&self, host: &str, member: Option<&str>, view: &View) -> Result<Option<Handover>, Refusal>;

    /// How hosts get ready for a handover; `None` where clients notice none.
    fn announcement(&self) -> Option<Announcement> {
        None
    }

    /// Why disturbing the members on `host` now would do harm; `None` where it would not.
    fn refuses(&self, host: &str, member: Option<&str>, view: &View) -> Option<Refusal>;

    /// Why the group cannot do without all of `host` now; `None` where it can.
    fn misses(&self, host: &str, view: &View) -> Option<Refusal> {
        self.refuses(host, None, view)
    }

    /// Hosts and names of members that did their part `before` and do not now. One
    /// that is no member any more is none of them.
    fn fell(&self, before: &View, now: &View) -> Vec<(String, String)>;

    /// What is left of the group without them; `None` where nobody leaves.
    fn without(&self, left: &Left, view: &View) -> Option<String>;

    /// How far members have come that are not well yet, in bytes of their log: while it
    /// grows, they come by themselves.
    fn caught_up(&self, _view: &View) -> u64 {
        0
    }

    /// Seconds a member may take to become healthy after a start.
    fn patience(&self) -> u64;

    /// Its turn is the last one, as it leads. One that leads and is down itself, in a group
    /// that does its work, is mended like others.
    fn goes_last(&self, host: &str, view: &View) -> bool {
        let down = || self.healthy(view) && !self.member_healthy(host, None, view);
        self.leader_host(view).as_deref() == Some(host) && !down()
    }

    /// Hosts in the order they are disturbed: the leader last, but for those who
    /// can only follow it. Before the others, who is down: it may be mended.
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

    /// Where a kind of group says nothing of its own.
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

    /// What Patroni's etcd lost is no loss of K3s, and the other way round.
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
