//! The `[[metrics]]`, `[[probe]]` and `[[alert]]` tables of a playbook.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use toml::Spanned;

use super::alert_effect::Effect;
use super::dashboard::Dashboard;
use crate::base::duration;
use crate::base::problem::Problem;
use crate::base::span::Source;

/// The code of all errors in these tables.
pub const MONITORING_CODE: &str = "HAC-E230";

/// The monitoring declarations of a playbook. Their templates and expressions are not evaluated yet.
#[derive(Debug, Clone, Default)]
pub struct Monitoring {
    pub metrics: Vec<Target>,
    pub probes: Vec<Target>,
    pub alerts: Vec<Alert>,
    pub dashboards: Vec<Dashboard>,
}

/// A metrics endpoint on a node, or an address that is probed from the monitoring nodes.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Target {
    pub job: Spanned<String>,
    pub url: Spanned<String>,
    /// A template for the reference to the secret with which the user `admin` logs in.
    pub password: Option<Spanned<String>>,
    /// Templates for the values of additional labels of the scraped series.
    #[serde(default)]
    pub labels: BTreeMap<Spanned<String>, Spanned<String>>,
    pub when: Option<Spanned<String>>,
    pub each: Option<Spanned<String>>,
}

/// An alerting rule with the text of its notification.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Alert {
    pub name: Spanned<String>,
    /// A template for the query, in which `$threshold` stands for the threshold.
    pub expr: Spanned<String>,
    /// A template for the query that selects the firing series, `$fault`, whose recovery cannot be measured.
    pub keep_firing: Option<Spanned<String>>,
    #[serde(rename = "for")]
    pub duration: Spanned<String>,
    pub severity: Severity,
    pub threshold: Option<u32>,
    /// The unit of the threshold.
    pub unit: Option<String>,
    pub summary: String,
    pub impact: String,
    pub command: String,
    pub runbook: String,
    /// The alerts that follow from this one, in the syntax of [`Effect`].
    #[serde(default)]
    pub suppresses: Vec<String>,
    pub muted_during: Option<Maintenance>,
    pub when: Option<Spanned<String>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    Critical,
    Warning,
    /// An event that is reported once, without a resolution.
    Notice,
}

/// The planned work during which an alert does not start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Maintenance {
    /// Any command that changes the cluster.
    Changes,
    /// Only `patch`, which reboots nodes.
    Patch,
}

impl Alert {
    fn check(&self, source: &Arc<Source>) -> Vec<Problem> {
        let problem = |text: &Spanned<String>, message: String, help: &str| {
            Problem::error(source, MONITORING_CODE, text.span(), message).help(help)
        };
        let Self { name, expr, duration, threshold, keep_firing, suppresses, .. } = self;
        let mut problems = Vec::new();
        for entry in suppresses.iter().filter(|entry| entry.contains(['{', '('])) {
            if Effect::parse(entry).is_none() {
                let message = format!("the alert {name} cannot suppress {entry:?}");
                problems.push(problem(
                    name,
                    message,
                    r#"write NAME, NAME{label="value"} or NAME on (label)"#,
                ));
            }
        }
        if let Some(query) = keep_firing
            && !(query.get_ref().is_empty() || query.get_ref().contains("$fault"))
        {
            let message = format!("`keep_firing` of the alert {name} does not select from `$fault`");
            problems.push(problem(query, message, "write, for example, `$fault and on () absent(METRIC)`"));
        }
        if duration::parse(duration.get_ref()).is_none() {
            let message = format!("`for` of the alert {name} is not a duration");
            problems.push(problem(duration, message, &format!("write {}", duration::SYNTAX)));
        }
        if expr.get_ref().contains("$threshold") != threshold.is_some() {
            let message = format!("the alert {name} has only one of `threshold` and `$threshold`");
            problems.push(problem(expr, message, "set `threshold`, and write `$threshold` in `expr`"));
        }
        problems
    }

    /// Returns the valid entries of `suppresses`.
    pub fn effects(&self) -> Vec<Effect> {
        self.suppresses.iter().filter_map(|entry| Effect::parse(entry)).collect()
    }
}

impl Monitoring {
    /// Returns the errors that can be found without an inventory.
    pub(super) fn check(&self, source: &Arc<Source>) -> Vec<Problem> {
        let problem = |text: &Spanned<String>, message: String, help: &str| {
            Problem::error(source, MONITORING_CODE, text.span(), message).help(help)
        };
        let jobs = self.metrics.iter().chain(&self.probes).map(|target| &target.job);
        let labels = self.metrics.iter().flat_map(|target| target.labels.keys());
        let names = jobs.chain(labels).chain(self.alerts.iter().map(|alert| &alert.name));
        let invalid_names = names.filter(|name| !is_identifier(name.get_ref())).map(|name| {
            let help = "start with a letter, and use only letters, digits and _";
            problem(name, format!("{:?} is not a valid name", name.get_ref()), help)
        });
        let mut problems: Vec<Problem> = invalid_names.collect();
        problems.extend(self.dashboards.iter().filter_map(|dashboard| dashboard.check(source)));
        problems.extend(self.alerts.iter().flat_map(|alert| alert.check(source)));
        problems
    }
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}
