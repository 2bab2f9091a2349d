//! JSON fields with standard names and types, which are added beside the fields of earlier releases.
//!
//! Within one version of the JSON output, a field is never changed or removed. The synonyms are added
//! when a record is printed, so they never reach stored data such as the journal.

use serde_json::{Value, json};

/// Computes the value of a synonym from the value of the original field.
type Convert = fn(&Value) -> Value;

const SAME: Convert = Value::clone;
const DRIFT_RECORDS: &str = "drift known pending unreadable";

/// The JSON fields that get a synonym. Each entry has the record types, the dotted path of the original
/// field, the name of the synonym and the conversion. If a path passes through a list, it applies to every
/// item.
const SYNONYMS: &[(&str, &str, &str, Convert)] = &[
    ("apply_summary", "deferred.why", "message", SAME),
    ("apply_summary", "failed.why", "message", SAME),
    ("apply_summary", "left", "unconverged", SAME),
    ("apply_summary", "skipped.why", "message", SAME),
    ("backups", "backups.kept", "repository_bytes", SAME),
    ("backups", "backups.size", "database_bytes", SAME),
    ("backups", "of", "component", SAME),
    ("backups", "running", "progress_percent", SAME),
    ("change", "state", "status", drill_status),
    ("code key", "rule", "description", SAME),
    ("deferred event not_selected unreachable", "why", "message", SAME),
    ("deferred event unreachable", "kind", "cause", unreachable_cause),
    (DRIFT_RECORDS, "what", "differences", SAME),
    (DRIFT_RECORDS, "why", "message", SAME),
    ("drill", "hit", "affected_hosts", SAME),
    ("drill", "proof", "check", SAME),
    ("drill", "two_leaders_seconds", "split_brain_seconds", SAME),
    ("drill", "whole", "recovered", SAME),
    ("drill", "without_a_write_seconds", "downtime_seconds", SAME),
    ("dumps", "files.kept", "count", SAME),
    ("dumps", "files.of", "database", SAME),
    ("error", "exit", "exit_code", SAME),
    ("error", "reason", "cause", error_cause),
    ("event", "deed", "action", SAME),
    ("event", "outcome.because", "message", SAME),
    ("event", "outcome.why", "message", SAME),
    ("event", "reason", "cause", refusal_cause),
    ("event", "seen", "state", SAME),
    ("event lost", "what", "subject", SAME),
    ("graph", "edges.why", "reason", SAME),
    ("key", "default", "default_value", parsed_json),
    ("key", "needs", "expects", SAME),
    ("lock", "answers", "reachable", SAME),
    ("lock", "away", "cause", unreachable_cause),
    ("loss", "decides", "has_quorum", SAME),
    ("loss", "left", "remaining_votes", SAME),
    ("loss lost service", "then", "outcome", SAME),
    ("plan_summary", "later", "known_after_apply", SAME),
    ("plan_summary", "left_out", "not_selected", SAME),
    ("planned_change", "action", "action_type", action_type),
    ("problem", "places", "locations", SAME),
    ("secret", "kept", "stored", SAME),
    ("status", "absence", "unreachable_causes", unreachable_causes),
    ("status", "debts", "pending_actions", pending_actions),
    ("status", "ingress_certificate.ends", "expires", SAME),
    ("status", "ingress_vip.by", "reported_by", SAME),
    ("status", "kubernetes_vip.by", "reported_by", SAME),
    ("status", "members.answers", "reachable", SAME),
    ("status", "members.by", "reported_by", SAME),
    ("status", "members.health", "healthy", is_healthy),
    ("status", "patroni_leader.by", "reported_by", SAME),
    ("status", "patroni_leader.health", "healthy", is_healthy),
    ("status", "services.health", "healthy", is_healthy),
    ("status", "trial_restores", "restore_tests", SAME),
    ("status", "troubles", "problems", SAME),
    ("status", "vip.by", "reported_by", SAME),
    ("verified", "wrong", "errors", SAME),
];

/// Returns `record` with the synonyms of its fields added.
pub(super) fn with_synonyms(record: &Value) -> Value {
    let mut extended = record.clone();
    for (types, path, name, convert) in SYNONYMS {
        if types.split(' ').any(|kind| record["type"] == kind) {
            add_synonym(&mut extended, path, name, *convert);
        }
    }
    extended
}

fn add_synonym(value: &mut Value, path: &str, name: &str, convert: Convert) {
    match (value, path.split_once('.')) {
        (Value::Array(items), _) => {
            for item in items {
                add_synonym(item, path, name, convert);
            }
        }
        (Value::Object(fields), Some((first, rest))) => {
            if let Some(inner) = fields.get_mut(first) {
                add_synonym(inner, rest, name, convert);
            }
        }
        (Value::Object(fields), None) => {
            if let Some(converted) = fields.get(path).map(convert) {
                fields.entry(name).or_insert(converted);
            }
        }
        _ => {}
    }
}

/// Returns the new name of `value`, or `value` itself if `names` does not list it.
fn renamed(value: &Value, names: &[(&str, &str)]) -> Value {
    names.iter().find(|(old, _)| value == old).map_or_else(|| value.clone(), |(_, new)| json!(new))
}

/// Converts a health value to a JSON boolean, or to null if the health is unknown.
fn is_healthy(health: &Value) -> Value {
    match health.as_str() {
        Some("well") => true.into(),
        Some("broken") => false.into(),
        _ => Value::Null,
    }
}

fn error_cause(reason: &Value) -> Value {
    renamed(reason, &[("divided", "split_brain")])
}

fn action_type(action: &Value) -> Value {
    renamed(action, &[("in_the_way", "conflict"), ("later", "known_after_apply")])
}

fn unreachable_cause(kind: &Value) -> Value {
    let names = [
        ("silent", "no_response"),
        ("behind", "jump_host_failed"),
        ("untrusted", "untrusted_host_key"),
        ("refused", "authentication_failed"),
        ("unreadable", "invalid_response"),
    ];
    renamed(kind, &names)
}

fn unreachable_causes(kinds: &Value) -> Value {
    let by_host = kinds.as_object().into_iter().flatten();
    Value::Object(by_host.map(|(host, kind)| (host.clone(), unreachable_cause(kind))).collect())
}

fn refusal_cause(reason: &Value) -> Value {
    let names = [
        ("split", "split_brain"),
        ("uncounted", "members_unknown"),
        ("majority", "quorum_at_risk"),
        ("behind", "not_replicating"),
        ("missing", "member_unhealthy"),
    ];
    renamed(reason, &names)
}

fn drill_status(state: &Value) -> Value {
    let names = [
        ("leads", "primary"),
        ("follows", "replica"),
        ("waits", "waiting"),
        ("silent", "unreachable"),
        ("writes", "accepting_writes"),
    ];
    renamed(state, &names)
}

/// Converts each `[host, unit, action]` to an object.
fn pending_actions(rows: &Value) -> Value {
    let rows = rows.as_array().into_iter().flatten();
    rows.map(|row| json!({ "host": row[0], "unit": row[1], "action": row[2] })).collect()
}

/// Parses a string that holds JSON.
fn parsed_json(text: &Value) -> Value {
    text.as_str().and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::{Event, Outcome};
    use crate::facts::Health;
    use crate::plan::UnreachableKind;
    use crate::report::error::{Failure, Reason};
    use crate::report::plan::tagged_json;
    use crate::report::status::{ClusterStatus, HostStatus};

    #[test]
    fn status_has_booleans_and_objects_beside_the_original_fields() {
        let member = |health| HostStatus { health, ..HostStatus::default() };
        let status = ClusterStatus {
            members: [Health::Healthy, Health::Unhealthy, Health::Unknown].map(member).into(),
            debts: vec![("n1".into(), "patroni.service".into(), "restart".into())],
            absence: [("n2".into(), UnreachableKind::Silent)].into(),
            ..ClusterStatus::default()
        };
        let record = with_synonyms(&status.json());
        let column = |name: &str| json!([0, 1, 2].map(|at: usize| record["members"][at].get(name).unwrap()));
        assert_eq!(column("health"), json!(["well", "broken", "unknown"]));
        assert_eq!(column("healthy"), json!([true, false, null]));
        let action = json!({ "host": "n1", "unit": "patroni.service", "action": "restart" });
        assert_eq!(record["pending_actions"], json!([action]));
        assert_eq!(record["unreachable_causes"], json!({ "n2": "no_response" }));
    }

    #[test]
    fn an_error_keeps_its_reason() {
        let record = with_synonyms(&Failure::new(Reason::SplitBrain, "two clusters").json()[0]);
        assert_eq!([&record["reason"], &record["cause"]], ["divided", "split_brain"]);
    }

    #[test]
    fn a_failed_step_has_a_message() {
        let outcome = Outcome::Failed { why: "disk full".into() };
        let event = Event::StepEnded { host: "n1".into(), id: "a".into(), outcome, deed: None, millis: 1 };
        let record = with_synonyms(&tagged_json("event", &event));
        assert_eq!([&record["outcome"]["why"], &record["outcome"]["message"]], ["disk full"; 2]);
    }

    #[test]
    fn only_fields_of_the_listed_records_get_a_synonym() {
        let verified = with_synonyms(&json!({ "type": "verified", "wrong": ["a"] }));
        assert_eq!(verified, json!({ "type": "verified", "wrong": ["a"], "errors": ["a"] }));
        for record in [json!({ "type": "verified" }), json!({ "type": "other", "wrong": 1 }), json!(1)] {
            assert_eq!(with_synonyms(&record), record);
        }
    }
}
