//! The state of the Patroni cluster, combined from the facts of its members.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::PatroniFact;
use super::pending::without_equals;
use crate::reading::{Known, Sides};

/// The membership, leadership and health of the Patroni cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PatroniView {
    /// Whether any member has data or any Patroni reports cluster members.
    pub formed: bool,
    pub members: Vec<PatroniRow>,
    pub config: Option<Value>,
    /// The status that each Patroni reports about itself, by host.
    pub own: BTreeMap<String, Value>,
    /// The hosts whose Patroni was probed directly.
    pub asked: BTreeSet<String>,
    /// The results of peer probes, for members that could not be probed directly: the probing host,
    /// and the member's status if it responded.
    pub heard: BTreeMap<String, (String, Option<Value>)>,
    /// The seconds since each Patroni lease was renewed, oldest first. A healthy member renews its
    /// lease every few seconds.
    pub locks: Vec<u64>,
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
        let rows: Vec<PatroniRow> = rows.into_iter().flatten().map(row).collect();
        self.formed |= fact.data || !rows.is_empty();
        if rows.len() > self.members.len() {
            self.members = rows;
        }
        if self.config.is_none() {
            self.config.clone_from(&fact.config);
        }
        if let Some(own) = &fact.member {
            self.own.insert(host.to_owned(), without_equals(own.clone()));
        }
    }

    /// Returns the name of the leader, if it is running.
    pub fn leader(&self) -> Option<&str> {
        let leads = |m: &&PatroniRow| matches!(m.role.as_str(), "leader" | "master") && m.state == "running";
        self.members.iter().find(leads).map(|m| m.name.as_str())
    }

    /// Returns the member name of the Patroni on `host`.
    pub fn name<'a>(&'a self, host: &'a str) -> &'a str {
        self.own.get(host).and_then(|own| own.get("patroni")?.get("name")?.as_str()).unwrap_or(host)
    }

    /// Returns the `failover_priority` tag of the member on `host`.
    pub fn priority(&self, host: &str) -> u64 {
        self.own.get(host).and_then(|own| own["tags"]["failover_priority"].as_u64()).unwrap_or(1)
    }

    /// Returns whether the member on `host` is running with a known timeline, either as the primary
    /// or as a streaming replica.
    pub fn well(&self, host: &str) -> bool {
        self.own.get(host).is_some_and(|own| self.does(host, own))
    }

    /// Returns whether `status` describes a healthy member.
    fn does(&self, host: &str, own: &Value) -> bool {
        let timeline = own.get("timeline").is_some_and(Value::is_number);
        text(own, "state") == "running" && timeline && (leads(own) || self.streams(host, own))
    }

    /// Returns whether the member is streaming. Before 3.0.4, Patroni reports neither this nor its
    /// name, so the host name is looked up in the primary's replication list.
    fn streams(&self, host: &str, own: &Value) -> bool {
        if let Some(state) = own.get("replication_state") {
            return state == "streaming";
        }
        let name = own.get("patroni").and_then(|patroni| patroni.get("name")?.as_str()).unwrap_or(host);
        let sends = |leader: &&Value| leads(leader);
        let rows = self.own.values().find(sends).and_then(|leader| leader.get("replication")?.as_array());
        let mut rows = rows.into_iter().flatten();
        rows.any(|row| text(row, "application_name") == name && text(row, "state") == "streaming")
    }

    /// Groups the hosts by the system identifier of their database.
    pub(crate) fn identifiers(&self) -> Sides {
        let mut sides = Sides::new();
        for (host, own) in &self.own {
            let mark = match own.get("database_system_identifier") {
                Some(Value::String(mark)) => mark.clone(),
                Some(Value::Number(mark)) => mark.to_string(),
                _ => continue,
            };
            sides.entry(mark).or_default().push(host.clone());
        }
        sides
    }

    /// Returns the hosts whose Patroni reports a running primary.
    pub(crate) fn leaders(&self) -> Vec<&str> {
        let says = |own: &Value, key: &str, words: &[&str]| {
            own.get(key).and_then(Value::as_str).is_some_and(|word| words.contains(&word))
        };
        let leads =
            |own: &Value| says(own, "role", &["primary", "master"]) && says(own, "state", &["running"]);
        self.own.iter().filter(|(_, own)| leads(own)).map(|(host, _)| host.as_str()).collect()
    }

    /// Adds the result of a peer probe. One successful probe outweighs any number of failed ones.
    pub(crate) fn hear(&mut self, by: &str, host: &str, said: Option<&Value>) {
        let heard = self.heard.entry(host.to_owned()).or_insert_with(|| (by.to_owned(), None));
        if said.is_some() && heard.1.is_none() {
            *heard = (by.to_owned(), said.cloned());
        }
    }

    /// Returns the health of the member on `host`, from its own probe or else from a peer probe.
    pub fn known(&self, host: &str) -> Known<'_> {
        let own = self.asked.contains(host).then(|| self.well(host));
        let says = |own: &Option<Value>| own.as_ref().is_some_and(|own| self.does(host, own));
        Known::new(own, self.heard.get(host).map(|(by, own)| (by, says(own))))
    }

    /// Returns the member that holds the leader lock. A dead leader holds the lock until it
    /// expires.
    pub fn locked(&self) -> Option<&PatroniRow> {
        self.members.iter().find(|row| matches!(row.role.as_str(), "leader" | "master" | "standby_leader"))
    }

    /// Returns the host of the leader, if it is running.
    pub fn leader_host(&self) -> Option<&str> {
        self.leader().map(|leader| self.host(leader))
    }

    /// Returns the host of the named member. The two names can differ, so the name that each
    /// Patroni reports is used.
    pub fn host<'a>(&'a self, name: &'a str) -> &'a str {
        self.own.keys().find(|host| self.name(host) == name).map_or(name, String::as_str)
    }

    /// Describes how long ago an unresponsive leader renewed its lock. The oldest lease can be
    /// attributed to the leader only if all other members respond.
    pub fn ago(&self) -> String {
        let dead = |row: &&PatroniRow| self.word(self.host(&row.name)).is_none();
        match (self.locks.first(), self.members.iter().filter(dead).count()) {
            (Some(seconds), 1) => format!("{seconds} s ago"),
            _ => "until a moment ago".to_owned(),
        }
    }

    /// Returns the status of the member on `host`, from its own probe or else from a peer probe.
    pub fn word(&self, host: &str) -> Option<&Value> {
        self.own.get(host).or_else(|| self.heard.get(host)?.1.as_ref())
    }
}

fn text<'a>(json: &'a Value, key: &str) -> &'a str {
    json.get(key).and_then(Value::as_str).unwrap_or_default()
}

/// Returns whether a member's status has the primary role, which is called `master` before Patroni
/// 4.0.
pub(crate) fn leads(own: &Value) -> bool {
    matches!(text(own, "role"), "primary" | "master")
}

fn row(json: &Value) -> PatroniRow {
    let text = |key: &str| text(json, key).to_owned();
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
