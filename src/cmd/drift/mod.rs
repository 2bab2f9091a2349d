//! The `drift-check` command, which compares the hosts with the last apply and with the current
//! configuration.
//!
//! The check is read-only. It works without the secrets and never generates any.

pub(crate) mod guards;
pub(crate) mod known;
pub(crate) mod messages;
pub(crate) mod metrics;
pub(crate) mod notify;
pub(crate) mod timer;
pub(crate) mod args;

use std::time::Instant;

use super::print_failure;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::drift::args::{DriftCheckArgs, DriftCommand};
use crate::cmd::runtime::block_on;
use crate::component::patroni::pending_setting::{PendingSetting, pending_settings};
use crate::component::patroni::restart::PatroniRestart;
use crate::connection::connect;
use crate::health;
use crate::inventory::Date;
use crate::pipeline::blame::ChangeExplainer;
use crate::pipeline::describe::content_diff;
use crate::pipeline::ownership;
use crate::pipeline::ownership::describe_kept_orphans;
use crate::pipeline::snapshot::{
    FetchedContents, add_and_probe_orphans, fetch_contents, managed_host_names, reachability_exit,
};
use crate::plan::{Assessment, DriftVerdict, ObservedState, Plan, Selection, drift_verdict};
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Kind, PendingAction, Unit};
use crate::project::build::{Build, SourceAccess};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::Reporter;
use crate::report::drift::{DriftFinding, DriftReport};
use crate::report::error::{Exit, Failure, Reason};
use crate::report::stored_terms::Terms;
use crate::report::ui::Ui;
use crate::secrets::redact::redact_value;
use crate::workspace::{Workspace, tolerant_load};
use messages::{describe_drift, describe_pending};
use notify::Notifier;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &DriftCheckArgs) -> Result<Exit, Failure> {
    if let Some(DriftCommand::Timer(args)) = &args.command {
        return timer::install(ui, globals, args);
    }
    let notifier = notifier(globals, args);
    if let Some(Err(failure)) = notifier.as_ref().map(Notifier::check_started) {
        print_failure(ui, &failure);
    }
    let mut failures = Vec::new();
    let mut checked = check(ui, globals, args, SecretsAccess::IfReadable);
    // Health and most drift need no secrets, so stale or corrupt secrets must not hide an outage.
    if checked.as_ref().is_err_and(|failure| failure.reason == Reason::Secrets) {
        failures.extend(checked.err());
        checked = check(ui, globals, args, SecretsAccess::Skip);
    }
    let report = match checked {
        Ok(DriftCheckOutcome::Report(report)) => Some(report),
        Ok(DriftCheckOutcome::Skipped { run, exit }) if failures.is_empty() => {
            ui.print(&format!(
                "Drift check skipped: a run is in progress on {run}, and its changes would look like drift.\n"
            ))?;
            return Ok(exit);
        }
        Ok(DriftCheckOutcome::Skipped { .. }) => None,
        Err(failure) => {
            failures.push(failure);
            None
        }
    };
    conclude(ui, globals, args, report.as_deref(), failures)
}

/// Ends a drift check that could not start, and sends a notification about the failure.
pub(super) fn fail(
    ui: &Ui,
    globals: &Globals,
    args: &DriftCheckArgs,
    failure: Failure,
) -> Result<Exit, Failure> {
    conclude(ui, globals, args, None, vec![failure])
}

fn notifier<'a>(globals: &'a Globals, args: &'a DriftCheckArgs) -> Option<Notifier<'a>> {
    args.notify.as_deref().map(|command| Notifier::new(command, &globals.file))
}

/// Prints the result, writes the metrics and sends the notification. Each of the three is attempted even if
/// another fails.
fn conclude(
    ui: &Ui,
    globals: &Globals,
    args: &DriftCheckArgs,
    report: Option<&DriftReport>,
    mut failures: Vec<Failure>,
) -> Result<Exit, Failure> {
    let printed = report.map_or(Ok(Exit::Clean), |report| print(ui, report));
    if let Some((report, file)) = report.zip(args.metrics.as_deref()) {
        failures.extend(metrics::write(report, failures.len(), file).err());
    }
    if let Some(notifier) = notifier(globals, args) {
        failures.extend(notifier.check_finished(report, &failures).err());
    }
    let Some(exit) = failures.iter().map(Failure::exit).max() else { return printed };
    for failure in &failures {
        print_failure(ui, failure);
    }
    Ok(exit)
}

fn print(ui: &Ui, report: &DriftReport) -> Result<Exit, Failure> {
    report.json().iter().try_for_each(|line| ui.json(line))?;
    let unreachable = if report.unreachable.is_empty() { Exit::Clean } else { Exit::Unreachable };
    let exit = exit_status(report).max(unreachable);
    if exit != Exit::Clean || !ui.is_quiet() {
        ui.print(&report.text(ui.paint()))?;
    }
    Ok(exit)
}

enum DriftCheckOutcome {
    Report(Box<DriftReport>),
    /// The check was skipped because another run holds the lock, and that run's changes would look like
    /// drift.
    Skipped {
        run: String,
        exit: Exit,
    },
}

/// Loads the workspace for a drift check. A component that was never planned has no secrets yet, and the
/// check must run without them.
fn load(ui: &Ui, globals: &Globals, secrets_access: SecretsAccess) -> Result<Workspace, Failure> {
    let mut workspace = tolerant_load::workspace_with(ui, globals, secrets_access, SourceAccess::Read)?;
    for problem in Build::problems(&workspace.builds) {
        ui.note(&format!("warning: {}, so its application is reported as pending", problem.message));
    }
    if let Some(name) = workspace.missing_component_secret() {
        workspace.renderer = workspace.renderer_with(None);
        workspace.secrets = None;
        workspace.secrets_unavailable =
            Some(format!("the secret {name} does not exist yet; run `{HACLUSTER} plan`"));
    }
    Ok(workspace)
}

fn check(
    ui: &Ui,
    globals: &Globals,
    args: &DriftCheckArgs,
    secrets_access: SecretsAccess,
) -> Result<DriftCheckOutcome, Failure> {
    let start = Instant::now();
    let mut workspace = load(ui, globals, secrets_access)?;
    let selection = workspace.select_with_aliases(ui, &args.select)?;
    let reporter = Reporter::for_read_only(ui);
    let read = block_on(async {
        let reached =
            connect::connect_probers_lazily(&workspace, &managed_host_names(&workspace), &reporter).await?;
        let mut observed = guards::observe(&workspace, &reached, args.trust_guards, &reporter).await?;
        connect::check_single_cluster(&observed)?;
        add_and_probe_orphans(&mut workspace, &mut observed, &reached, false, &reporter).await?;
        workspace.check_selection(&selection, observed.unreachable.keys())?;
        let plan = workspace.planner().plan(&observed)?;
        let contents = fetch_contents(&plan, &reached).await;
        let endpoints = if selection.is_everything() && health::run_in_progress(&observed).is_none() {
            health::reachability::check(&workspace, &reached.ok, &observed).await
        } else {
            Vec::new()
        };
        Ok::<_, Failure>((observed, plan, contents, endpoints))
    });
    reporter.finish();
    let (observed, plan, contents, endpoints) = read??;
    if let Some(run) = health::run_in_progress(&observed) {
        return Ok(DriftCheckOutcome::Skipped { run, exit: reachability_exit(&observed) });
    }
    workspace.check_secrets_current(&observed)?;
    let mut report = assess_drift(&workspace, &plan, &observed, &contents, &selection);
    if selection.is_everything() {
        let status = health::complete_status(&workspace, &observed, endpoints);
        report.unreadable.extend(health::timed_out_checks(&observed, &status).map(timed_out_finding));
        report.unhealthy = status.problems;
    }
    report.seconds = start.elapsed().as_secs_f64();
    Ok(DriftCheckOutcome::Report(Box::new(report)))
}

/// Returns the exit status for the findings. An unreadable resource gives the same status as an unreachable
/// host, because both make the result incomplete.
pub(super) fn exit_status(report: &DriftReport) -> Exit {
    let if_any = |list: &[DriftFinding], exit: Exit| if list.is_empty() { Exit::Clean } else { exit };
    let unhealthy = if report.unhealthy.is_empty() { Exit::Clean } else { Exit::Differs };
    unhealthy
        .max(if_any(&report.drift, Exit::Differs))
        .max(if_any(&report.pending, Exit::Pending))
        .max(if_any(&report.unreadable, Exit::Unreachable))
}

/// Builds the report by classifying each planned change as drift, pending or unreadable.
pub(super) fn assess_drift(
    workspace: &Workspace,
    plan: &Plan,
    observed: &ObservedState,
    contents: &FetchedContents,
    selection: &Selection,
) -> DriftReport {
    let covers = |a: &&Assessment| selection.covers(&workspace.resources[a.index], &a.host);
    let resources = plan.assessments.iter().filter(covers).count();
    let mut report =
        DriftReport { resources, ..report_without_findings(workspace, plan, observed, selection) };
    let explainer = ChangeExplainer::new(workspace, observed);
    // Skip unchanged resources, so that the large ledgers are only parsed if necessary.
    let is_unchanged = |a: &&Assessment| a.change.is_none() && !a.lacks_secrets;
    for assessment in plan.assessments.iter().filter(covers).filter(|a| !is_unchanged(a)) {
        let ledger = observed.ledger(&assessment.host);
        let drift = || DriftFinding {
            diff: content_diff(workspace, contents, assessment),
            displayed: Some(describe_drift(workspace, assessment, ledger, Terms::Displayed)),
            ..finding(assessment, describe_drift(workspace, assessment, ledger, Terms::Stored), String::new())
        };
        let pending = || DriftFinding {
            displayed: Some(describe_pending(workspace, assessment, Terms::Displayed)),
            ..finding(
                assessment,
                describe_pending(workspace, assessment, Terms::Stored),
                explainer.reason(assessment, ledger),
            )
        };
        match drift_verdict(assessment, ledger) {
            DriftVerdict::InSync => {}
            DriftVerdict::Unreadable(why) => report.unreadable.push(finding(assessment, Vec::new(), why)),
            DriftVerdict::Drift => report.drift.push(drift()),
            DriftVerdict::Pending => report.pending.push(pending()),
            DriftVerdict::Both => {
                report.drift.push(drift());
                report.pending.push(pending());
            }
        }
    }
    report.drift.extend(unmanaged_overrides(&workspace.resources, observed, selection));
    report.pending.extend(interrupted_restarts(&workspace.resources, observed, selection));
    report.pending.extend(outdated_services(plan, observed));
    let is_complete = selection.is_everything() && report.unreachable.is_empty();
    let today = Date::at(observed.view.now);
    known::separate_known_drift(&mut report, &workspace.inventory, &observed.renames, &today, is_complete);
    report
}

/// Returns a report that has only the cluster name, the host count, the unreachable hosts and the remarks.
fn report_without_findings(
    workspace: &Workspace,
    plan: &Plan,
    observed: &ObservedState,
    selection: &Selection,
) -> DriftReport {
    let unreachable_hosts = observed.unreachable.clone().into_iter();
    DriftReport {
        cluster: workspace.name().to_owned(),
        unreachable: unreachable_hosts
            .filter(|(host, _)| selection.affects_host(host, &workspace.resources))
            .collect(),
        hosts: observed.facts.len(),
        remarks: remarks(workspace, plan, observed),
        ..DriftReport::default()
    }
}

fn finding(assessment: &Assessment, what: Vec<String>, why: String) -> DriftFinding {
    DriftFinding {
        id: assessment.id.to_string(),
        host: assessment.host.to_string(),
        what,
        why,
        displayed: None,
        diff: None,
    }
}

fn timed_out_finding((host, name): (&str, &str)) -> DriftFinding {
    let (id, why) = (format!("{host}/health:{name}"), "the health check timed out".to_owned());
    DriftFinding { id, host: host.to_owned(), what: Vec::new(), why, displayed: None, diff: None }
}

/// Returns a finding for each unmanaged file that overrides a managed unit.
fn unmanaged_overrides(
    resources: &[Resource],
    observed: &ObservedState,
    selection: &Selection,
) -> Vec<DriftFinding> {
    let found = ownership::unmanaged_overrides(resources, observed).into_iter();
    let chosen = found.filter(|(index, host, _)| selection.covers(&resources[*index], host));
    let to_finding = |(index, host, path): (usize, String, String)| DriftFinding {
        id: resources[index].id.to_string(),
        host,
        what: vec![format!("overridden by {path}, which hacluster does not manage")],
        why: ownership::override_advice(&path),
        displayed: None,
        diff: None,
    };
    chosen.map(to_finding).collect()
}

/// Returns the restarts and reloads that an interrupted apply left pending.
fn interrupted_restarts(
    resources: &[Resource],
    observed: &ObservedState,
    selection: &Selection,
) -> Vec<DriftFinding> {
    let is_selected = |host: &str, unit: &str| {
        let is_same_unit = |resource: &&Resource| match &resource.kind {
            Kind::Unit(other) => resource.host() == Some(host) && other.full_name() == unit,
            _ => false,
        };
        selection.is_everything() || resources.iter().filter(is_same_unit).any(|r| selection.covers(r, host))
    };
    let of_host = |(host, facts): (&String, &crate::facts::Facts)| -> Vec<DriftFinding> {
        let to_finding = |(unit, action): (&String, &String)| DriftFinding {
            id: format!("{host}/unit:{unit}"),
            host: host.clone(),
            what: vec![format!("pending {action}")],
            why: "the configuration changed after the service started".to_owned(),
            displayed: None,
            diff: None,
        };
        facts.pending_restarts.iter().filter(|(unit, _)| is_selected(host, unit)).map(to_finding).collect()
    };
    observed.facts.iter().flat_map(of_host).collect()
}

/// Returns the services that still run with outdated settings or binaries.
fn outdated_services(plan: &Plan, observed: &ObservedState) -> impl Iterator<Item = DriftFinding> {
    let format_setting = |w: PendingSetting| {
        format!("{} {} -> {}", w.setting, redact_value(&w.setting, &w.from), redact_value(&w.setting, &w.to))
    };
    plan.assessments.iter().filter_map(move |a| {
        let configuration = a.have.as_ref()?.get(Unit::CONFIGURATION)?;
        let settings = || {
            let waiting =
                pending_settings(&a.host, &observed.view.services.patroni).into_iter().map(format_setting);
            a.kind.is::<PatroniRestart>().then(|| waiting.collect::<Vec<_>>().join(", "))
        };
        let PendingAction { action, reason, .. } = PendingAction::from_field(configuration)?;
        let why = reason.map(|reason| reason.to_string()).or_else(settings)?;
        Some(finding(a, vec![format!("pending {}", action.name())], why))
    })
}

/// Returns notes on orphaned resources and on the limits of this check.
fn remarks(workspace: &Workspace, plan: &Plan, observed: &ObservedState) -> Vec<String> {
    let mut remarks = describe_kept_orphans(plan);
    let without_secrets = plan.assessments.iter().filter(|assessment| assessment.lacks_secrets).count();
    if without_secrets > 0 {
        let why = workspace.secrets_unavailable.as_ref().map_or_else(String::new, |why| format!(" ({why})"));
        remarks.push(format!(
            "Without {}{why}, {} could only be compared with the last apply, so configuration changes may be missed",
            workspace.secrets_path().display(),
            crate::report::text::pluralize(without_secrets, "resource")
        ));
    }
    let never_applied: Vec<&str> = observed
        .facts
        .iter()
        .filter(|(_, facts)| facts.ledger.is_none())
        .map(|(host, _)| host.as_str())
        .collect();
    if !never_applied.is_empty() {
        remarks.push(format!(
            "Nothing has been applied to {} yet, so all changes are pending",
            never_applied.join(", ")
        ));
    }
    let unprotected: Vec<&str> = observed
        .facts
        .iter()
        .filter(|(_, facts)| !facts.is_protected)
        .map(|(host, _)| host.as_str())
        .collect();
    if !unprotected.is_empty() {
        remarks.push(format!(
            "Probes cannot be made read-only on {}, so playbook guards only run there with --trust-guards",
            unprotected.join(", ")
        ));
    }
    remarks
}
