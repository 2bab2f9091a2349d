//! The types through which a component contributes to `status`: table cells, summary lines and
//! problems.

use std::collections::BTreeMap;

use serde_json::Value;

use super::ui::Paint;
use crate::facts::{Facts, Health, Known, View};
use crate::inventory::{Host, Inventory, VirtualRouter};

/// The cluster state from which a component builds its section.
#[derive(Debug, Clone, Copy)]
pub struct Cluster<'a> {
    pub inventory: &'a Inventory,
    pub hosts: &'a [Host],
    /// The virtual routers, whose VIPs the hosts may hold.
    pub routers: &'a [VirtualRouter],
    pub view: &'a View,
    /// The facts of each reachable host.
    pub facts: &'a BTreeMap<String, Facts>,
}

impl<'a> Cluster<'a> {
    /// Returns the hosts that have `role`.
    pub fn with(&self, role: &'static str) -> impl Iterator<Item = &'a Host> + Clone {
        self.hosts.iter().filter(move |host| host.has(role))
    }

    /// Returns whether any host with `role` is unreachable.
    pub fn misses(&self, role: &'static str) -> bool {
        self.with(role).any(|host| self.view.unreachable.contains(&host.name))
    }
}

/// The findings of a health check, one sentence each. An unknown state does not count as a problem.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Condition {
    pub wrong: Vec<String>,
    pub unknown: Vec<String>,
}

impl Condition {
    pub fn add(&mut self, health: Health, sentence: String) {
        match health {
            Health::Well => {}
            Health::Broken => self.wrong.push(sentence),
            Health::Unknown => self.unknown.push(sentence),
        }
    }

    pub fn extend(&mut self, other: Self) {
        self.wrong.extend(other.wrong);
        self.unknown.extend(other.unknown);
    }
}

/// The severity of a summary line below the status table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Tone {
    #[default]
    Calm,
    Warning,
    Alarm,
}

impl Tone {
    pub(super) fn paint(self, paint: Paint, text: &str) -> String {
        match self {
            Self::Calm => text.to_owned(),
            Self::Warning => paint.yellow(text),
            Self::Alarm => paint.red(text),
        }
    }
}

/// One component's part of the `status` output.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Section {
    /// The heading and the JSON key of each column.
    pub columns: &'static [(&'static str, &'static str)],
    /// The cells of each host, one per column. A cell is a string, or a Boolean for whether the
    /// host holds something such as a VIP.
    pub cells: BTreeMap<String, Vec<Value>>,
    /// The health of each member, with its host.
    pub health: Vec<(String, Health)>,
    /// For each host that could not be queried directly, the host that reported its health.
    pub by: BTreeMap<String, String>,
    /// The title, text and severity of each summary line below the table.
    pub lines: Vec<(&'static str, String, Tone)>,
    /// The actions that are still pending, one sentence each.
    pub owes: Vec<String>,
    /// Additional fields for the JSON output.
    pub values: BTreeMap<&'static str, Value>,
    pub condition: Condition,
}

impl Section {
    /// Records the health of a member on `host`, and which host reported it.
    pub fn member(&mut self, host: &str, known: &Known<'_>) {
        self.health.push((host.to_owned(), known.health));
        if let Some(by) = known.by {
            self.by.entry(host.to_owned()).or_insert_with(|| by.to_owned());
        }
    }
}
