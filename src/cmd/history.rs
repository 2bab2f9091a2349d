//! Owns `history`: earlier runs from this machine. Contacts no host.

use super::state::state_of;
use super::tolerant_load;
use crate::cli::Globals;
use crate::error::{Exit, Failure};
use crate::exec::{Operation, OperationOutcome, Past, history, operations};
use crate::report::plan::tagged;
use crate::report::table::aligned;
use crate::report::ui::Ui;

/// Failed steps that are named; more are counted.
const NAMED: usize = 2;

pub(super) fn run(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let inventory = tolerant_load::inventory(ui, globals)?;
    let (state, name) = (state_of(&globals.file), &inventory.cluster.name);
    let (past, operations) = (history(&state, name), operations(&state, name));
    for one in &past {
        ui.json(&tagged("run", one))?;
    }
    for one in &operations {
        ui.json(&tagged("operation", one))?;
    }
    if past.is_empty() && operations.is_empty() {
        ui.done(&format!("No run of {} from this machine yet.\n", &*inventory.cluster.name))?;
        return Ok(Exit::Clean);
    }
    let mut rows: Vec<Vec<String>> =
        past.iter().map(row).chain(operations.iter().map(operation_row)).collect();
    rows.sort();
    ui.say(&aligned(&["RUN", "TOOK", "CHANGED", "FAILED", "COMMAND"], &rows))?;
    Ok(Exit::Clean)
}

fn row(past: &Past) -> Vec<String> {
    let took = past.seconds.map_or_else(|| "was cut".to_owned(), |seconds| format!("{seconds} s"));
    let more = past.failed.len().saturating_sub(NAMED);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    let failed = past.failed.iter().take(NAMED).map(String::as_str).collect::<Vec<_>>().join(", ");
    vec![past.run.clone(), took, past.changed.to_string(), failed + &more, "apply".to_owned()]
}

fn operation_row(operation: &Operation) -> Vec<String> {
    let took = operation.seconds.map_or_else(|| "was cut".to_owned(), |seconds| format!("{seconds} s"));
    let failed = match operation.outcome {
        Some(OperationOutcome::Failed) => "yes",
        Some(OperationOutcome::Interrupted) => "interrupted",
        Some(OperationOutcome::Succeeded) | None => "",
    };
    vec![operation.run.clone(), took, "-".to_owned(), failed.to_owned(), operation.command.clone()]
}
