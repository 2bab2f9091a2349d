//! The types through which a component contributes to `status`: table cells, summary lines and
//! problems.

use std::collections::BTreeMap;

use serde_json::Value;

use super::ui::OutputStyle;
use crate::facts::{Facts, Health, ObservedHealth, View};
use crate::inventory::{Host, Inventory, VirtualRouter};

/// The cluster state from which a component builds its section.
#[derive(Debug, Clone, Copy)]
pub struct StatusContext<'a> {
    pub inventory: &'a Inventory,
    pub hosts: &'a [Host],
    /// The virtual routers, whose VIPs the hosts may hold.
    pub routers: &'a [VirtualRouter],
    pub view: &'a View,
    /// The facts of each reachable host.
    pub facts: &'a BTreeMap<String, Facts>,
}

impl<'a> StatusContext<'a> {
    /// Returns the hosts that have `role`.
    pub fn hosts_with_role(&self, role: &'static str) -> impl Iterator<Item = &'a Host> + Clone {
        self.hosts.iter().filter(move |host| host.has(role))
    }

    /// Returns the output of `query` on `host`, if the query succeeded.
    pub fn query_output(&self, host: &str, query: &str) -> Option<&'a str> {
        self.facts.get(host)?.query_outputs.get(query)?.present().map(String::as_str)
    }

    /// Returns the hosts on which `query` timed out.
    pub fn hosts_with_timeout(&self, query: &str) -> Vec<&'a str> {
        let slow = self.facts.iter().filter(|(_, facts)| facts.has_query_timed_out(query));
        slow.map(|(host, _)| host.as_str()).collect()
    }

    /// Returns whether any host with `role` is unreachable.
    pub fn has_unreachable_host(&self, role: &'static str) -> bool {
        self.hosts_with_role(role).any(|host| self.view.unreachable.contains(&host.name))
    }
}

/// The findings of a health check, one sentence each. An unknown state does not count as a problem.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HealthFindings {
    pub problems: Vec<String>,
    pub unknown: Vec<String>,
}

impl HealthFindings {
    pub fn add(&mut self, health: Health, sentence: String) {
        match health {
            Health::Healthy => {}
            Health::Unhealthy => self.problems.push(sentence),
            Health::Unknown => self.unknown.push(sentence),
        }
    }

    pub fn extend(&mut self, other: Self) {
        self.problems.extend(other.problems);
        self.unknown.extend(other.unknown);
    }
}

/// The severity of a summary line below the status table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LineSeverity {
    #[default]
    Normal,
    Warning,
    Critical,
}

impl LineSeverity {
    pub(super) fn paint(self, paint: OutputStyle, text: &str) -> String {
        match self {
            Self::Normal => text.to_owned(),
            Self::Warning => paint.yellow(text),
            Self::Critical => paint.red(text),
        }
    }
}

/// One component's part of the `status` output.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct StatusSection {
    /// The heading and the JSON key of each column.
    pub columns: &'static [(&'static str, &'static str)],
    /// The table cells of each host, one per column. A cell is a string, or a boolean that shows whether the
    /// host holds something such as a VIP.
    pub cells: BTreeMap<String, Vec<Value>>,
    /// Additional JSON fields of each host, which have no column.
    pub host_values: BTreeMap<String, Vec<(&'static str, Value)>>,
    /// The health of each member, with its host.
    pub health: Vec<(String, Health)>,
    /// For each host that could not be queried directly, the host that reported its health.
    pub reported_by: BTreeMap<String, String>,
    /// The title, text and severity of each summary line below the table.
    pub lines: Vec<(&'static str, String, LineSeverity)>,
    /// The actions that are still pending, one sentence each.
    pub pending_actions: Vec<String>,
    /// Additional fields for the JSON output.
    pub values: BTreeMap<&'static str, Value>,
    pub findings: HealthFindings,
    /// The components and VIPs that clients cannot use at all, by their names in the inventory.
    pub outages: Vec<&'static str>,
}

impl StatusSection {
    /// Records the health of a member on `host`, and which host reported it.
    pub fn add_member(&mut self, host: &str, known: &ObservedHealth<'_>) {
        self.health.push((host.to_owned(), known.health));
        if let Some(by) = known.reported_by {
            self.reported_by.entry(host.to_owned()).or_insert_with(|| by.to_owned());
        }
    }
}
