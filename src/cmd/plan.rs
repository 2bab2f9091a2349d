//! Owns `plan`. Holds probers only: nothing here can write to a host.

use std::path::PathBuf;
use std::time::Instant;

use super::describe::PlanReportBuilder;
use super::reading::{self, SnapshotOptions};
use super::unlock::SecretsAccess;
use super::world::World;
use super::{block_on_this_thread, html_file, ownership, reach, saved, validate};
use crate::cli::{Globals, PlanArgs};
use crate::error::{Exit, Failure};
use crate::facts::HashCachePolicy;
use crate::report::Reporter;
use crate::report::plan::PlanReport;
use crate::report::ui::Ui;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &PlanArgs) -> Result<Exit, Failure> {
    let start = Instant::now();
    let mut world = World::load(globals, SecretsAccess::Required)?;
    let allowed = ownership::plan_permissions(&args.allow);
    ownership::mark_adopted(&mut world, &allowed.adopt)?;
    let selection = world.select_with_aliases(ui, &args.select)?;
    let diff = !args.no_diff && (!args.summary || args.html.is_some());
    let asked = SnapshotOptions { diff, trusted: trusted(args), allowed, selection };
    super::overrides::check(&world)?;
    validate::warn(ui, &world)?;
    let reporter = Reporter::for_read_only(ui);
    let reading = block_on_this_thread(async {
        let names = reading::managed_host_names(&world);
        let reached = reach::connect_probers_lazily(&world, &names, &reporter).await?;
        reading::take_snapshot(&mut world, ui, &reached, &asked, &reporter).await
    });
    reporter.finish();
    let reading = reading??;
    if let Some(path) = &args.out {
        saved::write_plan(&world, &reading, asked.allowed.clone(), path)?;
    }
    let report = PlanReportBuilder::new(&world, &reading, ui.is_verbose()).report(start.elapsed());
    if let Some(path) = &args.html {
        html_file::write_html(&report.html(&html_file::current_time_text(), ui.is_verbose())?, path)?;
    }
    let short = args.summary && !ui.is_quiet();
    tell(ui, &report, &if short { report.short_text(ui.paint()) } else { text(ui, &report) })?;
    // The last word on a plan that `apply` would refuse is why.
    if report.refusals.is_empty() {
        ui.print_success(&kept(args))?;
    }
    let some = reading.selected_changes().next().is_some();
    let changes = if args.detailed_exitcode && some { Exit::Differs } else { Exit::Clean };
    Ok(changes.max(reading.selection_exit(&world, &asked.selection)))
}

/// A saved plan is carried out later, so it trusts no more than `apply` does.
fn trusted(args: &PlanArgs) -> HashCachePolicy {
    match args {
        PlanArgs { full: true, .. } => HashCachePolicy::Nothing,
        PlanArgs { out: Some(_), .. } => HashCachePolicy::Downloads,
        _ => HashCachePolicy::All,
    }
}

/// What was written, and what it is for.
fn kept(args: &PlanArgs) -> String {
    let page = |path: &PathBuf| format!("{} shows it in a browser.\n", path.display());
    let plan =
        |path: &PathBuf| format!("Saved in {0}; `hacluster apply {0}` carries it out.\n", path.display());
    args.html.iter().map(page).chain(args.out.iter().map(plan)).collect()
}

pub(super) fn show(ui: &Ui, report: &PlanReport) -> Result<(), Failure> {
    tell(ui, report, &text(ui, report))
}

fn tell(ui: &Ui, report: &PlanReport, text: &str) -> Result<(), Failure> {
    for line in report.json() {
        ui.json(&line)?;
    }
    ui.print(text)?;
    Ok(())
}

/// What people are told of it.
pub(super) fn text(ui: &Ui, report: &PlanReport) -> String {
    let nothing = report.actions.is_empty() && report.deferred.is_empty();
    match ui.is_quiet() {
        true if nothing => String::new(),
        true => report.summary(ui.paint()),
        false => report.text(ui.paint(), ui.is_verbose()),
    }
}
