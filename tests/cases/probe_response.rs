//! Builds a probe response from the sections of a case, so that cases exercise `facts::parse`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use hacluster::facts::services::etcd::EtcdEndpoint;
use hacluster::facts::services::patroni::PatroniEndpoint;
use hacluster::facts::{Facts, FactsParseError, Needs};
use toml::{Table, Value};

pub(crate) const NONCE: &str = "b7c1e0";

/// The `identity` section of an ordinary host, used if a case has none.
const IDENTITY: &str = "os=debian\nos_version=13\narch=x86_64\ncpus=2\nhostname=node1\nsystemd=yes";

/// Returns the probe response that a host with these sections would send.
///
/// A section is given as its text or as `{ text, status }`. A section that the case omits is
/// missing from the response, except for `identity`, `debts` and `ledger`, which have defaults.
/// `cut = "NAME"` truncates the response within that section.
pub(crate) fn probe_response(sections: &Table, needs: &Needs) -> String {
    let mut out = String::new();
    let default =
        |name: &str, body: &str| sections.get(name).cloned().unwrap_or_else(|| Value::from(body.to_owned()));
    for (name, body) in [("identity", IDENTITY), ("debts", ""), ("ledger", "")] {
        write_section(&mut out, name, &default(name, body), needs);
    }
    for (name, value) in sections {
        if !["identity", "debts", "ledger", "cut"].contains(&name.as_str()) {
            write_section(&mut out, name, value, needs);
        }
    }
    if let Some(name) = sections.get("cut").and_then(Value::as_str) {
        let at = out.find(&format!("{NONCE} end {name} ")).unwrap_or(out.len());
        out.truncate(at + NONCE.len() + 4);
    }
    out
}

fn write_section(out: &mut String, name: &str, value: &Value, needs: &Needs) {
    let keys = match name {
        "asks" => Some(&needs.queries),
        "contents" => Some(&needs.contents),
        "public_keys" => Some(&needs.public_keys),
        "checks" => Some(&needs.checks),
        "entries" => Some(&needs.entries),
        _ => None,
    };
    // A bare `postgres` section belongs to the only server that is queried.
    let port = needs.services.postgres.keys().next().filter(|_| name == "postgres");
    let name = &port.map_or_else(|| name.to_owned(), |port| format!("postgres:{port}"));
    let (body, status) = match keys {
        Some(keys) => (render_items(keys, value), 0),
        None => text_and_status(value),
    };
    let _ = write!(out, "{NONCE} begin {name}\n{body}\n{NONCE} end {name} {status}\n");
}

/// Renders one item for each key. An item that the case omits gets status 66, which means absent.
fn render_items(keys: &BTreeSet<String>, value: &Value) -> String {
    let mut body = String::new();
    for (index, key) in keys.iter().enumerate() {
        // A single string is the response for every key, because a key can be a whole script.
        let response = if value.is_str() { Some(value) } else { value.get(key) };
        let (text, status) = response.map_or((String::new(), 66), text_and_status);
        let _ = write!(body, "{NONCE} item {index}\n{text}\n{NONCE} done {status}\n");
    }
    body
}

fn text_and_status(value: &Value) -> (String, i64) {
    match value {
        Value::String(text) => (text.clone(), 0),
        Value::Integer(status) => (String::new(), *status),
        table => (
            table.get("text").and_then(Value::as_str).unwrap_or_default().to_owned(),
            table.get("status").and_then(Value::as_integer).unwrap_or(0),
        ),
    }
}

/// Parses the sections of a case into facts. Sections for etcd, K3s and Patroni implicitly add the
/// matching query to `needs`.
pub(super) fn parse_facts(sections: &Table, needs: &Needs) -> Result<Facts, FactsParseError> {
    let mut needs = needs.clone();
    for name in sections.keys() {
        if let Some(member) = name.strip_prefix("etcd:") {
            needs.services.etcd.entry(member.to_owned()).or_insert_with(|| EtcdEndpoint {
                peer_url: String::new(),
                client_url: String::new(),
                metrics_url: String::new(),
                data: String::new(),
                identity: String::new(),
                ca: String::new(),
            });
        }
        if name == "k3s" {
            needs.services.k3s.get_or_insert_default();
        }
        if name == "patroni" {
            let none = PatroniEndpoint { url: String::new(), ca: String::new(), data: String::new() };
            needs.services.patroni.get_or_insert(none);
        }
    }
    hacluster::facts::parse_facts(&probe_response(sections, &needs), &needs, NONCE)
}
