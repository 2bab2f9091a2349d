//! Parses the output of the PostgreSQL probe: one JSON document per line, mixed with error
//! messages.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{PostgresFacts, PostgresNeeds, ServerRole};
use crate::facts::reading::{Fact, TIMED_OUT};

/// Parses the probe's output and exit status. Lines that are not JSON are error text. `result` is
/// `None` if the probe's output lacks this section.
pub(crate) fn parse_facts(needs: &PostgresNeeds, result: Option<(&str, i32)>) -> PostgresFacts {
    let (body, status) = result.unwrap_or_default();
    let rows: Vec<Value> = body.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let is_complete = rows.iter().any(|row| row.get("over").is_some());
    let reason = failure_reason(body, status, result.is_some());
    let error_if_incomplete = || if is_complete { None } else { Some(reason.clone()) };
    let row = |kind: &str, name: &Value| rows.iter().find(|row| row.get(kind) == Some(name));
    let extension = |key: &(String, String)| {
        let is_in_database = |row: &&Value| row.get("database").and_then(Value::as_str) == Some(&key.0);
        let mut rows = rows.iter().filter(|row| row.get("extension").and_then(Value::as_str) == Some(&key.1));
        rows.find(is_in_database)
    };
    let database = |name: &Value| row("database", name).filter(|r| r.get("owner").is_some());
    PostgresFacts {
        server_role: parse_server_role(&rows, &reason),
        roles: facts_by_name(&needs.roles, |name| deserialize_fact(row("role", name), error_if_incomplete())),
        databases: facts_by_name(&needs.databases, |name| {
            deserialize_fact(database(name), error_if_incomplete())
        }),
        extensions: needs
            .extensions
            .iter()
            .map(|k| (k.clone(), deserialize_fact(extension(k), error_if_incomplete())))
            .collect(),
        schemas: facts_by_index(&needs.schemas, |index| {
            deserialize_fact(row("schema", index), error_if_incomplete())
        }),
        session_defaults: facts_by_index(&needs.session_defaults, |index| {
            deserialize_fact(row("session_default", index).map(|row| &row["value"]), error_if_incomplete())
        }),
        grants: facts_by_index(&needs.grants, |index| {
            deserialize_fact(row("grant", index), error_if_incomplete())
        }),
        ownership: facts_by_name(&needs.ownership, |name| {
            deserialize_fact(row("holder", name), error_if_incomplete())
        }),
        runtime_config: needs.runtime_config.as_ref().map(|_| server_wide_fact(&rows, "in_force", &reason)),
        elevated_privileges: needs.elevated_privileges.then(|| server_wide_fact(&rows, "powers", &reason)),
    }
}

/// Returns the fact for each name. `fact` receives the name as a JSON string.
fn facts_by_name<T>(names: &BTreeSet<String>, fact: impl Fn(&Value) -> Fact<T>) -> BTreeMap<String, Fact<T>> {
    names.iter().map(|name| (name.clone(), fact(&Value::from(name.as_str())))).collect()
}

/// Returns the fact for each key. `fact` receives the key's position as a JSON number.
fn facts_by_index<K: Clone + Ord, T>(
    keys: &BTreeSet<K>,
    fact: impl Fn(&Value) -> Fact<T>,
) -> BTreeMap<K, Fact<T>> {
    keys.iter().enumerate().map(|(index, key)| (key.clone(), fact(&Value::from(index)))).collect()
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
        found => deserialize_fact(found, Some(reason.to_owned())),
    }
}

fn to_fact<T>(found: Option<T>, error: Option<String>) -> Fact<T> {
    match (found, error) {
        (Some(found), _) => Fact::Present(found),
        (None, Some(reason)) => Fact::Unreadable(reason),
        (None, None) => Fact::Absent,
    }
}

fn deserialize_fact<T: DeserializeOwned>(row: Option<&Value>, error: Option<String>) -> Fact<T> {
    let Some(row) = row else { return to_fact(None, error) };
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
