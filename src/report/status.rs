//! Renders `status` as text and JSON: the host table, the components' summary lines, pending
//! restarts and the overall health.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

use super::clean::clean_line;
use super::page::{indented, put};
use super::plan::tagged;
use super::section::{Section, Tone};
pub use super::service::Service;
use super::table::aligned;
use super::ui::Paint;
use crate::facts::Health;
use crate::plan::UnreachableKind;

/// The status of one host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Member {
    pub host: String,
    pub answers: bool,
    /// The worst health of anything that runs on the host.
    pub health: Health,
    /// The host that reported this host's health, if this host could not be queried directly.
    pub by: Option<String>,
    /// The components' cells by column key. A cell is an empty string if the component does not run
    /// on the host.
    #[serde(flatten)]
    pub cells: BTreeMap<&'static str, Value>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Status {
    pub cluster: String,
    pub members: Vec<Member>,
    /// The heading and the cell key of each table column.
    #[serde(skip)]
    pub columns: Vec<(&'static str, &'static str)>,
    /// The additional JSON fields that the components provide.
    #[serde(flatten)]
    pub values: BTreeMap<&'static str, Value>,
    /// The summary lines that the components print below the table.
    #[serde(skip)]
    pub lines: Vec<(&'static str, String, Tone)>,
    /// The services of the components that have no quorum of their own.
    pub services: Vec<Service>,
    /// The pending restarts and reloads, each as host, unit and action.
    pub debts: Vec<(String, String, String)>,
    /// Other pending actions, one sentence each.
    #[serde(skip)]
    pub owes: Vec<String>,
    /// The known problems, one sentence each.
    pub troubles: Vec<String>,
    /// The states that could not be determined, one sentence each.
    pub unknown: Vec<String>,
    pub unreachable: Vec<(String, String)>,
    /// The kind of failure for each unreachable host.
    pub absence: BTreeMap<String, UnreachableKind>,
}

impl Status {
    /// Appends a component's section after the sections already added.
    pub fn add(&mut self, section: Section) {
        self.columns.extend(section.columns);
        for member in &mut self.members {
            let cells = section.cells.get(&member.host).cloned().unwrap_or_default();
            member.cells.extend(section.columns.iter().map(|(_, key)| *key).zip(cells));
            let own = section.health.iter().filter(|(host, _)| *host == member.host);
            member.health = own.fold(member.health, |worst, (_, health)| worst.worse(*health));
            member.by = member.by.take().or_else(|| section.by.get(&member.host).cloned());
        }
        self.lines.extend(section.lines);
        self.owes.extend(section.owes);
        self.values.extend(section.values);
        self.troubles.extend(section.condition.wrong);
        self.unknown.extend(section.condition.unknown);
    }

    pub fn json(&self) -> Value {
        tagged("status", self)
    }

    pub fn text(&self, paint: Paint) -> String {
        let mut text = self.table();
        text.push('\n');
        for (title, words, tone) in &self.lines {
            put(&mut text, &format!("{title:<15} {}", tone.paint(paint, &clean_line(words))));
        }
        for line in Service::lines(&self.services) {
            put(&mut text, &clean_line(&line));
        }
        for (host, unit, word) in &self.debts {
            let line = format!("action needed   {host}: {unit} has a pending {word}");
            put(&mut text, &paint.yellow(&clean_line(&line)));
        }
        for sentence in &self.owes {
            put(&mut text, &format!("action needed   {}", clean_line(sentence)));
        }
        text + &self.verdict(paint)
    }

    fn table(&self) -> String {
        let cell = |value: Option<&Value>| match value {
            Some(Value::String(text)) if !text.is_empty() => text.clone(),
            Some(Value::Bool(true)) => "yes".to_owned(),
            _ => "-".to_owned(),
        };
        let row = |member: &Member| {
            let host = match &member.by {
                Some(by) => format!("{} (reported by {by})", member.host),
                None if !member.answers => format!("{} (unreachable)", member.host),
                None => member.host.clone(),
            };
            let cells = self.columns.iter().map(|(_, key)| cell(member.cells.get(key)));
            std::iter::once(host).chain(cells).collect()
        };
        let heads: Vec<&str> =
            std::iter::once("NODE").chain(self.columns.iter().map(|(head, _)| *head)).collect();
        aligned(&heads, &self.members.iter().map(row).collect::<Vec<_>>())
    }

    fn verdict(&self, paint: Paint) -> String {
        let mut text = String::new();
        for (host, why) in &self.unreachable {
            let kind = self.absence.get(host).copied().unwrap_or(UnreachableKind::Silent);
            put(&mut text, &format!("\n{} {} {}", paint.yellow("!"), clean_line(host), kind.words()));
            text.push_str(&indented(why));
        }
        let (word, more) = match (self.troubles.is_empty(), self.unknown.is_empty()) {
            (false, _) => (paint.red("unhealthy"), ""),
            (true, false) => (paint.yellow("health unknown"), ""),
            (true, true) if self.unreachable.is_empty() => (paint.green("healthy"), "."),
            (true, true) => (paint.green("healthy"), ", but some nodes could not be checked."),
        };
        put(&mut text, &format!("\n{}: {word}{more}", self.cluster));
        for trouble in self.troubles.iter().chain(&self.unknown) {
            put(&mut text, &format!("  {}", clean_line(trouble)));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_and_a_verdict() {
        let member = |host: &str| Member { host: host.into(), answers: true, ..Member::default() };
        let mut status = Status {
            cluster: "cold".into(),
            members: vec![member("node1"), member("node2")],
            debts: vec![("node2".into(), "patroni.service".into(), "restart".into())],
            ..Status::default()
        };
        let cells = |role: &str, vip: bool| vec![Value::from(role), Value::from(vip)];
        status.add(Section {
            columns: &[("PART", "part"), ("VIP", "holds_vip")],
            cells: [("node1".into(), cells("leader", true)), ("node2".into(), cells("", false))].into(),
            lines: vec![("leader", "node1".into(), Tone::Calm)],
            ..Section::default()
        });
        insta::assert_snapshot!(status.text(Paint::default()), @"
        NODE   PART    VIP
        node1  leader  yes
        node2  -       -

        leader          node1
        action needed   node2: patroni.service has a pending restart

        cold: healthy.
        ");
        assert_eq!(status.json()["members"][0]["holds_vip"], true);
        status.troubles.push("node2 is on timeline 2".into());
        assert!(status.text(Paint::default()).ends_with("cold: unhealthy\n  node2 is on timeline 2\n"));
    }
}
