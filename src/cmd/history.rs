//! The `history` command, which lists this machine's journals together with the runs that the nodes have recorded.

use clap::Args;
use serde_json::json;

use super::runtime::block_on;
use crate::component::inspection::runs::NodeRun;
use crate::exec::{Operation, OperationOutcome, PastRun, operations};
use crate::plan::ledger::flatten;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::project::state_dir::{inventory_state_dir, recorded_runs};
use crate::project::user_files;
use crate::report::error::{Exit, Failure};
use crate::report::plan::tagged_json;
use crate::report::sanitize::sanitize_line;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::flatten::changed_values;
use crate::workspace::tolerant_load;

/// List every operator's past runs.
///
/// The changes, failures and commits are known only for the runs of this machine.
#[derive(Debug, Args)]
pub(crate) struct HistoryArgs {
    /// List only the runs of this machine, without connecting to the nodes.
    #[arg(long)]
    local: bool,
}

/// The number of failed steps or changed settings that are listed by name. The rest are only counted.
const MAX_LISTED: usize = 2;
const HEADINGS: [&str; 7] = ["RUN", "DURATION", "CHANGED", "FAILED", "USER", "COMMIT", "COMMAND"];

pub(super) fn run(ui: &Ui, globals: &Globals, args: &HistoryArgs) -> Result<Exit, Failure> {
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
    let remote = if args.local { Ok(Vec::new()) } else { node_runs(ui, globals) };
    for run in remote.iter().flatten().filter(|run| !run.is_among(&past, &operations)) {
        ui.json(&tagged_json("node_run", run))?;
        let (duration, user) = (duration_cell(run.seconds), format!("{}@{}", run.user, run.machine));
        rows.push([&*run.run, &duration, "-", "-", &user, "-", &run.command].map(sanitize_line).into());
    }
    rows.sort();
    if rows.is_empty() {
        ui.print_success(&format!("No runs of {} are recorded.\n", &**name))?;
    } else {
        ui.print(&format_table(&HEADINGS, &rows))?;
    }
    let Err(failure) = remote else { return Ok(Exit::Clean) };
    ui.json(&json!({ "type": "unreadable", "message": failure.message }))?;
    ui.print_error(&format!("warning: only the runs of this machine are listed: {}", failure.message));
    Ok(Exit::Unreachable)
}

/// Returns the runs that the reachable nodes know. A run locks all of them, so a missing node is only a warning.
fn node_runs(ui: &Ui, globals: &Globals) -> Result<Vec<NodeRun>, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    let (runs, gaps) = block_on(NodeRun::read_all(&workspace))??;
    for gap in gaps {
        ui.json(&tagged_json("unreadable", &gap))?;
        ui.print_error(&sanitize_line(&format!("warning: cannot read {}: {}", gap.node, gap.message)));
    }
    Ok(runs)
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
    let [user, commit] = past.provenance.cells();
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
    let [user, commit] = operation.provenance.cells();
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
        let provenance = crate::exec::Provenance {
            subject: None,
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
