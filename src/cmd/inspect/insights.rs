//! `insights`: slow queries, locks, and problems of tables and indexes.

use clap::Args;
use serde_json::json;

use super::session::{InspectionSession, detail};
use crate::cmd::logs::args::parse_time;
use crate::cmd::psql::find_instance;
use crate::cmd::runtime::block_on;
use crate::component::inspection::availability::Availability;
use crate::component::inspection::insights::{Finding, Insights, Statement};
use crate::component::inspection::probe::Probe;
use crate::component::pgbackrest::TargetTime;
use crate::project::options::Globals;
use crate::report::error::{Exit, Failure};
use crate::report::plan::tagged_json;
use crate::report::sanitize::sanitize_line;
use crate::report::table::format_table;
use crate::report::text::pluralize;
use crate::report::time::{format_span, unix_now};
use crate::report::ui::Ui;

/// Show slow queries, blocked sessions, index problems and bloat.
///
/// Reads the statistics of the primary and all replicas, and prints SQL for each finding without running it. Exits
/// with 2 if there is a finding or the availability target is missed, and with 4 if a node cannot be read.
#[derive(Debug, Args)]
pub(crate) struct InsightsArgs {
    /// Start the period of the top queries and the availability at this time, such as 1h or 30d.
    #[arg(long, value_name = "TIME", value_parser = parse_time, default_value = "24h")]
    since: TargetTime,
    /// Show this many queries.
    #[arg(long, value_name = "N", default_value_t = 10)]
    top: usize,
    /// Compare the availability of writes with this target.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent, default_value = "99.9")]
    availability: f64,
    /// Inspect a component, such as timescaledb, instead of the cluster.
    #[arg(long, value_name = "COMPONENT")]
    component: Option<String>,
}

fn parse_percent(text: &str) -> Result<f64, &'static str> {
    let percent = text.trim_end_matches([' ', '%']).parse().ok();
    percent.filter(|percent| (1.0..=100.0).contains(percent)).ok_or("expected a percentage such as 99.9")
}

pub(crate) fn run(ui: &Ui, globals: &Globals, args: &InsightsArgs) -> Result<Exit, Failure> {
    let session = InspectionSession::load(ui, globals)?;
    let (workspace, (since, _)) = (&session.workspace, session.period(&args.since, None)?);
    let instance = find_instance(workspace, args.component.as_deref())?;
    let responses =
        block_on(Probe { program: "activity", since, instance: Some(&instance) }.run(workspace))??;
    let Insights { mut statements, statements_since, findings, availability, unknown } =
        Insights::new(&workspace.names_with_role(instance.unit), &responses, since, unix_now());
    statements.truncate(args.top);
    let mut records = session.caveats(&responses.gaps, unknown);
    records.extend(statements.iter().map(|statement| tagged_json("query", statement)));
    records.extend(findings.iter().map(|finding| tagged_json("finding", finding)));
    records.push(json!({
        "type": "insights_summary", "queries_since": statements_since, "availability": availability,
        "availability_percent": availability.percent(), "availability_target": args.availability,
    }));
    let queries = statements_since
        .map(|since| format!("Top queries since {}:\n{}", session.date(since), query_table(&statements)));
    let mut blocks: Vec<String> =
        queries.into_iter().chain(findings.iter().map(|one| finding_text(ui, one))).collect();
    blocks.extend(availability_text(&availability, args.availability));
    blocks.push(format!("{}. Nothing was changed.\n", pluralize(findings.len(), "finding")));
    let is_missed = availability.percent().is_some_and(|percent| percent < args.availability);
    session.print(&records, &blocks.join("\n"), is_missed || !findings.is_empty())
}

#[expect(clippy::cast_precision_loss, reason = "the mean is rounded")]
fn query_table(statements: &[Statement]) -> String {
    let row = |one: &Statement| {
        let (total, mean) = (format_span(one.milliseconds / 1000.0), one.milliseconds / one.calls as f64);
        let query = console::truncate_str(&one.query, 100, "...").into_owned();
        vec![
            total,
            one.calls.to_string(),
            format!("{mean:.1} ms"),
            one.database.clone(),
            one.nodes.join(","),
            query,
        ]
    };
    format_table(
        &["TOTAL", "CALLS", "MEAN", "DATABASE", "NODES", "QUERY"],
        &statements.iter().map(row).collect::<Vec<_>>(),
    )
}

fn finding_text(ui: &Ui, finding: &Finding) -> String {
    let Finding { kind, subject, database, node, .. } = finding;
    let heading = sanitize_line(&format!("{}: {subject} in {database} on {node}", kind.replace('_', " ")));
    let mut text = format!("{}\n{}", ui.paint().bold(&heading), detail("evidence", &finding.evidence));
    text.extend(finding.query.as_deref().map(|query| detail("query", query)));
    text.extend(finding.blocking_query.as_deref().map(|query| detail("blocker", query)));
    text + &detail("fix", &finding.sql)
}

fn availability_text(availability: &Availability, target: f64) -> Option<String> {
    let (percent, observed) = (availability.percent()?, availability.observed_seconds);
    let verdict = if percent < target { "misses" } else { "meets" };
    let [observed, downtime, allowed] =
        [observed, availability.downtime_seconds, observed * (1.0 - target / 100.0)].map(format_span);
    Some(format!(
        "Availability: {percent:.3} % of the recorded {observed}, which {verdict} the target of {target} % ({downtime} down, {allowed} allowed).\n"
    ))
}
