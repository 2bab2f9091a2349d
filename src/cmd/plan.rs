//! The `plan` command. It uses only read-only connections (probers), so it cannot change a node.

use std::path::PathBuf;
use std::time::Instant;

use super::{block_on_this_thread, html_file, validate};
use crate::cli::{Globals, PlanArgs};
use crate::connection::connect;
use crate::error::{Exit, Failure};
use crate::pipeline::describe::PlanReportBuilder;
use crate::pipeline::snapshot;
use crate::pipeline::snapshot::SnapshotOptions;
use crate::pipeline::{ownership, saved};
use crate::report::Reporter;
use crate::report::plan::PlanReport;
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::secrets_access::SecretsAccess;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &PlanArgs) -> Result<Exit, Failure> {
    let start = Instant::now();
    let mut workspace = Workspace::load(globals, SecretsAccess::Required)?;
    workspace.can_write_files = !args.no_write;
    let allowed = ownership::plan_permissions(&args.allow);
    ownership::mark_adopted(&mut workspace, &allowed.adopt)?;
    let selection = workspace.select_with_aliases(ui, &args.select)?;
    let diff = !args.no_diff && (!args.summary || args.html.is_some());
    let options = SnapshotOptions { diff, allowed, selection };
    crate::workspace::overrides::check(&workspace)?;
    crate::workspace::version_pins::check_locked(&workspace)?;
    validate::warn(ui, &workspace)?;
    validate::suggest_tuning(ui, &workspace);
    let reporter = Reporter::for_read_only(ui);
    let reading = block_on_this_thread(async {
        let names = snapshot::managed_host_names(&workspace);
        let reached = connect::connect_probers_lazily(&workspace, &names, &reporter).await?;
        snapshot::take_snapshot(&mut workspace, ui, &reached, &options, &reporter).await
    });
    reporter.finish();
    let reading = reading??;
    if let Some(path) = &args.out {
        saved::write_plan(&workspace, &reading, options.allowed.clone(), path)?;
    }
    let report = PlanReportBuilder::new(&workspace, &reading, ui.is_verbose()).report(start.elapsed());
    if let Some(path) = &args.html {
        html_file::write_html(&report.html(&html_file::current_time_text(), ui.is_verbose())?, path)?;
    }
    print_report(ui, &report, &requested_text(ui, &report, args))?;
    // If `apply` would refuse the plan, end the output with the reason.
    if report.refusals.is_empty() && !args.markdown {
        ui.print_success(&describe_written_files(args))?;
    }
    let has_changes = reading.selected_changes().next().is_some();
    let changes = if args.detailed_exitcode && has_changes { Exit::Differs } else { Exit::Clean };
    Ok(changes.max(reading.selection_exit(&workspace, &options.selection)))
}

fn requested_text(ui: &Ui, report: &PlanReport, args: &PlanArgs) -> String {
    if args.markdown {
        report.markdown(ui.is_verbose())
    } else if args.summary && !ui.is_quiet() {
        report.short_text(ui.paint())
    } else {
        text(ui, report)
    }
}

/// Describes the files written for `--html` and `--out`.
fn describe_written_files(args: &PlanArgs) -> String {
    let page = |path: &PathBuf| format!("Wrote the HTML report to {}.\n", path.display());
    let plan = |path: &PathBuf| {
        format!("Saved the plan to {0}. Apply it with `hacluster apply {0}`.\n", path.display())
    };
    args.html.iter().map(page).chain(args.out.iter().map(plan)).collect()
}

pub(super) fn show(ui: &Ui, report: &PlanReport) -> Result<(), Failure> {
    print_report(ui, report, &text(ui, report))
}

fn print_report(ui: &Ui, report: &PlanReport, text: &str) -> Result<(), Failure> {
    for line in report.json() {
        ui.json(&line)?;
    }
    ui.print(text)?;
    Ok(())
}

/// Renders the plan as text at the requested verbosity.
pub(super) fn text(ui: &Ui, report: &PlanReport) -> String {
    let is_empty = report.actions.is_empty() && report.deferred.is_empty();
    match ui.is_quiet() {
        true if is_empty => String::new(),
        true => report.summary(ui.paint()),
        false => report.text(ui.paint(), ui.is_verbose()),
    }
}
