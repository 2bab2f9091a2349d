//! Simulates a rolling restart of the Patroni members for the plan. The simulation applies the
//! executor's ordering rules to a copy of the cluster's state.

use serde_json::{Value, json};

use crate::component::patroni::pending_setting::{PendingSetting, pending_settings};
use crate::component::postgres::restart_settings::standby_limit_default;
use crate::facts::View;
use crate::playbook::group::{GroupId, Handover};

/// One step of a rolling restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestartStep {
    /// The standby on this host restarts.
    Restart(String),
    /// A standby takes over, and PostgreSQL on the old leader restarts as a standby.
    Handover(Handover),
    /// The leader on this host restarts and remains the leader.
    InPlace(String),
    /// The rolling restart cannot continue, for the given reason.
    Stop(String),
}

/// Updates the view with the pending restart that the member on `host` will have once `settings` are
/// configured. An empty value stands for the default.
pub fn assume_settings(view: &mut View, host: &str, settings: &[PendingSetting]) {
    let effective_value = |setting: &str| {
        standby_limit_default(setting)?;
        Some(view.services.patroni_runtime_config(host)?.settings.get(&setting.to_lowercase())?.value.clone())
    };
    let live: Vec<Option<String>> = settings.iter().map(|change| effective_value(&change.setting)).collect();
    if let Some(status) = view.services.patroni.statuses.get_mut(host) {
        // Before 3.3, Patroni reports a pending restart without its reason.
        let is_unexplained =
            status["pending_restart"] == true && !status["pending_restart_reason"].is_object();
        for (PendingSetting { setting, from, to }, effective) in settings.iter().zip(live) {
            let value = |text: &str| {
                if text.is_empty() { standby_limit_default(setting).unwrap_or_default() } else { text }
                    .to_owned()
            };
            let reasons = &mut status["pending_restart_reason"];
            // The running value may predate an earlier change, or come from a manual start.
            let reported_value = || reasons[setting]["old_value"].as_str().map(str::to_owned);
            let running_value = effective.or_else(reported_value).unwrap_or_else(|| value(from));
            if !reasons.is_object() {
                *reasons = json!({});
            }
            if let Some(map) = reasons.as_object_mut() {
                map.remove(setting);
                if from != to && running_value != value(to) {
                    map.insert(
                        setting.clone(),
                        json!({ "old_value": running_value, "new_value": value(to) }),
                    );
                }
            }
        }
        let is_explained = status["pending_restart_reason"].as_object().is_some_and(|map| !map.is_empty());
        status["pending_restart"] = json!(is_unexplained || is_explained);
    }
}

/// Returns the steps that restart the members on `hosts`. If `restarts_patroni` is set, the old
/// leader also needs a restart after the switchover, which restarts only PostgreSQL.
pub fn simulate_restarts(mut hosts: Vec<String>, view: &View, restarts_patroni: bool) -> Vec<RestartStep> {
    let (group, mut view, mut steps) = (GroupId::PATRONI, view.clone(), Vec::new());
    while let Some(host) = group.rolling_order(hosts.clone(), &view).into_iter().next() {
        if group.waits_for_leader(&host, &view) {
            steps.push(RestartStep::Stop(format!(
                "{host} keeps its settings until the primary has restarted"
            )));
            break;
        }
        let refused = group.blocks_disruption(&host, None, &view);
        match refused.map_or_else(|| group.plan_handover(&host, None, &view), Err) {
            Err(refusal) => {
                steps.push(RestartStep::Stop(refusal.message));
                break;
            }
            Ok(Some(handover)) => {
                simulate_switchover(&mut view, &host, &handover.to);
                steps.push(RestartStep::Handover(handover));
                steps.extend(restarts_patroni.then(|| RestartStep::Restart(host.clone())));
            }
            Ok(None) if view.services.patroni.leader_host() == Some(&host) => {
                steps.push(RestartStep::InPlace(host.clone()));
            }
            Ok(None) => steps.push(RestartStep::Restart(host.clone())),
        }
        if simulate_restart(&mut view, &host) {
            hosts.retain(|other| *other != host);
        }
    }
    steps
}

/// Applies a restart of the member on `host` to the view, and returns whether nothing remains
/// pending. Settings that the leader must lower first stay pending.
fn simulate_restart(view: &mut View, host: &str) -> bool {
    let leader = view.services.patroni.leader_host().unwrap_or_default().to_owned();
    let leader_pending: Vec<PendingSetting> =
        if leader == host { Vec::new() } else { pending_settings(&leader, &view.services.patroni) };
    let remaining: serde_json::Map<String, Value> = pending_settings(host, &view.services.patroni)
        .into_iter()
        .filter(|pending| pending.depends_on_leader(&leader_pending))
        .map(|w| (w.setting, json!({ "old_value": w.from, "new_value": w.to })))
        .collect();
    let is_done = remaining.is_empty();
    if let Some(status) = view.services.patroni.statuses.get_mut(host) {
        status["pending_restart"] = json!(!is_done);
        status["pending_restart_reason"] = Value::Object(remaining);
    }
    is_done
}

/// Updates the view so that the member named `to` is the leader and the member on `host` streams
/// from it.
fn simulate_switchover(view: &mut View, host: &str, to: &str) {
    let patroni = &mut view.services.patroni;
    let to_host =
        patroni.statuses.keys().find(|other| patroni.member_name(other) == to).cloned().unwrap_or_default();
    let from = patroni.member_name(host).to_owned();
    for row in &mut patroni.members {
        if row.name == to {
            (row.role, row.state) = ("leader".to_owned(), "running".to_owned());
        } else if row.name == from {
            (row.role, row.state, row.lag) = ("replica".to_owned(), "streaming".to_owned(), Some(0));
        }
    }
    for (host, role) in [(host, "replica"), (&to_host, "primary")] {
        if let Some(status) = patroni.statuses.get_mut(host) {
            status["role"] = json!(role);
            status["replication_state"] = json!("streaming");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::services::postgres::RuntimeConfig;

    /// A change is compared with the running value, because the previous value in etcd may never
    /// have taken effect.
    #[test]
    fn a_change_is_compared_with_the_effective_setting() {
        let mut view = View::default();
        view.services.patroni.statuses.insert("a".to_owned(), json!({ "state": "running" }));
        let config = json!({ "settings": { "max_connections": {
            "value": "100", "kind": "integer", "context": "postmaster", "source": "command line" } },
            "lines": [], "access": [], "access_unread": false });
        let config: RuntimeConfig = serde_json::from_value(config).unwrap();
        let change = PendingSetting {
            setting: "max_connections".to_owned(),
            from: "40".to_owned(),
            to: "60".to_owned(),
        };
        let pending = |view: &mut View| {
            assume_settings(view, "a", std::slice::from_ref(&change));
            pending_settings("a", &view.services.patroni)
        };
        assert!(!pending(&mut view.clone())[0].lowers_standby_limit());
        view.services.runtime_configs.insert("a".to_owned(), [("5432".to_owned(), config)].into());
        assert!(pending(&mut view)[0].lowers_standby_limit());
    }
}
