//! The `drift-check` command, which compares the hosts with the last apply and with the current
//! configuration.
//!
//! The check is read-only. It works without the secrets and never generates any.

use std::time::Instant;

use super::blame::Blame;
use super::describe::changed_text;
use super::drift_notify::Notifier;
use super::drift_words::{drifted, wanted};
use super::reading::{Contents, contents, names, prune, reached_all};
use super::unlock::Vault;
use super::world::World;
use super::{block_on, drift_metrics, drift_timer, guards, known_drift, lock, ownership, ownership::kept};
use super::{reach, show, status};
use crate::cli::{DriftCheckArgs, DriftCommand, Globals};
use crate::error::{Exit, Failure, Reason};
use crate::expand::Resource;
use crate::group::{Waiting, waiting};
use crate::inventory::Date;
use crate::plan::{Assessment, Observed, Plan, Selection, Verdict, verdict};
use crate::report::ui::Ui;
use crate::report::{Reporter, drift::DriftReport, drift::Finding};
use crate::resource::{Kind, Unit, owed, owed_for};
use crate::veil::value;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &DriftCheckArgs) -> Result<Exit, Failure> {
    if let Some(DriftCommand::Timer(args)) = &args.command {
        return drift_timer::install(ui, globals, args);
    }
    let notifier = notifier(globals, args);
    if let Some(Err(failure)) = notifier.as_ref().map(Notifier::check_started) {
        show(ui, &failure);
    }
    let mut failures = Vec::new();
    let mut checked = check(ui, globals, args, Vault::IfReadable);
    // Health and most drift need no secrets, so stale or corrupt secrets must not hide an outage.
    if checked.as_ref().is_err_and(|failure| failure.reason == Reason::Secrets) {
        failures.extend(checked.err());
        checked = check(ui, globals, args, Vault::Shut);
    }
    let report = match checked {
        Ok(Checked::Report(report)) => Some(report),
        Ok(Checked::Skipped { run, exit }) if failures.is_empty() => {
            ui.say(&format!(
                "Check skipped: a run is in progress on {run}, and its changes would look like drift.\n"
            ))?;
            return Ok(exit);
        }
        Ok(Checked::Skipped { .. }) => None,
        Err(failure) => {
            failures.push(failure);
            None
        }
    };
    conclude(ui, globals, args, report.as_deref(), failures)
}

/// Ends a check that could not start, and notifies of the failure.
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

/// Prints the result, writes the metrics and notifies. A failure in one does not prevent the others.
fn conclude(
    ui: &Ui,
    globals: &Globals,
    args: &DriftCheckArgs,
    report: Option<&DriftReport>,
    mut failures: Vec<Failure>,
) -> Result<Exit, Failure> {
    let printed = report.map_or(Ok(Exit::Clean), |report| print(ui, report));
    if let Some((report, file)) = report.zip(args.metrics.as_deref()) {
        failures.extend(drift_metrics::write(report, failures.len(), file).err());
    }
    if let Some(notifier) = notifier(globals, args) {
        failures.extend(notifier.check_finished(report, &failures).err());
    }
    let Some(exit) = failures.iter().map(Failure::exit).max() else { return printed };
    for failure in &failures {
        show(ui, failure);
    }
    Ok(exit)
}

fn print(ui: &Ui, report: &DriftReport) -> Result<Exit, Failure> {
    report.json().iter().try_for_each(|line| ui.json(line))?;
    let unreachable = if report.unreachable.is_empty() { Exit::Clean } else { Exit::Unreachable };
    let exit = exit(report).max(unreachable);
    if exit != Exit::Clean || !ui.is_quiet() {
        ui.say(&report.text(ui.paint()))?;
    }
    Ok(exit)
}

enum Checked {
    Report(Box<DriftReport>),
    /// Another run holds the lock, and its changes would look like drift.
    Skipped {
        run: String,
        exit: Exit,
    },
}

fn check(ui: &Ui, globals: &Globals, args: &DriftCheckArgs, vault: Vault) -> Result<Checked, Failure> {
    let start = Instant::now();
    let mut world = World::load(globals, vault)?;
    let selection = world.select(&args.select)?;
    let reporter = Reporter::reading(ui);
    let read = block_on(async {
        let reached = reach::survey(&world, &names(&world), &reporter).await?;
        let mut observed = guards::observe(&world, &reached, args.trust_guards, &reporter).await?;
        reach::one_cluster(&observed)?;
        prune(&mut world, &mut observed, &reached, false, &reporter).await?;
        world.check_selection(&selection, observed.unreachable.keys())?;
        let plan = world.planner().plan(&observed)?;
        let contents = contents(&plan, &reached).await;
        Ok::<_, Failure>((observed, plan, contents))
    });
    reporter.finish();
    let (observed, plan, contents) = read??;
    if let Some(run) = lock::under_way(&observed) {
        return Ok(Checked::Skipped { run, exit: reached_all(&observed) });
    }
    world.newest_secrets(&observed)?;
    let mut report = judge(&world, &plan, &observed, &contents, &selection);
    if selection.is_whole() {
        report.unwell = status::status(&world, &observed).troubles;
    }
    report.seconds = start.elapsed().as_secs_f64();
    Ok(Checked::Report(Box::new(report)))
}

/// Returns the exit status for the findings. An unreadable resource makes the result incomplete, so
/// it counts like an unreachable host.
pub(super) fn exit(report: &DriftReport) -> Exit {
    let when = |list: &[Finding], exit: Exit| if list.is_empty() { Exit::Clean } else { exit };
    let unwell = if report.unwell.is_empty() { Exit::Clean } else { Exit::Differs };
    unwell
        .max(when(&report.drift, Exit::Differs))
        .max(when(&report.pending, Exit::Pending))
        .max(when(&report.unreadable, Exit::Unreachable))
}

/// Builds the report by classifying each planned change as drift, pending or unreadable.
pub(super) fn judge(
    world: &World,
    plan: &Plan,
    observed: &Observed,
    contents: &Contents,
    selection: &Selection,
) -> DriftReport {
    let covers = |a: &&Assessment| selection.covers(&world.resources[a.index], &a.host);
    let away = observed.unreachable.clone().into_iter();
    let mut report = DriftReport {
        cluster: world.name().to_owned(),
        unreachable: away.filter(|(host, _)| selection.concerns(host, &world.resources)).collect(),
        hosts: observed.facts.len(),
        resources: plan.assessments.iter().filter(covers).count(),
        remarks: remarks(world, plan, observed),
        ..DriftReport::default()
    };
    let blame = Blame::new(world, observed);
    // Skip unchanged resources, so that the large ledgers are only parsed if necessary.
    let same = |a: &&Assessment| a.change.is_none() && !a.lacks_secrets;
    for assessment in plan.assessments.iter().filter(covers).filter(|a| !same(a)) {
        let ledger = observed.ledger(&assessment.host);
        let drift = || Finding {
            diff: changed_text(world, contents, assessment),
            ..finding(assessment, drifted(world, assessment, ledger), String::new())
        };
        let pending = || finding(assessment, wanted(world, assessment), blame.reason(assessment, ledger));
        match verdict(assessment, ledger) {
            Verdict::Same => {}
            Verdict::Unreadable(why) => report.unreadable.push(finding(assessment, Vec::new(), why)),
            Verdict::Drift => report.drift.push(drift()),
            Verdict::Pending => report.pending.push(pending()),
            Verdict::Both => {
                report.drift.push(drift());
                report.pending.push(pending());
            }
        }
    }
    report.drift.extend(others(world, observed, selection));
    report.pending.extend(debts(world, observed, selection));
    report.pending.extend(restarts(plan, observed));
    let whole = selection.is_whole() && report.unreachable.is_empty();
    known_drift::set_apart(&mut report, &world.inventory, &Date::at(observed.view.now), whole);
    report
}

fn finding(assessment: &Assessment, what: Vec<String>, why: String) -> Finding {
    Finding { id: assessment.id.to_string(), host: assessment.host.to_string(), what, why, diff: None }
}

/// Returns a finding for each unmanaged file that overrides a managed unit.
fn others(world: &World, observed: &Observed, selection: &Selection) -> Vec<Finding> {
    let found = ownership::others(world, observed).into_iter();
    let chosen = found.filter(|(index, host, _)| selection.covers(&world.resources[*index], host));
    let say = |(index, host, path): (usize, String, String)| Finding {
        id: world.resources[index].id.to_string(),
        host,
        what: vec![format!("overridden by {path}, which hacluster does not manage")],
        why: ownership::way_out(&path),
        diff: None,
    };
    chosen.map(say).collect()
}

/// Returns the restarts and reloads that an interrupted apply left pending.
fn debts(world: &World, observed: &Observed, selection: &Selection) -> Vec<Finding> {
    let chosen = |host: &str, unit: &str| {
        let is = |resource: &&Resource| match &resource.kind {
            Kind::Unit(other) => resource.host() == Some(host) && other.full_name() == unit,
            _ => false,
        };
        selection.is_whole() || world.resources.iter().filter(is).any(|r| selection.covers(r, host))
    };
    let of_host = |(host, facts): (&String, &crate::facts::Facts)| -> Vec<Finding> {
        let debt = |(unit, word): (&String, &String)| Finding {
            id: format!("{host}/unit:{unit}"),
            host: host.clone(),
            what: vec![format!("pending {word}")],
            why: "its configuration changed after it started".to_owned(),
            diff: None,
        };
        facts.debts.iter().filter(|(unit, _)| chosen(host, unit)).map(debt).collect()
    };
    observed.facts.iter().flat_map(of_host).collect()
}

/// Returns the services that still run with outdated settings or binaries.
fn restarts(plan: &Plan, observed: &Observed) -> impl Iterator<Item = Finding> {
    let says =
        |w: Waiting| format!("{} {} -> {}", w.setting, value(&w.setting, &w.from), value(&w.setting, &w.to));
    plan.assessments.iter().filter_map(move |a| {
        let debt = a.have.as_ref()?.get(Unit::CONFIGURATION)?;
        let settings = || {
            let waiting = waiting(&a.host, &observed.view.services.patroni).into_iter().map(says);
            matches!(a.kind, Kind::PatroniRestart(_)).then(|| waiting.collect::<Vec<_>>().join(", "))
        };
        let word = owed(debt)?;
        let why = owed_for(debt).map(str::to_owned).or_else(settings)?;
        Some(finding(a, vec![format!("pending {word}")], why))
    })
}

/// Returns notes on orphaned resources and on the limits of this check.
fn remarks(world: &World, plan: &Plan, observed: &Observed) -> Vec<String> {
    let mut remarks = kept(plan);
    let blind = plan.assessments.iter().filter(|assessment| assessment.lacks_secrets).count();
    if blind > 0 {
        let why = world.blind.as_ref().map_or_else(String::new, |why| format!(" ({why})"));
        remarks.push(format!(
            "Without {}{why}, {} could only be compared with the last apply, so configuration changes may be missed",
            world.secrets_path().display(),
            crate::report::page::count(blind, "resource")
        ));
    }
    let fresh: Vec<&str> = observed
        .facts
        .iter()
        .filter(|(_, facts)| facts.ledger.is_none())
        .map(|(host, _)| host.as_str())
        .collect();
    if !fresh.is_empty() {
        remarks.push(format!("Nothing has been applied to {} yet, so all changes are pending", fresh.join(", ")));
    }
    let open: Vec<&str> =
        observed.facts.iter().filter(|(_, facts)| !facts.protected).map(|(host, _)| host.as_str()).collect();
    if !open.is_empty() {
        remarks.push(format!(
            "Probes cannot be made read-only on {}, so playbook guards only run there with --trust-guards",
            open.join(", ")
        ));
    }
    remarks
}
