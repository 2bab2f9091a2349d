//! The `history` command, which lists earlier runs from this machine. It does not connect to any
//! host.

use crate::cli::Globals;
use crate::error::{Exit, Failure};
use crate::exec::{Operation, OperationOutcome, PastRun, operations};
use crate::report::plan::tagged_json;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::state_dir::{inventory_state_dir, recorded_runs};
use crate::workspace::tolerant_load;

/// The number of failed steps that are listed by name. The rest are only counted.
const MAX_LISTED_FAILURES: usize = 2;

pub(super) fn run(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let inventory = tolerant_load::inventory(ui, globals)?;
    let (state, name) = (inventory_state_dir(&globals.file), &inventory.cluster.name);
    let (past, operations) = (recorded_runs(&globals.file, name)?, operations(&state, name));
    for run in &past {
        ui.json(&tagged_json("run", run))?;
    }
    for operation in &operations {
        ui.json(&tagged_json("operation", operation))?;
    }
    if past.is_empty() && operations.is_empty() {
        ui.print_success(&format!(
            "No runs of {} are recorded on this machine.\n",
            &*inventory.cluster.name
        ))?;
        return Ok(Exit::Clean);
    }
    let mut rows: Vec<Vec<String>> =
        past.iter().map(apply_row).chain(operations.iter().map(operation_row)).collect();
    rows.sort();
    ui.print(&format_table(&["RUN", "DURATION", "CHANGED", "FAILED", "COMMAND"], &rows))?;
    Ok(Exit::Clean)
}

fn apply_row(past: &PastRun) -> Vec<String> {
    let duration = past.seconds.map_or_else(|| "unfinished".to_owned(), |seconds| format!("{seconds} s"));
    let more = past.failed.len().saturating_sub(MAX_LISTED_FAILURES);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    let failed =
        past.failed.iter().take(MAX_LISTED_FAILURES).map(String::as_str).collect::<Vec<_>>().join(", ");
    vec![past.run.clone(), duration, past.changed.to_string(), failed + &more, "apply".to_owned()]
}

fn operation_row(operation: &Operation) -> Vec<String> {
    let duration =
        operation.seconds.map_or_else(|| "unfinished".to_owned(), |seconds| format!("{seconds} s"));
    let failed = match operation.outcome {
        Some(OperationOutcome::Failed) => "yes",
        Some(OperationOutcome::Interrupted) => "interrupted",
        Some(OperationOutcome::Succeeded) | None => "",
    };
    vec![operation.run.clone(), duration, "-".to_owned(), failed.to_owned(), operation.command.clone()]
}
