//! Owns what all Patronis say together: their members, who leads, who runs well.
//! Must not know other groups.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::PatroniFact;
use super::pending::without_equals;
use crate::reading::{Known, Sides};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PatroniView {
    /// Some member holds a database, or some Patroni knows of a cluster.
    pub formed: bool,
    pub members: Vec<PatroniRow>,
    pub config: Option<Value>,
    /// What each host's own Patroni says of itself.
    pub own: BTreeMap<String, Value>,
    /// Hosts whose Patroni was asked.
    pub asked: BTreeSet<String>,
    /// What another host heard a Patroni say that could not be asked itself: which
    /// host, and nothing where there was no answer.
    pub heard: BTreeMap<String, (String, Option<Value>)>,
    /// Seconds since each lock was renewed, the oldest first; of a Patroni that is
    /// well a few.
    pub locks: Vec<u64>,
}

/// One row of `GET /cluster`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PatroniRow {
    pub name: String,
    pub role: String,
    pub state: String,
    pub timeline: Option<u64>,
    /// Bytes behind the leader; `None` where Patroni says `unknown`.
    pub lag: Option<u64>,
    pub host: String,
    /// Of its `PostgreSQL`.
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

    /// Name of the leader that runs.
    pub fn leader(&self) -> Option<&str> {
        let leads = |m: &&PatroniRow| matches!(m.role.as_str(), "leader" | "master") && m.state == "running";
        self.members.iter().find(leads).map(|m| m.name.as_str())
    }

    /// What Patroni on `host` calls its member.
    pub fn name<'a>(&'a self, host: &'a str) -> &'a str {
        self.own.get(host).and_then(|own| own.get("patroni")?.get("name")?.as_str()).unwrap_or(host)
    }

    /// How much the member on `host` should lead: Patroni's `failover_priority`.
    pub fn priority(&self, host: &str) -> u64 {
        self.own.get(host).and_then(|own| own["tags"]["failover_priority"].as_u64()).unwrap_or(1)
    }

    /// The member on `host` runs: it leads, or it streams, with a known timeline.
    pub fn well(&self, host: &str) -> bool {
        self.own.get(host).is_some_and(|own| self.does(host, own))
    }

    /// A member that says this of itself runs.
    fn does(&self, host: &str, own: &Value) -> bool {
        let timeline = own.get("timeline").is_some_and(Value::is_number);
        text(own, "state") == "running" && timeline && (leads(own) || self.streams(host, own))
    }

    /// Patroni before 3.0.4 does not say so of itself, nor its name, which is the
    /// host's: then its leader tells.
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

    /// Hosts whose own Patroni says that PostgreSQL runs there as the leader.
    pub(crate) fn leaders(&self) -> Vec<&str> {
        let says = |own: &Value, key: &str, words: &[&str]| {
            own.get(key).and_then(Value::as_str).is_some_and(|word| words.contains(&word))
        };
        let leads =
            |own: &Value| says(own, "role", &["primary", "master"]) && says(own, "state", &["running"]);
        self.own.iter().filter(|(_, own)| leads(own)).map(|(host, _)| host.as_str()).collect()
    }

    /// One host that heard a Patroni outweighs those that did not.
    pub(crate) fn hear(&mut self, by: &str, host: &str, said: Option<&Value>) {
        let heard = self.heard.entry(host.to_owned()).or_insert_with(|| (by.to_owned(), None));
        if said.is_some() && heard.1.is_none() {
            *heard = (by.to_owned(), said.cloned());
        }
    }

    pub fn known(&self, host: &str) -> Known<'_> {
        let own = self.asked.contains(host).then(|| self.well(host));
        let says = |own: &Option<Value>| own.as_ref().is_some_and(|own| self.does(host, own));
        Known::new(own, self.heard.get(host).map(|(by, own)| (by, says(own))))
    }

    /// Who has the lock. A leader that died has it until it expires.
    pub fn locked(&self) -> Option<&PatroniRow> {
        self.members.iter().find(|row| matches!(row.role.as_str(), "leader" | "master" | "standby_leader"))
    }

    /// Host of the leader that runs: its own Patroni says its name, which need
    /// not be the host's.
    pub fn leader_host(&self) -> Option<&str> {
        self.leader().map(|leader| self.host(leader))
    }

    /// The host of a member: its own Patroni says its name, which need not be the host's.
    pub fn host<'a>(&'a self, name: &'a str) -> &'a str {
        self.own.keys().find(|host| self.name(host) == name).map_or(name, String::as_str)
    }

    /// How long ago a leader that does not answer renewed its lock: the oldest one is
    /// its own where all others answer.
    pub fn ago(&self) -> String {
        let dead = |row: &&PatroniRow| self.word(self.host(&row.name)).is_none();
        match (self.locks.first(), self.members.iter().filter(dead).count()) {
            (Some(seconds), 1) => format!("{seconds} s ago"),
            _ => "until a moment ago".to_owned(),
        }
    }

    /// What the member on `host` says of itself, or another one hears it say.
    pub fn word(&self, host: &str) -> Option<&Value> {
        self.own.get(host).or_else(|| self.heard.get(host)?.1.as_ref())
    }
}

fn text<'a>(json: &'a Value, key: &str) -> &'a str {
    json.get(key).and_then(Value::as_str).unwrap_or_default()
}

/// Before 4.0 the role of a leader is `master`.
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
