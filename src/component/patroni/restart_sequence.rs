//! Simulates a rolling restart of the Patroni members for the plan. It applies the executor's
//! ordering rules to a copy of the view.

use serde_json::{Value, json};

use crate::component::patroni::waiting::{Waiting, waiting};
use crate::facts::View;
use crate::group::{GroupId, Handover};
use crate::resource::binding_default;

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

/// Updates the view with the pending restarts that members will have once `settings` are
/// configured. An empty value stands for the default.
pub fn assume(view: &mut View, settings: &[Waiting]) {
    let in_force = |host: &String, setting: &str| {
        binding_default(setting)?;
        Some(view.services.patroni_runs_with(host)?.settings.get(&setting.to_lowercase())?.value.clone())
    };
    let of_host = |host| settings.iter().map(|waiting| in_force(host, &waiting.setting)).collect();
    let live: Vec<Vec<Option<String>>> = view.services.patroni.own.keys().map(of_host).collect();
    for (own, live) in view.services.patroni.own.values_mut().zip(live) {
        // Before 3.3, Patroni reports a pending restart without its reason.
        let unexplained = own["pending_restart"] == true && !own["pending_restart_reason"].is_object();
        for (Waiting { setting, from, to }, in_force) in settings.iter().zip(live) {
            let value = |text: &str| {
                if text.is_empty() { binding_default(setting).unwrap_or_default() } else { text }.to_owned()
            };
            let reasons = &mut own["pending_restart_reason"];
            // The running value may predate an earlier change, or come from a manual start.
            let waits = || reasons[setting]["old_value"].as_str().map(str::to_owned);
            let runs = in_force.or_else(waits).unwrap_or_else(|| value(from));
            if !reasons.is_object() {
                *reasons = json!({});
            }
            if let Some(map) = reasons.as_object_mut() {
                map.remove(setting);
                if runs != value(to) {
                    map.insert(setting.clone(), json!({ "old_value": runs, "new_value": value(to) }));
                }
            }
        }
        let explained = own["pending_restart_reason"].as_object().is_some_and(|map| !map.is_empty());
        own["pending_restart"] = json!(unexplained || explained);
    }
}

/// Returns the steps that restart the members on `hosts`. If `restarts_patroni` is set, the old
/// leader also needs a restart after the switchover, which restarts only PostgreSQL.
pub fn simulate(mut hosts: Vec<String>, view: &View, patroni: bool) -> Vec<RestartStep> {
    let (group, mut view, mut moves) = (GroupId::PATRONI, view.clone(), Vec::new());
    while let Some(host) = group.order(hosts.clone(), &view).into_iter().next() {
        if group.waits_for_leader(&host, &view) {
            moves.push(RestartStep::Stop(format!("{host} keeps its settings until the primary has restarted")));
            break;
        }
        let refused = group.refuses(&host, None, &view);
        match refused.map_or_else(|| group.hands_over(&host, None, &view), Err) {
            Err(why) => {
                moves.push(RestartStep::Stop(why.says));
                break;
            }
            Ok(Some(handover)) => {
                lead(&mut view, &host, &handover.to);
                moves.push(RestartStep::Handover(handover));
                moves.extend(patroni.then(|| RestartStep::Restart(host.clone())));
            }
            Ok(None) if view.services.patroni.leader_host() == Some(&host) => {
                moves.push(RestartStep::InPlace(host.clone()));
            }
            Ok(None) => moves.push(RestartStep::Restart(host.clone())),
        }
        if restarted(&mut view, &host) {
            hosts.retain(|other| *other != host);
        }
    }
    moves
}

/// Applies a restart of the member on `host` to the view, and returns whether nothing remains
/// pending. Settings that the leader must lower first stay pending.
fn restarted(view: &mut View, host: &str) -> bool {
    let leader = view.services.patroni.leader_host().unwrap_or_default().to_owned();
    let first: Vec<Waiting> =
        if leader == host { Vec::new() } else { waiting(&leader, &view.services.patroni) };
    let kept = |w: &Waiting| w.lowers() && first.iter().any(|f| f.setting == w.setting && f.lowers());
    let left: serde_json::Map<String, Value> = waiting(host, &view.services.patroni)
        .into_iter()
        .filter(kept)
        .map(|w| (w.setting, json!({ "old_value": w.from, "new_value": w.to })))
        .collect();
    let done = left.is_empty();
    if let Some(own) = view.services.patroni.own.get_mut(host) {
        own["pending_restart"] = json!(!done);
        own["pending_restart_reason"] = Value::Object(left);
    }
    done
}

/// Updates the view so that the member named `to` is the leader and the member on `host` streams
/// from it.
fn lead(view: &mut View, host: &str, to: &str) {
    let patroni = &mut view.services.patroni;
    let to_host = patroni.own.keys().find(|other| patroni.name(other) == to).cloned().unwrap_or_default();
    let from = patroni.name(host).to_owned();
    for row in &mut patroni.members {
        if row.name == to {
            (row.role, row.state) = ("leader".to_owned(), "running".to_owned());
        } else if row.name == from {
            (row.role, row.state, row.lag) = ("replica".to_owned(), "streaming".to_owned(), Some(0));
        }
    }
    for (host, role) in [(host, "replica"), (&to_host, "primary")] {
        if let Some(own) = patroni.own.get_mut(host) {
            own["role"] = json!(role);
            own["replication_state"] = json!("streaming");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::component::postgres::facts::InForce;

    /// The previous value in etcd may never have taken effect.
    #[test]
    fn a_change_is_judged_by_what_the_member_runs_with() {
        let mut view = View::default();
        view.services.patroni.own.insert("a".to_owned(), json!({ "state": "running" }));
        let runs = json!({ "settings": { "max_connections": {
            "value": "100", "kind": "integer", "context": "postmaster", "source": "command line" } },
            "lines": [], "access": [], "access_unread": false });
        let runs: InForce = serde_json::from_value(runs).unwrap();
        let change =
            Waiting { setting: "max_connections".to_owned(), from: "40".to_owned(), to: "60".to_owned() };
        let waits = |view: &mut View| {
            assume(view, std::slice::from_ref(&change));
            waiting("a", &view.services.patroni)
        };
        assert!(!waits(&mut view.clone())[0].lowers());
        view.services.in_force.insert("a".to_owned(), [("5432".to_owned(), runs)].into());
        assert!(waits(&mut view)[0].lowers());
    }
}
