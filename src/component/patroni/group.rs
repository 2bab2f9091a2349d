//! The rules of the Patroni group: when it is healthy, which member may take over, and which member
//! must restart first.

use serde_json::Value;

use super::synchronous::{SynchronousSettings, is_synchronous_standby};
use super::waiting::{Waiting, waiting};
use crate::component::patroni::facts::{PatroniRow, PatroniView};
use crate::facts::{Health, View};
use crate::group::seen::{Seen, tell};
use crate::group::{Announcement, Formation, Group, Handover, Left, Reason, Refusal};

/// The measured effect of a switchover on clients.
const COST: &str = "writes stop for about 1 s";
/// The largest lag, in bytes, at which a member may take over. With more, writes would be blocked
/// while it catches up.
const LAG: u64 = 1 << 20;

/// Returns a refusal if Patroni is paused, because an operator is then working on the cluster.
fn paused(patroni: &PatroniView) -> Option<Refusal> {
    let paused = patroni.config.as_ref().is_some_and(|config| config["pause"] == true);
    let says = "Patroni is paused: run `hacluster maintenance off` first";
    paused.then(|| Refusal::new(Reason::Paused, says))
}

/// Returns whether a member waits for a lowered setting but is not streaming. Such a standby cannot
/// learn that the primary has restarted with the lower value.
fn deaf(host: &str, view: &View) -> bool {
    !view.services.patroni.well(host) && waiting(host, &view.services.patroni).iter().any(Waiting::lowers)
}

/// Returns a switchover between the members named `from` and `to`.
pub(crate) fn switchover_of(from: String, to: String) -> Handover {
    Handover { word: "switchover", from, to_id: to.clone(), to, cost: COST }
}

/// Returns the reason why the standby on `host` may not take over now, if there is one.
pub(crate) fn unfit(host: &str, view: &View) -> Option<String> {
    fitness(host, view).err()
}

/// Returns the priority and lag of a standby that may take over now, or the reason why it may not.
fn fitness(host: &str, view: &View) -> Result<(u64, u64), String> {
    let patroni = &view.services.patroni;
    let tags = patroni.own.get(host).map(|own| &own["tags"]);
    let tag = |name: &str| tags.map_or(&Value::Null, |tags| &tags[name]);
    let priority = patroni.priority(host);
    let row = patroni.members.iter().find(|row| row.name == patroni.name(host));
    let synchronous = SynchronousSettings::of(patroni).is_some();
    if !patroni.well(host) {
        return Err("is not streaming".to_owned());
    }
    if tag("nofailover") == true || priority == 0 {
        return Err("is excluded from failover".to_owned());
    }
    match row.and_then(|row| row.lag) {
        None => Err("has an unknown replication lag".to_owned()),
        Some(lag) if lag > LAG => Err(format!("lags by {lag} bytes")),
        Some(_) if synchronous && !row.is_some_and(is_synchronous_standby) => {
            Err("is not the synchronous standby".to_owned())
        }
        Some(lag) => Ok((priority, lag)),
    }
}

/// The Patroni cluster as a group: one leader, and replicas that stream from it.
#[derive(Debug)]
pub(crate) struct Patroni;

impl Group for Patroni {
    fn word(&self) -> &'static str {
        "patroni"
    }

    fn serves(&self) -> bool {
        true
    }

    fn keeps(&self) -> Option<&'static str> {
        Some("PostgreSQL")
    }

    fn formed(&self, view: &View) -> bool {
        view.services.patroni.formed
    }

    fn formation(&self) -> Formation {
        Formation::Seeded
    }

    fn member_healthy(&self, host: &str, _member: Option<&str>, view: &View) -> bool {
        view.services.patroni.well(host)
    }

    fn leader(&self, view: &View) -> Option<String> {
        view.services.patroni.leader().map(str::to_owned)
    }

    fn leader_host(&self, view: &View) -> Option<String> {
        view.services.patroni.leader_host().map(str::to_owned)
    }

    /// Allows for a base backup, which takes about 10 s even for an empty database.
    fn patience(&self) -> u64 {
        600
    }

    /// Returns whether the leader is running and, if there are other members, at least one of them
    /// is streaming.
    fn healthy(&self, view: &View) -> bool {
        let Some(leader) = view.services.patroni.leader_host() else { return false };
        let streaming =
            view.services.patroni.own.keys().filter(|host| view.services.patroni.well(host)).count();
        // In strict mode a leader without a standby cannot commit, so steps that write would block.
        let is_strict =
            SynchronousSettings::of(&view.services.patroni).is_some_and(|settings| settings.is_strict);
        let may_be_alone = view.services.patroni.members.len() < 2 && !is_strict;
        view.services.patroni.well(leader) && (streaming > 1 || may_be_alone)
    }

    /// Lists the members that are unhealthy or unknown, the number of healthy members, and the
    /// leader.
    fn seen(&self, view: &View) -> String {
        let patroni = &view.services.patroni;
        let member = |row: &PatroniRow| {
            (row.name.clone(), patroni.known(patroni.host(&row.name)).health, row.state.clone())
        };
        let members: Vec<Seen> = patroni.members.iter().map(member).collect();
        if members.is_empty() {
            return "no member is responding yet".to_owned();
        }
        let leader = patroni.leader_host().filter(|host| patroni.well(host)).unwrap_or("none");
        format!("{} members healthy, leader {leader}", tell(&members))
    }

    fn fell(&self, before: &View, now: &View) -> Vec<(String, String)> {
        let hosts = before.services.patroni.own.keys();
        let fell =
            hosts.filter(|host| before.services.patroni.well(host) && !now.services.patroni.well(host));
        fell.map(|host| (host.clone(), before.services.patroni.name(host).to_owned())).collect()
    }

    /// Sums the WAL replay positions of the members that are not streaming yet.
    fn caught_up(&self, view: &View) -> u64 {
        let behind = view.services.patroni.own.iter().filter(|(host, _)| !view.services.patroni.well(host));
        behind.filter_map(|(_, own)| own["xlog"]["replayed_location"].as_u64()).sum()
    }

    /// Refuses while Patroni is paused, and refuses to disrupt the leader if no replica could take
    /// over.
    fn refuses(&self, host: &str, _member: Option<&str>, view: &View) -> Option<Refusal> {
        if let Some(why) = paused(&view.services.patroni) {
            return Some(why);
        }
        let leader = view.services.patroni.leader_host();
        let others = view
            .services
            .patroni
            .own
            .keys()
            .filter(|other| *other != host && view.services.patroni.well(other))
            .count();
        (leader == Some(host) && view.services.patroni.members.len() > 1 && others == 0).then(|| {
            Refusal::new(
                Reason::NoSuccessor,
                "no replica is streaming, so none can take over from the primary",
            )
        })
    }

    /// Returns whether the standby's only pending changes are settings that the primary must lower
    /// first.
    ///
    /// Restarting would be useless, because Patroni keeps the primary's values from `pg_control`.
    /// Any other pending change is tried on the standby before the primary gets it.
    fn waits_for_leader(&self, host: &str, view: &View) -> bool {
        let patroni = &view.services.patroni;
        let Some(leader) = patroni.leader_host().filter(|leader| *leader != host) else { return false };
        let (own, first) = (waiting(host, patroni), waiting(leader, patroni));
        let kept = |w: &Waiting| w.lowers() && first.iter().any(|f| f.setting == w.setting && f.lowers());
        !own.is_empty() && own.iter().all(kept)
    }

    /// Plans a switchover to the best standby before the leader is disrupted. The exception is a
    /// lowered setting that only an in-place restart of the primary can apply.
    fn hands_over(
        &self,
        host: &str,
        _member: Option<&str>,
        view: &View,
    ) -> Result<Option<Handover>, Refusal> {
        let patroni = &view.services.patroni;
        let lowers = || waiting(host, patroni).iter().any(Waiting::lowers);
        if patroni.leader().is_none() {
            return Err(Refusal::new(Reason::NoLeader, "Patroni has no leader"));
        }
        if deaf(host, view) {
            let says = format!("{host} is not streaming yet, so it has not received the primary's settings");
            return Err(Refusal::new(Reason::Behind, says));
        }
        if patroni.leader_host() != Some(host) || patroni.members.len() < 2 || lowers() {
            return Ok(None);
        }
        if let Some(why) = paused(patroni) {
            return Err(why);
        }
        let mut fit: Vec<(u64, u64, &str)> = Vec::new();
        let mut unfit = Vec::new();
        // A NAS may lead only if no node is healthy. A node that is merely lagging is waited for.
        let last = |other: &String| patroni.own[other]["tags"]["noloadbalance"] == true;
        let others = || patroni.own.keys().filter(|other| *other != host);
        let nodes = others().any(|other| !last(other) && patroni.well(other));
        for other in others().filter(|other| !(nodes && last(other))) {
            match fitness(other, view) {
                Ok((priority, lag)) => fit.push((u64::MAX - priority, lag, other)),
                Err(why) => unfit.push(format!("{other} {why}")),
            }
        }
        let Some((_, _, to)) = fit.into_iter().min() else {
            let unfit = if unfit.is_empty() {
                "no other member could be probed".to_owned()
            } else {
                unfit.join(", ")
            };
            let says = format!("no replica can take over from {host}: {unfit}");
            return Err(Refusal::new(Reason::NoSuccessor, says));
        };
        Ok(Some(switchover_of(patroni.name(host).to_owned(), patroni.name(to).to_owned())))
    }

    /// Guards each script with a test, because playbooks install them and a host may have neither.
    fn announcement(&self) -> Option<Announcement> {
        Some(Announcement {
            leader: "[ ! -x /etc/patroni/switchover ] || /etc/patroni/switchover checkpoint",
            everyone: "[ ! -x /etc/patroni/switchover ] || /etc/patroni/switchover announce\n\
                       [ ! -x /usr/local/sbin/pgbouncer-pause ] || /usr/local/sbin/pgbouncer-pause",
        })
    }

    fn without(&self, left: &Left, view: &View) -> Option<String> {
        let (patroni, hosts) = (&view.services.patroni, &left.hosts);
        let leader = patroni.leader_host();
        let all = || patroni.members.iter().map(|row| patroni.host(&row.name));
        let streams = |host: &&str| patroni.known(host).health == Health::Well && Some(*host) != leader;
        let before = all().filter(streams).count();
        let after = all().filter(streams).filter(|host| !hosts.contains(*host)).count();
        let leads = leader.filter(|leader| hosts.contains(*leader));
        // If the leader departs, one of the remaining standbys is promoted.
        let after = after.saturating_sub(usize::from(leads.is_some()));
        let says = |leader| format!("; {leader} is the primary, so writes stop for a few seconds while a replica takes over");
        let leads = leads.map(says).unwrap_or_default();
        let names = hosts.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        (!hosts.is_empty()).then(|| {
            format!(
                "Patroni loses {names}{leads}; streaming replicas: {before} before, {after} after"
            )
        })
    }
}
