//! Predicts the PostgreSQL restarts that a plan will cause, and describes them in the plan's
//! output.

use crate::component::patroni::facts::PatroniRow;
use crate::expand::Resource;
use crate::facts::{Health, View};
use crate::group::{GroupId, Handover, RestartStep, Waiting, assume, simulate, waiting};
use crate::plan::{Assessment, Plan, updates};
use crate::resource::{Change, Field, Kind, PatroniConfig, PostgresInForce, needs_restart};

fn configuration(plan: &Plan) -> Option<&Assessment> {
    plan.changes().find(|a| matches!(a.kind, Kind::PatroniConfig(_)))
}

/// Returns the settings that the plan changes and that take effect only at server start.
fn settings(plan: &Plan) -> Vec<Waiting> {
    let change = configuration(plan).map(|a| &a.change);
    let parameters = change.into_iter().flat_map(PatroniConfig::parameters);
    let at_start = parameters.filter(|(name, ..)| needs_restart(name) == Some(true));
    let waiting = |(setting, from, to): (&str, &str, &str)| Waiting {
        setting: setting.to_owned(),
        from: from.to_owned(),
        to: to.to_owned(),
    };
    at_start.map(waiting).collect()
}

/// Returns the view as it will be once the plan's configuration is written.
fn expected(plan: &Plan, view: &View) -> View {
    let mut view = view.clone();
    assume(&mut view, &settings(plan));
    view
}

/// Adjusts a server's assessment for the configuration change that precedes it in the plan.
pub(crate) fn foresee(assessment: &mut Assessment, plan: &Plan, view: &View) {
    match assessment.kind {
        Kind::PatroniRestart(_) => owe(assessment, plan, view),
        Kind::PostgresInForce(_) => read_back(assessment, plan),
        _ => {}
    }
}

/// Returns whether a package update needs no separate PostgreSQL restart, because Patroni itself
/// restarts or PostgreSQL is not running. In the first case, also clears a restart that was planned
/// for an update.
pub(crate) fn needless(
    assessment: &mut Assessment,
    plan: &Plan,
    resources: &[Resource],
    view: &View,
) -> bool {
    if !matches!(assessment.kind, Kind::PatroniRestart(_)) {
        return false;
    }
    let runs = view.services.patroni.own.get(&*assessment.host).is_some_and(|own| own["state"] == "running");
    let here = |a: &&Assessment| a.host == assessment.host;
    let with_patroni = plan.changes().filter(here).any(|a| patroni_itself(a, resources));
    if with_patroni && updates::update(assessment).is_some() {
        assessment.change = Change::None;
    }
    with_patroni || !runs
}

/// Returns whether the assessment restarts Patroni's unit, and with it PostgreSQL.
fn patroni_itself(assessment: &Assessment, resources: &[Resource]) -> bool {
    let resource = &resources[assessment.index];
    let member = resource.group == Some(GroupId::PATRONI) && resource.makes_member();
    member && matches!(resource.kind, Kind::Unit(_)) && assessment.restarts()
}

/// Updates the assessment with the restart that will be pending once the plan's configuration is
/// written.
fn owe(assessment: &mut Assessment, plan: &Plan, view: &View) {
    let Some(configuration) = configuration(plan) else { return };
    if updates::update(assessment).is_some() {
        // The server restarts for the update in any case.
        return;
    }
    let owes = expected(plan, view)
        .services
        .patroni
        .own
        .get(&*assessment.host)
        .is_some_and(|own| own["pending_restart"] == true);
    let unknown =
        || PatroniConfig::parameters(&configuration.change).any(|(name, ..)| needs_restart(name).is_none());
    if owes {
        assessment.owe("restart", &configuration.id);
    } else if unknown() {
        assessment.change = Change::Late(format!("known after {}", configuration.id));
    } else if !matches!(assessment.change, Change::Unreadable(_)) {
        assessment.change = Change::None;
    }
}

/// Defers the check of the effective settings until the plan's configuration is applied. If there
/// are unrelated differences, the assessment is kept so that they are reported now.
fn read_back(assessment: &mut Assessment, plan: &Plan) {
    let Some(configuration) = configuration(plan) else { return };
    let changed: Vec<&str> =
        PatroniConfig::parameters(&configuration.change).map(|(name, ..)| name).collect();
    let rules = configuration.change.to(PatroniConfig::RULES).is_some();
    let other = |field: &&Field| {
        if field.name.starts_with(PostgresInForce::RULES) {
            return !rules;
        }
        !changed.iter().any(|name| name.eq_ignore_ascii_case(&field.name))
    };
    let late = matches!(assessment.change, Change::None | Change::Update(_));
    if late && !assessment.change.fields().iter().any(|field| other(&field)) {
        assessment.change = Change::Late(format!("known after {}", configuration.id));
    }
}

/// Describes the planned PostgreSQL restarts: their order, the switchovers, the VIP moves, and how
/// many standbys keep streaming.
pub(crate) fn sentences(plan: &Plan, resources: &[Resource], view: &View) -> Vec<String> {
    let restart =
        |a: &&Assessment| matches!(a.kind, Kind::PatroniRestart(_)) && !matches!(a.change, Change::Late(_));
    let restarting: Vec<&Assessment> = plan.changes().filter(restart).collect();
    let hosts = hosts(&restarting);
    let view = expected(plan, view);
    let mut what: Vec<String> =
        hosts.iter().flat_map(|host| waiting(host, &view.services.patroni)).map(|w| says(&w)).collect();
    what.sort();
    what.dedup();
    let what = if what.is_empty() { String::new() } else { format!(" for {}", what.join(", ")) };
    let why = match (what.is_empty(), updates::cause(restarting.into_iter())) {
        (false, why) if !why.is_empty() => format!("{what} and{why}"),
        (_, why) => what + &why,
    };
    tell(&format!("PostgreSQL restarts{why}"), &simulate(hosts, &view, false), resources, &view)
}

/// Describes the planned restarts of Patroni itself.
pub(crate) fn members(restarting: &[&Assessment], resources: &[Resource], view: &View) -> Vec<String> {
    let why = updates::cause(restarting.iter().copied());
    let what = format!("Patroni restarts{why}, and PostgreSQL with it");
    tell(&what, &simulate(hosts(restarting), view, true), resources, view)
}

fn hosts(assessed: &[&Assessment]) -> Vec<String> {
    assessed.iter().map(|a| a.host.to_string()).collect()
}

fn tell(what: &str, moves: &[RestartStep], resources: &[Resource], view: &View) -> Vec<String> {
    if moves.is_empty() {
        return Vec::new();
    }
    let next = moves.iter().skip(1).map(Some).chain([None]);
    let order: Vec<String> = moves.iter().zip(next).map(|(one, next)| step(one, next, view)).collect();
    let order = order.join(", then ");
    let mut said = vec![format!("{what}, one member at a time with a health check after each: {order}")];
    let address = resources.iter().find_map(|r| r.setting("vip", "database"));
    said.extend(moves.iter().filter_map(|one| gap(one, address.as_deref())));
    let patroni = &view.services.patroni;
    let well = |row: &&PatroniRow| patroni.known(patroni.host(&row.name)).health == Health::Well;
    let streaming = patroni.members.iter().filter(well).count().saturating_sub(1);
    if view.services.patroni.members.len() > 1 {
        said.push(format!(
            "streaming replicas: {streaming} before, {} during the restarts",
            streaming.saturating_sub(1)
        ));
    }
    said
}

fn says(waiting: &Waiting) -> String {
    let value = |text: &str| if text.is_empty() { "(default)".to_owned() } else { text.to_owned() };
    format!("{} {} -> {}", waiting.setting, value(&waiting.from), value(&waiting.to))
}

fn step(one: &RestartStep, next: Option<&RestartStep>, view: &View) -> String {
    match one {
        RestartStep::Restart(host) => host.clone(),
        RestartStep::InPlace(host) if view.services.patroni.members.len() < 2 => format!("{host}, in place"),
        RestartStep::InPlace(host) => {
            format!("the primary {host}, in place (the setting must be lowered on the primary before the replicas)")
        }
        RestartStep::Handover(Handover { word, from, to, .. }) => {
            let itself =
                matches!(next, Some(RestartStep::Restart(host)) if view.services.patroni.name(host) == from);
            let with = if itself { String::new() } else { format!(", which restarts {from}") };
            format!("a {word} from {from} to {to}{with}")
        }
        RestartStep::Stop(why) => format!("a stop, because {why}"),
    }
}

/// Describes the write downtime of a step, if it has any. The durations come from the
/// `restart-parameter` drill in the test lab.
fn gap(one: &RestartStep, address: Option<&str>) -> Option<String> {
    match one {
        RestartStep::Handover(Handover { word, from, to, .. }) => {
            let moves = address.map(|a| format!("{a} moves from {from} to {to}; ")).unwrap_or_default();
            Some(format!("{moves}writes stop for about 1 s during the {word}"))
        }
        RestartStep::InPlace(host) => {
            let stays = address.map(|a| format!(", and the VIP {a} is unavailable for that time")).unwrap_or_default();
            Some(format!("writes stop for about 3 s while {host} restarts{stays}"))
        }
        RestartStep::Restart(_) | RestartStep::Stop(_) => None,
    }
}
