//! The quorum and leadership rules of an etcd cluster. They apply both to Patroni's etcd and to the
//! etcd embedded in K3s.

use crate::component::etcd::facts::{EtcdRow, EtcdView};
use crate::facts::{Health, Tally, View};
use crate::group::seen::{Seen, tell};
use crate::group::{Formation, Group, Handover, Left, Reason, Refusal};
use crate::quorum::margin;

/// Returns the names of the members on `host`, restricted to `member` if it is given.
fn names<'a>(host: &'a str, member: Option<&'a str>, etcd: &'a EtcdView) -> impl Iterator<Item = &'a String> {
    let named = move |name: &str| member.is_none_or(|member| member == name);
    let here = etcd.hosts.iter().filter(move |(name, h)| h.as_str() == host && named(name));
    here.map(|(name, _)| name)
}

/// An etcd cluster as a group, in which each member has one vote.
#[derive(Debug)]
pub(crate) struct Etcd {
    /// The name used in playbooks and ledgers.
    pub(crate) word: &'static str,
    /// The name used in messages.
    pub(crate) title: &'static str,
    /// Selects this cluster's state from the view.
    pub(crate) of: fn(&View) -> &EtcdView,
    pub(crate) formation: Formation,
    /// Whether leadership is transferred before the leader is disrupted.
    pub(crate) hands_over: bool,
    /// The number of seconds that a member may take to become healthy after it starts.
    pub(crate) patience: u64,
    pub(crate) keeps: Option<&'static str>,
}

/// The etcd cluster that holds Patroni's leader lock. The timeout covers an election (2 s) and a
/// snapshot from the leader (a few seconds more).
pub(crate) const PATRONIS: Etcd = Etcd {
    word: "etcd",
    title: "etcd",
    of: |view| &view.services.etcd,
    formation: Formation::Together,
    hands_over: true,
    patience: 60,
    keeps: None,
};

impl Etcd {
    fn etcd<'a>(&self, view: &'a View) -> &'a EtcdView {
        (self.of)(view)
    }

    /// Returns the reason why the cluster cannot lose the selected members, if at most `max_down`
    /// of them are down at once.
    fn short(&self, host: &str, member: Option<&str>, view: &View, most: isize) -> Option<Refusal> {
        let etcd = self.etcd(view);
        if etcd.split() {
            let says = "split brain: two separate etcd clusters are running; stop one manually first";
            return Some(Refusal::new(Reason::Split, says));
        }
        if !names(host, member, etcd).any(|name| etcd.healthy.contains(name)) {
            // A member that is already down costs no vote, so it may be repaired without a quorum.
            return None;
        }
        if etcd.members.is_empty() {
            let says = "cannot check the quorum: no etcd member returned the member list";
            return Some(Refusal::new(Reason::Uncounted, says));
        }
        let all = etcd.members.len().max(etcd.hosts.len());
        if etcd.margin() == 0 && margin(all, all) == 0 {
            // A cluster of one or two members never has a spare vote, so refusing would block every
            // change.
            return None;
        }
        let has_vote = |name: &String| etcd.members.iter().any(|m| &m.name == name && !m.learner);
        let counts = |name: &&String| etcd.healthy.contains(name) && has_vote(name);
        let lost = names(host, member, etcd).filter(counts).count().cast_signed().min(most);
        (etcd.margin() - lost < 0).then(|| {
            let healthy = etcd.healthy.iter().filter(|name| has_vote(name)).count();
            let voters = etcd.voters();
            let unknown = etcd.members.iter().filter(|row| etcd.known(&row.name).health == Health::Unknown).count();
            let unknown = if unknown > 0 { format!(", {unknown} unknown") } else { String::new() };
            Refusal::new(Reason::Majority, format!(
                "{} would lose quorum: {healthy} of {voters} members healthy{unknown}, {} required",
                self.title,
                healthy.cast_signed() - etcd.margin()
            ))
        })
    }
}

impl Group for Etcd {
    fn word(&self) -> &'static str {
        self.word
    }

    fn formed(&self, view: &View) -> bool {
        self.etcd(view).formed
    }

    fn formation(&self) -> Formation {
        self.formation
    }

    fn leader(&self, view: &View) -> Option<String> {
        self.etcd(view).leader.clone()
    }

    fn tally(&self, view: &View) -> Option<Tally> {
        Some(self.etcd(view).tally(&self.etcd(view).members))
    }

    fn keeps(&self) -> Option<&'static str> {
        self.keeps
    }

    fn patience(&self) -> u64 {
        self.patience
    }

    /// Returns whether a majority of the voters is healthy and the leader is known.
    fn healthy(&self, view: &View) -> bool {
        self.etcd(view).leader.is_some() && self.etcd(view).margin() >= 0
    }

    /// Returns whether every selected member is a healthy voter.
    fn member_healthy(&self, host: &str, member: Option<&str>, view: &View) -> bool {
        let votes = |name: &String| self.etcd(view).members.iter().any(|m| &m.name == name && !m.learner);
        let mut found = names(host, member, self.etcd(view)).peekable();
        found.peek().is_some() && found.all(|name| self.etcd(view).healthy.contains(name) && votes(name))
    }

    fn leader_host(&self, view: &View) -> Option<String> {
        self.etcd(view).leader.as_ref().and_then(|name| self.etcd(view).hosts.get(name)).cloned()
    }

    /// Requires a quorum without one healthy voter. The members of a host are disrupted one at a
    /// time.
    fn refuses(&self, host: &str, member: Option<&str>, view: &View) -> Option<Refusal> {
        self.short(host, member, view, 1)
    }

    /// Requires a quorum without all the voters on the host.
    fn misses(&self, host: &str, view: &View) -> Option<Refusal> {
        self.short(host, None, view, isize::MAX)
    }

    fn fell(&self, before: &View, now: &View) -> Vec<(String, String)> {
        let stays = |name: &&String| self.etcd(now).members.iter().any(|m| m.name == **name);
        let well = self
            .etcd(before)
            .healthy
            .iter()
            .filter(|name| !self.etcd(now).healthy.contains(name))
            .filter(stays);
        well.filter_map(|name| Some((self.etcd(before).hosts.get(name)?.clone(), name.clone()))).collect()
    }

    /// Lists the members that are unhealthy or unknown, the number of healthy members, and the
    /// leader.
    fn seen(&self, view: &View) -> String {
        let etcd = self.etcd(view);
        let known = |row: &EtcdRow| {
            let name = if row.name.is_empty() { &row.id } else { &row.name };
            (name.clone(), etcd.known(&row.name).health, String::new())
        };
        let members: Vec<Seen> = etcd.members.iter().map(known).collect();
        let leader = etcd.leader.as_deref().unwrap_or("none");
        format!("{} members healthy, leader {leader}", tell(&members))
    }

    /// Chooses a healthy voter on another host. Hosts that do not run the PostgreSQL primary are
    /// preferred, because losing both leaders at once adds an election to the failover.
    fn hands_over(&self, host: &str, member: Option<&str>, view: &View) -> Result<Option<Handover>, Refusal> {
        let etcd = self.etcd(view);
        let leads = |name: &&String| etcd.leader.as_ref() == Some(*name);
        let Some(from) =
            names(host, member, self.etcd(view)).find(leads).filter(|_| self.hands_over && etcd.voters() > 1)
        else {
            return Ok(None);
        };
        let busy = view.services.patroni.leader_host();
        let fit = etcd.members.iter().filter(|m| !m.learner && etcd.healthy.contains(&m.name));
        let fit = fit.filter_map(|m| Some((m, etcd.hosts.get(&m.name).filter(|h| h.as_str() != host)?)));
        let best = fit.min_by_key(|(m, host)| {
            (busy == Some(host.as_str()), u64::MAX - view.services.patroni.priority(host), &m.name)
        });
        let Some((to, _)) = best else {
            let says = format!("no other healthy voting member can take over from the leader {from}");
            return Err(Refusal::new(Reason::NoSuccessor, says));
        };
        let (to, to_id) = (to.name.clone(), to.id.clone());
        Ok(Some(Handover { word: "move-leader", from: from.clone(), to, to_id, cost: "" }))
    }

    /// Covers both the members whose data is deleted and those that the remaining members remove.
    fn without(&self, left: &Left, view: &View) -> Option<String> {
        let leaves = |row: &&EtcdRow| left.members.contains(&row.name) || left.members.contains(&row.id);
        let (left, stay): (Vec<&EtcdRow>, Vec<&EtcdRow>) = self.etcd(view).members.iter().partition(leaves);
        let called = |row: &&EtcdRow| if row.name.is_empty() { row.id.clone() } else { row.name.clone() };
        let names = left.iter().map(called).collect::<Vec<_>>().join(", ");
        let (before, after) = (self.etcd(view).tally(&self.etcd(view).members), self.etcd(view).tally(stay));
        (!left.is_empty()).then(|| {
            format!(
                "{} loses {names}; voting members: {} before, {} after; \
                 failures tolerated: {} before, {} after",
                self.title,
                before.total,
                after.total,
                before.spare(0),
                after.spare(0)
            )
        })
    }
}
