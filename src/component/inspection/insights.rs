//! Combines the query statistics and the findings of all members of a PostgreSQL instance.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::availability::{Availability, StateChange, on_local_clock};
use super::probe::Responses;
use crate::report::time::format_span;

const UNUSED_INDEX: &str = "unused_index";
/// Statistics must cover the weekly jobs before they justify dropping an index.
const UNUSED_SECONDS: f64 = 7.0 * 86_400.0;
/// The members of a new cluster start within this time of each other.
const STARTUP_SECONDS: f64 = 120.0;

#[derive(Debug, Deserialize)]
pub(crate) struct NodeActivity {
    server: Option<ServerActivity>,
    states: Vec<StateChange>,
}

#[derive(Debug, Deserialize)]
struct ServerActivity {
    is_primary: bool,
    /// The time of the last reset of the statistics.
    started: f64,
    findings: Vec<Finding>,
    statements: Option<QueryStatistics>,
}

#[derive(Debug, Deserialize)]
struct QueryStatistics {
    since: f64,
    #[serde(default)]
    reset_at: f64,
    statements: Vec<Statement>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Statement {
    /// The OID of the database and the query ID, which are the same on every member.
    pub id: String,
    pub database: String,
    pub query: String,
    pub calls: u64,
    pub rows: u64,
    pub milliseconds: f64,
    pub nodes: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Finding {
    pub kind: String,
    /// The node on which to run `sql`.
    pub node: String,
    pub database: String,
    pub subject: String,
    pub evidence: String,
    pub sql: String,
    pub query: Option<String>,
    pub blocking_query: Option<String>,
    /// The index that takes over from a duplicate.
    replacement: Option<String>,
}

#[derive(Debug, Default)]
pub(crate) struct Insights {
    /// The statements, by descending total time.
    pub statements: Vec<Statement>,
    /// The start of the period that the statements cover.
    pub statements_since: Option<f64>,
    pub findings: Vec<Finding>,
    pub availability: Availability,
    pub unknown: Vec<String>,
}

impl Insights {
    pub(crate) fn new(members: &[&str], responses: &Responses<NodeActivity>, since: f64, now: f64) -> Self {
        let states = |node: &&str| {
            let recorded = responses.by_node.get(*node).map_or_default(|node| node.states.clone());
            on_local_clock(recorded, responses.clock_offsets.get(*node).copied().unwrap_or_default())
        };
        let states: Vec<_> = members.iter().map(states).collect();
        let availability =
            Availability::measure(&states.iter().map(Vec::as_slice).collect::<Vec<_>>(), &[], since, now);
        let servers: BTreeMap<&str, &ServerActivity> = responses
            .by_node
            .iter()
            .filter_map(|(node, one)| Some((node.as_str(), one.server.as_ref()?)))
            .collect();
        let mut insights = Self { availability, ..Self::default() };
        insights.add_statements(&servers, now);
        for (node, server) in &servers {
            let local = server.findings.iter().filter(|finding| finding.kind != UNUSED_INDEX);
            insights
                .findings
                .extend(local.map(|finding| Finding { node: (*node).to_owned(), ..finding.clone() }));
        }
        match servers.iter().find(|(_, server)| server.is_primary) {
            None => insights.unknown.push("tables and indexes are not checked without a primary".to_owned()),
            Some((primary, _)) if servers.len() == members.len() => {
                insights.add_unused_indexes(primary, &servers, now);
            }
            Some(_) => {
                insights.unknown.push("unused indexes are not listed while a member is missing".to_owned());
            }
        }
        insights
    }

    fn add_statements(&mut self, servers: &BTreeMap<&str, &ServerActivity>, now: f64) {
        let mut totals = BTreeMap::<&str, Statement>::new();
        for (node, server) in servers {
            let Some(QueryStatistics { since, statements, .. }) = &server.statements else { continue };
            self.statements_since = Some(since.min(self.statements_since.unwrap_or(f64::MAX)));
            for statement in statements {
                let empty = || Statement { calls: 0, rows: 0, milliseconds: 0.0, ..statement.clone() };
                let total = totals.entry(&statement.id).or_insert_with(empty);
                total.calls = total.calls.saturating_add(statement.calls);
                total.rows = total.rows.saturating_add(statement.rows);
                total.milliseconds += statement.milliseconds;
                total.nodes.push((*node).to_owned());
            }
        }
        self.statements = totals.into_values().collect();
        self.statements.sort_by(|one, other| other.milliseconds.total_cmp(&one.milliseconds));
        for (node, server) in servers {
            if let (Some(QueryStatistics { reset_at, .. }), Some(since)) =
                (&server.statements, self.statements_since)
                && *reset_at > since + STARTUP_SECONDS
            {
                let age = format_span(now - reset_at);
                self.unknown.push(format!(
                    "the statistics of {node} were reset {age} ago, so its earlier queries may be missing"
                ));
            }
        }
        if self.statements_since.is_none() {
            self.unknown
                .push("top queries need the extension pg_stat_statements, which `tuning` creates".to_owned());
        }
    }

    fn add_unused_indexes(&mut self, primary: &str, servers: &BTreeMap<&str, &ServerActivity>, now: f64) {
        let age = servers.values().map(|server| now - server.started).fold(f64::MAX, f64::min);
        let caveat = if age < UNUSED_SECONDS { "-- only after a week of statistics: " } else { "" };
        for index in servers[primary].findings.iter().filter(|finding| finding.kind == UNUSED_INDEX) {
            let is_same =
                |other: &Finding| (&other.database, &other.subject) == (&index.database, &index.subject);
            let is_unused = |server: &&ServerActivity| {
                server.findings.iter().any(|one| one.kind == UNUSED_INDEX && is_same(one))
            };
            // Following every finding must not drop both an index and its duplicate.
            let is_listed =
                |other: &Finding| is_same(other) || other.replacement.as_ref() == Some(&index.subject);
            if servers.values().all(is_unused) && !self.findings.iter().any(is_listed) {
                let (evidence, sql) = (
                    format!("{} {} ago", index.evidence, format_span(age)),
                    format!("{caveat}{}", index.sql),
                );
                self.findings.push(Finding { node: primary.to_owned(), evidence, sql, ..index.clone() });
            }
        }
    }
}
