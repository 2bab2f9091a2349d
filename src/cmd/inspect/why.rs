//! `why`: the incidents of a period, with their causes.

use std::path::PathBuf;

use clap::Args;
use serde_json::{Value, json};

use super::session::{InspectionSession, detail};
use crate::cmd::html_file::write_html;
use crate::cmd::logs::args::parse_time;
use crate::cmd::runtime::block_on;
use crate::component::inspection::event::{EventKind, NodeEvent};
use crate::component::inspection::incident::{Incident, Promotion};
use crate::component::inspection::probe::Probe;
use crate::component::inspection::timeline::Timeline;
use crate::component::patroni::losses::max_downtime_seconds;
use crate::component::pgbackrest::TargetTime;
use crate::project::options::Globals;
use crate::report::console_page::timeline_page;
use crate::report::error::{Exit, Failure};
use crate::report::plan::tagged_json;
use crate::report::sanitize::sanitize_line;
use crate::report::table::format_table;
use crate::report::text::pluralize;
use crate::report::time::{format_span, format_unix_time, unix_now};
use crate::report::ui::Ui;

/// The history before the period that is read for the cause of its first incident.
const LEAD_SECONDS: f64 = 3600.0;

/// Explain past incidents: cause, downtime and lost commits.
///
/// Reads the history of every node. Exits with 2 if the period has an unplanned incident, and with 4 if a node
/// cannot be read.
#[derive(Debug, Args)]
pub(crate) struct WhyArgs {
    /// Start at this time, such as 7d, "today 09:00" or "2026-12-20 09:08".
    #[arg(long, value_name = "TIME", value_parser = parse_time, default_value = "24h")]
    since: TargetTime,
    /// End at this time.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<TargetTime>,
    /// Also list the events that belong to no incident.
    #[arg(long)]
    events: bool,
    /// Also write the timeline to a self-contained HTML file.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

pub(crate) fn run(ui: &Ui, globals: &Globals, args: &WhyArgs) -> Result<Exit, Failure> {
    let session = InspectionSession::load(ui, globals)?;
    let (since, until) = session.period(&args.since, args.until.as_ref())?;
    let (timeline, mut records) = read_timeline(&session, since)?;
    let until = until.min(timeline.now);
    let mut incidents = Incident::all(&timeline, since - LEAD_SECONDS);
    incidents.retain(|incident| incident.end >= since && incident.start <= until);
    let events: Vec<_> =
        timeline.events.iter().filter(|event| event.is_listed() && event.overlaps(since, until)).collect();
    records.extend(events.iter().map(|event| tagged_json("node_event", event)));
    records.extend(incidents.iter().map(|incident| tagged_json("incident", incident)));
    records.push(json!({
        "type": "timeline", "since": since, "until": until, "time_zone": session.zone.iana_name(),
        "nodes": session.workspace.names_with_role("base"), "states": timeline.states,
        "availability": timeline.availability(since, until),
    }));
    if let Some(path) = &args.html {
        write_html(&timeline_page(session.workspace.name(), &records)?, path)?;
    }
    let mut blocks: Vec<String> =
        incidents.iter().map(|incident| incident_text(&session, incident)).collect();
    if args.events {
        let row = |event: &&NodeEvent| vec![session.date(event.time), event.node.clone(), event.text.clone()];
        blocks
            .insert(0, format_table(&["TIME", "NODE", "EVENT"], &events.iter().map(row).collect::<Vec<_>>()));
    }
    let count =
        if incidents.is_empty() { "No incidents".to_owned() } else { pluralize(incidents.len(), "incident") };
    blocks.push(format!("{count} from {} to {}.\n", session.date(since), session.date(until)));
    session.print(&records, &blocks.join("\n"), incidents.iter().any(|incident| !incident.cause.is_planned))
}

/// Returns the timeline, and the records of its caveats.
fn read_timeline(session: &InspectionSession<'_>, since: f64) -> Result<(Timeline, Vec<Value>), Failure> {
    let workspace = &session.workspace;
    let names = |role| workspace.names_with_role(role).into_iter().map(str::to_owned).collect();
    let mut timeline = Timeline {
        now: unix_now(),
        members: names("patroni"),
        voters: names("etcd"),
        failover_seconds: max_downtime_seconds(&workspace.inventory).into(),
        ..Timeline::default()
    };
    let responses =
        block_on(Probe { program: "events", since: since - LEAD_SECONDS, instance: None }.run(workspace))??;
    timeline.fill(responses.by_node, &responses.clock_offsets);
    let skews = responses.clock_offsets.iter().map(|(node, offset)| {
        format!("the clock of {node} differs by {offset:+.1} s from this machine's; its times are corrected")
    });
    let starts =
        timeline.events.iter().filter(|event| event.kind == EventKind::JournalStart && event.time > since);
    let starts =
        starts.map(|event| format!("the journal of {} begins at {}", event.node, session.date(event.time)));
    let caveats = session.caveats(&responses.gaps, skews.chain(starts).collect());
    Ok((timeline, caveats))
}

fn incident_text(session: &InspectionSession<'_>, incident: &Incident) -> String {
    let heading = sanitize_line(&format!("{}  {}", session.date(incident.start), incident.cause.summary));
    let mut text = session.ui.paint().bold(&heading) + "\n";
    let downtime = match incident.downtime_seconds {
        None => "not recorded".to_owned(),
        Some(..=0.0) => "none for PostgreSQL".to_owned(),
        Some(seconds) => format!("{} without writes", format_span(seconds)),
    };
    text +=
        &detail("downtime", &(downtime + if incident.is_ongoing { "; the incident continues" } else { "" }));
    text.extend(incident.promotions.iter().map(|promotion| promotion_text(session, promotion)));
    if let Some(change) = &incident.last_change {
        let age = format_span((incident.start - change.time).max(0.0));
        text += &detail("last change", &format!("{}, {age} before", change.text));
    }
    for (index, event) in incident.evidence.iter().enumerate() {
        let time = format_unix_time(event.time, &session.zone, "%T");
        let node = if event.node.is_empty() { String::new() } else { format!("{}: ", event.node) };
        text += &detail(if index == 0 { "evidence" } else { "" }, &format!("{time} {node}{}", event.text));
    }
    text
}

fn promotion_text(session: &InspectionSession<'_>, promotion: &Promotion) -> String {
    let from = promotion.from.as_deref().unwrap_or("unknown");
    let change =
        if from == promotion.to { format!("{from} again") } else { format!("{from} -> {}", promotion.to) };
    let mut text = detail("primary", &change);
    text += &detail("lost commits", &promotion.lost_commits.summary);
    if let Some(wal) = &promotion.lost_commits.wal {
        let [first, last] = [wal.first, wal.last].map(|time| format_unix_time(time, &session.zone, "%T%.3f"));
        text += &detail("", &format!("committed from {first} to {last}"));
        text.extend(wal.tables.iter().map(|(table, count)| detail("", &format!("{count} in {table}"))));
        text += &detail(
            "",
            &format!("{} of {} WAL files kept in {from}:{}", wal.kept_segments, wal.segments, wal.directory),
        );
    }
    text
}
