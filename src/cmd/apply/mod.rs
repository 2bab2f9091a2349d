//! The `apply` command: shows the plan, asks for confirmation, executes it and reports the result.

pub(crate) mod guests;
mod shared_secrets;
mod synchronous_standby;
mod vip_delivery;
pub(crate) mod args;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use super::{consent, plan, validate};
use crate::base::printed_command::HACLUSTER;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::runtime::block_on;
use crate::component::app::image::delivery::ImageDelivery;
use crate::component::app::progress::ReleaseProgress;
use crate::connection::{connect, source_location};
use crate::exec::{Apply, EventSink, HostResults, Provenance, RunSummary};
use crate::pipeline::describe::PlanReportBuilder;
use crate::pipeline::preflight::checks;
use crate::pipeline::snapshot::{PlanSnapshot, SnapshotOptions};
use crate::pipeline::{likely_causes, ownership, recorded_pins, saved, snapshot};
use crate::plan::{SavedPlan, Selection};
use crate::playbook::expand::Resource;
use crate::project::bundle_dir;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::project::state_dir::inventory_state_dir;
use crate::report::component_progress::ComponentProgress;
use crate::report::error::{Exit, Failure};
use crate::report::ui::Ui;
use crate::report::{Reporter, run as run_report};
use crate::secrets::Secrets;
use crate::transport::{Connection, Prober};
use crate::workspace::Workspace;
use crate::workspace::checks::limits;
use guests::MissingGuests;

/// A callback that asks the user for confirmation before any change. Its argument describes the data that
/// would be destroyed.
pub(super) type Consent<'a> = &'a dyn Fn(&str) -> Result<(), Failure>;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &ApplyArgs) -> Result<Exit, Failure> {
    let mut workspace = Workspace::load(globals, SecretsAccess::Required)?;
    let saved = args.plan.as_deref().map(saved::read_plan).transpose()?;
    let selection = match &saved {
        Some(saved) => Selection::saved(saved.ids()),
        None => workspace.select_with_aliases(ui, &args.select)?,
    };
    crate::workspace::checks::overrides::check(&workspace)?;
    workspace.check_inputs()?;
    validate::warn(ui, &workspace)?;
    if let Some(saved) = &saved {
        saved::check_inputs_unchanged(&workspace, saved)?;
    }
    let allowed = saved
        .as_ref()
        .map_or_else(|| ownership::plan_permissions(&args.allow), |saved| saved.allowed.clone());
    ownership::mark_adopted(&mut workspace, &allowed.adopt)?;
    let options = SnapshotOptions { diff: !args.no_diff, allowed, selection };
    let is_full_apply = options.selection.is_everything();
    // A saved plan needs no confirmation, because the user has already reviewed it.
    let approved = args.auto_approve || saved.is_some();
    let confirm: Consent<'_> = &|lost| {
        let question = format!("{lost}\nDo you want to perform these actions?");
        if approved { Ok(()) } else { consent::confirm_yes(ui, &question) }
    };
    // Create missing guests first, because any other step may depend on them.
    let missing = if is_full_apply { block_on(MissingGuests::detect(&workspace))?? } else { None };
    if let Some(missing) = missing {
        let options = options_with_selection(&options, missing.creation_steps(&workspace.hosts)?);
        let exit = block_on(plan_and_apply(ui, &mut workspace, args, options, None, confirm))??;
        if exit != Exit::Clean {
            return Ok(exit);
        }
        missing.trust(ui, &workspace)?;
    }
    let exit = block_on(plan_and_apply(ui, &mut workspace, args, options, saved.as_ref(), confirm))??;
    continue_rotation(ui, globals, args, &workspace, is_full_apply && exit == Exit::Clean)
        .map(|next| next.unwrap_or(exit))
}

/// Advances the rotation of secrets after a complete run. Returns the result of the second run that a gradual
/// rotation takes.
fn continue_rotation(
    ui: &Ui,
    globals: &Globals,
    args: &ApplyArgs,
    workspace: &Workspace,
    is_complete: bool,
) -> Result<Option<Exit>, Failure> {
    let has_advanced = is_complete
        && !shared_secrets::waits_for_other_region(ui, globals, workspace)
        && workspace.advance_secrets_rotation(ui)?;
    let held = workspace.secrets.as_deref().map_or_default(Secrets::held_names).join(", ");
    if held.is_empty() {
        return Ok(None);
    }
    let mut second = Ok(None);
    if has_advanced {
        ui.note(&format!(
            "No application uses the old value of {held} any more. The second stage replaces it."
        ));
        second = run(ui, globals, args).map(Some);
    }
    if !matches!(second, Ok(Some(Exit::Clean))) {
        let state = if has_advanced { "may still work" } else { "still works" };
        ui.print_error(&format!(
            "Pending: the rotation of {held}. The old password {state}, until `{HACLUSTER} apply` has succeeded without a selection or a saved plan."
        ));
    }
    second
}

/// Returns the options for applying `selection`, with the diff setting and permissions of `options`.
fn options_with_selection(options: &SnapshotOptions, selection: Selection) -> SnapshotOptions {
    SnapshotOptions { diff: options.diff, allowed: options.allowed.clone(), selection }
}

pub(super) async fn plan_and_apply(
    ui: &Ui,
    workspace: &mut Workspace,
    args: &ApplyArgs,
    options: SnapshotOptions,
    saved: Option<&SavedPlan>,
    confirm: Consent<'_>,
) -> Result<Exit, Failure> {
    let (start, reporter) = (Instant::now(), Arc::new(Reporter::new(ui)));
    let reached =
        connect::connect_hosts(workspace, &snapshot::managed_host_names(workspace), &*reporter).await?;
    let probers = connect::probers_for(&reached);
    let checks_vips = args.parent_command.is_none() && (saved.is_some() || options.selection.is_everything());
    let reading = snapshot::take_snapshot(workspace, ui, &probers, &options, &*reporter).await;
    reporter.finish();
    let reading = reading?;
    if let Some(saved) = saved {
        saved::check_hosts_unchanged(workspace, saved, &reading)?;
    }
    plan::show(ui, &PlanReportBuilder::new(workspace, &reading, ui.is_verbose()).report(start.elapsed()))?;
    ownership::check_no_conflicts(reading.selected_changes())?;
    checks::check_no_refusals(&reading.refusals)?;
    let partial = reading.selection_exit(&workspace.resources, &options.selection);
    if reading.selected_changes().next().is_some() {
        confirm(&data_loss_warning(&ownership::describe_destroyed_data(reading.selected_changes())))?;
    } else {
        let packages = Vec::from_iter(recorded_pins::unrecorded_pins(workspace, &reading));
        if packages.is_empty() || !options.selection.is_everything() {
            if checks_vips {
                vip_delivery::check(workspace, &probers).await?;
            }
            return Ok(partial);
        }
        ui.print(&format!("Recording the changed version pins on the nodes: {}\n", packages.join(", ")))?;
    }
    reporter.start_heartbeat();
    let sink = progress_sink(ui, &workspace.resources, &reading, Arc::clone(&reporter));
    let apply = build_apply(workspace, reading, reached.ok, options.selection, args, Arc::clone(&sink));
    let summary = apply.run().await.map_err(Failure::from);
    sink.flush();
    reporter.finish();
    Ok(finish_run(ui, workspace, &probers, summary?, checks_vips).await?.max(partial))
}

/// Waits for the cluster to settle, prints the summary, and checks the VIPs.
async fn finish_run(
    ui: &Ui,
    workspace: &Workspace,
    probers: &HostResults<Prober>,
    summary: RunSummary,
    checks_vips: bool,
) -> Result<Exit, Failure> {
    if exit(&summary) == Exit::Clean {
        synchronous_standby::wait(ui, workspace, probers).await;
    }
    let summary = report_summary(ui, workspace, summary)?;
    // A step may have failed because of an unreachable VIP, so the check also follows a failed run.
    if checks_vips && !summary.interrupted && !summary.aborted {
        vip_delivery::check(workspace, probers).await?;
    }
    Ok(exit(&summary))
}

/// Adds the likely causes and locations of failed steps to `summary`, and prints it.
fn report_summary(ui: &Ui, workspace: &Workspace, mut summary: RunSummary) -> Result<RunSummary, Failure> {
    likely_causes::append_likely_causes(&workspace.playbooks, &mut summary);
    source_location::annotate_failed_steps(workspace, &mut summary);
    ui.json(&run_report::json(&summary))?;
    ui.print(&run_report::text(&summary, ui.paint()))?;
    Ok(summary)
}

/// Returns the receiver of the run's progress events. It prints one line per component, unless the output is
/// verbose or JSON.
fn progress_sink(
    ui: &Ui,
    resources: &[Resource],
    snapshot: &PlanSnapshot,
    reporter: Arc<Reporter>,
) -> Arc<dyn EventSink> {
    let is_brief = !ui.is_verbose() && !ui.is_json();
    let reporter = Arc::new(ReleaseProgress::new(reporter, resources, is_brief));
    if !is_brief {
        return reporter;
    }
    let components = resources.iter().map(|resource| (resource.id.clone(), resource.playbook.clone()));
    let planned = snapshot.selected_changes().filter(|step| step.change.needs_work());
    Arc::new(ComponentProgress::new(
        reporter,
        components.collect(),
        planned.map(|step| step.id.clone()).collect(),
    ))
}

fn build_apply<'a>(
    workspace: &'a Workspace,
    reading: PlanSnapshot,
    connections: BTreeMap<String, Arc<Connection>>,
    selection: Selection,
    args: &ApplyArgs,
    sink: Arc<dyn EventSink>,
) -> Apply<'a> {
    Apply {
        planner: workspace.planner(),
        plan: reading.plan,
        observed: reading.observed,
        observed_at: reading.started_at,
        connections,
        cluster: workspace.name().to_owned(),
        inventory_text: workspace.inventory.standalone_text(),
        command: args.parent_command.clone(),
        provenance: Provenance::detect(&workspace.file),
        inventory: workspace.flat_inventory(),
        stores: workspace.store_records(),
        step_timeout: workspace.inventory.ssh.step_timeout.length(),
        run_timeout: workspace.inventory.ssh.run_timeout.length(),
        state_dir: inventory_state_dir(&workspace.file),
        bundle: Some(workspace.file.with_file_name(bundle_dir::BUNDLE_DIR)),
        delivery: Some(Arc::new(ImageDelivery::new(workspace))),
        selection,
        parallelism: limits::parallelism(&workspace.inventory, args.parallelism),
        auto_approve: args.auto_approve && args.plan.is_none(),
        fail_fast: args.fail_fast,
        sink,
    }
}

fn data_loss_warning(data: &[String]) -> String {
    let lines: String = data.iter().map(|data| format!("  - {data}\n")).collect();
    if lines.is_empty() { lines } else { format!("\nThis data will be permanently deleted:\n{lines}") }
}

fn exit(summary: &RunSummary) -> Exit {
    let failed = !summary.failed.is_empty() || !summary.unconverged.is_empty();
    let partial = if summary.unreachable { Exit::Unreachable } else { Exit::Clean };
    let ended = if failed { Exit::Error } else { partial };
    match (summary.interrupted, summary.aborted) {
        (_, true) => Exit::Aborted,
        (true, _) => Exit::Interrupted,
        (false, _) => ended,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_code_reflects_the_run_summary() {
        let pair = vec![("n1/unit:a".to_owned(), "no".to_owned())];
        let failed = || RunSummary { failed: pair.clone(), ..RunSummary::default() };
        assert_eq!(exit(&RunSummary::default()), Exit::Clean);
        assert_eq!(exit(&failed()), Exit::Error);
        let partial = |summary| RunSummary { unreachable: true, ..summary };
        assert_eq!(exit(&partial(RunSummary::default())), Exit::Unreachable);
        assert_eq!(exit(&partial(failed())), Exit::Error);
        assert_eq!(exit(&RunSummary { interrupted: true, ..failed() }), Exit::Interrupted);
        assert_eq!(
            exit(&RunSummary { interrupted: true, aborted: true, ..RunSummary::default() }),
            Exit::Aborted
        );
    }
}
