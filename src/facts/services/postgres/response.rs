//! Parses the output of the PostgreSQL probe: one JSON document per line, mixed with error
//! messages.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{PostgresFacts, PostgresNeeds, ServerRole};
use crate::facts::reading::{Fact, TIMED_OUT};
use crate::facts::services::rest::json_responses;

/// Parses the probe's output and exit status. Lines that are not JSON are error text. `result` is
/// `None` if the probe's output lacks this section.
pub(crate) fn parse_facts(needs: &PostgresNeeds, result: Option<(&str, i32)>) -> PostgresFacts {
    let (body, status) = result.unwrap_or_default();
    let rows: Vec<Value> = json_responses(body).collect();
    let is_complete = rows.iter().any(|row| row.get("over").is_some());
    let reason = failure_reason(body, status, result.is_some());
    let error = (!is_complete).then_some(reason.as_str());
    let row = |kind: &str, id: Value| rows.iter().find(|row| row.get(kind) == Some(&id));
    PostgresFacts {
        server_role: parse_server_role(&rows, &reason),
        roles: facts_by_key(&needs.roles, error, |_, name| row("role", name.as_str().into())),
        databases: facts_by_key(&needs.databases, error, |_, name| {
            row("database", name.as_str().into()).filter(|row| row.get("owner").is_some())
        }),
        extensions: facts_by_key(&needs.extensions, error, |_, (database, name)| {
            rows.iter().find(|row| row["extension"] == *name && row["database"] == *database)
        }),
        schemas: facts_by_key(&needs.schemas, error, |index, _| row("schema", index.into())),
        session_defaults: facts_by_key(&needs.session_defaults, error, |index, _| {
            row("session_default", index.into()).map(|row| &row["value"])
        }),
        grants: facts_by_key(&needs.grants, error, |index, _| row("grant", index.into())),
        ownership: facts_by_key(&needs.ownership, error, |_, name| row("holder", name.as_str().into())),
        runtime_config: needs.runtime_config.as_ref().map(|_| server_wide_fact(&rows, "in_force", &reason)),
        elevated_privileges: needs.elevated_privileges.then(|| server_wide_fact(&rows, "powers", &reason)),
    }
}

/// Returns the fact for each key. `find_row` receives the key's position and the key.
fn facts_by_key<'r, K: Clone + Ord, T: DeserializeOwned>(
    keys: &BTreeSet<K>,
    error: Option<&str>,
    find_row: impl Fn(usize, &K) -> Option<&'r Value>,
) -> BTreeMap<K, Fact<T>> {
    let rows = keys.iter().enumerate().map(|(index, key)| (key, find_row(index, key)));
    rows.map(|(key, row)| (key.clone(), deserialize_fact(row, error))).collect()
}

fn parse_server_role(rows: &[Value], reason: &str) -> Fact<ServerRole> {
    let server_role = rows.iter().find_map(|row| row.get("server").and_then(Value::as_str));
    match server_role {
        Some("absent") => Fact::Absent,
        Some("leads") => Fact::Present(ServerRole::Primary),
        Some("follows") => Fact::Present(ServerRole::Standby),
        _ => Fact::Unreadable(reason.to_owned()),
    }
}

/// Parses a result that describes the whole server. It is absent if no server is running.
fn server_wide_fact<T: DeserializeOwned>(rows: &[Value], kind: &str, reason: &str) -> Fact<T> {
    let is_absent = rows.iter().any(|row| row.get("server").is_some_and(|server| server == "absent"));
    match rows.iter().find_map(|row| row.get(kind)) {
        None if is_absent => Fact::Absent,
        found => deserialize_fact(found, Some(reason)),
    }
}

/// Parses a row. A missing row is unreadable if there is an `error`, and absent otherwise.
fn deserialize_fact<T: DeserializeOwned>(row: Option<&Value>, error: Option<&str>) -> Fact<T> {
    let Some(row) = row else { return error.map_or(Fact::Absent, |why| Fact::Unreadable(why.to_owned())) };
    // The parser's error is discarded because it may quote the input, which can contain secrets.
    let malformed = || Fact::Unreadable("PostgreSQL returned a response in an unexpected format".to_owned());
    T::deserialize(row).map_or_else(|_| malformed(), Fact::Present)
}

/// Returns the reason for a missing result, preferring psql's own error message.
fn failure_reason(body: &str, status: i32, has_section: bool) -> String {
    if !has_section {
        return "the probe ended before reporting this value".to_owned();
    }
    if TIMED_OUT.contains(&status) {
        return "the PostgreSQL query timed out".to_owned();
    }
    let error_line = body.lines().rfind(|line| !line.trim().is_empty() && !line.starts_with('{'));
    let fallback = || match status {
        0 => "the response from PostgreSQL is incomplete".to_owned(),
        status => format!("psql exited with status {status}"),
    };
    error_line.map_or_else(fallback, |line| line.trim().to_owned())
}
