//! Parses the responses of etcd's JSON gateway, one JSON document per line.

use serde_json::Value;

use super::{EtcdFact, EtcdRow};
use crate::component::rest::answers;

/// The errors that show that authentication is enabled. etcd returns them for a request without a
/// token, and for a certificate whose common name it treats as a user.
const AUTH_ON: [&str; 2] = ["user name is empty", "permission denied"];

/// Parses the responses to the health, status, member list and anonymous read requests, in any
/// order.
pub(crate) fn read(body: &str) -> EtcdFact {
    let mut fact = EtcdFact { data: body.lines().any(|l| l == "data"), ..EtcdFact::default() };
    for json in answers(body) {
        if let Some(health) = json.get("health") {
            fact.healthy = health.as_str() == Some("true");
        } else if let Some(members) = json.get("members").and_then(Value::as_array) {
            fact.members = members.iter().filter_map(etcd_row).collect();
        } else if json.get("raftIndex").is_some() {
            fact.leader_id = id(&json, "leader").filter(|id| id != "0");
            fact.alarms = alarms(&json);
            fact.applied =
                id(&json, "raftAppliedIndex").and_then(|index| index.parse().ok()).unwrap_or_default();
            fact.member_id = json.get("header").and_then(|h| id(h, "member_id"));
            fact.cluster_id = json.get("header").and_then(|h| id(h, "cluster_id"));
        } else if let Some(says) = text(&json, "error").or_else(|| text(&json, "message")) {
            // The upstream gateway sets `error` and `message`, but Debian 13's sets only `message`.
            if AUTH_ON.iter().any(|on| says.contains(on)) {
                fact.auth = Some(true);
            }
        } else if json.get("header").is_some() {
            fact.auth = Some(false);
        }
    }
    fact
}

fn text(json: &Value, key: &str) -> Option<String> {
    json.get(key).and_then(Value::as_str).map(str::to_owned)
}

/// Returns a number that etcd encodes as a string. Only digits are accepted, because the value may
/// be used in scripts on other hosts.
fn id(json: &Value, key: &str) -> Option<String> {
    text(json, key).filter(|id| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Extracts the alarm names from a status response, whose `errors` also lists other problems such
/// as a missing leader.
fn alarms(json: &Value) -> Vec<String> {
    let said = json.get("errors").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    let words = said.filter_map(|said| said.split_once("alarm:")).map(|(_, word)| word.trim());
    words.filter(|word| word.bytes().all(|byte| byte.is_ascii_uppercase())).map(str::to_owned).collect()
}

fn etcd_row(json: &Value) -> Option<EtcdRow> {
    let urls = json.get("peerURLs").and_then(Value::as_array);
    Some(EtcdRow {
        id: id(json, "ID")?,
        name: text(json, "name").unwrap_or_default(),
        peer_urls: urls.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect(),
        learner: json.get("isLearner").and_then(Value::as_bool).unwrap_or(false),
    })
}
