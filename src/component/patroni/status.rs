//! The Patroni section of `status`: each member's role, state, timeline and lag, the leader, and
//! pending restarts.

use serde::Serialize;
use serde_json::{Value, json};

use super::condition::{condition, is_down};
use super::fast_failover;
use super::synchronous::SynchronousSettings;
use crate::facts::Health;
use crate::facts::services::patroni::{PatroniRow, PatroniView};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};
use crate::report::size::format_bytes;

/// The member that holds Patroni's leader lock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
struct LeaderStatus {
    name: String,
    #[serde(rename = "healthy")]
    health: Health,
    /// The other host that probed the leader, if the leader could not be probed directly.
    #[serde(rename = "reported_by")]
    by: Option<String>,
    /// How long ago the leader renewed its lock, if it no longer responds.
    ago: Option<String>,
    /// The seconds since the leader renewed its lock, if known.
    lock_age_seconds: Option<u64>,
}

impl LeaderStatus {
    fn new(row: &PatroniRow, patroni: &PatroniView) -> Self {
        let host = patroni.host_of(&row.name);
        let known = patroni.member_health(host);
        let is_unresponsive = known.health == Health::Unhealthy && patroni.status_of(host).is_none();
        let ago = is_unresponsive.then(|| patroni.describe_lock_age());
        let lock_age_seconds = patroni.lock_age().filter(|_| is_unresponsive);
        Self {
            name: row.name.clone(),
            health: known.health,
            by: known.reported_by.map(str::to_owned),
            ago,
            lock_age_seconds,
        }
    }

    fn summary(&self) -> String {
        match (&self.ago, &self.by) {
            (Some(ago), _) => {
                format!("{} {ago}: not responding, but its leader lock has not expired yet", self.name)
            }
            (None, Some(by)) if self.health == Health::Healthy => format!("{} (reported by {by})", self.name),
            _ if self.health == Health::Unhealthy => {
                format!("{}, which is not running as primary", self.name)
            }
            _ if self.health == Health::Unknown => format!("{} (according to etcd only)", self.name),
            _ => self.name.clone(),
        }
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let patroni = &cluster.view.services.patroni;
    let columns = &[("PATRONI", "role"), ("STATE", "state"), ("TIMELINE", "timeline"), ("LAG", "lag")];
    let mut section = StatusSection { columns, ..StatusSection::default() };
    for host in cluster.hosts {
        if host.has("patroni") {
            section.add_member(&host.name, &patroni.member_health(&host.name));
        }
        section.cells.insert(host.name.clone(), cells(&host.name, patroni).map(Value::from).into());
        section.host_values.insert(host.name.clone(), replication_values(&host.name, patroni));
    }
    let leader = patroni.lock_holder().map(|row| LeaderStatus::new(row, patroni));
    if leader.is_some() || !patroni.members.is_empty() {
        let none = || ("none".to_owned(), LineSeverity::Critical);
        let (text, tone) =
            leader.as_ref().map_or_else(none, |leader| (leader.summary(), LineSeverity::Normal));
        section.lines.push(("Patroni leader", text, tone));
    }
    if let Some(settings) = SynchronousSettings::from_view(patroni) {
        section.lines.push(("synchronous", settings.summary(), LineSeverity::Normal));
    }
    let pending = pending_restart_hosts(patroni);
    if !pending.is_empty() {
        section.pending_actions.push(format!("PostgreSQL has a pending restart on {}", pending.join(", ")));
    }
    section.values = [("patroni_leader", json!(leader)), ("pending_restart", json!(pending))].into();
    fast_failover::add_status(cluster, &mut section);
    if cluster.hosts_with_role("patroni").next().is_some() {
        section.findings = condition(cluster);
        section.outages.extend(is_down(cluster).then_some("postgres"));
        super::commit_check::add_status(cluster, &mut section);
    } else {
        section.columns = &[];
    }
    section
}

/// Returns the role, state, timeline and lag columns of the host's row in `status`. They are empty
/// if the host has no member.
fn cells(host: &str, patroni: &PatroniView) -> [String; 4] {
    let Some(row) = patroni.members.iter().find(|row| patroni.host_of(&row.name) == host) else {
        return Default::default();
    };
    let (role, state) = role_and_state(host, row, patroni);
    if is_stale(host, patroni) {
        return [role, state, String::new(), String::new()];
    }
    let timeline = row.timeline.map_or_default(|number| number.to_string());
    let lag = if row.role.contains("leader") {
        String::new()
    } else {
        row.lag.map_or_else(|| "unknown".to_owned(), format_bytes)
    };
    [role, state, timeline, lag]
}

/// Returns true if the member on `host` could not be probed, so its entry in etcd may be outdated.
fn is_stale(host: &str, patroni: &PatroniView) -> bool {
    let health = patroni.member_health(host).health;
    health == Health::Unknown || (health == Health::Unhealthy && patroni.status_of(host).is_none())
}

/// Returns a member's timeline and lag as JSON numbers. A value is null if the `status` table shows
/// no number for it.
fn replication_values(host: &str, patroni: &PatroniView) -> Vec<(&'static str, Value)> {
    let row = patroni.members.iter().find(|row| patroni.host_of(&row.name) == host);
    let row = row.filter(|_| !is_stale(host, patroni));
    let lag = row.filter(|row| !row.role.contains("leader")).and_then(|row| row.lag);
    vec![("timeline_id", json!(row.and_then(|row| row.timeline))), ("lag_bytes", json!(lag))]
}

/// Returns the role and state of the member on `host`, or a note that it does not respond.
fn role_and_state(host: &str, row: &PatroniRow, patroni: &PatroniView) -> (String, String) {
    let known = patroni.member_health(host);
    let (role, state) = (row.role.clone(), row.state.clone());
    match (known.health, patroni.status_of(host)) {
        (Health::Unknown, _) => (role, "not known".to_owned()),
        (Health::Unhealthy, None) => {
            let holds_lock = patroni.lock_holder().is_some_and(|lock| lock.name == row.name);
            let role = if holds_lock { format!("{role} {}", patroni.describe_lock_age()) } else { role };
            (role, if state == "stopped" { state } else { "no answer".to_owned() })
        }
        // The member's own status is more recent than its entry in etcd.
        (health, Some(status))
            if known.reported_by.is_some()
                || health == Health::Unhealthy
                || !matches!(&*state, "running" | "streaming") =>
        {
            let field = |key: &str| status[key].as_str().map(str::to_owned);
            (role, field("replication_state").or_else(|| field("state")).unwrap_or(state))
        }
        _ => (role, state),
    }
}

/// Returns the members whose PostgreSQL has a pending restart.
fn pending_restart_hosts(patroni: &PatroniView) -> Vec<String> {
    let self_reported =
        patroni.statuses.iter().filter(|(_, own)| own["pending_restart"] == true).map(|(host, _)| host);
    let listed = patroni.members.iter().filter(|row| row.pending_restart).map(|row| &row.name);
    let mut hosts: Vec<String> = self_reported.chain(listed).cloned().collect();
    hosts.sort();
    hosts.dedup();
    hosts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::component::patroni::group::{has_unpublished_lag, is_becoming_candidate};

    #[test]
    fn a_switchover_waits_for_a_standby_that_is_joining_the_quorum() {
        let awaited = |mode: serde_json::Value, last_role: &str| {
            let mut view = crate::facts::View::default();
            let patroni = &mut view.services.patroni;
            patroni.config = Some(json!({"synchronous_mode": mode}));
            for (name, role) in [("n1", "leader"), ("n2", "replica"), ("n3", last_role)] {
                let (state, lag) = ("running".into(), Some(0));
                let row =
                    PatroniRow { name: name.into(), role: role.into(), state, lag, ..PatroniRow::default() };
                patroni.members.push(row);
                patroni.probed_hosts.insert(name.into());
                let role = if role == "leader" { "primary" } else { "replica" };
                let status = json!({"state": "running", "role": role, "timeline": 2, "replication_state": "streaming"});
                patroni.statuses.insert(name.into(), status);
            }
            [None, Some("n1"), Some("n2"), Some("n3")].map(|to| is_becoming_candidate(to, &view))
        };
        assert_eq!(awaited(json!("quorum"), "quorum_standby"), [false, false, true, false]);
        assert_eq!(awaited(json!("quorum"), "replica"), [true, false, true, true]);
        assert_eq!(awaited(json!(true), "sync_standby"), [false; 4]);
    }

    #[test]
    fn a_replica_streams_before_it_updates_its_entry_in_etcd() {
        let mut view = crate::facts::View::default();
        let patroni = &mut view.services.patroni;
        let row = PatroniRow {
            name: "n1".into(),
            role: "replica".into(),
            state: "stopped".into(),
            ..PatroniRow::default()
        };
        patroni.members.push(row.clone());
        patroni.probed_hosts.insert("n1".into());
        patroni.statuses.insert(
            "n1".into(),
            json!({"state": "running", "timeline": 2, "replication_state": "streaming"}),
        );
        assert_eq!(role_and_state("n1", &row, patroni).1, "streaming");
        assert_eq!(
            [None, Some("n1"), Some("n2")].map(|to| has_unpublished_lag(to, &view)),
            [true, true, false]
        );
        view.services.patroni.members[0].lag = Some(0);
        assert!(!has_unpublished_lag(None, &view));
        view.services.patroni.members[0].lag = Some(16 << 20);
        assert!(has_unpublished_lag(None, &view) && has_unpublished_lag(Some("n1"), &view));
    }
}
