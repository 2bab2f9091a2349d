//! The etcd section of `status`: members, votes, leader and problems.

use serde::Serialize;
use serde_json::{Value, json};

use crate::component::etcd::facts::{EtcdRow, EtcdView};
use crate::component::etcd::group::{Etcd, PATRONIS};
use crate::facts::{Health, Tally};
use crate::inventory::Host;
use crate::quorum::majority;
use crate::report::section::{Cluster, Condition, Section, Tone};

/// The vote count of an etcd cluster, as `status` reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Votes {
    pub(crate) alive: usize,
    pub(crate) total: usize,
    /// The number of voters whose health is unknown.
    pub(crate) unknown: usize,
    /// Whether the cluster has been formed.
    pub(crate) formed: bool,
    /// The minimum number of votes that can be lost before writes stop. Negative if they have
    /// stopped.
    pub(crate) margin: isize,
    /// Members that count as alive although they fail their health check, because the cluster as a
    /// whole cannot commit writes.
    #[serde(skip)]
    pub(crate) stalled: usize,
}

impl Votes {
    /// Counts the cluster's votes. If no member list is available, `planned` is used as the total.
    pub(crate) fn new(planned: usize, etcd: &EtcdView) -> Self {
        if etcd.members.is_empty() {
            return Self { total: planned, formed: etcd.formed, margin: -1, ..Self::default() };
        }
        let tally = etcd.tally(&etcd.members);
        let Tally { total, well, unknown } = tally;
        let is_stalled = |row: &&EtcdRow| !row.learner && etcd.stalled(&row.name).is_some();
        let stalled = etcd.members.iter().filter(is_stalled).count();
        Self { alive: well + stalled, total, unknown, formed: true, margin: tally.margin(), stalled }
    }

    pub(crate) fn words(&self) -> String {
        let Self { alive, total, margin, unknown, .. } = self;
        let best = margin + unknown.cast_signed();
        let least = if *unknown > 0 { "at least " } else { "" };
        let words = match margin {
            _ if !self.formed => "the cluster is not bootstrapped yet".to_owned(),
            _ if self.stalled > 0 && alive + unknown < majority(*total) => {
                format!("quorum lost ({} needed), writes have stopped", majority(*total))
            }
            _ if self.stalled > 0 => "no member passes its health check".to_owned(),
            ..0 if best >= 0 => "quorum state is unknown".to_owned(),
            ..0 => "quorum lost, writes have stopped".to_owned(),
            0 if best > 0 => "one more failure may stop writes".to_owned(),
            0 => "one more failure stops writes".to_owned(),
            1 => format!("tolerates {least}1 more failure"),
            more => format!("tolerates {least}{more} more failures"),
        };
        let unknown = if *unknown > 0 { format!(", {unknown} unknown") } else { String::new() };
        format!("{alive} of {total} alive{unknown}: {words}")
    }
}

pub(crate) fn section(cluster: &Cluster<'_>) -> Section {
    let etcd = &cluster.view.services.etcd;
    let mut section = Section { columns: &[("ETCD", "etcd")], ..Section::default() };
    for host in cluster.hosts {
        let members = if host.has("etcd") { &host.etcd_members[..] } else { &[] };
        for member in members {
            section.member(&host.name, &etcd.known(&member.name));
        }
        section.cells.insert(host.name.clone(), vec![cell(host, etcd)]);
    }
    let planned = || cluster.with("etcd").flat_map(|host| &host.etcd_members);
    let votes = cluster.with("etcd").next().map(|_| Votes::new(planned().count(), etcd));
    if let Some(votes) = &votes {
        let leader = etcd.leader.clone().map_or(("none".to_owned(), Tone::Alarm), |name| (name, Tone::Calm));
        let tone = if votes.margin <= 0 { Tone::Warning } else { Tone::Calm };
        section.lines = vec![("etcd leader", leader.0, leader.1), ("etcd quorum", votes.words(), tone)];
        section.condition = condition(cluster);
    } else {
        section.columns = &[];
    }
    section.values = [("etcd_leader", json!(etcd.leader)), ("votes", json!(votes))].into();
    section
}

/// Returns a host's table cell. Several members are listed by name, or counted if they are all in
/// the same state.
fn cell(host: &Host, etcd: &EtcdView) -> Value {
    let members = host.etcd_members.iter().filter(|_| host.has("etcd"));
    let members: Vec<_> = members.map(|known| (&known.name, word(etcd, &known.name))).collect();
    match &*members {
        [] => "".into(),
        [(_, word)] => (*word).into(),
        [(_, first), rest @ ..] if rest.iter().all(|(_, word)| word == first) => {
            format!("{} {first}", members.len()).into()
        }
        _ => {
            members.iter().map(|(name, word)| format!("{name} {word}")).collect::<Vec<_>>().join("; ").into()
        }
    }
}

pub(crate) fn word(etcd: &EtcdView, name: &str) -> &'static str {
    let row = etcd.members.iter().find(|row| row.name == name);
    match (etcd.known(name).health, row) {
        (Health::Broken, _) => match etcd.stalled(name) {
            Some(true) => "unhealthy",
            Some(false) => "no quorum",
            None => "DOWN",
        },
        (Health::Unknown, _) => "not known",
        (_, None) => "not a member",
        (_, Some(row)) if row.learner => "healthy, learner",
        (_, Some(_)) if etcd.leader.as_deref() == Some(name) => "leader",
        (_, Some(_)) => "healthy",
    }
}

/// Returns the problems of an etcd cluster as a whole. `planned` holds the member names and peer
/// URLs from the inventory.
pub(crate) fn whole(cluster: &Cluster<'_>, group: &Etcd, planned: &[(&str, String)]) -> Condition {
    let (etcd, title) = ((group.of)(cluster.view), group.title);
    let mut found = Condition::default();
    if !etcd.formed {
        let (health, said) = if cluster.misses(group.word) {
            (Health::Unknown, format!("cannot determine whether {title} is bootstrapped"))
        } else {
            (Health::Broken, format!("{title} is not bootstrapped"))
        };
        found.add(health, said);
        return found;
    }
    found.wrong.extend(etcd.alarm(title));
    if etcd.leader.is_none() {
        found.wrong.push(format!("{title} has no leader"));
    }
    let known =
        |row: &&EtcdRow| planned.iter().any(|(name, peer)| row.name == *name || row.peer_urls.contains(peer));
    for row in etcd.members.iter().filter(|row| !known(row)) {
        let name = if row.name.is_empty() { &row.id } else { &row.name };
        let says = "is not in the inventory: run `hacluster apply` to remove it";
        found.wrong.push(format!("{title} member {name} {says}"));
    }
    found
}

fn condition(cluster: &Cluster<'_>) -> Condition {
    let etcd = &cluster.view.services.etcd;
    let planned = cluster.with("etcd").flat_map(|host| &host.etcd_members);
    let named = planned.clone().map(|member| (member.name.as_str(), member.peer_url.clone()));
    let mut found = whole(cluster, &PATRONIS, &named.collect::<Vec<_>>());
    if etcd.formed {
        planned.for_each(|member| of_member(&mut found, etcd, &member.name));
    }
    found
}

fn of_member(found: &mut Condition, etcd: &EtcdView, name: &str) {
    let known = etcd.known(name);
    if !etcd.members.is_empty() && !etcd.members.iter().any(|row| row.name == name) {
        found.wrong.push(format!("etcd member {name} has not joined"));
    } else if known.health == Health::Broken {
        found.wrong.push(match known.by {
            Some(by) => format!("etcd member {name} is unhealthy or unreachable (reported by {by})"),
            None if etcd.stalled(name) == Some(false) => {
                format!("etcd member {name} is running but has no quorum")
            }
            None => format!("etcd member {name} is not healthy"),
        });
    } else {
        found.add(known.health, format!("the health of etcd member {name} is unknown"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::component::etcd::facts::EtcdFact;
    use crate::facts::Fact;

    #[test]
    fn running_members_are_alive_when_the_quorum_is_lost() {
        let row = |name: &str| EtcdRow { id: name.to_owned(), name: name.to_owned(), ..EtcdRow::default() };
        let stopped = EtcdFact { data: true, ..EtcdFact::default() };
        let running = EtcdFact { members: ["a", "b", "c", "d", "e"].map(row).into(), ..stopped.clone() };
        let mut etcd = EtcdView::default();
        for (name, fact) in
            [("a", &running), ("b", &running), ("c", &stopped), ("d", &stopped), ("e", &stopped)]
        {
            etcd.asked(name, name, &Fact::Present(fact.clone()), false);
        }
        assert_eq!((word(&etcd, "a"), word(&etcd, "c")), ("no quorum", "DOWN"));
        let votes = Votes::new(5, &etcd);
        assert_eq!(votes.words(), "2 of 5 alive: quorum lost (3 needed), writes have stopped");
        assert!(votes.margin < 0);
    }

    #[test]
    fn words() {
        let say = |alive, margin| Votes { alive, total: 5, formed: true, margin, ..Votes::default() }.words();
        assert_eq!(say(5, 2), "5 of 5 alive: tolerates 2 more failures");
        assert_eq!(say(3, 0), "3 of 5 alive: one more failure stops writes");
        assert!(say(2, -1).contains("writes have stopped"));
    }
}
