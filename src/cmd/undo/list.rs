//! `undo --list`, which prints each transaction as soon as it is found, so that the user can stop there.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::args::UndoArgs;
use super::commit_time;
use crate::base::printed_command::HACLUSTER;
use crate::component::branch::session::BranchSession;
use crate::component::pgbackrest::{TargetTime, format_time};
use crate::report::error::{Exit, Failure, Reason};

const SHOWN_CHANGES: usize = 4;

#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "type", rename = "transaction")]
struct Transaction {
    xid: u32,
    time: f64,
    database: String,
    changes: Vec<Change>,
    undoes: Option<u32>,
    undone_by: Option<u32>,
}

#[derive(Debug, Deserialize, Serialize)]
struct Change {
    table: String,
    action: String,
    rows: Option<u64>,
}

impl Transaction {
    fn describe_changes(&self) -> String {
        let describe = |Change { table, action, rows }: &Change| {
            format!("{table}: {}{action}", rows.map_or_default(|rows| format!("{rows} ")))
        };
        let mut parts: Vec<String> = self.changes.iter().take(SHOWN_CHANGES).map(describe).collect();
        let omitted = self.changes.len().saturating_sub(SHOWN_CHANGES);
        parts.extend((omitted > 0).then(|| format!("and {omitted} more")));
        parts.extend(self.undoes.map(|xid| format!("undoes {xid}")));
        parts.extend(self.undone_by.map(|xid| format!("undone by {xid}")));
        parts.join("; ")
    }
}

pub(super) async fn run(
    session: &mut BranchSession<'_>,
    args: &UndoArgs,
    zone: &TimeZone,
) -> Result<Exit, Failure> {
    let (ui, now) = (session.recovery.ui, Timestamp::now());
    let resolve = |time: &TargetTime| time.resolve(zone, now).map_err(|why| Failure::new(Reason::Usage, why));
    let (since, until) = (resolve(&args.since)?, args.until.as_ref().map(resolve).transpose()?);
    if until.unwrap_or(now) < since {
        let message = format!("the list would begin at {}, after its end", format_time(since, zone));
        return Err(Failure::new(Reason::Usage, message).hint("pass an earlier time with --since"));
    }
    let table = args.table.as_deref().map(|name| name.strip_prefix("public.").unwrap_or(name));
    let fields = json!({ "position": session.position(), "since": since.as_second(), "table": table, "min_rows": args.min_rows });
    let (member, mut is_empty) = (session.member, true);
    let line =
        |cells: [&str; 4]| format!("{:<10}  {:<26}  {:<12}  {}", cells[0], cells[1], cells[2], cells[3]);
    while let Some(batch) =
        session.agent(member).call::<Option<Vec<Transaction>>>("next_transactions", fields.clone()).await?
    {
        for found in batch.iter().filter(|found| until.is_none_or(|until| commit_time(found.time) <= until)) {
            if std::mem::take(&mut is_empty) {
                ui.print(&line(["XID", "COMMITTED", "DATABASE", "CHANGES"]))?;
            }
            let time = format_time(commit_time(found.time), zone);
            ui.json(&json!(found))?;
            ui.print(&line([&found.xid.to_string(), &time, &found.database, &found.describe_changes()]))?;
        }
    }
    if is_empty {
        let (rows, table) = (args.min_rows, table.map_or_default(|name| format!(" of {name}")));
        ui.note(&format!("The WAL has no transaction that changed {rows} or more rows{table} in that time."));
        ui.note("Search further with --since or --min-rows.");
    } else {
        ui.note(&format!("To see what an undo would change, run `{HACLUSTER} undo XID`."));
    }
    Ok(Exit::Clean)
}
