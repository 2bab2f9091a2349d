//! The Patroni section of `status`: each member's role, state, timeline and lag, the leader, and
//! pending restarts.

use serde::Serialize;
use serde_json::{Value, json};

use super::condition::condition;
use super::synchronous::SynchronousSettings;
use crate::component::patroni::facts::{PatroniRow, PatroniView};
use crate::facts::Health;
use crate::report::section::{Cluster, Section, Tone};
use crate::report::size::bytes;

/// The member that holds Patroni's leader lock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
struct Leader {
    name: String,
    health: Health,
    /// The peer that probed the leader, if the leader could not be probed directly.
    by: Option<String>,
    /// How long ago the leader renewed its lock, if it no longer responds.
    ago: Option<String>,
}

impl Leader {
    fn new(row: &PatroniRow, patroni: &PatroniView) -> Self {
        let host = patroni.host(&row.name);
        let known = patroni.known(host);
        let silent = known.health == Health::Broken && patroni.word(host).is_none();
        let ago = silent.then(|| patroni.ago());
        Self { name: row.name.clone(), health: known.health, by: known.by.map(str::to_owned), ago }
    }

    fn words(&self) -> String {
        match (&self.ago, &self.by) {
            (Some(ago), _) => {
                format!("{} {ago}: not responding, but its leader lock has not expired yet", self.name)
            }
            (None, Some(by)) if self.health == Health::Well => format!("{} (reported by {by})", self.name),
            _ if self.health == Health::Broken => format!("{}, which is not running as primary", self.name),
            _ if self.health == Health::Unknown => format!("{} (according to etcd only)", self.name),
            _ => self.name.clone(),
        }
    }
}

pub(crate) fn section(cluster: &Cluster<'_>) -> Section {
    let patroni = &cluster.view.services.patroni;
    let columns = &[("PATRONI", "role"), ("STATE", "state"), ("TIMELINE", "timeline"), ("LAG", "lag")];
    let mut section = Section { columns, ..Section::default() };
    for host in cluster.hosts {
        if host.has("patroni") {
            section.member(&host.name, &patroni.known(&host.name));
        }
        section.cells.insert(host.name.clone(), cells(&host.name, patroni).map(Value::from).into());
    }
    let leader = patroni.locked().map(|row| Leader::new(row, patroni));
    if leader.is_some() || !patroni.members.is_empty() {
        let none = || ("none".to_owned(), Tone::Alarm);
        let (words, tone) = leader.as_ref().map_or_else(none, |leader| (leader.words(), Tone::Calm));
        section.lines.push(("Patroni leader", words, tone));
    }
    if let Some(settings) = SynchronousSettings::of(patroni) {
        section.lines.push(("synchronous", settings.summary(), Tone::Calm));
    }
    let waits = waits(patroni);
    if !waits.is_empty() {
        section.owes.push(format!("PostgreSQL has a pending restart on {}", waits.join(", ")));
    }
    section.values = [("patroni_leader", json!(leader)), ("pending_restart", json!(waits))].into();
    if cluster.with("patroni").next().is_some() {
        section.condition = condition(cluster);
    } else {
        section.columns = &[];
    }
    section
}

/// Returns the role, state, timeline and lag cells, which are empty if the host has no member.
fn cells(host: &str, patroni: &PatroniView) -> [String; 4] {
    let Some(row) = patroni.members.iter().find(|row| patroni.host(&row.name) == host) else {
        return Default::default();
    };
    let known = patroni.known(host);
    let (role, state) = spoken(host, row, patroni);
    let silent = known.health == Health::Broken && patroni.word(host).is_none();
    if silent || known.health == Health::Unknown {
        return [role, state, String::new(), String::new()];
    }
    let timeline = row.timeline.map(|number| number.to_string()).unwrap_or_default();
    let lag = if row.role.contains("leader") {
        String::new()
    } else {
        row.lag.map_or_else(|| "unknown".to_owned(), bytes)
    };
    [role, state, timeline, lag]
}

/// Returns the role and state of the member on `host`, or a note that it does not respond.
fn spoken(host: &str, row: &PatroniRow, patroni: &PatroniView) -> (String, String) {
    let known = patroni.known(host);
    let (role, state) = (row.role.clone(), row.state.clone());
    match (known.health, patroni.word(host)) {
        (Health::Unknown, _) => (role, "not known".to_owned()),
        (Health::Broken, None) => {
            let leads = patroni.locked().is_some_and(|lock| lock.name == row.name);
            let role = if leads { format!("{role} {}", patroni.ago()) } else { role };
            (role, if state == "stopped" { state } else { "no answer".to_owned() })
        }
        // The member's own status is more recent than its entry in etcd.
        (health, Some(own)) if known.by.is_some() || health == Health::Broken => {
            let said = |key: &str| own[key].as_str().map(str::to_owned);
            (role, said("replication_state").or_else(|| said("state")).unwrap_or(state))
        }
        _ => (role, state),
    }
}

/// Returns the members whose PostgreSQL has a pending restart.
fn waits(patroni: &PatroniView) -> Vec<String> {
    let own = patroni.own.iter().filter(|(_, own)| own["pending_restart"] == true).map(|(host, _)| host);
    let told = patroni.members.iter().filter(|row| row.pending_restart).map(|row| &row.name);
    let mut hosts: Vec<String> = own.chain(told).cloned().collect();
    hosts.sort();
    hosts.dedup();
    hosts
}
