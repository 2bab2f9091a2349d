//! Owns `drift-check`: hosts against what was last applied and against the
//! configuration. Holds probers only; needs no secrets and makes none.

use std::time::Instant;

use super::blame::Blame;
use super::describe::changed_text;
use super::drift_notify::Notifier;
use super::drift_words::{drifted, wanted};
use super::reading::{Contents, contents, names, prune, reached_all};
use super::tolerant_load;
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
                "A run is under way on {run}: what it changes is no drift. Nothing was judged.\n"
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

/// A component that was never planned has no secrets yet, which must not stop the check.
fn load(ui: &Ui, globals: &Globals, vault: Vault) -> Result<World, Failure> {
    let mut world = tolerant_load::world(ui, globals, vault)?;
    if let Some(name) = world.missing_component_secret() {
        world.renderer = world.renderer_with(None);
        world.secrets = None;
        world.blind = Some(format!("the secret {name} does not exist yet; run `hacluster plan`"));
    }
    Ok(world)
}

fn check(ui: &Ui, globals: &Globals, args: &DriftCheckArgs, vault: Vault) -> Result<Checked, Failure> {
    let start = Instant::now();
    let mut world = load(ui, globals, vault)?;
    let selection = world.select_with_aliases(ui, &args.select)?;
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

/// What could not be read makes the result partial, as a host that is away does.
pub(super) fn exit(report: &DriftReport) -> Exit {
    let when = |list: &[Finding], exit: Exit| if list.is_empty() { Exit::Clean } else { exit };
    let unwell = if report.unwell.is_empty() { Exit::Clean } else { Exit::Differs };
    unwell
        .max(when(&report.drift, Exit::Differs))
        .max(when(&report.pending, Exit::Pending))
        .max(when(&report.unreadable, Exit::Unreachable))
}

/// The plan, sorted by cause.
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
    // What is as it should be needs no ledger, and those are large.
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
    let today = Date::at(observed.view.now);
    known_drift::set_apart(&mut report, &world.inventory, &observed.renames, &today, whole);
    report
}

fn finding(assessment: &Assessment, what: Vec<String>, why: String) -> Finding {
    Finding { id: assessment.id.to_string(), host: assessment.host.to_string(), what, why, diff: None }
}

/// Files of others that set units of ours otherwise.
fn others(world: &World, observed: &Observed, selection: &Selection) -> Vec<Finding> {
    let found = ownership::others(world, observed).into_iter();
    let chosen = found.filter(|(index, host, _)| selection.covers(&world.resources[*index], host));
    let say = |(index, host, path): (usize, String, String)| Finding {
        id: world.resources[index].id.to_string(),
        host,
        what: vec![format!("{path} sets it otherwise, and is not hacluster's")],
        why: ownership::way_out(&path),
        diff: None,
    };
    chosen.map(say).collect()
}

/// Restarts and reloads that hosts owe: pending, because an apply was cut.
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
            what: vec![format!("owes a {word}")],
            why: "its configuration changed after it was started".to_owned(),
            diff: None,
        };
        facts.debts.iter().filter(|(unit, _)| chosen(host, unit)).map(debt).collect()
    };
    observed.facts.iter().flat_map(of_host).collect()
}

/// Servers that run with older settings or older programs than they have.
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
        Some(finding(a, vec![format!("owes a {word}")], why))
    })
}

/// What a reader must know to judge the result.
fn remarks(world: &World, plan: &Plan, observed: &Observed) -> Vec<String> {
    let mut remarks = kept(plan);
    let blind = plan.assessments.iter().filter(|assessment| assessment.lacks_secrets).count();
    if blind > 0 {
        let why = world.blind.as_ref().map_or_else(String::new, |why| format!(" ({why})"));
        remarks.push(format!(
            "Without {}{why}, {blind} resources were compared with what was last applied only: changes of their configuration may not show",
            world.secrets_path().display()
        ));
    }
    let fresh: Vec<&str> = observed
        .facts
        .iter()
        .filter(|(_, facts)| facts.ledger.is_none())
        .map(|(host, _)| host.as_str())
        .collect();
    if !fresh.is_empty() {
        remarks.push(format!("Nothing was applied yet on {}: all of it counts as pending", fresh.join(", ")));
    }
    let open: Vec<&str> =
        observed.facts.iter().filter(|(_, facts)| !facts.protected).map(|(host, _)| host.as_str()).collect();
    if !open.is_empty() {
        remarks.push(format!(
            "Nothing keeps a probe from writing on {}: guards of playbooks run there with --trust-guards only",
            open.join(", ")
        ));
    }
    remarks
}
