//! Predicts the PostgreSQL restarts that a plan will cause, and describes them in the plan's
//! output.

use super::dynamic_config::PatroniConfig;
use crate::component::patroni::pending_setting::{PendingSetting, pending_settings};
use crate::component::patroni::restart::PatroniRestart;
use crate::component::patroni::restart_sequence::{RestartStep, assume_settings, simulate_restarts};
use crate::component::postgres::restart_settings::{needs_restart, standby_limit_default};
use crate::component::postgres::runtime_config::PostgresRuntimeConfig;
use crate::facts::services::patroni::PatroniRow;
use crate::facts::{Health, View};
use crate::plan::{Assessment, Plan, RestartPredictor, package_updates};
use crate::playbook::expand::Resource;
use crate::playbook::group::{GroupId, Handover};
use crate::playbook::resource::ServiceAction;
use crate::playbook::resource::{Change, FieldChange, Kind};

/// The restarts of PostgreSQL, which Patroni performs.
pub(crate) struct PostgresRestarts;

impl RestartPredictor for PostgresRestarts {
    /// Adjusts the planned change of a server to account for the Patroni configuration change that
    /// comes earlier in the plan.
    fn predict_config_effects(&self, assessment: &mut Assessment, plan: &Plan, view: &View) {
        if assessment.kind.is::<PatroniRestart>() {
            predict_pending_restart(assessment, plan, view);
        } else if assessment.kind.is::<PostgresRuntimeConfig>() {
            accept_previous_settings(assessment, plan);
            defer_runtime_check(assessment, plan, view);
        }
    }

    /// Returns whether a package update needs no separate PostgreSQL restart. That is the case if
    /// Patroni itself restarts, or if PostgreSQL is not running.
    ///
    /// If Patroni restarts, this function also drops a PostgreSQL restart that was planned because
    /// of an update or a manual start.
    fn skip_redundant_restart(
        &self,
        assessment: &mut Assessment,
        plan: &Plan,
        resources: &[Resource],
        view: &View,
    ) -> bool {
        if !assessment.kind.is::<PatroniRestart>() {
            return false;
        }
        let is_running = view
            .services
            .patroni
            .statuses
            .get(&*assessment.host)
            .is_some_and(|status| status["state"] == "running");
        let is_same_host = |a: &&Assessment| a.host == assessment.host;
        let restarts_with_patroni =
            plan.changes().filter(is_same_host).any(|a| is_patroni_unit_restart(a, resources));
        if restarts_with_patroni && package_updates::has_unconditional_restart(assessment) {
            assessment.change = Change::None;
        }
        restarts_with_patroni || !is_running
    }

    /// Describes the planned restarts of Patroni itself.
    fn describe_unit_restarts(
        &self,
        restarting: &[&Assessment],
        resources: &[Resource],
        view: &View,
    ) -> Vec<String> {
        let cause = package_updates::restart_cause_suffix(restarting.iter().copied());
        let headline = format!("Patroni restarts{cause}, and PostgreSQL with it");
        describe_sequence(&headline, &simulate_restarts(host_names(restarting), view, true), resources, view)
    }

    /// Describes the planned PostgreSQL restarts: their order, the switchovers, the VIP moves, and how
    /// many standbys keep streaming.
    fn describe_setting_restarts(&self, plan: &Plan, resources: &[Resource], view: &View) -> Vec<String> {
        let is_restart =
            |a: &&Assessment| a.kind.is::<PatroniRestart>() && !matches!(a.change, Change::Late(_));
        let restarting: Vec<&Assessment> = plan.changes().filter(is_restart).collect();
        let hosts = host_names(&restarting);
        let view = predicted_view(plan, view);
        let mut changes: Vec<String> = hosts
            .iter()
            .flat_map(|host| pending_settings(host, &view.services.patroni))
            .map(|w| describe_setting(&w))
            .collect();
        changes.sort();
        changes.dedup();
        let changes = if changes.is_empty() { String::new() } else { format!(" for {}", changes.join(", ")) };
        let cause = match (changes.is_empty(), package_updates::restart_cause_suffix(restarting.into_iter()))
        {
            (false, cause) if !cause.is_empty() => format!("{changes} and{cause}"),
            (_, cause) => changes + &cause,
        };
        describe_sequence(
            &format!("PostgreSQL restarts{cause}"),
            &simulate_restarts(hosts, &view, false),
            resources,
            &view,
        )
    }
}

fn config_assessment(plan: &Plan) -> Option<&Assessment> {
    plan.changes().find(|a| a.kind.is::<PatroniConfig>())
}

/// Returns the settings that the plan changes and that take effect only at server start.
fn restart_only_changes(plan: &Plan) -> Vec<PendingSetting> {
    let change = config_assessment(plan).map(|a| &a.change);
    let parameters = change.into_iter().flat_map(PatroniConfig::parameters);
    let at_start = parameters.filter(|(name, ..)| needs_restart(name) == Some(true));
    let to_pending = |(setting, from, to): (&str, &str, &str)| PendingSetting {
        setting: setting.to_owned(),
        from: from.to_owned(),
        to: to.to_owned(),
    };
    at_start.map(to_pending).collect()
}

/// Returns the cluster's state as it will be once the plan's configuration is written.
fn predicted_view(plan: &Plan, view: &View) -> View {
    let mut predicted = view.clone();
    for host in view.services.patroni.statuses.keys() {
        let mut changes = restart_only_changes(plan);
        if let Some(config) = runtime_config(plan, host) {
            let own = member_changes(config, plan, host, view);
            let is_own =
                |name: &str| config.is_member_setting(name) || own.iter().any(|one| one.setting == name);
            changes.retain(|change| !is_own(&change.setting));
            changes.extend(own);
        }
        assume_settings(&mut predicted, host, &changes);
    }
    predicted
}

fn runtime_config<'p>(plan: &'p Plan, host: &str) -> Option<&'p PostgresRuntimeConfig> {
    plan.assessments
        .iter()
        .filter(|assessment| assessment.host == host)
        .find_map(|assessment| assessment.kind.downcast())
}

/// Returns the planned change of Patroni's unit on `host`, which loads the member's own configuration.
fn patroni_reload<'p>(config: &PostgresRuntimeConfig, plan: &'p Plan, host: &str) -> Option<&'p Assessment> {
    plan.changes()
        .find(|a| a.host == host && matches!(&a.kind, Kind::Unit(unit) if unit.full_name() == config.unit))
}

/// Returns the restart-only settings that the plan changes in the member's own configuration.
fn member_changes(
    config: &PostgresRuntimeConfig,
    plan: &Plan,
    host: &str,
    view: &View,
) -> Vec<PendingSetting> {
    let actual = patroni_reload(config, plan, host).and_then(|_| view.services.patroni_runtime_config(host));
    let Some((actual, shared)) = actual.zip(view.services.patroni.config.as_ref()) else { return Vec::new() };
    let changes = config.member_restart_changes(actual, &shared["postgresql"]["parameters"]);
    changes.into_iter().map(|[setting, from, to]| PendingSetting { setting, from, to }).collect()
}

/// Returns whether the planned change restarts Patroni's unit, and with it PostgreSQL.
fn is_patroni_unit_restart(assessment: &Assessment, resources: &[Resource]) -> bool {
    let resource = &resources[assessment.index];
    let is_member = resource.group == Some(GroupId::PATRONI) && resource.makes_member();
    is_member && matches!(resource.kind, Kind::Unit(_)) && assessment.has_pending_restart()
}

/// Updates a member's planned change with the restart that will be pending once the plan's
/// configuration is written.
fn predict_pending_restart(assessment: &mut Assessment, plan: &Plan, view: &View) {
    let (host, patroni) = (&assessment.host, &view.services.patroni);
    let config = runtime_config(plan, host);
    let reload = config.and_then(|config| patroni_reload(config, plan, host));
    // A member that is still starting after a boot may load its former settings before the reload.
    let is_starting =
        patroni.is_formed && patroni.statuses.get(&**host).is_none_or(|status| status["state"] != "running");
    if let Some(reload) = reload.filter(|_| is_starting && assessment.change.is_none()) {
        assessment.change = Change::Late(format!("known after {}", reload.id));
        return;
    }
    let member_reload =
        || reload.filter(|_| config.is_some_and(|one| !member_changes(one, plan, host, view).is_empty()));
    let Some(configuration) = config_assessment(plan).or_else(member_reload) else { return };
    if package_updates::has_unconditional_restart(assessment) {
        // The server restarts whether or not the new settings require it.
        return;
    }
    let is_pending = predicted_view(plan, view)
        .services
        .patroni
        .statuses
        .get(&*assessment.host)
        .is_some_and(|status| status["pending_restart"] == true);
    let may_need_restart =
        || PatroniConfig::parameters(&configuration.change).any(|(name, ..)| needs_restart(name).is_none());
    // While the members of an existing cluster boot, it is not known which settings will change.
    let is_unknown = matches!(configuration.change, Change::Late(_))
        && view.services.patroni.is_formed
        && !view.services.patroni.statuses.contains_key(&*assessment.host);
    if is_pending {
        assessment.add_pending_action(ServiceAction::Restart, &configuration.id);
    } else if is_unknown || may_need_restart() {
        assessment.change = Change::Late(format!("known after {}", configuration.id));
    } else if !matches!(assessment.change, Change::Unreadable(_)) {
        assessment.change = Change::None;
    }
}

/// Defers the check of the effective settings until the plan's configuration is applied. If other
/// settings differ too, the check is not deferred, so that the plan reports those differences now.
fn defer_runtime_check(assessment: &mut Assessment, plan: &Plan, view: &View) {
    let Some(configuration) = config_assessment(plan) else { return };
    // Only this step waits until Patroni has loaded a member's own settings and reports the pending
    // restart, so the step must run if they change.
    if let Some(config) = assessment.kind.downcast::<PostgresRuntimeConfig>()
        && member_changes(config, plan, &assessment.host, view)
            .iter()
            .any(|change| standby_limit_default(&change.setting).is_none())
    {
        return;
    }
    let changed: Vec<&str> =
        PatroniConfig::parameters(&configuration.change).map(|(name, ..)| name).collect();
    let changes_rules = configuration.change.new_value(PatroniConfig::RULES).is_some();
    let is_unrelated = |field: &&FieldChange| {
        if field.name.starts_with(PostgresRuntimeConfig::RULES) {
            return !changes_rules;
        }
        !changed.iter().any(|name| name.eq_ignore_ascii_case(&field.name))
    };
    let can_defer = matches!(assessment.change, Change::None | Change::Update(_));
    if can_defer && !assessment.change.fields().iter().any(|field| is_unrelated(&field)) {
        assessment.change = Change::Late(format!("known after {}", configuration.id));
    }
}

/// Keeps the previously applied settings from counting as drift if the plan replaces the member's
/// configuration. The ledger has their plain values, without a file and line.
fn accept_previous_settings(assessment: &mut Assessment, plan: &Plan) {
    if let Some(config) = assessment.kind.downcast::<PostgresRuntimeConfig>()
        && patroni_reload(config, plan, &assessment.host).is_some()
        && let Some(have) = &mut assessment.have
    {
        config.strip_patroni_locations(have);
    }
}

fn host_names(assessed: &[&Assessment]) -> Vec<String> {
    assessed.iter().map(|a| a.host.to_string()).collect()
}

fn describe_sequence(
    headline: &str,
    steps: &[RestartStep],
    resources: &[Resource],
    view: &View,
) -> Vec<String> {
    if steps.is_empty() {
        return Vec::new();
    }
    let next = steps.iter().skip(1).map(Some).chain([None]);
    let order: Vec<String> =
        steps.iter().zip(next).map(|(current, next)| describe_step(current, next, view)).collect();
    let order = order.join(", then ");
    let mut lines = vec![format!("{headline}, one member at a time with a health check after each: {order}")];
    let address = resources.iter().find_map(|r| r.setting("vip", "database"));
    lines.extend(steps.iter().filter_map(|current| describe_downtime(current, address.as_deref(), view)));
    let patroni = &view.services.patroni;
    let is_healthy =
        |row: &&PatroniRow| patroni.member_health(patroni.host_of(&row.name)).health == Health::Healthy;
    let streaming = patroni.members.iter().filter(is_healthy).count().saturating_sub(1);
    if view.services.patroni.members.len() > 1 {
        lines.push(format!(
            "streaming replicas: {streaming} before, {} during the restarts",
            streaming.saturating_sub(1)
        ));
    }
    lines
}

fn describe_setting(pending: &PendingSetting) -> String {
    let value = |text: &str| if text.is_empty() { "(default)".to_owned() } else { text.to_owned() };
    format!("{} {} -> {}", pending.setting, value(&pending.from), value(&pending.to))
}

fn describe_step(current: &RestartStep, next: Option<&RestartStep>, view: &View) -> String {
    match current {
        RestartStep::Restart(host) => host.clone(),
        RestartStep::InPlace(host) if view.services.patroni.members.len() < 2 => format!("{host}, in place"),
        RestartStep::InPlace(host) => {
            format!(
                "the primary {host}, in place (the setting must be lowered on the primary before the replicas)"
            )
        }
        RestartStep::Handover(Handover { operation, from, to, .. }) => {
            let restarts_next = matches!(next, Some(RestartStep::Restart(host)) if view.services.patroni.member_name(host) == from);
            let suffix = if restarts_next { String::new() } else { format!(", which restarts {from}") };
            format!("a {operation} from {from} to {}{suffix}", describe_target(to, view))
        }
        RestartStep::Stop(reason) => format!("the rolling restart stops, because {reason}"),
    }
}

/// Names the target of a switchover if it is the only replica. Otherwise `apply` chooses the target by the
/// replication lag at that moment.
fn describe_target<'a>(predicted: &'a str, view: &View) -> &'a str {
    if view.services.patroni.members.len() == 2 { predicted } else { "the best replica" }
}

/// Describes the write downtime of a step, if it has any. The durations were measured with the
/// `restart-parameter` drill.
fn describe_downtime(step: &RestartStep, address: Option<&str>, view: &View) -> Option<String> {
    match step {
        RestartStep::Handover(Handover { operation, from, to, .. }) => {
            let to = describe_target(to, view);
            let vip_note = address.map_or_default(|a| format!("{a} moves from {from} to {to}; "));
            Some(format!("{vip_note}writes stop for about 1 s during the {operation}"))
        }
        RestartStep::InPlace(host) => {
            let vip_outage =
                address.map_or_default(|a| format!(", and the VIP {a} is unavailable for that time"));
            Some(format!("writes stop for about 3 s while {host} restarts{vip_outage}"))
        }
        RestartStep::Restart(_) | RestartStep::Stop(_) => None,
    }
}
