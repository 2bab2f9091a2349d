//! Predicts the failures that happen by themselves: limits that are reached, and dates that pass.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::support_dates::end_of_support;
use super::trend::{MIN_SAMPLES, Trend, WINDOWS};
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::{quote, words};
use crate::report::size::format_bytes;
use crate::report::time::{DAY, format_span};

pub(crate) const HISTORY_SECONDS: f64 = WINDOWS[0];
/// The share of a limit from which a gauge is listed without a trend.
const NEARLY_EXHAUSTED: f64 = 0.9;

#[derive(Debug, Deserialize)]
pub(crate) struct NodeLimits {
    system: String,
    gauges: Vec<Gauge>,
    expiries: Vec<Expiry>,
    monitored_disks: Vec<MonitoredDisk>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Gauge {
    kind: String,
    subject: String,
    value: f64,
    limit: f64,
    history: Vec<(f64, f64)>,
    component: String,
    database: String,
    sql: Option<String>,
    /// The clients with the most sessions, or the objects that prevent a change of the column.
    obstacles: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Expiry {
    kind: String,
    subject: String,
    time: f64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct MonitoredDisk {
    node: String,
    mountpoint: String,
    history: Vec<(f64, f64)>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Prediction {
    pub kind: String,
    /// The time of the failure, or `None` for a limit that is nearly reached without a steady trend.
    pub time: Option<f64>,
    pub summary: String,
    pub evidence: String,
    pub remedy: String,
}

#[derive(Debug, Default)]
pub(crate) struct Forecast {
    /// The predictions, soonest first.
    pub predictions: Vec<Prediction>,
    /// The subjects about which nothing can be predicted.
    pub unknown: Vec<String>,
}

impl Forecast {
    /// `releases` has the inventory's software, such as `PostgreSQL 17`, each with the way to upgrade it.
    pub(crate) fn new(nodes: &BTreeMap<String, NodeLimits>, releases: &[(String, &str)], now: f64) -> Self {
        let (mut forecast, mut without_history) = (Self::default(), Vec::new());
        for (node, limits) in nodes {
            let mut samples = 0;
            for gauge in &limits.gauges {
                let monitored = nodes.values().flat_map(|other| &other.monitored_disks);
                let monitored =
                    monitored.filter(|disk| disk.node == *node && disk.mountpoint == gauge.subject);
                let histories: Vec<_> =
                    std::iter::once(&gauge.history).chain(monitored.map(|disk| &disk.history)).collect();
                samples = histories.iter().map(|history| history.len()).fold(samples, usize::max);
                let trend = histories.iter().find_map(|history| Trend::towards(gauge.limit, history));
                forecast.predictions.extend(gauge.predict(node, trend.as_ref(), now));
            }
            without_history.extend((samples < MIN_SAMPLES).then_some(node.as_str()));
            forecast.predictions.extend(limits.expiries.iter().map(|expiry| expiry.predict(node)));
        }
        if !without_history.is_empty() {
            forecast.unknown.push(format!("too little history for trends on {}", without_history.join(", ")));
        }
        for system in nodes.values().map(|limits| &limits.system).collect::<BTreeSet<_>>() {
            forecast.add_release(
                system,
                "upgrade the nodes in place, as \"Upgrade Debian\" in the manual's guides/updates.md describes",
            );
        }
        for (release, remedy) in releases {
            forecast.add_release(release, remedy);
        }
        forecast
            .predictions
            .sort_by(|one, other| one.time.unwrap_or(now).total_cmp(&other.time.unwrap_or(now)));
        // Several nodes report the same sequence or certificate.
        let mut seen = BTreeSet::new();
        forecast.predictions.retain(|one| seen.insert((one.summary.clone(), one.remedy.clone())));
        forecast
    }

    fn add_release(&mut self, release: &str, remedy: &str) {
        match end_of_support(release) {
            None => self.unknown.push(format!("the end of support for {release} is unknown")),
            time => self.predictions.push(Prediction {
                kind: "support".to_owned(),
                time,
                summary: format!("security updates for {release} end"),
                evidence: "the published release schedule".to_owned(),
                remedy: remedy.to_owned(),
            }),
        }
    }
}

impl Gauge {
    fn predict(&self, node: &str, trend: Option<&Trend>, now: f64) -> Option<Prediction> {
        if self.limit <= 0.0 || (trend.is_none() && self.value < self.limit * NEARLY_EXHAUSTED) {
            return None;
        }
        let Self { subject, component, .. } = self;
        let summary = match self.kind.as_str() {
            "disk" => format!("{subject} on {node} becomes full"),
            "connections" => format!("{component} on {node} refuses new connections"),
            "slot" => format!("the {subject} exceeds its limit, which invalidates the slot"),
            "transaction_ids" => format!("the {subject} run out, which stops writes"),
            _ => format!("{subject} overflows, and inserts fail"),
        };
        let growth = trend.map_or_else(
            || "no steady trend".to_owned(),
            |trend| {
                format!(
                    "grew at {} a day for {}",
                    self.format(trend.per_second * DAY),
                    format_span(trend.observed_seconds)
                )
            },
        );
        Some(Prediction {
            kind: self.kind.clone(),
            time: trend.map(|trend| now + trend.seconds_left),
            summary,
            evidence: format!("{} of {} used; {growth}", self.format(self.value), self.format(self.limit)),
            remedy: self.remedy(node),
        })
    }

    fn remedy(&self, node: &str) -> String {
        let Some(sql) = &self.sql else {
            return match self.kind.as_str() {
                "disk" => format!(
                    "free or add space; `{HACLUSTER} exec --on {node} -- du -xh -t 100M {}` lists large directories",
                    quote(&self.subject)
                ),
                _ => format!(
                    "make the largest clients keep fewer sessions ({}), or raise max_connections and run `{HACLUSTER} apply`",
                    self.obstacles.as_deref().unwrap_or("none is connected now")
                ),
            };
        };
        let condition = match self.kind.as_str() {
            "slot" => "start the slot's consumer, or ",
            "transaction_ids" => "end old transactions, and ",
            _ if sql.starts_with("ALTER TABLE") => "when the table can be locked for a rewrite, ",
            _ => "",
        };
        let flag = if self.component == "postgres" {
            String::new()
        } else {
            format!("--component {} ", self.component)
        };
        let run = format!("run `{HACLUSTER} psql {flag}{}`", words(["-d", &self.database, "-c", sql]));
        match &self.obstacles {
            Some(objects) => format!(
                "{condition}drop the objects that use the column ({objects}), {run}, and create them again"
            ),
            None => format!("{condition}{run}"),
        }
    }

    fn format(&self, amount: f64) -> String {
        let number = format!("{amount:.0}");
        let bytes = number.parse().ok().filter(|_| matches!(self.kind.as_str(), "disk" | "slot"));
        bytes.map_or(number, format_bytes)
    }
}

impl Expiry {
    fn predict(&self, node: &str) -> Prediction {
        let path = &self.subject;
        let (subject, remedy) = match self.kind.as_str() {
            "ca" => (
                "the cluster's CA".to_owned(),
                format!("start a rotation with `{HACLUSTER} secrets rotate authority`"),
            ),
            "certificate" => (
                "the first certificate of a service".to_owned(),
                format!("run `{HACLUSTER} apply` in the year before, which renews it"),
            ),
            "k3s_certificate" => (
                format!("a K3s certificate of {node}"),
                format!("restart K3s on {node} in the 90 days before"),
            ),
            "repository_key" => {
                (format!("the repository key {path}"), "install the vendor's current key".to_owned())
            }
            _ => (
                format!("the certificate {path}"),
                format!("supply a new certificate, and run `{HACLUSTER} apply`"),
            ),
        };
        Prediction {
            kind: self.kind.clone(),
            time: Some(self.time),
            summary: format!("{subject} expires"),
            evidence: format!("{path} on {node}"),
            remedy,
        }
    }
}
