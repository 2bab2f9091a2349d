//! The etcd section of `status`: members, votes, leader and problems.

use serde::Serialize;
use serde_json::{Value, json};

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::base::quorum::{majority, margin};
use crate::component::etcd::checks::is_pair;
use crate::component::etcd::group::{EtcdGroup, PATRONI_ETCD};
use crate::facts::services::etcd::{EtcdRow, EtcdView};
use crate::facts::{Health, VoteTally};
use crate::inventory::Host;
use crate::report::section::{HealthFindings, LineSeverity, StatusContext, StatusSection};

/// The vote count of an etcd cluster, as `status` reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct EtcdVotes {
    pub(crate) alive: usize,
    pub(crate) total: usize,
    /// The number of voters whose health is unknown.
    pub(crate) unknown: usize,
    /// Whether the cluster has been formed.
    pub(crate) formed: bool,
    /// The minimum number of votes that can be lost before writes stop. Negative if they have
    /// stopped.
    pub(crate) margin: isize,
    /// The number of members that count as alive although they fail their health check, because the
    /// cluster as a whole cannot commit writes.
    #[serde(skip)]
    pub(crate) stalled: usize,
}

impl EtcdVotes {
    /// Counts the cluster's votes. If no member list is available, `planned` is used as the total.
    pub(crate) fn new(planned: usize, etcd: &EtcdView) -> Self {
        if etcd.members.is_empty() {
            let unknown = etcd.timed_out.len();
            let margin = if unknown == 0 { -1 } else { margin(0, planned) };
            return Self { total: planned, formed: etcd.is_formed, margin, unknown, ..Self::default() };
        }
        let tally = etcd.tally(&etcd.members);
        let VoteTally { total, healthy, unknown } = tally;
        let is_stalled = |row: &&EtcdRow| !row.is_learner && etcd.stalled(&row.name).is_some();
        let stalled = etcd.members.iter().filter(is_stalled).count();
        Self { alive: healthy + stalled, total, unknown, formed: true, margin: tally.margin(), stalled }
    }

    pub(crate) fn summary(&self) -> String {
        let Self { alive, total, margin, unknown, .. } = self;
        let best_case = margin + unknown.cast_signed();
        let qualifier = if *unknown > 0 { "at least " } else { "" };
        let assessment = match margin {
            _ if !self.formed => "the cluster is not bootstrapped yet".to_owned(),
            _ if self.stalled > 0 && alive + unknown < majority(*total) => {
                format!("quorum lost ({} needed), writes have stopped", majority(*total))
            }
            _ if self.stalled > 0 => "no member passes its health check".to_owned(),
            ..0 if best_case >= 0 => "quorum state is unknown".to_owned(),
            ..0 => "quorum lost, writes have stopped".to_owned(),
            0 if best_case > 0 => "one more failure may stop writes".to_owned(),
            0 => "one more failure stops writes".to_owned(),
            1 => format!("tolerates {qualifier}1 more failure"),
            more => format!("tolerates {qualifier}{more} more failures"),
        };
        let unknown = if *unknown > 0 { format!(", {unknown} unknown") } else { String::new() };
        format!("{alive} of {total} alive{unknown}: {assessment}")
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let etcd = &cluster.view.services.etcd;
    let mut section = StatusSection { columns: &[("ETCD", "etcd")], ..StatusSection::default() };
    for host in cluster.hosts {
        let members = if host.has("etcd") { &host.etcd_members[..] } else { &[] };
        for member in members {
            section.add_member(&host.name, &etcd.member_health(&member.name));
        }
        section.cells.insert(host.name.clone(), vec![cell(host, etcd)]);
    }
    let planned = || cluster.hosts_with_role("etcd").flat_map(|host| &host.etcd_members);
    let votes = cluster.hosts_with_role("etcd").next().map(|_| EtcdVotes::new(planned().count(), etcd));
    if let Some(votes) = &votes {
        let leader = match &etcd.leader {
            Some(name) => (name.clone(), LineSeverity::Normal),
            None if etcd.is_leader_unknown() => ("unknown".to_owned(), LineSeverity::Warning),
            None => ("none".to_owned(), LineSeverity::Critical),
        };
        let tone = if votes.margin <= 0 { LineSeverity::Warning } else { LineSeverity::Normal };
        let is_pair = is_pair(cluster.inventory);
        let summary = if is_pair && votes.total == 2 && votes.margin == 0 {
            format!("2 of 2 alive: losing the primary's server requires `{HACLUSTER} failover`")
        } else {
            votes.summary()
        };
        section.lines = vec![("etcd leader", leader.0, leader.1), ("etcd quorum", summary, tone)];
        section.findings = condition(cluster);
        section.findings.problems.extend(recovery_advice(etcd, votes, is_pair).map(str::to_owned));
    } else {
        section.columns = &[];
    }
    section.values = [("etcd_leader", json!(etcd.leader)), ("votes", json!(votes))].into();
    section
}

/// Returns the way out of a loss of quorum, if the quorum is known to be lost.
fn recovery_advice(etcd: &EtcdView, votes: &EtcdVotes, is_pair: bool) -> Option<&'static str> {
    let has_healthy_peer = etcd.peer_reports.values().any(|(_, is_healthy)| *is_healthy);
    let is_lost = votes.formed && etcd.leader.is_none() && etcd.healthy.is_empty() && !has_healthy_peer;
    (is_lost && !etcd.is_leader_unknown()).then_some(if is_pair {
        static_message!("failover between two servers is manual: start the other server, or power it off and run `{HACLUSTER} failover`")
    } else {
        static_message!("etcd has no quorum: start the members that are down, or run `{HACLUSTER} failover` if they are lost permanently")
    })
}

/// Returns a host's entry in the etcd column of the `status` table. Several members are listed by
/// name, or counted if they are all in the same state.
fn cell(host: &Host, etcd: &EtcdView) -> Value {
    let members = host.etcd_members.iter().filter(|_| host.has("etcd"));
    let members: Vec<_> = members.map(|member| (&member.name, member_state(etcd, &member.name))).collect();
    match &*members {
        [] => "".into(),
        [(_, state)] => (*state).into(),
        [(_, first), rest @ ..] if rest.iter().all(|(_, state)| state == first) => {
            format!("{} {first}", members.len()).into()
        }
        _ => members
            .iter()
            .map(|(name, state)| format!("{name} {state}"))
            .collect::<Vec<_>>()
            .join("; ")
            .into(),
    }
}

pub(crate) fn member_state(etcd: &EtcdView, name: &str) -> &'static str {
    let row = etcd.members.iter().find(|row| row.name == name);
    match (etcd.member_health(name).health, row) {
        (Health::Unhealthy, _) => match etcd.stalled(name) {
            Some(true) => "unhealthy",
            Some(false) => "no quorum",
            None => "DOWN",
        },
        (Health::Unknown, _) => "not known",
        (_, None) => "not a member",
        (_, Some(row)) if row.is_learner => "healthy, learner",
        (_, Some(_)) if etcd.leader.as_deref() == Some(name) => "leader",
        (_, Some(_)) => "healthy",
    }
}

/// Returns the problems of an etcd cluster as a whole. `planned` holds the member names and peer
/// URLs from the inventory.
pub(crate) fn cluster_condition(
    cluster: &StatusContext<'_>,
    group: &EtcdGroup,
    planned: &[(&str, String)],
) -> HealthFindings {
    let (etcd, title) = ((group.select_view)(cluster.view), group.title);
    let mut condition = HealthFindings::default();
    if !etcd.is_formed {
        let (health, message) = if cluster.has_unreachable_host(group.name) {
            (Health::Unknown, format!("cannot determine whether {title} is bootstrapped"))
        } else {
            (Health::Unhealthy, format!("{title} is not bootstrapped"))
        };
        condition.add(health, message);
        return condition;
    }
    condition.problems.extend(etcd.alarm_message(title));
    if etcd.is_leader_unknown() {
        condition.unknown.push(format!("the leader of {title} is unknown"));
    } else if etcd.leader.is_none() {
        condition.problems.push(format!("{title} has no leader"));
    }
    let is_planned =
        |row: &&EtcdRow| planned.iter().any(|(name, peer)| row.name == *name || row.peer_urls.contains(peer));
    for row in etcd.members.iter().filter(|row| !is_planned(row)) {
        let name = if row.name.is_empty() { &row.id } else { &row.name };
        let advice = static_message!("is not in the inventory: run `{HACLUSTER} apply` to remove it");
        condition.problems.push(format!("{title} member {name} {advice}"));
    }
    condition
}

fn condition(cluster: &StatusContext<'_>) -> HealthFindings {
    let etcd = &cluster.view.services.etcd;
    let planned = cluster.hosts_with_role("etcd").flat_map(|host| &host.etcd_members);
    let named = planned.clone().map(|member| (member.name.as_str(), member.peer_url.clone()));
    let mut problems = cluster_condition(cluster, &PATRONI_ETCD, &named.collect::<Vec<_>>());
    if etcd.is_formed {
        planned.for_each(|member| add_member_condition(&mut problems, etcd, &member.name));
    }
    problems
}

fn add_member_condition(condition: &mut HealthFindings, etcd: &EtcdView, name: &str) {
    let known = etcd.member_health(name);
    if !etcd.members.is_empty() && !etcd.members.iter().any(|row| row.name == name) {
        condition.problems.push(format!("etcd member {name} has not joined"));
    } else if known.health == Health::Unhealthy {
        condition.problems.push(match known.reported_by {
            Some(observer) => {
                format!("etcd member {name} is unhealthy or unreachable (reported by {observer})")
            }
            None if etcd.stalled(name) == Some(false) => {
                format!("etcd member {name} is running but has no quorum")
            }
            None => format!("etcd member {name} is not healthy"),
        });
    } else {
        condition.add(known.health, format!("the health of etcd member {name} is unknown"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Fact;
    use crate::facts::services::etcd::EtcdFact;

    #[test]
    fn running_members_are_alive_when_the_quorum_is_lost() {
        let row = |name: &str| EtcdRow { id: name.to_owned(), name: name.to_owned(), ..EtcdRow::default() };
        let stopped = EtcdFact { has_data: true, ..EtcdFact::default() };
        let running = EtcdFact { members: ["a", "b", "c", "d", "e"].map(row).into(), ..stopped.clone() };
        let mut etcd = EtcdView::default();
        for (name, fact) in
            [("a", &running), ("b", &running), ("c", &stopped), ("d", &stopped), ("e", &stopped)]
        {
            etcd.add_probe_result(name, name, &Fact::Present(fact.clone()), false);
        }
        assert_eq!((member_state(&etcd, "a"), member_state(&etcd, "c")), ("no quorum", "DOWN"));
        let votes = EtcdVotes::new(5, &etcd);
        assert_eq!(votes.summary(), "2 of 5 alive: quorum lost (3 needed), writes have stopped");
        assert!(votes.margin < 0);
    }

    #[test]
    fn a_replaced_cluster_is_a_split_brain_only_if_it_has_a_leader() {
        let row = |name: &str| EtcdRow { id: name.to_owned(), name: name.to_owned(), ..EtcdRow::default() };
        let member = |cluster: &str, names: &[&str], leader: Option<&str>| EtcdFact {
            cluster_id: Some(cluster.to_owned()),
            members: names.iter().copied().map(row).collect(),
            leader_id: leader.map(str::to_owned),
            is_healthy: leader.is_some(),
            ..EtcdFact::default()
        };
        for old_leader in [None, Some("b")] {
            let new = ("a", EtcdFact { is_rebuilt: true, ..member("2", &["a"], Some("a")) });
            let old = ("b", EtcdFact { applied_index: 900, ..member("1", &["a", "b"], old_leader) });
            for order in [[&new, &old], [&old, &new]] {
                let mut etcd = EtcdView::default();
                for (name, fact) in order {
                    etcd.add_probe_result(name, name, &Fact::Present(fact.clone()), false);
                }
                assert_eq!((etcd.has_split_brain(), etcd.voters()), (old_leader.is_some(), 1));
            }
        }
    }

    #[test]
    fn the_summary_states_how_many_votes_can_be_lost() {
        let summarize = |alive, margin| {
            EtcdVotes { alive, total: 5, formed: true, margin, ..EtcdVotes::default() }.summary()
        };
        assert_eq!(summarize(5, 2), "5 of 5 alive: tolerates 2 more failures");
        assert_eq!(summarize(3, 0), "3 of 5 alive: one more failure stops writes");
        assert!(summarize(2, -1).contains("writes have stopped"));
    }
}
