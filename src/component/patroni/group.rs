//! The rules of the Patroni group: when it is healthy, which member may take over, and which member
//! must restart first.

use serde_json::Value;

use super::pending_setting::{PendingSetting, pending_settings};
use super::synchronous::{SynchronousSettings, is_synchronous_standby};
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::facts::services::patroni::{PatroniRow, PatroniView};
use crate::facts::{Health, View};
use crate::playbook::group::member_summary::{MemberSummary, summarize_members};
use crate::playbook::group::{Departures, Formation, Group, Handover, HandoverHooks, Refusal, RefusalReason};

/// The measured effect of a switchover on clients.
const SWITCHOVER_IMPACT: &str = "writes stop for about 1 s";
/// The largest lag, in bytes, at which a member may take over. With a larger lag, writes would be
/// blocked while the member catches up.
const MAX_CANDIDATE_LAG: u64 = 1 << 20;

/// Returns a refusal if Patroni is paused, because an operator is then working on the cluster.
fn pause_refusal(patroni: &PatroniView) -> Option<Refusal> {
    let is_paused = patroni.config.as_ref().is_some_and(|config| config["pause"] == true);
    let message = static_message!("Patroni is paused: run `{HACLUSTER} maintenance off` first");
    is_paused.then(|| Refusal::new(RefusalReason::Paused, message))
}

/// Returns a switchover between the members named `from` and `to`.
pub(crate) fn switchover_between(from: String, to: String) -> Handover {
    Handover { operation: "switchover", from, to_id: to.clone(), to, client_impact: SWITCHOVER_IMPACT }
}

/// Returns the reason why the standby on `host` may not take over now, if there is one.
pub(crate) fn ineligibility_reason(host: &str, view: &View) -> Option<String> {
    assess_candidate(host, view).err()
}

/// Returns whether the replica on `host`, or any replica, is streaming although etcd may not have its position yet.
///
/// A member publishes its position only once per `loop_wait`. Until then its lag is unknown after a start, and up to a
/// whole segment after a WAL switch. A large lag counts only if no other replica could be chosen.
pub(crate) fn has_unpublished_lag(host: Option<&str>, view: &View) -> bool {
    let patroni = &view.services.patroni;
    let is_replaceable = |leader| PatroniGroup.plan_handover(leader, None, view).is_ok();
    let has_alternative = host.is_none() && patroni.leader_host().is_some_and(is_replaceable);
    let is_outdated =
        |row: &PatroniRow| row.lag.is_none_or(|lag| lag > MAX_CANDIDATE_LAG && !has_alternative);
    let rows =
        patroni.members.iter().filter(|row| is_outdated(row) && Some(row.name.as_str()) != patroni.leader());
    rows.map(|row| patroni.host_of(&row.name))
        .any(|other| host.is_none_or(|host| host == other) && patroni.is_healthy(other))
}

const NOT_SYNCHRONOUS: &str = "is not the synchronous standby";

/// Returns whether the standby is about to become a candidate, as within one of Patroni's loops after its restart.
fn is_joining_quorum(host: &str, view: &View) -> bool {
    let patroni = &view.services.patroni;
    SynchronousSettings::from_view(patroni).is_some_and(|mode| mode.is_quorum)
        && patroni.statuses[host]["tags"]["nosync"] != true
        && assess_candidate(host, view).is_err_and(|reason| reason == NOT_SYNCHRONOUS)
}

/// Returns whether the standby on `host`, or any standby while no other can take over, needs only another of Patroni's
/// loops to become a candidate.
pub(crate) fn is_becoming_candidate(host: Option<&str>, view: &View) -> bool {
    let patroni = &view.services.patroni;
    let is_awaited = |leader: &str, other: &str| match host {
        Some(host) => host == other,
        None => PatroniGroup.plan_handover(leader, None, view).is_err(),
    };
    let has_joining_standby = |leader: &str| {
        let mut others = patroni.statuses.keys().filter(|other| *other != leader);
        others.any(|other| is_awaited(leader, other) && is_joining_quorum(other, view))
    };
    has_unpublished_lag(host, view) || patroni.leader_host().is_some_and(has_joining_standby)
}

/// Returns the priority and lag of a standby that may take over now, or the reason why it may not.
fn assess_candidate(host: &str, view: &View) -> Result<(u64, u64), String> {
    let patroni = &view.services.patroni;
    let tags = patroni.statuses.get(host).map(|status| &status["tags"]);
    let tag = |name: &str| tags.map_or(&Value::Null, |tags| &tags[name]);
    let priority = patroni.priority(host);
    let row = patroni.members.iter().find(|row| row.name == patroni.member_name(host));
    let is_synchronous = SynchronousSettings::from_view(patroni).is_some();
    if !patroni.is_healthy(host) {
        return Err("is not streaming".to_owned());
    }
    if tag("nofailover") == true || priority == 0 {
        return Err("is excluded from failover".to_owned());
    }
    if let Some(obstacle) = patroni.obstacles.get(host) {
        return Err(format!("could not serve clients ({obstacle})"));
    }
    match row.and_then(|row| row.lag) {
        None => Err("has an unknown replication lag".to_owned()),
        Some(lag) if lag > MAX_CANDIDATE_LAG => Err(format!("lags by {lag} bytes")),
        Some(_) if is_synchronous && !row.is_some_and(is_synchronous_standby) => {
            Err(NOT_SYNCHRONOUS.to_owned())
        }
        Some(lag) => Ok((priority, lag)),
    }
}

/// Returns the standby that should take over from the leader `host`.
fn best_successor<'v>(host: &str, view: &'v View) -> Result<&'v str, Refusal> {
    let patroni = &view.services.patroni;
    let mut candidates: Vec<(u64, bool, u64, &str)> = Vec::new();
    let mut rejections = Vec::new();
    // A NAS may become the leader only if no node is healthy. If a node is merely lagging, the
    // switchover waits for that node.
    let is_last_resort = |other: &String| patroni.statuses[other]["tags"]["noloadbalance"] == true;
    // The primary and the repository should not fail together.
    let has_backups = |other: &String| patroni.statuses[other]["tags"]["backup_host"] == true;
    let others = || patroni.statuses.keys().filter(|other| *other != host);
    let has_healthy_node = others().any(|other| {
        !is_last_resort(other) && patroni.is_healthy(other) && !patroni.obstacles.contains_key(other)
    });
    let awaits_node =
        others().any(|other| !is_last_resort(other) && !has_backups(other) && is_joining_quorum(other, view));
    let is_passed_over =
        |other: &String| (has_healthy_node && is_last_resort(other)) || (awaits_node && has_backups(other));
    for other in others().filter(|other| !is_passed_over(other)) {
        match assess_candidate(other, view) {
            Ok((priority, lag)) => candidates.push((u64::MAX - priority, has_backups(other), lag, other)),
            Err(reason) => rejections.push(format!("{other} {reason}")),
        }
    }
    let Some((.., to)) = candidates.into_iter().min() else {
        let reasons = if rejections.is_empty() {
            "no other Patroni member could be probed".to_owned()
        } else {
            rejections.join(", ")
        };
        let message = format!("no replica can take over from {host}: {reasons}");
        return Err(Refusal::new(RefusalReason::NoSuccessor, message));
    };
    Ok(to)
}

/// The Patroni cluster as a group: one leader, and replicas that stream from it.
#[derive(Debug)]
pub(crate) struct PatroniGroup;

impl Group for PatroniGroup {
    fn name(&self) -> &'static str {
        "patroni"
    }

    fn is_client_facing(&self) -> bool {
        true
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some("PostgreSQL")
    }

    fn writes_only_on_leader(&self) -> bool {
        true
    }

    fn is_read_only(&self, view: &View) -> bool {
        view.services.patroni.config.as_ref().is_some_and(|config| config["standby_cluster"].is_object())
    }

    fn is_formed(&self, view: &View) -> bool {
        view.services.patroni.is_formed
    }

    fn formation(&self) -> Formation {
        Formation::SeedFirst
    }

    fn is_member_healthy(&self, host: &str, _member: Option<&str>, view: &View) -> bool {
        view.services.patroni.is_healthy(host)
    }

    fn leader(&self, view: &View) -> Option<String> {
        view.services.patroni.leader().map(str::to_owned)
    }

    fn leader_host(&self, view: &View) -> Option<String> {
        view.services.patroni.leader_host().map(str::to_owned)
    }

    /// Returns the seconds that a member may take to become healthy. The timeout allows for a base
    /// backup, which takes about 10 s even for an empty database.
    fn health_timeout(&self) -> u64 {
        600
    }

    /// Returns whether the leader is running and, if there are other members, at least one of them
    /// is streaming.
    fn is_healthy(&self, view: &View) -> bool {
        let patroni = &view.services.patroni;
        let Some(leader) = patroni.leader_host() else { return false };
        let streaming = patroni.statuses.keys().filter(|host| patroni.is_healthy(host)).count();
        // In strict synchronous mode, a leader without a standby cannot commit, so steps that write
        // would block.
        let is_strict = SynchronousSettings::from_view(patroni).is_some_and(|settings| settings.is_strict);
        let may_be_alone = patroni.members.len() < 2 && !is_strict;
        patroni.is_healthy(leader) && (streaming > 1 || may_be_alone)
    }

    /// Lists the members that are unhealthy or unknown, the number of healthy members, and the
    /// leader.
    fn describe_members(&self, view: &View) -> String {
        let patroni = &view.services.patroni;
        let member = |row: &PatroniRow| {
            (row.name.clone(), patroni.member_health(patroni.host_of(&row.name)).health, row.state.clone())
        };
        let members: Vec<MemberSummary> = patroni.members.iter().map(member).collect();
        if members.is_empty() {
            return "no Patroni member is responding yet".to_owned();
        }
        let leader = patroni.leader_host().filter(|host| patroni.is_healthy(host)).unwrap_or("none");
        format!("{} members healthy, leader {leader}", summarize_members(&members))
    }

    fn newly_unhealthy(&self, before: &View, now: &View) -> Vec<(String, String)> {
        let (before, now) = (&before.services.patroni, &now.services.patroni);
        let failed = before.statuses.keys().filter(|host| before.is_healthy(host) && !now.is_healthy(host));
        failed.map(|host| (host.clone(), before.member_name(host).to_owned())).collect()
    }

    /// Sums the WAL replay positions of the members that are not streaming yet.
    fn replay_progress(&self, view: &View) -> u64 {
        let behind =
            view.services.patroni.statuses.iter().filter(|(host, _)| !view.services.patroni.is_healthy(host));
        behind.filter_map(|(_, status)| status["xlog"]["replayed_location"].as_u64()).sum()
    }

    /// Refuses while Patroni is paused, and refuses to disrupt the leader if no replica could take
    /// over.
    fn blocks_disruption(&self, host: &str, _member: Option<&str>, view: &View) -> Option<Refusal> {
        let patroni = &view.services.patroni;
        if let Some(refusal) = pause_refusal(patroni) {
            return Some(refusal);
        }
        let has_replica = patroni.statuses.keys().any(|other| other != host && patroni.is_healthy(other));
        (patroni.leader_host() == Some(host) && patroni.members.len() > 1 && !has_replica).then(|| {
            Refusal::new(
                RefusalReason::NoSuccessor,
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
        let (pending, leader_pending) = (pending_settings(host, patroni), pending_settings(leader, patroni));
        !pending.is_empty() && pending.iter().all(|change| change.depends_on_leader(&leader_pending))
    }

    /// Plans a switchover to the best standby before the leader is disrupted. The exception is a
    /// lowered setting that only an in-place restart of the primary can apply.
    fn plan_handover(
        &self,
        host: &str,
        _member: Option<&str>,
        view: &View,
    ) -> Result<Option<Handover>, Refusal> {
        let patroni = &view.services.patroni;
        let lowers_limit = pending_settings(host, patroni).iter().any(PendingSetting::lowers_standby_limit);
        if patroni.leader().is_none() {
            return Err(Refusal::new(RefusalReason::NoLeader, "Patroni has no leader"));
        }
        // A standby that is not streaming cannot learn that the primary has restarted with a lowered limit
        // such as `max_connections`.
        if lowers_limit && !patroni.is_healthy(host) {
            let message =
                format!("{host} is not streaming yet, so it has not received the primary's settings");
            return Err(Refusal::new(RefusalReason::Behind, message));
        }
        if patroni.leader_host() != Some(host) || patroni.members.len() < 2 || lowers_limit {
            return Ok(None);
        }
        if let Some(refusal) = pause_refusal(patroni) {
            return Err(refusal);
        }
        let to = best_successor(host, view)?;
        Ok(Some(switchover_between(patroni.member_name(host).to_owned(), patroni.member_name(to).to_owned())))
    }

    /// Returns the hook commands that run around a switchover. Each command first tests that its
    /// script exists, because playbooks install the scripts and a host may lack them.
    fn handover_hooks(&self) -> Option<HandoverHooks> {
        Some(HandoverHooks {
            precondition: "[ ! -x /etc/hacluster/vip/agent ] || ! systemctl is-active --quiet hacluster-vip || \
                           /etc/hacluster/vip/agent check database",
            on_leader: "[ ! -x /etc/patroni/switchover ] || /etc/patroni/switchover checkpoint",
            on_every_host: "[ ! -x /etc/patroni/switchover ] || /etc/patroni/switchover announce\n\
                       [ ! -x /usr/local/sbin/pgbouncer-pause ] || /usr/local/sbin/pgbouncer-pause",
        })
    }

    fn describe_removal(&self, departures: &Departures, view: &View) -> Option<String> {
        let (patroni, hosts) = (&view.services.patroni, &departures.hosts);
        let leader = patroni.leader_host();
        let all = || patroni.members.iter().map(|row| patroni.host_of(&row.name));
        let is_streaming =
            |host: &&str| patroni.member_health(host).health == Health::Healthy && Some(*host) != leader;
        let before = all().filter(is_streaming).count();
        let after = all().filter(is_streaming).filter(|host| !hosts.contains(*host)).count();
        let departing_leader = leader.filter(|leader| hosts.contains(*leader));
        // If the leader is removed, the cluster has one standby fewer, because a standby is promoted.
        let after = after.saturating_sub(usize::from(departing_leader.is_some()));
        let describe = |leader| {
            format!("; {leader} is the primary, so writes stop for a few seconds while a replica takes over")
        };
        let failover_note = departing_leader.map_or_default(describe);
        let names = hosts.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        (!hosts.is_empty()).then(|| {
            format!(
                "Patroni loses {names}{failover_note}; streaming replicas: {before} before, {after} after"
            )
        })
    }
}
