//! The state of the Patroni cluster, combined from the facts of its members.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::PatroniFact;
use super::pending::drop_false_restart_reasons;
use crate::facts::reading::{HostsByClusterId, ObservedHealth};

/// The membership, leadership and health of the Patroni cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PatroniView {
    /// Whether any member has data or any Patroni reports cluster members.
    pub is_formed: bool,
    pub members: Vec<PatroniRow>,
    pub config: Option<Value>,
    /// The status that each Patroni reports about itself, by host.
    pub statuses: BTreeMap<String, Value>,
    /// The hosts whose Patroni was probed directly.
    pub probed_hosts: BTreeSet<String>,
    /// The probed hosts whose Patroni did not respond in time.
    pub timed_out_hosts: BTreeSet<String>,
    /// The results for members that could only be probed from another host. Each value holds the
    /// probing host, and the member's status if it responded.
    pub peer_reports: BTreeMap<String, (String, Option<Value>)>,
    /// The seconds since each Patroni lease was renewed, oldest first. A healthy member renews its
    /// lease every few seconds.
    pub lease_ages: Vec<u64>,
    /// The faults of other services that keep a host from serving as the primary, if those were checked.
    pub obstacles: BTreeMap<String, String>,
}

/// One member in the response to `GET /cluster`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PatroniRow {
    pub name: String,
    pub role: String,
    pub state: String,
    pub timeline: Option<u64>,
    /// The replication lag in bytes, or `None` if Patroni reports `unknown`.
    pub lag: Option<u64>,
    pub host: String,
    /// The member's PostgreSQL port.
    pub port: Option<u64>,
    pub pending_restart: bool,
}

impl PatroniView {
    pub(crate) fn add(&mut self, host: &str, fact: &PatroniFact) {
        let rows = fact.cluster.as_ref().and_then(|c| c.get("members")).and_then(Value::as_array);
        let rows: Vec<PatroniRow> = rows.into_iter().flatten().map(parse_row).collect();
        self.is_formed |= fact.has_data || !rows.is_empty();
        if rows.len() > self.members.len() {
            self.members = rows;
        }
        if self.config.is_none() {
            self.config.clone_from(&fact.config);
        }
        if fact.has_timed_out {
            self.timed_out_hosts.insert(host.to_owned());
        }
        if let Some(status) = &fact.member {
            self.statuses.insert(host.to_owned(), drop_false_restart_reasons(status.clone()));
        }
    }

    /// Returns the name of the leader, if it is running.
    pub fn leader(&self) -> Option<&str> {
        let is_running_leader = |m: &&PatroniRow| match m.role.as_str() {
            "leader" | "master" => m.state == "running",
            "standby_leader" => matches!(m.state.as_str(), "running" | "streaming" | "in archive recovery"),
            _ => false,
        };
        self.members.iter().find(is_running_leader).map(|m| m.name.as_str())
    }

    /// Returns the member name of the Patroni on `host`.
    pub fn member_name<'a>(&'a self, host: &'a str) -> &'a str {
        self.statuses
            .get(host)
            .and_then(|status| status.get("patroni")?.get("name")?.as_str())
            .unwrap_or(host)
    }

    /// Returns the `failover_priority` tag of the member on `host`.
    pub fn priority(&self, host: &str) -> u64 {
        self.statuses.get(host).and_then(|status| status["tags"]["failover_priority"].as_u64()).unwrap_or(1)
    }

    /// Returns whether the member on `host` is running with a known timeline, either as the leader
    /// or as a streaming replica.
    pub fn is_healthy(&self, host: &str) -> bool {
        self.statuses.get(host).is_some_and(|status| self.is_healthy_status(host, status))
    }

    /// Returns whether `status` describes a healthy member.
    fn is_healthy_status(&self, host: &str, status: &Value) -> bool {
        let has_timeline = status.get("timeline").is_some_and(Value::is_number);
        string_field(status, "state") == "running"
            && has_timeline
            && (is_leader(status) || self.is_streaming(host, status))
    }

    /// Returns whether the member is streaming. Before 3.0.4, Patroni reports neither the
    /// replication state nor the member's name, so the host name is looked up in the primary's
    /// replication list.
    fn is_streaming(&self, host: &str, status: &Value) -> bool {
        if let Some(state) = status.get("replication_state") {
            return state == "streaming";
        }
        // Later versions omit the state if there is no WAL receiver. The primary may still list a dead connection.
        if status["patroni"]["name"].is_string() {
            return false;
        }
        let is_sender = |leader: &&Value| is_leader(leader);
        let rows =
            self.statuses.values().find(is_sender).and_then(|leader| leader.get("replication")?.as_array());
        let mut rows = rows.into_iter().flatten();
        rows.any(|row| {
            string_field(row, "application_name") == host && string_field(row, "state") == "streaming"
        })
    }

    /// Groups the hosts by the system identifier of their database.
    pub(crate) fn hosts_by_system_identifier(&self) -> HostsByClusterId {
        let mut sides = HostsByClusterId::new();
        for (host, status) in &self.statuses {
            let identifier = match status.get("database_system_identifier") {
                Some(Value::String(identifier)) => identifier.clone(),
                Some(Value::Number(identifier)) => identifier.to_string(),
                _ => continue,
            };
            sides.entry(identifier).or_default().push(host.clone());
        }
        sides
    }

    /// Returns the hosts whose Patroni reports a running primary.
    pub(crate) fn primary_hosts(&self) -> Vec<&str> {
        let is_running_primary =
            |status: &Value| is_primary(status) && string_field(status, "state") == "running";
        self.statuses
            .iter()
            .filter(|(_, status)| is_running_primary(status))
            .map(|(host, _)| host.as_str())
            .collect()
    }

    /// Adds the result of probing a member from another host. One successful probe outweighs any
    /// number of failed ones.
    pub(crate) fn add_peer_report(&mut self, observer: &str, host: &str, status: Option<&Value>) {
        let report = self.peer_reports.entry(host.to_owned()).or_insert_with(|| (observer.to_owned(), None));
        if status.is_some() && report.1.is_none() {
            *report = (observer.to_owned(), status.cloned());
        }
    }

    /// Returns the health of the member on `host`, as probed locally or else from another host.
    pub fn member_health(&self, host: &str) -> ObservedHealth<'_> {
        let direct = self.probed_hosts.contains(host).then(|| self.is_healthy(host));
        let is_reported_healthy =
            |status: &Option<Value>| status.as_ref().is_some_and(|own| self.is_healthy_status(host, own));
        ObservedHealth::new(
            direct,
            self.peer_reports.get(host).map(|(observer, own)| (observer, is_reported_healthy(own))),
        )
    }

    /// Returns the member that holds the leader lock. A dead leader holds the lock until it
    /// expires.
    pub fn lock_holder(&self) -> Option<&PatroniRow> {
        self.members.iter().find(|row| matches!(row.role.as_str(), "leader" | "master" | "standby_leader"))
    }

    /// Returns the host of the leader, if it is running.
    pub fn leader_host(&self) -> Option<&str> {
        self.leader().map(|leader| self.host_of(leader))
    }

    /// Returns the host of the named member. The two names can differ, so the name that each
    /// Patroni reports is used.
    pub fn host_of<'a>(&'a self, name: &'a str) -> &'a str {
        self.statuses.keys().find(|host| self.member_name(host) == name).map_or(name, String::as_str)
    }

    /// Describes how long ago an unresponsive leader renewed its lock. The oldest lease can be
    /// attributed to the leader only if all other members respond.
    pub fn describe_lock_age(&self) -> String {
        self.lock_age().map_or_else(|| "until a moment ago".to_owned(), |seconds| format!("{seconds} s ago"))
    }

    /// Returns the age in seconds of the oldest lease, if exactly one member is unresponsive.
    pub fn lock_age(&self) -> Option<u64> {
        let is_unresponsive = |row: &&PatroniRow| self.status_of(self.host_of(&row.name)).is_none();
        self.lease_ages.first().copied().filter(|_| self.members.iter().filter(is_unresponsive).count() == 1)
    }

    /// Returns the status of the member on `host`, as probed locally or else from another host.
    pub fn status_of(&self, host: &str) -> Option<&Value> {
        self.statuses.get(host).or_else(|| self.peer_reports.get(host)?.1.as_ref())
    }
}

fn string_field<'a>(json: &'a Value, key: &str) -> &'a str {
    json.get(key).and_then(Value::as_str).unwrap_or_default()
}

/// Returns whether a member's status has the primary role, which is called `master` before Patroni
/// 4.0.
pub(crate) fn is_primary(status: &Value) -> bool {
    matches!(string_field(status, "role"), "primary" | "master")
}

/// Returns whether a member's status is that of the primary, or of the leader of a standby cluster.
pub(crate) fn is_leader(status: &Value) -> bool {
    is_primary(status) || string_field(status, "role") == "standby_leader"
}

fn parse_row(json: &Value) -> PatroniRow {
    let text = |key: &str| string_field(json, key).to_owned();
    PatroniRow {
        name: text("name"),
        role: text("role"),
        state: text("state"),
        timeline: json.get("timeline").and_then(Value::as_u64),
        lag: json.get("lag").and_then(Value::as_u64),
        host: text("host"),
        port: json.get("port").and_then(Value::as_u64),
        pending_restart: json.get("pending_restart").and_then(Value::as_bool).unwrap_or(false),
    }
}
