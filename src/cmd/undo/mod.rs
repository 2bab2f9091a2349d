//! `hacluster undo`: reverses one transaction.
//!
//! One member finds the transaction in the WAL, and reads its rows from a temporary instance. This process relays them
//! to the primary, which loads them into temporary tables, finds the conflicts, and applies the inverse.

pub(crate) mod args;
mod list;

use std::io::Write as _;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::args::UndoArgs;
use super::backup::require_backup_hosts;
use super::consent;
use super::runtime::block_on;
use crate::base::printed_command::HACLUSTER;
use crate::component::branch::session::{BranchSession, Source};
use crate::component::dr::operations::guards;
use crate::component::pgbackrest::{cluster_zone, format_time};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::history_entry::HistoryEntry;
use crate::workspace::tolerant_load;

/// The conflicts that are printed for each table without `--verbose`, and that one request returns.
const SHOWN_CONFLICTS: u64 = 10;
const CONFLICT_PAGE: u64 = 500;

/// The effect of an undo on one table.
#[derive(Debug, Deserialize, Serialize)]
struct TablePlan {
    table: String,
    #[serde(skip_serializing)]
    oid: u32,
    inserts: u64,
    updates: u64,
    deletes: u64,
    conflicts: u64,
    samples: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Applied {
    xid: u32,
    tables: Vec<TablePlan>,
}

fn commit_time(seconds: f64) -> Timestamp {
    let since_epoch = std::time::Duration::from_secs_f64(seconds.floor());
    Timestamp::UNIX_EPOCH + since_epoch
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &UndoArgs) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    require_backup_hosts(&workspace, globals)?;
    workspace.check_hosts(&args.on)?;
    let zone = cluster_zone(workspace.inventory.cluster.timezone.as_deref());
    let zone = zone.map_err(|why| Failure::new(Reason::Usage, why))?;
    block_on(async {
        if args.xid.is_some() {
            guards::require_primary_region(&workspace, "undo").await?;
        }
        let mut session = BranchSession::open(ui, &workspace, args.on.as_deref()).await?;
        let outcome = match args.xid {
            Some(xid) => undo(&mut session, xid, args, &zone).await,
            None => list::run(&mut session, args, &zone).await,
        };
        session.close(outcome).await
    })?
}

async fn undo(
    session: &mut BranchSession<'_>,
    xid: u32,
    args: &UndoArgs,
    zone: &TimeZone,
) -> Result<Exit, Failure> {
    let (ui, workspace) = (session.recovery.ui, session.recovery.workspace);
    let primary = session.primary().ok_or_else(|| {
        Failure::new(Reason::Unreachable, "cannot undo a transaction: no reachable node is the primary")
    })?;
    // Two operators must not both restore the rows of a table without a key.
    let _lock = if args.sql { None } else { Some(session.recovery.lock("undo").await?) };
    let (database, time) = load_changes(session, primary, xid).await?;
    let skips_conflicts = json!({ "skips_conflicts": args.skip_conflicts });
    if args.sql {
        return print_script(session, primary, &skips_conflicts, &database).await;
    }
    let tables: Vec<TablePlan> = session.run(primary, "find conflicts", ("plan_undo", json!({}))).await?;
    ui.json(&json!({ "type": "undo_plan", "xid": xid, "database": database, "tables": tables }))?;
    ui.print(&format!(
        "Undo transaction {xid} in {database}, committed at {}:\n\n",
        format_time(time, zone)
    ))?;
    ui.print(&describe(&tables))?;
    let conflicts = print_conflicts(session, primary, &tables).await?;
    if conflicts > 0 && !args.skip_conflicts {
        let message = format!("later writes conflict with {conflicts} of these rows, so nothing was changed");
        return Err(Failure::new(Reason::Unsafe, message).hint(format!(
            "to keep those rows as they are and undo the rest, run `{HACLUSTER} undo {xid} --skip-conflicts`"
        )));
    }
    if tables.iter().all(|table| table.inserts + table.updates + table.deletes == 0) {
        ui.print_success("\nThere is nothing to undo.\n")?;
        return Ok(Exit::Clean);
    }
    if !args.auto_approve {
        consent::confirm_yes(ui, "\nDo you want to make these changes?")?;
    }
    let entry = HistoryEntry::start(ui, workspace, format!("undo {xid}"));
    let applied = session.run::<Applied>(primary, "undo", ("apply_undo", skips_conflicts)).await;
    entry.finish_with_exit(match applied {
        Ok(applied) => report(session, primary, &applied, conflicts).await,
        Err(failure) => Err(failure),
    })
}

async fn print_script(
    session: &mut BranchSession<'_>,
    primary: usize,
    fields: &Value,
    database: &str,
) -> Result<Exit, Failure> {
    let ui = session.recovery.ui;
    while let Some(text) =
        session.agent(primary).call::<Option<String>>("read_script", fields.clone()).await?
    {
        ui.json(&json!({ "type": "sql", "text": text }))?;
        // The rows must stay exact, so the script is not sanitized like other output.
        if !ui.is_json() {
            std::io::stdout().write_all(text.as_bytes())?;
        }
    }
    ui.note(&format!(
        "To apply the script, run `{HACLUSTER} psql {} <FILE`.",
        crate::base::shell::quote(database)
    ));
    Ok(Exit::Clean)
}

/// Brings the transaction's rows to the primary. Returns its database and the time of its commit.
async fn load_changes(
    session: &mut BranchSession<'_>,
    primary: usize,
    xid: u32,
) -> Result<(String, Timestamp), Failure> {
    let member = session.member;
    let position: u64 = session.agent(primary).call("position", json!({})).await?;
    let fields = json!({ "xid": xid, "position": position });
    let changes: Value = session.run(member, "read the transaction", ("read_changes", fields)).await?;
    session.note_slow_source(Source::deserialize(&changes["source"]).unwrap_or(Source::Snapshot));
    while member != primary
        && let Some(piece) = session.agent(member).call::<Option<String>>("read_piece", json!({})).await?
    {
        session.agent(primary).call::<()>("write_piece", json!({ "piece": piece })).await?;
    }
    let time = commit_time(changes["time"].as_f64().unwrap_or_default());
    let database =
        session.run(primary, "load the rows", ("load_changes", json!({ "changes": changes }))).await?;
    Ok((database, time))
}

fn describe(tables: &[TablePlan]) -> String {
    let row = |one: &TablePlan| {
        let counts = [one.inserts, one.updates, one.deletes, one.conflicts].map(|count| count.to_string());
        [one.table.clone()].into_iter().chain(counts).collect()
    };
    let rows: Vec<Vec<String>> = tables.iter().map(row).collect();
    let mut text = format_table(&["TABLE", "INSERT", "UPDATE", "DELETE", "CONFLICTS"], &rows);
    for table in tables.iter().filter(|table| !table.samples.is_empty()) {
        text.extend(["\nFor example, in ", &table.table, ":\n"]);
        text.extend(table.samples.iter().flat_map(|line| ["  ", line, "\n"]));
    }
    text
}

/// Prints the conflicts that the primary found last, and returns their number.
async fn print_conflicts(
    session: &mut BranchSession<'_>,
    primary: usize,
    tables: &[TablePlan],
) -> Result<u64, Failure> {
    let ui = session.recovery.ui;
    for table in tables.iter().filter(|table| table.conflicts > 0) {
        let shown = if ui.is_verbose() || ui.is_json() {
            table.conflicts
        } else {
            table.conflicts.min(SHOWN_CONFLICTS)
        };
        ui.print(&format!("\nConflicts in {}:\n", table.table))?;
        for offset in (0..shown.div_ceil(CONFLICT_PAGE)).map(|page| page * CONFLICT_PAGE) {
            let fields =
                json!({ "oid": table.oid, "offset": offset, "limit": CONFLICT_PAGE.min(shown - offset) });
            for row in session.agent(primary).call::<Vec<String>>("conflicts", fields).await? {
                ui.json(&json!({ "type": "conflict", "table": table.table, "row": row }))?;
                ui.print(&format!("  {row}"))?;
            }
        }
        if shown < table.conflicts {
            ui.print(&format!("  and {} more, which --verbose lists", table.conflicts - shown))?;
        }
    }
    Ok(tables.iter().map(|table| table.conflicts).sum())
}

async fn report(
    session: &mut BranchSession<'_>,
    primary: usize,
    applied: &Applied,
    planned: u64,
) -> Result<Exit, Failure> {
    let (ui, Applied { xid, tables }) = (session.recovery.ui, applied);
    let sum = |count: fn(&TablePlan) -> u64| tables.iter().map(count).sum::<u64>();
    let conflicts = sum(|table| table.conflicts);
    if conflicts != planned {
        ui.print("\nThe conflicts have changed since the plan.\n")?;
        print_conflicts(session, primary, tables).await?;
    }
    ui.json(&json!({ "type": "undone", "xid": xid, "tables": tables }))?;
    let [inserted, updated, deleted] =
        [sum(|one| one.inserts), sum(|one| one.updates), sum(|one| one.deletes)];
    let skipped = if conflicts > 0 { format!(", {conflicts} skipped") } else { String::new() };
    ui.print_success(&format!(
        "\nUndone: {inserted} rows inserted, {updated} updated, {deleted} deleted{skipped}.\n\
         To reverse this undo, run `{HACLUSTER} undo {xid}`.\n"
    ))?;
    Ok(Exit::Clean)
}
