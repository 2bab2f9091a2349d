//! The `plan` command. It uses only read-only connections (probers), so it cannot change a node.

use std::path::PathBuf;
use std::time::Instant;

use clap::Args;

use super::{html_file, validate};
use crate::base::printed_command::HACLUSTER;
use crate::cmd::runtime::block_on_this_thread;
use crate::connection::connect;
use crate::pipeline::describe::PlanReportBuilder;
use crate::pipeline::snapshot::SnapshotOptions;
use crate::pipeline::{ownership, saved, snapshot};
use crate::project::options::{AllowArgs, Globals, SelectArgs};
use crate::project::secrets_access::SecretsAccess;
use crate::report::Reporter;
use crate::report::error::{Exit, Failure};
use crate::report::plan::PlanReport;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// Show the changes that `apply` would make, and why.
///
/// Changes nothing on any node.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each bool is an independent flag")]
pub(crate) struct PlanArgs {
    /// Exit with 2 if there are changes.
    #[arg(long)]
    pub(crate) detailed_exitcode: bool,
    /// Print one line per component: nodes, changes and interruptions.
    #[arg(long)]
    pub(crate) summary: bool,
    /// Print the plan as Markdown, for a comment on a pull request.
    #[arg(long, conflicts_with_all = ["summary", "json"])]
    pub(crate) markdown: bool,
    /// Write no file on this machine.
    ///
    /// Missing secrets get temporary values, and unknown host keys are refused instead of pinned.
    #[arg(long, conflicts_with_all = ["html", "out"])]
    pub(crate) no_write: bool,
    /// Do not show file diffs.
    #[arg(long)]
    pub(crate) no_diff: bool,
    /// Also write the plan to this HTML file, readable only by you.
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
    /// Save the plan for `apply FILE`. The file contains no secrets.
    #[arg(short, long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) allow: AllowArgs,
    #[command(flatten)]
    pub(crate) select: SelectArgs,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &PlanArgs) -> Result<Exit, Failure> {
    let start = Instant::now();
    let mut workspace = Workspace::load(globals, SecretsAccess::Required)?;
    workspace.can_write_files = !args.no_write;
    let allowed = ownership::plan_permissions(&args.allow);
    ownership::mark_adopted(&mut workspace, &allowed.adopt)?;
    let selection = workspace.select_with_aliases(ui, &args.select)?;
    let diff = !args.no_diff && (!args.summary || args.html.is_some());
    let options = SnapshotOptions { diff, allowed, selection };
    crate::workspace::checks::overrides::check(&workspace)?;
    workspace.check_inputs()?;
    validate::warn(ui, &workspace)?;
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
    Ok(changes.max(reading.selection_exit(&workspace.resources, &options.selection)))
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
        let argument = crate::base::shell::quote(&path.to_string_lossy());
        format!("Saved the plan to {}. Apply it with `{HACLUSTER} apply {argument}`.\n", path.display())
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
