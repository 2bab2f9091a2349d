//! Renders `status` as text and JSON: the host table, the components' summary lines, pending
//! restarts and the overall health.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value, json};

use super::endpoint::EndpointStatus;
use super::plan::tagged_json;
use super::sanitize::sanitize_line;
use super::section::{LineSeverity, StatusSection};
pub use super::service::{KUBERNETES, ServiceStatus};
use super::stored_terms::display_status_cell;
use super::table::format_table;
use super::text::{indented, push_line};
use super::ui::OutputStyle;
use crate::facts::Health;
use crate::plan::UnreachableKind;

/// The minimum width of the titles of the summary lines.
const MIN_TITLE_WIDTH: usize = 15;

/// The overall state of the cluster, as its clients experience it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ClusterState {
    Healthy,
    /// There are problems, but no outage is known.
    Degraded,
    /// Clients cannot use at least one component or VIP.
    Down,
    /// No problem is known, but part of the cluster could not be checked.
    Unknown,
}

/// The status of one host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct HostStatus {
    pub host: String,
    #[serde(rename = "reachable")]
    pub answers: bool,
    /// The worst health of anything that runs on the host.
    #[serde(rename = "healthy")]
    pub health: Health,
    /// The host that reported this host's health, if this host could not be queried directly.
    #[serde(rename = "reported_by")]
    pub by: Option<String>,
    /// The host's cells in the status table, by column key. A cell is an empty string if its component does
    /// not run on the host.
    #[serde(flatten)]
    pub cells: BTreeMap<&'static str, Value>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct ClusterStatus {
    pub cluster: String,
    pub members: Vec<HostStatus>,
    /// The heading and the cell key of each table column.
    #[serde(skip)]
    pub columns: Vec<(&'static str, &'static str)>,
    /// The additional JSON fields that the components provide.
    #[serde(flatten)]
    pub values: BTreeMap<&'static str, Value>,
    /// The summary lines that the components print below the table.
    #[serde(skip)]
    pub lines: Vec<(&'static str, String, LineSeverity)>,
    /// The services of the components that have no quorum of their own.
    pub services: Vec<ServiceStatus>,
    /// The results of connecting to the services from other nodes.
    pub endpoints: Vec<EndpointStatus>,
    /// The components and VIPs that clients cannot use at all, by their names in the inventory.
    pub outages: BTreeSet<&'static str>,
    /// The pending restarts and reloads, each as host, unit and action.
    #[serde(skip)]
    pub debts: Vec<(String, String, String)>,
    /// Other pending actions, one sentence each.
    #[serde(skip)]
    pub owes: Vec<String>,
    /// The known problems, one sentence each.
    pub problems: Vec<String>,
    /// The states that could not be determined, one sentence each.
    pub unknown: Vec<String>,
    pub unreachable: Vec<(String, String)>,
    /// The kind of failure for each unreachable host.
    #[serde(rename = "unreachable_causes")]
    pub absence: BTreeMap<String, UnreachableKind>,
    /// A node on which a run holds the lock or has left a step running, with a description of that run.
    pub run_in_progress: Option<String>,
}

impl ClusterStatus {
    /// Appends a component's section after the sections already added.
    pub fn add(&mut self, section: StatusSection) {
        self.columns.extend(section.columns);
        for member in &mut self.members {
            let cells = section.cells.get(&member.host).cloned().unwrap_or_default();
            member.cells.extend(section.columns.iter().map(|(_, key)| *key).zip(cells));
            member.cells.extend(section.host_values.get(&member.host).cloned().unwrap_or_default());
            let member_health = section.health.iter().filter(|(host, _)| *host == member.host);
            member.health = member_health.fold(member.health, |worst, (_, health)| worst.worse(*health));
            member.by = member.by.take().or_else(|| section.reported_by.get(&member.host).cloned());
        }
        self.lines.extend(section.lines);
        self.owes.extend(section.pending_actions);
        self.values.extend(section.values);
        self.problems.extend(section.findings.problems);
        self.unknown.extend(section.findings.unknown);
        self.outages.extend(section.outages);
    }

    /// Reports the results in `endpoints`, and marks each host and service with a blocked port as unhealthy.
    pub fn add_endpoint_findings(&mut self) {
        for blocked in self.endpoints.iter().filter(|endpoint| endpoint.is_blocked()) {
            for member in self.members.iter_mut().filter(|member| member.host == blocked.host) {
                member.health = Health::Unhealthy;
            }
            let is_affected = |service: &&mut ServiceStatus| {
                service.component == blocked.component && service.host == blocked.host
            };
            let services = self.services.iter_mut().filter(is_affected);
            for service in services.filter(|service| service.health == Health::Healthy) {
                service.health = Health::Unhealthy;
                service.state = format!("is not reachable on port {}", blocked.port);
            }
        }
        self.problems.extend(EndpointStatus::problems(&self.endpoints));
        if !self.endpoints.is_empty() {
            let (text, severity) = EndpointStatus::summary(&self.endpoints);
            self.lines.push(("ports", text, severity));
        }
    }

    pub fn state(&self) -> ClusterState {
        if !self.outages.is_empty() {
            ClusterState::Down
        } else if !self.problems.is_empty() {
            ClusterState::Degraded
        } else if self.unknown.is_empty() && self.unreachable.is_empty() {
            ClusterState::Healthy
        } else {
            ClusterState::Unknown
        }
    }

    pub fn json(&self) -> Value {
        let mut record = tagged_json("status", self);
        record["state"] = json!(self.state());
        let actions = self
            .debts
            .iter()
            .map(|(host, unit, action)| json!({ "host": host, "unit": unit, "action": action }));
        record["pending_actions"] = actions.collect();
        record
    }

    pub fn text(&self, paint: OutputStyle) -> String {
        let mut text = self.table();
        text.push('\n');
        let titles = self.lines.iter().map(|(title, ..)| title.len());
        let components = self.services.iter().map(|service| service.component.len());
        let width = titles.chain(components).fold(MIN_TITLE_WIDTH, usize::max);
        for (title, content, severity) in &self.lines {
            push_line(
                &mut text,
                &format!("{title:<width$} {}", severity.paint(paint, &sanitize_line(content))),
            );
        }
        for line in ServiceStatus::summary_lines(&self.services, width) {
            push_line(&mut text, &sanitize_line(&line));
        }
        for (host, unit, action) in &self.debts {
            let line = format!("{:<width$} {host}: {unit} has a pending {action}", "action needed");
            push_line(&mut text, &paint.yellow(&sanitize_line(&line)));
        }
        for sentence in &self.owes {
            push_line(&mut text, &format!("{:<width$} {}", "action needed", sanitize_line(sentence)));
        }
        if !self.outages.is_empty() {
            let names: Vec<&str> = self.outages.iter().copied().collect();
            push_line(&mut text, &paint.red(&format!("{:<width$} {}", "down", names.join(", "))));
        }
        text + &paint.wrap(&self.health_summary(paint))
    }

    fn table(&self) -> String {
        let cell = |value: Option<&Value>| match value {
            Some(Value::String(text)) if !text.is_empty() => display_status_cell(text),
            Some(Value::Bool(true)) => "yes".to_owned(),
            _ => "-".to_owned(),
        };
        let row = |member: &HostStatus| {
            let host = match &member.by {
                Some(by) => format!("{} (reported by {by})", member.host),
                None if !member.answers => format!("{} (unreachable)", member.host),
                None => member.host.clone(),
            };
            let cells = self.columns.iter().map(|(_, key)| cell(member.cells.get(key)));
            std::iter::once(host).chain(cells).collect()
        };
        let headings: Vec<&str> =
            std::iter::once("NODE").chain(self.columns.iter().map(|(head, _)| *head)).collect();
        format_table(&headings, &self.members.iter().map(row).collect::<Vec<_>>())
    }

    fn health_summary(&self, paint: OutputStyle) -> String {
        let mut text = String::new();
        for (host, why) in &self.unreachable {
            let kind = self.absence.get(host).copied().unwrap_or(UnreachableKind::Silent);
            push_line(
                &mut text,
                &format!("\n{} {} {}", paint.yellow("!"), sanitize_line(host), kind.singular_phrase()),
            );
            text.push_str(&indented(why));
        }
        let (health, suffix) = match (self.problems.is_empty(), self.unknown.is_empty()) {
            (false, _) => (paint.red("unhealthy"), ""),
            (true, false) => (paint.yellow("health unknown"), ""),
            (true, true) if self.unreachable.is_empty() => (paint.green("healthy"), "."),
            (true, true) => (paint.green("healthy"), ", but some nodes could not be checked."),
        };
        push_line(&mut text, &format!("\n{}: {health}{suffix}", self.cluster));
        for problem in self.problems.iter().chain(&self.unknown) {
            push_line(&mut text, &format!("  {}", sanitize_line(problem)));
        }
        if let Some(run) = &self.run_in_progress {
            let note =
                format!("A run is in progress on {}, so this state may be temporary.", sanitize_line(run));
            push_line(&mut text, &format!("\n{}", paint.yellow(&note)));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prints_the_host_table_and_overall_health() {
        let member = |host: &str| HostStatus { host: host.into(), answers: true, ..HostStatus::default() };
        let mut status = ClusterStatus {
            cluster: "cold".into(),
            members: vec![member("node1"), member("node2")],
            debts: vec![("node2".into(), "patroni.service".into(), "restart".into())],
            ..ClusterStatus::default()
        };
        let cells = |role: &str, vip: bool| vec![Value::from(role), Value::from(vip)];
        status.add(StatusSection {
            columns: &[("PART", "part"), ("VIP", "holds_vip")],
            cells: [("node1".into(), cells("leader", true)), ("node2".into(), cells("", false))].into(),
            host_values: [("node2".into(), vec![("lag_bytes", Value::from(2048))])].into(),
            lines: vec![("leader", "node1".into(), LineSeverity::Normal)],
            ..StatusSection::default()
        });
        insta::assert_snapshot!(status.text(OutputStyle::default()), @"
        NODE   PART    VIP
        node1  leader  yes
        node2  -       -

        leader          node1
        action needed   node2: patroni.service has a pending restart

        cold: healthy.
        ");
        assert_eq!(status.json()["members"][0]["holds_vip"], true);
        assert_eq!(status.json()["members"][1]["lag_bytes"], 2048);
        status.problems.push("node2 is on timeline 2".into());
        assert!(status.text(OutputStyle::default()).ends_with("cold: unhealthy\n  node2 is on timeline 2\n"));
    }
}
