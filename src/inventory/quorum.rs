//! Quorum arithmetic for the configured nodes: how many votes there are, and which failures the cluster
//! tolerates. The current health of the nodes is not considered.

use serde::Serialize;

use super::host::Host;
use crate::base::quorum::{majority, margin, would_removal_increase_margin};

/// The votes of one node. Raft has no weights, so each vote is a separate member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HostVotes {
    pub host: String,
    pub votes: u32,
    pub is_nas: bool,
}

/// The distribution of votes over the nodes. A quorum is a majority of all votes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Votes {
    pub hosts: Vec<HostVotes>,
}

/// The maximum number of nodes that [`Votes::layout`] lists.
const MAX_LAYOUT_NODES: usize = 12;

/// A simultaneous failure of a number of nodes, with or without the NAS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Loss {
    pub nodes: usize,
    pub nas: bool,
}

impl Votes {
    /// Returns the votes in the etcd cluster that elects the PostgreSQL primary.
    pub fn of(hosts: &[Host]) -> Self {
        Self::counted(hosts, |host| u32::try_from(host.etcd_members.len()).unwrap_or(u32::MAX))
    }

    /// Returns the votes that the function `votes` assigns to each node.
    pub fn counted(hosts: &[Host], votes: impl Fn(&Host) -> u32) -> Self {
        let votes =
            |host: &Host| HostVotes { host: host.name.clone(), votes: votes(host), is_nas: host.is_nas };
        Self { hosts: hosts.iter().map(votes).filter(|host| host.votes > 0).collect() }
    }

    pub fn total(&self) -> u32 {
        self.hosts.iter().map(|host| host.votes).sum()
    }

    /// Returns the smallest number of votes that forms a majority.
    pub fn quorum(&self) -> u32 {
        u32::try_from(majority(self.total() as usize)).unwrap_or(u32::MAX)
    }

    /// Returns the number of votes that can be lost without losing quorum.
    pub fn margin(&self) -> u32 {
        self.total().saturating_sub(self.quorum())
    }

    /// Returns the votes that remain without the nodes in `lost`.
    pub fn without(&self, lost: &[&str]) -> u32 {
        self.hosts.iter().filter(|host| !lost.contains(&host.host.as_str())).map(|host| host.votes).sum()
    }

    /// Returns true if quorum remains when all nodes in `lost` fail at the same time.
    pub fn survives(&self, lost: &[&str]) -> bool {
        self.total() > 0 && self.without(lost) >= self.quorum()
    }

    /// Formats the votes per node: `1,1,1,2`.
    pub fn layout(&self) -> String {
        let shown = self.hosts.iter().take(MAX_LAYOUT_NODES).map(|host| host.votes.to_string());
        let more = (self.hosts.len() > MAX_LAYOUT_NODES).then(|| "…".to_owned());
        shown.chain(more).collect::<Vec<_>>().join(",")
    }

    /// Describes the largest sets of nodes that can fail without losing quorum, such as `any 2 nodes` and
    /// `nas`.
    pub fn tolerated(&self) -> Vec<String> {
        let survived = self.losses(true);
        let largest = survived.iter().filter(|loss| !survived.iter().any(|other| loss.is_subset_of(*other)));
        largest.filter(|loss| loss.nodes > 0 || loss.nas).map(|loss| self.describe_loss(*loss)).collect()
    }

    /// Returns true if some node failure breaks quorum with these votes but not with the votes in `others`.
    pub fn tolerates_less_than(&self, others: &Self) -> bool {
        let own = self.losses(true);
        let possible = |loss: &&Loss| !loss.nas || self.nas().is_some();
        others.losses(true).iter().filter(possible).any(|loss| !own.contains(loss))
    }

    /// Describes the smallest sets of nodes whose failure breaks quorum.
    pub fn fatal(&self) -> Vec<String> {
        let fatal = self.losses(false);
        let smallest = fatal.iter().filter(|loss| !fatal.iter().any(|other| other.is_subset_of(**loss)));
        smallest.map(|loss| self.describe_loss(*loss)).collect()
    }

    fn nodes(&self) -> impl Iterator<Item = &HostVotes> {
        self.hosts.iter().filter(|host| !host.is_nas)
    }

    fn nas(&self) -> Option<&HostVotes> {
        self.hosts.iter().find(|host| host.is_nas)
    }

    /// Returns every possible combination of failed nodes. Only the NAS can have several votes, so the other
    /// nodes are interchangeable.
    fn all_losses(&self) -> impl Iterator<Item = Loss> {
        let nas: &[bool] = if self.nas().is_some() { &[false, true] } else { &[false] };
        let nodes = self.nodes().count();
        nas.iter().flat_map(move |nas| (0..=nodes).map(|nodes| Loss { nodes, nas: *nas }))
    }

    /// Returns the combinations of failed nodes that remove some votes, but not all.
    pub fn partial_losses(&self) -> Vec<Loss> {
        self.all_losses().filter(|loss| (1..self.total()).contains(&self.left(*loss))).collect()
    }

    /// Returns the votes that remain after `loss`.
    pub fn left(&self, loss: Loss) -> u32 {
        let nodes: u32 = self.nodes().take(loss.nodes).map(|node| node.votes).sum();
        self.total() - nodes - self.nas().filter(|_| loss.nas).map_or(0, |nas| nas.votes)
    }

    fn losses(&self, survived: bool) -> Vec<Loss> {
        self.all_losses().filter(|loss| (self.left(*loss) >= self.quorum()) == survived).collect()
    }

    /// Describes the longest tolerated sequences of failures if failed members are evicted in between:
    /// one for nodes alone, and one that starts with the NAS.
    pub fn tolerated_sequentially(&self) -> Vec<String> {
        let sequence = |nas: Option<&HostVotes>| {
            let nodes = self.nodes().map(|node| node.votes as usize);
            let (mut alive, mut all) = (self.total() as usize, self.total() as usize);
            let mut survived = nas.map(|nas| nas.votes as usize).into_iter().chain(nodes).map_while(|lost| {
                alive -= lost;
                all = if would_removal_increase_margin(alive, all) { alive } else { all };
                (margin(alive, all) >= 0 && alive > 0).then_some(())
            });
            let first = nas.map(|nas| survived.next().map(|()| nas.host.clone()));
            let nodes = survived.count();
            let then = (nodes > 0).then(|| self.describe_loss(Loss { nodes, nas: false }));
            match first {
                Some(None) => String::new(),
                first => first.flatten().into_iter().chain(then).collect::<Vec<_>>().join(", then "),
            }
        };
        let nas = self.nas().map(|nas| sequence(Some(nas)));
        [sequence(None)].into_iter().chain(nas).filter(|text| !text.is_empty()).collect()
    }

    pub fn describe_loss(&self, loss: Loss) -> String {
        let all = self.nodes().count();
        let nodes = match loss.nodes {
            0 => String::new(),
            1 if all == 1 => self.nodes().map(|node| node.host.clone()).collect(),
            1 => "any 1 node".to_owned(),
            count if count == all => format!("all {count} nodes"),
            count => format!("any {count} nodes"),
        };
        let nas = self.nas().filter(|_| loss.nas).map(|nas| nas.host.clone());
        let parts: Vec<String> =
            [Some(nodes).filter(|text| !text.is_empty()), nas].into_iter().flatten().collect();
        parts.join(" together with ")
    }
}

impl Loss {
    /// Returns true if this loss is a proper subset of `other`.
    fn is_subset_of(self, other: Self) -> bool {
        self != other && self.nodes <= other.nodes && (!self.nas || other.nas)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn votes(layout: &[u32], nas: u32) -> Votes {
        let node = |(index, votes): (usize, &u32)| HostVotes {
            host: format!("n{}", index + 1),
            votes: *votes,
            is_nas: false,
        };
        let mut hosts: Vec<HostVotes> = layout.iter().enumerate().map(node).collect();
        if nas > 0 {
            hosts.push(HostVotes { host: "nas".into(), votes: nas, is_nas: true });
        }
        Votes { hosts }
    }

    #[test]
    fn quorum_and_tolerance_by_nas_votes() {
        let rows: [(u32, u32, u32, [bool; 5]); 4] = [
            // Each row has the NAS's votes, the quorum, the number of spare votes, and whether quorum
            // survives the loss of: n1; n1 and n2; n1 to n3; the NAS; the NAS and n1.
            (0, 2, 1, [true, false, false, true, true]),
            (1, 3, 1, [true, false, false, true, false]),
            (2, 3, 2, [true, true, false, true, false]),
            (4, 4, 3, [true, true, true, false, false]),
        ];
        let losses: [&[&str]; 5] = [&["n1"], &["n1", "n2"], &["n1", "n2", "n3"], &["nas"], &["nas", "n1"]];
        for (nas, quorum, margin, survived) in rows {
            let votes = votes(&[1, 1, 1], nas);
            assert_eq!((votes.quorum(), votes.margin()), (quorum, margin), "{}", votes.layout());
            assert_eq!(losses.map(|lost| votes.survives(lost)), survived, "{}", votes.layout());
        }
    }

    #[test]
    fn describes_tolerated_and_fatal_losses() {
        let with_nas = votes(&[1, 1, 1], 2);
        assert_eq!(with_nas.layout(), "1,1,1,2");
        assert_eq!(with_nas.tolerated(), ["any 2 nodes", "nas"]);
        assert_eq!(with_nas.fatal(), ["all 3 nodes", "any 1 node together with nas"]);
        assert_eq!(votes(&[1, 1, 1], 0).tolerated(), ["any 1 node"]);
        assert_eq!(votes(&[1, 1, 1], 1).tolerated(), ["any 1 node", "nas"]);
        assert_eq!(votes(&[1, 1, 1, 1, 1], 0).tolerated(), ["any 2 nodes"]);
        assert_eq!(votes(&[1, 1], 1).tolerated(), ["any 1 node", "nas"]);
        assert_eq!(votes(&[1], 0).tolerated(), [""; 0]);
        assert_eq!(votes(&[1], 0).fatal(), ["n1"]);
        assert!(!Votes { hosts: Vec::new() }.survives(&[]));
    }

    #[test]
    fn detects_reduced_tolerance() {
        let less = |now: (&[u32], u32), before: (&[u32], u32)| {
            votes(now.0, now.1).tolerates_less_than(&votes(before.0, before.1))
        };
        assert!(less((&[1, 1, 1], 1), (&[1, 1, 1], 2)), "any 2 nodes");
        assert!(less((&[1, 1, 1], 0), (&[1, 1, 1], 2)) && less((&[1], 0), (&[1, 1, 1], 0)));
        assert!(!less((&[1, 1, 1], 0), (&[1, 1, 1], 1)), "a removed NAS cannot fail");
        assert!(!less((&[1, 1, 1], 2), (&[1, 1, 1], 0)) && !less((&[1, 1, 1], 2), (&[1, 1, 1], 2)));
    }

    #[test]
    fn tolerates_more_failures_in_sequence() {
        assert_eq!(votes(&[1, 1, 1], 2).tolerated_sequentially(), ["all 3 nodes", "nas, then any 1 node"]);
        assert_eq!(votes(&[1, 1, 1], 0).tolerated_sequentially(), ["any 1 node"]);
        assert_eq!(votes(&[1, 1, 1, 1, 1], 0).tolerated_sequentially(), ["any 3 nodes"]);
        assert_eq!(votes(&[1], 0).tolerated_sequentially(), [""; 0]);
    }
}
