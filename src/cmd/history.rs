//! The `history` command, which lists earlier runs from this machine. It does not connect to any
//! host.

use clap::Args;

use crate::exec::{Operation, OperationOutcome, PastRun, Provenance, operations};
use crate::plan::ledger::flatten;
use crate::project::options::Globals;
use crate::project::state_dir::{inventory_state_dir, recorded_runs};
use crate::project::user_files;
use crate::report::error::{Exit, Failure};
use crate::report::plan::tagged_json;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::flatten::changed_values;

/// List this machine's past runs with their changes and failures.
#[derive(Debug, Args)]
pub(crate) struct HistoryArgs {}

/// The number of failed steps or changed settings that are listed by name. The rest are only counted.
const MAX_LISTED: usize = 2;
const HEADINGS: [&str; 7] = ["RUN", "DURATION", "CHANGED", "FAILED", "USER", "COMMIT", "COMMAND"];

pub(super) fn run(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let inventory = user_files::inventory(globals)?;
    let (state, name) = (inventory_state_dir(&globals.file), &inventory.cluster.name);
    let (past, operations) = (recorded_runs(&globals.file, name)?, operations(&state, name));
    let mut rows: Vec<Vec<String>> = operations.iter().map(operation_row).collect();
    for (index, run) in past.iter().enumerate() {
        let settings =
            past[..index].last().and_then(|previous| changed_settings(previous, run)).unwrap_or_default();
        rows.push(apply_row(run, &settings));
        let mut record = tagged_json("run", run);
        record["changed_settings"] = settings.into();
        ui.json(&record)?;
    }
    for operation in &operations {
        ui.json(&tagged_json("operation", operation))?;
    }
    if rows.is_empty() {
        ui.print_success(&format!(
            "No runs of {} are recorded on this machine.\n",
            &*inventory.cluster.name
        ))?;
        return Ok(Exit::Clean);
    }
    rows.sort();
    ui.print(&format_table(&HEADINGS, &rows))?;
    Ok(Exit::Clean)
}

/// Returns the inventory keys that differ between two runs, or `None` if an inventory was not recorded.
fn changed_settings(previous: &PastRun, run: &PastRun) -> Option<Vec<String>> {
    let settings = |run: &PastRun| {
        let table = run.text.parse::<toml::Table>().ok().filter(|table| !table.is_empty())?;
        Some(flatten(&serde_json::to_value(table).ok()?))
    };
    let changed = changed_values(&settings(previous)?, &settings(run)?);
    let mut keys: Vec<String> = changed.into_iter().map(|value| value.path).collect();
    keys.dedup();
    Some(keys)
}

fn apply_row(past: &PastRun, settings: &[String]) -> Vec<String> {
    let [user, commit] = provenance_cells(&past.provenance);
    let mut command = past.command.clone();
    if !settings.is_empty() {
        command.push_str(&format!(" ({})", abbreviate_list(settings)));
    }
    let failed = abbreviate_list(&past.failed);
    vec![
        past.run.clone(),
        duration_cell(past.seconds),
        past.changed.to_string(),
        failed,
        user,
        commit,
        command,
    ]
}

fn operation_row(operation: &Operation) -> Vec<String> {
    let Operation { run, command, seconds, .. } = operation;
    let [user, commit] = provenance_cells(&operation.provenance);
    let failed = match operation.outcome {
        Some(OperationOutcome::Failed) => "yes",
        Some(OperationOutcome::Interrupted) => "interrupted",
        Some(OperationOutcome::Succeeded) | None => "",
    };
    vec![
        run.clone(),
        duration_cell(*seconds),
        "-".to_owned(),
        failed.to_owned(),
        user,
        commit,
        command.clone(),
    ]
}

fn duration_cell(seconds: Option<u64>) -> String {
    seconds.map_or_else(|| "unfinished".to_owned(), |seconds| format!("{seconds} s"))
}

/// Returns the user and the abbreviated commit. Uncommitted changes are marked as in `git describe --dirty`.
fn provenance_cells(provenance: &Provenance) -> [String; 2] {
    let suffix = if provenance.has_uncommitted_changes { "-dirty" } else { "" };
    let commit = provenance.commit.as_ref().map(|commit| format!("{commit:.7}{suffix}"));
    [provenance.user.clone(), commit].map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
}

fn abbreviate_list(names: &[String]) -> String {
    let (listed, rest) = names.split_at(names.len().min(MAX_LISTED));
    let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
    listed.join(", ") + &more
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_apply_is_listed_with_its_user_commit_and_changed_settings() {
        let provenance = Provenance {
            user: Some("eve".into()),
            commit: Some("0123456789abcdef".into()),
            has_uncommitted_changes: true,
        };
        let previous = PastRun { text: "[redis]\nport = 1\ntls = true".into(), ..PastRun::default() };
        let text = previous.text.replace('1', "2");
        let run = PastRun { command: "apply".into(), provenance, text, ..PastRun::default() };
        let row = apply_row(&run, &changed_settings(&previous, &run).unwrap());
        assert_eq!(row[4..], ["eve", "0123456-dirty", "apply (redis.port)"]);
        assert_eq!(changed_settings(&PastRun::default(), &run), None);
    }

    #[test]
    fn an_operation_without_a_user_or_commit_is_listed() {
        let record = r#"{"run":"r","command":"restore latest","started":1,"seconds":2,"outcome":"failed"}"#;
        let row = operation_row(&serde_json::from_str(record).unwrap());
        assert_eq!(row, ["r", "2 s", "-", "yes", "-", "-", "restore latest"]);
    }
}
