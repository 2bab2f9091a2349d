//! The quorum and leadership rules of an etcd cluster. They apply both to Patroni's etcd and to the
//! etcd embedded in K3s.

use crate::base::quorum::margin;
use crate::facts::services::etcd::{EtcdRow, EtcdView};
use crate::facts::{Health, View, VoteTally};
use crate::playbook::group::member_summary::{MemberSummary, summarize_members};
use crate::playbook::group::{Departures, Formation, Group, Handover, Refusal, RefusalReason};

/// Returns the names of the members on `host`, restricted to `member` if it is given.
fn members_on_host<'a>(
    host: &'a str,
    member: Option<&'a str>,
    etcd: &'a EtcdView,
) -> impl Iterator<Item = &'a String> {
    let is_selected = move |name: &str| member.is_none_or(|member| member == name);
    let selected = etcd.hosts.iter().filter(move |(name, h)| h.as_str() == host && is_selected(name));
    selected.map(|(name, _)| name)
}

fn is_healthy_voter(name: &str, etcd: &EtcdView) -> bool {
    etcd.healthy.iter().any(|healthy| healthy == name)
        && etcd.members.iter().any(|m| m.name == name && !m.is_learner)
}

/// An etcd cluster as a group, in which each member has one vote.
#[derive(Debug)]
pub(crate) struct EtcdGroup {
    /// The group's name as used in playbooks and ledgers.
    pub(crate) name: &'static str,
    /// The group's name as used in messages.
    pub(crate) title: &'static str,
    /// The function that selects this etcd cluster's state from the combined `View` of all hosts.
    pub(crate) select_view: fn(&View) -> &EtcdView,
    pub(crate) formation: Formation,
    /// Whether leadership is transferred before the leader is disrupted.
    pub(crate) transfers_leadership: bool,
    /// The number of seconds that a member may take to become healthy after it starts.
    pub(crate) health_timeout: u64,
    pub(crate) shared_store: Option<&'static str>,
}

/// The etcd cluster that holds Patroni's leader lock. The timeout covers an election (2 s) and a
/// snapshot from the leader (a few seconds more).
pub(crate) const PATRONI_ETCD: EtcdGroup = EtcdGroup {
    name: "etcd",
    title: "etcd",
    select_view: |view| &view.services.etcd,
    formation: Formation::Together,
    transfers_leadership: true,
    health_timeout: 60,
    shared_store: None,
};

impl EtcdGroup {
    fn etcd<'a>(&self, view: &'a View) -> &'a EtcdView {
        (self.select_view)(view)
    }

    /// Returns the reason why the cluster cannot lose the selected members, if at most `max_down`
    /// of them are down at once.
    fn quorum_refusal(
        &self,
        host: &str,
        member: Option<&str>,
        view: &View,
        max_down: isize,
    ) -> Option<Refusal> {
        let etcd = self.etcd(view);
        if etcd.has_split_brain() {
            let message = "split brain: two separate etcd clusters are running; stop one manually first";
            return Some(Refusal::new(RefusalReason::Split, message));
        }
        if !members_on_host(host, member, etcd).any(|name| etcd.healthy.contains(name)) {
            // Disrupting a member that is already down loses no vote, so such a member may be repaired even
            // without a quorum.
            return None;
        }
        if etcd.members.is_empty() {
            let message = "cannot check the quorum: no etcd member returned the member list";
            return Some(Refusal::new(RefusalReason::Uncounted, message));
        }
        let size = etcd.members.len().max(etcd.hosts.len());
        if etcd.margin() == 0 && margin(size, size) == 0 {
            // Allow the disruption in a cluster of one or two members. Such a cluster can never lose a vote
            // and keep its quorum, so refusing would block every change.
            return None;
        }
        let at_stake = members_on_host(host, member, etcd).filter(|name| is_healthy_voter(name, etcd));
        let lost = at_stake.count().cast_signed().min(max_down);
        (etcd.margin() - lost < 0).then(|| {
            let healthy = etcd.healthy.iter().filter(|name| is_healthy_voter(name, etcd)).count();
            let voters = etcd.voters();
            let unknown = etcd
                .members
                .iter()
                .filter(|row| etcd.member_health(&row.name).health == Health::Unknown)
                .count();
            let unknown = if unknown > 0 { format!(", {unknown} unknown") } else { String::new() };
            Refusal::new(
                RefusalReason::Majority,
                format!(
                    "{} would lose quorum: {healthy} of {voters} members healthy{unknown}, {} required",
                    self.title,
                    healthy.cast_signed() - etcd.margin()
                ),
            )
        })
    }
}

impl Group for EtcdGroup {
    fn name(&self) -> &'static str {
        self.name
    }

    fn is_formed(&self, view: &View) -> bool {
        self.etcd(view).is_formed
    }

    fn formation(&self) -> Formation {
        self.formation
    }

    fn leader(&self, view: &View) -> Option<String> {
        self.etcd(view).leader.clone()
    }

    fn tally(&self, view: &View) -> Option<VoteTally> {
        Some(self.etcd(view).tally(&self.etcd(view).members))
    }

    fn shared_store(&self) -> Option<&'static str> {
        self.shared_store
    }

    fn health_timeout(&self) -> u64 {
        self.health_timeout
    }

    /// Returns whether a majority of the voters is healthy and the leader is known.
    fn is_healthy(&self, view: &View) -> bool {
        self.etcd(view).leader.is_some() && self.etcd(view).margin() >= 0
    }

    /// Returns whether every selected member is a healthy voter.
    fn is_member_healthy(&self, host: &str, member: Option<&str>, view: &View) -> bool {
        let etcd = self.etcd(view);
        let mut selected = members_on_host(host, member, etcd).peekable();
        selected.peek().is_some() && selected.all(|name| is_healthy_voter(name, etcd))
    }

    fn leader_host(&self, view: &View) -> Option<String> {
        self.etcd(view).leader.as_ref().and_then(|name| self.etcd(view).hosts.get(name)).cloned()
    }

    /// Refuses the disruption if the cluster would lose its quorum with one healthy voter fewer.
    /// Only one vote is at stake, because the members of a host are disrupted one at a time.
    fn blocks_disruption(&self, host: &str, member: Option<&str>, view: &View) -> Option<Refusal> {
        self.quorum_refusal(host, member, view, 1)
    }

    /// Refuses the outage if the cluster would lose its quorum without the voters on `host`.
    fn blocks_host_outage(&self, host: &str, view: &View) -> Option<Refusal> {
        self.quorum_refusal(host, None, view, isize::MAX)
    }

    fn newly_unhealthy(&self, before: &View, now: &View) -> Vec<(String, String)> {
        let (before, now) = (self.etcd(before), self.etcd(now));
        let is_still_member = |name: &&String| now.members.iter().any(|m| m.name == **name);
        let failed = before.healthy.iter().filter(|name| !now.healthy.contains(name)).filter(is_still_member);
        failed.filter_map(|name| Some((before.hosts.get(name)?.clone(), name.clone()))).collect()
    }

    /// Lists the members that are unhealthy or unknown, the number of healthy members, and the
    /// leader.
    fn describe_members(&self, view: &View) -> String {
        let etcd = self.etcd(view);
        let summary = |row: &EtcdRow| {
            let name = if row.name.is_empty() { &row.id } else { &row.name };
            (name.clone(), etcd.member_health(&row.name).health, String::new())
        };
        let members: Vec<MemberSummary> = etcd.members.iter().map(summary).collect();
        let leader = etcd.leader.as_deref().unwrap_or("none");
        format!("{} members healthy, leader {leader}", summarize_members(&members))
    }

    /// Chooses a healthy voter on another host as the next etcd leader. Hosts that do not run the
    /// PostgreSQL primary are preferred, because losing both leaders at once adds an election to
    /// the failover.
    fn plan_handover(
        &self,
        host: &str,
        member: Option<&str>,
        view: &View,
    ) -> Result<Option<Handover>, Refusal> {
        let etcd = self.etcd(view);
        let is_leader = |name: &&String| etcd.leader.as_ref() == Some(*name);
        let Some(from) = members_on_host(host, member, etcd)
            .find(is_leader)
            .filter(|_| self.transfers_leadership && etcd.voters() > 1)
        else {
            return Ok(None);
        };
        let primary_host = view.services.patroni.leader_host();
        let candidates = etcd.members.iter().filter(|m| !m.is_learner && etcd.healthy.contains(&m.name));
        let candidates =
            candidates.filter_map(|m| Some((m, etcd.hosts.get(&m.name).filter(|h| h.as_str() != host)?)));
        let best = candidates.min_by_key(|(m, host)| {
            (primary_host == Some(host.as_str()), u64::MAX - view.services.patroni.priority(host), &m.name)
        });
        let Some((to, _)) = best else {
            let message = format!("no other healthy voting member can take over from the leader {from}");
            return Err(Refusal::new(RefusalReason::NoSuccessor, message));
        };
        let (to, to_id) = (to.name.clone(), to.id.clone());
        Ok(Some(Handover { operation: "move-leader", from: from.clone(), to, to_id, client_impact: "" }))
    }

    /// Describes the removal of members, both those whose data is deleted and those that the
    /// remaining members evict.
    fn describe_removal(&self, departures: &Departures, view: &View) -> Option<String> {
        let etcd = self.etcd(view);
        let is_departing =
            |row: &&EtcdRow| departures.members.contains(&row.name) || departures.members.contains(&row.id);
        let (departing, remaining): (Vec<&EtcdRow>, Vec<&EtcdRow>) =
            etcd.members.iter().partition(is_departing);
        let display_name =
            |row: &&EtcdRow| if row.name.is_empty() { row.id.clone() } else { row.name.clone() };
        let names = departing.iter().map(display_name).collect::<Vec<_>>().join(", ");
        let (before, after) = (etcd.tally(&etcd.members), etcd.tally(remaining));
        (!departing.is_empty()).then(|| {
            format!(
                "{} loses {names}; voting members: {} before, {} after; \
                 member failures tolerated: {} before, {} after",
                self.title,
                before.total,
                after.total,
                before.describe_margin(0),
                after.describe_margin(0)
            )
        })
    }
}
