//! The text and JSON output of `import`.

use serde_json::json;

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::component::postgres::operations::import::responses::{
    ImportAssessment, ImportFinding, ImportOutcome, ImportStatus,
};
use crate::inventory::Inventory;
use crate::report::error::Failure;
use crate::report::size::format_bytes;
use crate::report::table::format_table;
use crate::report::ui::Ui;

pub(super) fn print_assessment(ui: &Ui, assessment: &ImportAssessment) -> Result<(), Failure> {
    if ui.is_json() {
        return Ok(ui.json(&json!(assessment))?);
    }
    let ImportAssessment { source, source_version, database, bytes, tables, errors, warnings } = assessment;
    let row = vec![
        source.clone(),
        source_version.to_string(),
        tables.to_string(),
        format_bytes(*bytes),
        database.clone(),
    ];
    ui.print_success(&format_table(&["SOURCE", "VERSION", "TABLES", "SIZE", "INTO"], &[row]))?;
    print_findings(ui, warnings, errors);
    Ok(())
}

pub(crate) fn print_findings(ui: &Ui, warnings: &[ImportFinding], errors: &[ImportFinding]) {
    if ui.is_json() {
        return;
    }
    let paint = ui.error_paint();
    for (label, findings) in [(paint.yellow("warning:"), warnings), (paint.red("error:"), errors)] {
        for finding in findings {
            let text = format!("{label} {}\n{} {}", finding.message, paint.cyan("hint:"), finding.hint);
            ui.print_error(&paint.wrap(&text));
        }
    }
}

pub(super) fn print_outcome(ui: &Ui, outcome: &ImportOutcome, summary: &str) -> Result<(), Failure> {
    if ui.is_json() {
        return Ok(ui.json(&json!(outcome))?);
    }
    if !outcome.tables.is_empty() {
        let rows = outcome
            .tables
            .iter()
            .map(|table| vec![table.name.clone(), table.rows.to_string(), table.checksum.clone()]);
        let table = format_table(&["TABLE", "ROWS", "CHECKSUM"], &rows.collect::<Vec<_>>());
        ui.print_success(&format!("\n{table}\nAll row counts and checksums match the source.\n"))?;
    }
    for warning in &outcome.warnings {
        ui.print_error(&format!("warning: {warning}"));
    }
    if let (Some(pause), Some(reopen)) = (outcome.pause_seconds, &outcome.reopen) {
        ui.print_success(&format!(
            "The switch took {pause:.1} s. The source stays closed until you run this on its server:\n  {reopen}\n"
        ))?;
    }
    Ok(ui.print_success(summary)?)
}

/// Returns the message for a finished import, with the next step.
pub(super) fn ready_message(inventory: &Inventory, database: &str) -> String {
    let is_declared = inventory.postgres.database.iter().any(|declared| *declared.name == *database);
    let next = if is_declared {
        static_message!("run `{HACLUSTER} apply` to add the declared grants and extensions")
    } else {
        "declare the database in [[postgres.database]]"
    };
    format!("The cluster now serves {database}.\nNext: point the applications at the cluster, and {next}.\n")
}

pub(super) fn print_status(ui: &Ui, imports: &[ImportStatus]) -> Result<(), Failure> {
    if imports.is_empty() {
        return Ok(ui.print_success("There are no unfinished imports.\n")?);
    }
    let size = |bytes: Option<u64>| bytes.map_or_else(|| "-".to_owned(), format_bytes);
    let row = |import: &ImportStatus| {
        let (lag, retained) = (size(import.lag_bytes), size(import.retained_wal_bytes));
        vec![import.database.clone(), import.source.clone(), import.phase.clone(), lag, retained]
    };
    let rows: Vec<_> = imports.iter().map(row).collect();
    ui.print(&format_table(&["DATABASE", "SOURCE", "PHASE", "LAG", "RETAINED WAL"], &rows))?;
    for import in imports {
        ui.json(&json!(import))?;
        if let Some(problem) = &import.problem {
            ui.print(&format!("{}: {problem}\n", import.database))?;
        }
    }
    Ok(())
}
