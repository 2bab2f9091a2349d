//! Rollback of Patroni's dynamic configuration.
//!
//! The previous values are stored in etcd alongside a change until every member is healthy with the
//! new ones.

use serde_json::{Map, Value, json};

use super::dynamic_config::{METADATA_KEY, PatroniConfig};
use crate::component::patroni::dotted::{PARAMETERS, set_leaf};
use crate::facts::View;
use crate::facts::services::patroni::is_primary;
use crate::playbook::resource::Script;
use crate::playbook::resource::change::{Change, FieldChange};
use crate::playbook::resource::rollback::{Repair, UnverifiedChange, VerificationStatus};

/// Returns the PATCH body that reverts `change`. It is serialized to a string for storage, because
/// Patroni would treat its nulls as deletions.
fn revert_patch(change: &Change) -> String {
    let mut body = json!({});
    for FieldChange { name, from, .. } in change.fields() {
        let text = || Value::String(from.clone());
        let value = match name.strip_prefix(PARAMETERS) {
            _ if from.is_empty() => Value::Null,
            Some(_) => text(),
            None => serde_json::from_str(from).unwrap_or_else(|_| text()),
        };
        set_leaf(&mut body, name, value);
    }
    body.to_string()
}

/// Returns the previous settings that are stored in etcd for a rollback, if a change has not been
/// verified yet.
fn stored_previous_values(view: &View) -> Option<Map<String, Value>> {
    let text = view.services.patroni.config.as_ref()?[METADATA_KEY]["before"].as_str()?;
    serde_json::from_str(text).ok()
}

/// Returns whether Patroni failed to start PostgreSQL or found it crashed. After a manual restart
/// the state is `restart failed (restarting)`.
fn has_failed(member: &Value) -> bool {
    member["state"].as_str().is_some_and(|state| state.contains("failed") || state == "crashed")
}

fn verification_state(view: &View) -> VerificationStatus {
    let statuses = &view.services.patroni.statuses;
    if statuses.values().any(has_failed) {
        return VerificationStatus::Failed;
    }
    // Do not blame the new settings for a replica that runs but does not stream, as long as the leader has
    // not restarted with them.
    let is_leader_pending =
        statuses.values().any(|member| is_primary(member) && member["pending_restart"] == true);
    let is_unrelated = |member: &Value| is_leader_pending && member["state"] == "running";
    if statuses.iter().any(|(host, member)| !view.services.patroni.is_healthy(host) && !is_unrelated(member))
    {
        return VerificationStatus::Starting;
    }
    let all_responded = statuses.len() >= view.services.patroni.members.len().max(1);
    let has_pending_restart = statuses.values().any(|member| member["pending_restart"] == true);
    if all_responded && !has_pending_restart {
        VerificationStatus::Verified
    } else {
        VerificationStatus::Pending
    }
}

/// Appends a description such as `max_connections = 100` for each setting in `body`.
fn collect_settings(prefix: &str, body: &Map<String, Value>, lines: &mut Vec<String>) {
    for (key, value) in body {
        match value {
            Value::Object(map) if key == "postgresql" || key == "parameters" => {
                collect_settings("", map, lines);
            }
            Value::Object(map) => collect_settings(&format!("{prefix}{key}."), map, lines),
            Value::Null => lines.push(format!("{prefix}{key} (its default)")),
            Value::String(text) => lines.push(format!("{prefix}{key} = {text}")),
            other => lines.push(format!("{prefix}{key} = {other}")),
        }
    }
}

/// Lists the names and values that a rollback restores.
fn describe_values(body: &Map<String, Value>) -> String {
    let mut all = Vec::new();
    collect_settings("", body, &mut all);
    all.join(", ")
}

impl PatroniConfig {
    /// Adds the previous settings to `body` for a rollback. If the settings from before an earlier
    /// unverified change are still stored, they are kept instead.
    pub(crate) fn add_previous_values(body: &mut Value, change: &Change) {
        if change.fields().iter().all(|field| field.name != Self::UNVERIFIED_FIELD) {
            body[METADATA_KEY] = json!({ "before": revert_patch(change) });
        }
    }

    /// Returns the PATCH body that marks a change as verified by deleting the previous values.
    pub(crate) fn verified_patch() -> Value {
        json!({ METADATA_KEY: null })
    }

    /// Describes a Patroni configuration change that an earlier run applied but did not verify. Returns
    /// `None` while members still have to restart for it.
    pub(crate) fn describe_unverified(view: &View) -> Option<String> {
        stored_previous_values(view)
            .filter(|_| verification_state(view) != VerificationStatus::Pending)
            .map(|body| describe_values(&body))
    }

    pub(crate) fn unverified_config(&self, view: &View) -> Option<UnverifiedChange> {
        let mut body = stored_previous_values(view)?;
        let what = describe_values(&body);
        body.insert(METADATA_KEY.to_owned(), Value::Null);
        Some(UnverifiedChange {
            previous_settings: what,
            status: verification_state(view),
            commit: Script::new(self.patch_command(&Self::verified_patch())),
            rollback: Script::new(
                self.patch_and_wait_script(&Value::Object(body), self.propagation_seconds()),
            ),
        })
    }

    /// Returns a repair if the parameters differ from the desired ones and PostgreSQL has not come
    /// up on some member.
    ///
    /// The repair does not store the previous parameter values for a rollback, because they are the cause
    /// of the failure.
    pub(crate) fn config_repair(&self, change: &Change, view: &View) -> Option<Repair> {
        Self::parameters(change).next()?;
        let mut members = view.services.patroni.statuses.values();
        let may_wait = !members.clone().any(has_failed);
        let is_starting = members.any(|member| member["state"] == "starting");
        let script = || Script::new(self.patch_command(&self.desired_config(change)));
        (is_starting || !may_wait).then(|| Repair { script: script(), can_wait: may_wait })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::playbook::resource::ResourceKind as _;

    pub(crate) fn config(parameters: &Value) -> PatroniConfig {
        PatroniConfig {
            name: String::new(),
            template: String::new(),
            url: "https://127.0.0.1:8008".to_owned(),
            ca: "ca.crt".to_owned(),
            identity: "client".to_owned(),
            data: "/data".to_owned(),
            bin: "/bin17".to_owned(),
            config: json!({ "loop_wait": 5, "postgresql": { "parameters": parameters } }),
            passwords: vec![crate::secrets::secret::Secret::new("word")],
        }
    }

    pub(crate) fn change(rows: &[(&str, &str, &str)]) -> Change {
        let row = |(name, from, to): &(&str, &str, &str)| FieldChange {
            name: (*name).to_owned(),
            from: (*from).to_owned(),
            to: (*to).to_owned(),
        };
        Change::Update(rows.iter().map(row).collect())
    }

    fn view(has_previous_values: bool, members: &[Value]) -> View {
        let mut view = View::default();
        let before =
            json!({ "before": r#"{"postgresql":{"parameters":{"huge_pages":null,"work_mem":"4MB"}}}"# });
        view.services.patroni.config =
            Some(if has_previous_values { json!({ METADATA_KEY: before }) } else { json!({}) });
        for (index, status) in members.iter().enumerate() {
            view.services.patroni.statuses.insert(format!("node{index}"), status.clone());
        }
        view
    }

    fn member(state: &str, pending: bool) -> Value {
        json!({
            "state": state, "role": "replica", "timeline": 1, "replication_state": "streaming",
            "pending_restart": pending,
        })
    }

    #[test]
    fn the_revert_patch_restores_the_previous_values() {
        let change = change(&[
            ("postgresql.parameters.huge_pages", "", "on"),
            ("postgresql.parameters.pg_stat_statements.max", "100", "200"),
            ("postgresql.pg_hba", r#"["local all all peer"]"#, "[]"),
            ("ttl", "20", "30"),
        ]);
        let body = r#"{"postgresql":{"parameters":{"huge_pages":null,"pg_stat_statements.max":"100"},"pg_hba":["local all all peer"]},"ttl":20}"#;
        assert_eq!(revert_patch(&change), body);
        let description = describe_values(serde_json::from_str::<Value>(body).unwrap().as_object().unwrap());
        let expected = r#"huge_pages (its default), pg_stat_statements.max = 100, pg_hba = ["local all all peer"], ttl = 20"#;
        assert_eq!(description, expected);
    }

    #[test]
    fn previous_values_are_stored_only_if_a_restart_may_be_needed() {
        let stores_previous = |name: &str| {
            let change = change(&[(name, "", "on")]);
            let script = config(&json!({})).apply_script(&change);
            script.expose().contains(r#""hacluster":{"before""#)
        };
        assert!(stores_previous("postgresql.parameters.huge_pages"));
        assert!(stores_previous("postgresql.parameters.an_extension.knows"));
        assert!(!stores_previous("postgresql.parameters.work_mem"));
    }

    #[test]
    fn strict_mode_is_turned_on_only_while_a_standby_streams() {
        let is_patched = |to: &str, state: &str| {
            let script = config(&json!({})).apply_script(&change(&[("synchronous_mode_strict", "", to)]));
            // The clock jumps past the deadline at once.
            let stubs = format!(
                r#"curl() {{ case "$*" in
                       */cluster) echo '"api_url": "https://n2/patroni"' ;;
                       */patroni) echo '"replication_state": "{state}"' ;;
                       *) echo patched >&2 ;;
                   esac; }}
                   date() {{ [ -e "$HAC_TMP/later" ] && echo 999 || echo 0; : >"$HAC_TMP/later"; }}"#
            );
            let script = Script::new(format!("{stubs}\n{}", script.expose())).standalone(None);
            let output = std::process::Command::new("sh").args(["-c", &script]).output().unwrap();
            let errors = String::from_utf8(output.stderr).unwrap();
            assert_ne!(errors.contains("patched"), errors.contains("no standby streams"), "{errors}");
            errors.contains("patched")
        };
        assert!(is_patched("true", "streaming") && is_patched("false", "stopped"));
        assert!(!is_patched("true", "stopped"));
    }

    #[test]
    fn a_change_is_verified_when_all_members_are_healthy_without_pending_restarts() {
        let unverified = |view: &View| config(&json!({})).unverified_config(view);
        let (healthy, pending) = (member("running", false), member("running", true));
        let (starting, dead) = (member("starting", false), member("start failed", false));
        assert_eq!(unverified(&view(false, std::slice::from_ref(&dead))), None);
        let cases = [
            (healthy.clone(), VerificationStatus::Verified),
            (pending.clone(), VerificationStatus::Pending),
            (starting, VerificationStatus::Starting),
            (dead.clone(), VerificationStatus::Failed),
        ];
        for (other, standing) in cases {
            let found = unverified(&view(true, &[healthy.clone(), other])).unwrap();
            assert_eq!(found.status, standing);
            assert_eq!(found.previous_settings, "huge_pages (its default), work_mem = 4MB");
            assert!(found.commit.expose().contains(r#"{"hacluster":null}"#));
            let rollback = found.rollback.expose();
            assert!(rollback.contains(r#""huge_pages":null,"work_mem":"4MB""#), "{rollback}");
        }
        // A plan shows a change that is still unverified, unless the current run is about to verify
        // it.
        let is_shown = |members: &[Value]| PatroniConfig::describe_unverified(&view(true, members)).is_some();
        assert!(
            !is_shown(&[healthy.clone(), pending.clone()])
                && is_shown(&[healthy.clone(), dead])
                && is_shown(&[healthy])
        );
    }

    #[test]
    fn a_disconnected_replica_of_an_unchanged_leader_does_not_count_against_the_change() {
        let mut disconnected = member("running", false);
        disconnected["replication_state"] = "".into();
        for (is_pending, standing) in
            [(true, VerificationStatus::Pending), (false, VerificationStatus::Starting)]
        {
            let mut leader = member("running", is_pending);
            leader["role"] = "primary".into();
            let view = view(true, &[leader, disconnected.clone()]);
            assert_eq!(config(&json!({})).unverified_config(&view).unwrap().status, standing);
        }
    }

    #[test]
    fn members_that_fail_to_start_are_repaired_before_any_wait() {
        let parameter_change = change(&[("postgresql.parameters.huge_pages", "on", "")]);
        let repair = |change: &Change, state: &str| {
            let repair = config(&json!({})).config_repair(change, &view(false, &[member(state, false)]));
            repair.map(|repair| repair.can_wait)
        };
        for (state, may_wait) in [
            ("start failed", Some(false)),
            ("restart failed (restarting)", Some(false)),
            ("crashed", Some(false)),
            ("starting", Some(true)),
        ] {
            assert_eq!(repair(&parameter_change, state), may_wait, "{state}");
            assert_eq!(repair(&Change::None, state), None);
            assert_eq!(repair(&change(&[("ttl", "20", "30")]), state), None);
        }
        assert_eq!(
            [repair(&parameter_change, "running"), repair(&parameter_change, "creating replica")],
            [None, None]
        );
    }
}
