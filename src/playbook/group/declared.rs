//! The quorum and leadership rules of a group that a playbook declares in `[group]`.
//!
//! Each host has at most one member, and each member has one vote.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use super::member_summary::summarize_members;
use super::{Departures, Formation, Group, Handover, Refusal, RefusalReason};
use crate::base::quorum::{majority, margin};
use crate::facts::group_member::MemberFact;
use crate::facts::{Health, View, VoteTally};

/// A declared group. It consists only of its name, because a ledger can refer to a group whose playbook no
/// longer exists. The facts of its members carry the declaration.
#[derive(Debug)]
pub(super) struct DeclaredGroup(&'static str);

impl DeclaredGroup {
    /// Returns the only instance for `name`, which lives until the program exits.
    pub(super) fn intern(name: &str) -> &'static Self {
        static GROUPS: Mutex<BTreeMap<String, &DeclaredGroup>> = Mutex::new(BTreeMap::new());
        let mut groups = GROUPS.lock().unwrap_or_else(PoisonError::into_inner);
        groups.entry(name.to_owned()).or_insert_with(|| Box::leak(Box::new(Self(name.to_owned().leak()))))
    }

    fn facts<'v>(&self, view: &'v View) -> impl Iterator<Item = &'v MemberFact> {
        view.services.declared.get(self.0).into_iter().flat_map(BTreeMap::values)
    }

    fn fact<'v>(&self, host: &str, view: &'v View) -> Option<&'v MemberFact> {
        view.services.declared.get(self.0)?.get(host)
    }

    /// Returns every voter that any member lists, and the declared members except new ones. A service may
    /// drop a failed member from its list, which must not make the rest look like a complete group.
    fn voters<'v>(&self, view: &'v View) -> BTreeSet<&'v String> {
        let listed = self.facts(view).filter_map(|fact| fact.voters.as_ref()).flatten();
        let declared = self.facts(view).flat_map(|fact| &fact.member.hosts);
        listed.chain(declared.filter(|host| self.fact(host, view).is_none_or(|fact| fact.has_data))).collect()
    }

    /// Returns the health of a member. A healthy member passes its check and lists itself as a voter.
    fn health(&self, host: &str, view: &View) -> Health {
        let Some(fact) = self.fact(host, view) else { return Health::Unknown };
        match fact.is_healthy {
            Some(true) if fact.voters.iter().flatten().any(|voter| voter == host) => Health::Healthy,
            Some(_) => Health::Unhealthy,
            None => Health::Unknown,
        }
    }

    fn votes(&self, view: &View) -> VoteTally {
        let voters = self.voters(view);
        let count = |health| voters.iter().filter(|host| self.health(host, view) == health).count();
        VoteTally { total: voters.len(), healthy: count(Health::Healthy), unknown: count(Health::Unknown) }
    }

    fn reported_leaders<'v>(&self, view: &'v View) -> BTreeSet<&'v String> {
        let healthy = self.facts(view).filter(|fact| fact.is_healthy == Some(true));
        healthy.filter_map(|fact| fact.leader.as_ref()).collect()
    }
}

impl Group for DeclaredGroup {
    fn name(&self) -> &'static str {
        self.0
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some(self.0)
    }

    /// A healthy voter proves that the group has formed, even if `has_data` misses the service's files.
    fn is_formed(&self, view: &View) -> bool {
        self.facts(view).any(|fact| fact.has_data) || self.votes(view).healthy > 0
    }

    fn formation(&self) -> Formation {
        Formation::Together
    }

    fn is_healthy(&self, view: &View) -> bool {
        let is_leaderless = self.facts(view).all(|fact| fact.member.commands.leader.is_none());
        self.votes(view).margin() >= 0 && (is_leaderless || self.leader(view).is_some())
    }

    fn is_member_healthy(&self, host: &str, _member: Option<&str>, view: &View) -> bool {
        self.health(host, view) == Health::Healthy
    }

    /// A member cannot become healthy while its quorum needs members that have yet to start.
    fn is_waiting_for_peers(&self, host: &str, view: &View) -> bool {
        let is_stopped = |fact: &MemberFact| fact.is_healthy.is_some() && fact.voters.is_none();
        self.fact(host, view).is_some_and(|fact| fact.voters.is_some())
            && self.votes(view).healthy == 0
            && self.facts(view).any(is_stopped)
    }

    fn tally(&self, view: &View) -> Option<VoteTally> {
        Some(self.votes(view))
    }

    fn describe_members(&self, view: &View) -> String {
        let mut hosts = self.voters(view);
        hosts.extend(view.services.declared.get(self.0).into_iter().flat_map(BTreeMap::keys));
        let summary = |host: &String| (host.clone(), self.health(host, view), String::new());
        let members: Vec<_> = hosts.into_iter().map(summary).collect();
        let leader = self.leader(view).map_or_default(|leader| format!(", leader {leader}"));
        format!("{} members healthy{leader}", summarize_members(&members))
    }

    fn leader(&self, view: &View) -> Option<String> {
        let leaders = self.reported_leaders(view);
        leaders.first().filter(|_| leaders.len() == 1).map(|leader| (*leader).clone())
    }

    fn leader_host(&self, view: &View) -> Option<String> {
        self.leader(view)
    }

    fn plan_handover(
        &self,
        host: &str,
        _member: Option<&str>,
        view: &View,
    ) -> Result<Option<Handover>, Refusal> {
        let can_transfer = self.fact(host, view).is_some_and(|fact| fact.member.commands.transfer.is_some());
        let voters = self.voters(view);
        if !can_transfer || voters.len() < 2 || self.leader(view).as_deref() != Some(host) {
            return Ok(None);
        }
        let is_successor = |other: &&String| *other != host && self.is_member_healthy(other, None, view);
        let Some(to) = voters.into_iter().find(is_successor) else {
            let message = format!("no other healthy member of {} can take over from {host}", self.0);
            return Err(Refusal::new(RefusalReason::NoSuccessor, message));
        };
        let (from, to, to_id) = (host.to_owned(), to.clone(), to.clone());
        Ok(Some(Handover { operation: "handover", from, to, to_id, client_impact: "" }))
    }

    fn blocks_disruption(&self, host: &str, _member: Option<&str>, view: &View) -> Option<Refusal> {
        let health = self.health(host, view);
        if health == Health::Unhealthy || self.voters(view).iter().all(|voter| *voter != host) {
            return None;
        }
        if self.reported_leaders(view).len() > 1 {
            let message = format!("the members of {} report different leaders", self.0);
            return Some(Refusal::new(RefusalReason::Split, message));
        }
        let VoteTally { total, healthy, .. } = self.votes(view);
        // A group of one or two members can never spare a vote, so refusing would block every change.
        let is_too_small = healthy == total && margin(total, total) == 0;
        let remaining = healthy - usize::from(health == Health::Healthy);
        let (name, required) = (self.0, majority(total));
        (remaining < required && !is_too_small).then(|| {
            let message = format!(
                "{name} would lose quorum: {healthy} of {total} members healthy, {required} required"
            );
            Refusal::new(RefusalReason::Majority, message)
        })
    }

    fn newly_unhealthy(&self, before: &View, now: &View) -> Vec<(String, String)> {
        let has_failed = |host: &&String| {
            self.is_member_healthy(host, None, before) && !self.is_member_healthy(host, None, now)
        };
        self.voters(before).into_iter().filter(has_failed).map(|host| (host.clone(), host.clone())).collect()
    }

    fn describe_removal(&self, departures: &Departures, view: &View) -> Option<String> {
        let voters = self.voters(view);
        let departing = departures.hosts.iter().filter(|host| voters.contains(host));
        let departing: Vec<&str> = departing.map(String::as_str).collect();
        (!departing.is_empty()).then(|| {
            let (before, after) = (voters.len(), voters.len() - departing.len());
            format!(
                "{} loses {}; voting members: {before} before, {after} after",
                self.0,
                departing.join(", ")
            )
        })
    }

    fn health_timeout(&self) -> u64 {
        120
    }
}
