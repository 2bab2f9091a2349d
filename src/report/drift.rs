//! Renders the result of `drift-check` as text and JSON. Drift on the hosts is listed separately
//! from configuration that has not been applied.

use serde::Serialize;
use serde_json::{Value, json};

use super::plan::tagged_json;
use super::plan_entry::color_diff_line;
use super::sanitize::sanitize_line;
use super::text::{group_in_order, indented, pluralize, push_line};
use super::ui::OutputStyle;
use crate::base::printed_command::{HACLUSTER, complete_commands};
use crate::plan::Unreachable;

/// A resource that differs from what was applied or from what is configured.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DriftFinding {
    pub id: String,
    pub host: String,
    /// The differences, one clause each, such as `mode is 0600, was applied as 0640`.
    #[serde(rename = "differences")]
    pub what: Vec<String>,
    /// The same clauses in the terms for display, if they describe stored fields.
    #[serde(skip)]
    pub displayed: Option<Vec<String>>,
    /// The cause of the differences, or an empty string if it is unknown.
    #[serde(rename = "message")]
    pub why: String,
    /// The diff with which `apply` would restore a file.
    pub diff: Option<String>,
}

#[derive(Debug, Clone, Default)]
pub struct DriftReport {
    pub cluster: String,
    /// The resources that no longer match what was last applied.
    pub drift: Vec<DriftFinding>,
    /// The drift that is accepted until a given date and is not counted.
    pub known: Vec<DriftFinding>,
    /// The configuration changes that have not been applied, and the pending restarts.
    pub pending: Vec<DriftFinding>,
    pub unreadable: Vec<DriftFinding>,
    /// The health problems of the running cluster, one sentence each.
    pub unhealthy: Vec<String>,
    /// The unreachable hosts, each with the reason.
    pub unreachable: Vec<(String, Unreachable)>,
    /// Notes that are needed to interpret the result, one sentence each.
    pub remarks: Vec<String>,
    pub hosts: usize,
    pub resources: usize,
    pub seconds: f64,
}

impl DriftReport {
    pub fn json(&self) -> Vec<Value> {
        let lists = [
            ("drift", &self.drift),
            ("known", &self.known),
            ("pending", &self.pending),
            ("unreadable", &self.unreadable),
        ];
        let findings =
            lists.iter().flat_map(|(kind, list)| list.iter().map(|finding| tagged_json(kind, finding)));
        let mut lines: Vec<Value> = findings.collect();
        let unreachable = self.unreachable.iter().map(
            |(host, failure)| json!({ "type": "unreachable", "host": host, "cause": failure.kind, "message": failure.why }),
        );
        lines.extend(unreachable);
        lines.extend(self.unhealthy.iter().map(|text| json!({ "type": "unhealthy", "text": text })));
        lines.extend(self.remarks.iter().map(|text| json!({ "type": "remark", "text": text })));
        lines.push(json!({
            "type": "drift_summary",
            "cluster": self.cluster,
            "drift": self.drift.len(),
            "known": self.known.len(),
            "pending": self.pending.len(),
            "unreadable": self.unreadable.len(),
            "unhealthy": self.unhealthy.len(),
            "unreachable": self.unreachable.len(),
            "hosts": self.hosts,
            "resources": self.resources,
            "seconds": self.seconds,
        }));
        lines
    }

    pub fn text(&self, paint: OutputStyle) -> String {
        let mut text = String::new();
        let lists = [
            (paint.red("Drift: changed outside hacluster since the last apply"), &self.drift),
            (paint.yellow("Pending: not applied yet"), &self.pending),
            (paint.red("Unreadable: the current state could not be determined"), &self.unreadable),
        ];
        let known = (paint.dim("Known drift: ignored until its expiry date"), &self.known);
        for (title, findings) in lists.iter().chain([&known]).filter(|(_, findings)| !findings.is_empty()) {
            push_line(&mut text, title);
            text.push_str(&grouped_text(findings, paint));
            text.push('\n');
        }
        if !self.unhealthy.is_empty() {
            push_line(&mut text, &paint.red(&format!("Unhealthy: run `{HACLUSTER} status` for details")));
            for problem in &self.unhealthy {
                push_line(
                    &mut text,
                    &paint.wrap(&format!("  {}", sanitize_line(&complete_commands(problem)))),
                );
            }
            text.push('\n');
        }
        for (host, failure) in &self.unreachable {
            let phrase = failure.kind.singular_phrase();
            push_line(&mut text, &format!("{} {} {phrase}", paint.yellow("!"), sanitize_line(host)));
            push_line(&mut text, &indented(&failure.why));
        }
        for remark in &self.remarks {
            push_line(&mut text, &paint.wrap(&format!("{}.", sanitize_line(remark))));
        }
        text + &self.summary(paint)
    }

    fn summary(&self, paint: OutputStyle) -> String {
        let counted = [
            (self.drift.len(), "drifted"),
            (self.pending.len(), "pending"),
            (self.unreadable.len(), "unreadable"),
            (self.unhealthy.len(), "unhealthy"),
        ];
        let counted: Vec<String> =
            counted.iter().filter(|(n, _)| *n > 0).map(|(n, what)| format!("{n} {what}")).collect();
        let known = self.known.len();
        let known = if known > 0 { format!(", {known} known") } else { String::new() };
        let took = paint.dim(&format!(
            "({:.1} s, {}, {})",
            self.seconds,
            pluralize(self.hosts, "node"),
            pluralize(self.resources, "resource")
        ));
        if counted.is_empty() {
            let partial = if self.unreachable.is_empty() { "" } else { " on the reachable nodes" };
            return format!("{}: {}{known}{partial}. {took}\n", self.cluster, paint.green("no drift"));
        }
        format!("{}: {}{known}. {took}\n", self.cluster, counted.join(", "))
    }
}

/// Renders the findings, merging those that are identical on several hosts.
fn grouped_text(findings: &[DriftFinding], paint: OutputStyle) -> String {
    let groups = group_in_order(findings, |one| (one.label(), &one.what, &one.why, &one.diff));
    let mut text = String::new();
    for (_, same) in groups {
        let hosts = same.iter().map(|finding| finding.host.as_str()).collect();
        push_line(&mut text, &same[0].text(hosts, paint));
    }
    text
}

impl DriftFinding {
    /// Returns the resource's kind and name, which is its id without the host.
    pub fn label(&self) -> &str {
        self.id.split_once('/').map_or(&self.id, |(_, label)| label)
    }

    fn text(&self, mut hosts: Vec<&str>, paint: OutputStyle) -> String {
        hosts.sort_unstable();
        let what: Vec<String> = self
            .displayed
            .as_ref()
            .unwrap_or(&self.what)
            .iter()
            .map(|clause| sanitize_line(clause))
            .collect();
        let what = if what.is_empty() { String::new() } else { format!(": {}", what.join("; ")) };
        let why = sanitize_line(&self.why);
        let why = if why.is_empty() { why } else { paint.dim(&format!(" ({why})")) };
        let mut text =
            format!("  {} on {}{what}{why}", sanitize_line(self.label()), sanitize_line(&hosts.join(", ")));
        text = paint.wrap(&text);
        for line in self.diff.iter().flat_map(|diff| diff.lines()) {
            text.push_str(&format!("\n      {}", color_diff_line(&sanitize_line(line), paint)));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding(host: &str, label: &str, what: &str, why: &str) -> DriftFinding {
        let what = if what.is_empty() { Vec::new() } else { vec![what.to_owned()] };
        DriftFinding {
            id: format!("{host}/{label}"),
            host: host.to_owned(),
            what,
            why: why.to_owned(),
            displayed: None,
            diff: None,
        }
    }

    #[test]
    fn lists_drift_pending_and_unreadable_separately() {
        let report = DriftReport {
            cluster: "cold".into(),
            drift: vec![
                finding("n2", "file:/etc/a", "its content was edited", ""),
                finding("n1", "file:/etc/a", "its content was edited", ""),
            ],
            pending: vec![finding("n1", "unit:b.service", "pending restart", "an apply was cut")],
            unreadable: vec![finding("n1", "unit:c.service", "", "systemctl did not\u{1b}[2J answer")],
            unreachable: vec![("n3".into(), "n3: no route\nlook at it".to_owned().into())],
            hosts: 2,
            resources: 7,
            seconds: 0.42,
            ..DriftReport::default()
        };
        insta::assert_snapshot!(report.text(OutputStyle::default()), @"
        Drift: changed outside hacluster since the last apply
          file:/etc/a on n1, n2: its content was edited

        Pending: not applied yet
          unit:b.service on n1: pending restart (an apply was cut)

        Unreadable: the current state could not be determined
          unit:c.service on n1 (systemctl did not answer)

        ! n3 is unreachable
            n3: no route
            look at it

        cold: 2 drifted, 1 pending, 1 unreadable. (0.4 s, 2 nodes, 7 resources)
        ");
        let types: Vec<String> = report.json().iter().map(|line| line["type"].to_string()).collect();
        assert_eq!(
            types.join(" "),
            r#""drift" "drift" "pending" "unreadable" "unreachable" "drift_summary""#
        );
        let known = vec![finding("n1", "file:/etc/a", "its content was edited", "until 2026-12-31: a trial")];
        let quiet = DriftReport { cluster: "cold".into(), known, hosts: 4, ..DriftReport::default() };
        insta::assert_snapshot!(quiet.text(OutputStyle::default()), @"
        Known drift: ignored until its expiry date
          file:/etc/a on n1: its content was edited (until 2026-12-31: a trial)

        cold: no drift, 1 known. (0.0 s, 4 nodes, 0 resources)
        ");
        let clean = DriftReport { cluster: "cold".into(), hosts: 4, ..DriftReport::default() };
        assert_eq!(clean.text(OutputStyle::default()), "cold: no drift. (0.0 s, 4 nodes, 0 resources)\n");
    }
}
