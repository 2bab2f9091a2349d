//! Parses the responses of etcd's JSON gateway, one JSON document per line.

use serde_json::Value;

use super::{EtcdFact, EtcdRow};
use crate::facts::services::rest::{json_responses, timeouts};

/// The errors that show that authentication is enabled. etcd returns them for a request without a
/// token, and for a certificate whose common name it treats as a user.
const AUTH_ENABLED_ERRORS: [&str; 2] = ["user name is empty", "permission denied"];

/// Parses the responses to the health, status, member list and anonymous read requests, in any
/// order.
pub(crate) fn parse_fact(body: &str) -> EtcdFact {
    let has_line = |text| body.lines().any(|line| line == text);
    let mut fact = EtcdFact {
        has_data: has_line("data"),
        is_damaged: has_line("damaged"),
        is_rebuilt: has_line("rebuilt"),
        ..EtcdFact::default()
    };
    for json in json_responses(body).map(as_gateway_response) {
        if let Some(health) = json.get("health") {
            fact.is_healthy = health.as_str() == Some("true");
        } else if let Some(members) = json.get("members").and_then(Value::as_array) {
            fact.members = members.iter().filter_map(parse_row).collect();
        } else if json.get("raftIndex").is_some() {
            fact.leader_id = numeric_field(&json, "leader").filter(|id| id != "0");
            fact.alarms = parse_alarms(&json);
            fact.applied_index = numeric_field(&json, "raftAppliedIndex")
                .and_then(|index| index.parse().ok())
                .unwrap_or_default();
            fact.member_id = json.get("header").and_then(|h| numeric_field(h, "member_id"));
            fact.cluster_id = json.get("header").and_then(|h| numeric_field(h, "cluster_id"));
        } else if let Some(error) = string_field(&json, "error").or_else(|| string_field(&json, "message")) {
            // The upstream gateway sets `error` and `message`, but Debian 13's sets only `message`.
            if AUTH_ENABLED_ERRORS.iter().any(|expected| error.contains(expected)) {
                fact.is_auth_enabled = Some(true);
            }
        } else if json.get("header").is_some() {
            fact.is_auth_enabled = Some(false);
        }
    }
    let is_leaderless = fact.member_id.is_some() && fact.leader_id.is_none();
    fact.has_timed_out = timeouts(body).next() == Some(true) && !is_leaderless && fact.alarms.is_empty();
    fact
}

/// Gives the lists from etcdctl and from the peer port the form of the gateway's responses.
fn as_gateway_response(json: Value) -> Value {
    match json {
        Value::Array(mut rows) if rows.first().is_some_and(|row| row["Status"].is_object()) => {
            rows[0]["Status"].take()
        }
        Value::Array(rows) if rows.first().is_some_and(|row| row["peerURLs"].is_array()) => {
            serde_json::json!({ "members": rows })
        }
        other => other,
    }
}

fn string_field(json: &Value, key: &str) -> Option<String> {
    json.get(key).and_then(Value::as_str).map(str::to_owned)
}

/// Returns a number, which the gateway encodes as a string. Only digits are accepted, because the value may
/// be used in scripts on other hosts.
fn numeric_field(json: &Value, key: &str) -> Option<String> {
    let text = json[key].as_u64().map(|number| number.to_string()).or_else(|| string_field(json, key));
    text.filter(|id| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Extracts the alarm names from a status response, whose `errors` also lists other problems such
/// as a missing leader.
fn parse_alarms(json: &Value) -> Vec<String> {
    let errors = json.get("errors").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    let names = errors.filter_map(|error| error.split_once("alarm:")).map(|(_, name)| name.trim());
    names.filter(|name| name.bytes().all(|byte| byte.is_ascii_uppercase())).map(str::to_owned).collect()
}

fn parse_row(json: &Value) -> Option<EtcdRow> {
    let urls = json.get("peerURLs").and_then(Value::as_array);
    Some(EtcdRow {
        id: numeric_field(json, "ID").or_else(|| numeric_field(json, "id"))?,
        name: string_field(json, "name").unwrap_or_default(),
        peer_urls: urls.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect(),
        is_learner: json.get("isLearner").and_then(Value::as_bool).unwrap_or(false),
    })
}
