//! Parses the output of the PostgreSQL probe: one JSON document per line, mixed with error
//! messages.

use std::collections::BTreeSet;

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{PostgresFacts, PostgresNeeds, Standing};
use crate::reading::{Fact, TIMED_OUT};

/// Parses the probe's output and exit status. Lines that are not JSON are error text. `result` is
/// `None` if the probe's output lacks this section.
pub(crate) fn read(asked: &PostgresNeeds, answer: Option<(&str, i32)>) -> PostgresFacts {
    let (body, status) = answer.unwrap_or_default();
    let rows: Vec<Value> = body.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let whole = rows.iter().any(|row| row.get("over").is_some());
    let why = trouble(body, status, answer.is_some());
    let unread = || if whole { None } else { Some(why.clone()) };
    let row = |kind: &str, name: &Value| rows.iter().find(|row| row.get(kind) == Some(name));
    let standing = rows.iter().find_map(|row| row.get("server").and_then(Value::as_str));
    let extension = |key: &(String, String)| {
        let of = |row: &&Value| row.get("database").and_then(Value::as_str) == Some(&key.0);
        let mut rows = rows.iter().filter(|row| row.get("extension").and_then(Value::as_str) == Some(&key.1));
        rows.find(of)
    };
    let each = |names: &BTreeSet<String>| -> Vec<(String, Value)> {
        names.iter().map(|name| (name.clone(), Value::from(name.as_str()))).collect()
    };
    let numbered = asked.grants.iter().enumerate().map(|(index, key)| (key.clone(), Value::from(index)));
    PostgresFacts {
        standing: match standing {
            Some("absent") => Fact::Absent,
            Some("leads") => Fact::Present(Standing::Leads),
            Some("follows") => Fact::Present(Standing::Follows),
            _ => Fact::Unreadable(why.clone()),
        },
        roles: each(&asked.roles).into_iter().map(|(k, v)| (k, typed(row("role", &v), unread()))).collect(),
        databases: each(&asked.databases)
            .into_iter()
            .map(|(k, v)| (k, typed(row("database", &v).filter(|r| r.get("owner").is_some()), unread())))
            .collect(),
        extensions: asked.extensions.iter().map(|k| (k.clone(), typed(extension(k), unread()))).collect(),
        grants: numbered.map(|(k, v)| (k, typed(row("grant", &v), unread()))).collect(),
        holdings: each(&asked.holdings)
            .into_iter()
            .map(|(k, v)| (k, typed(row("holder", &v), unread())))
            .collect(),
        in_force: asked.in_force.as_ref().map(|_| of_server(&rows, "in_force", &why)),
        powers: asked.powers.then(|| of_server(&rows, "powers", &why)),
    }
}

/// Parses a result that describes the whole server. It is absent if no server is running.
fn of_server<T: DeserializeOwned>(rows: &[Value], kind: &str, why: &str) -> Fact<T> {
    let none = rows.iter().any(|row| row.get("server").is_some_and(|server| server == "absent"));
    match rows.iter().find_map(|row| row.get(kind)) {
        None if none => Fact::Absent,
        found => typed(found, Some(why.to_owned())),
    }
}

fn fact<T>(found: Option<T>, unread: Option<String>) -> Fact<T> {
    match (found, unread) {
        (Some(found), _) => Fact::Present(found),
        (None, Some(why)) => Fact::Unreadable(why),
        (None, None) => Fact::Absent,
    }
}

fn typed<T: DeserializeOwned>(row: Option<&Value>, unread: Option<String>) -> Fact<T> {
    let Some(row) = row else { return fact(None, unread) };
    // The parser's error is discarded because it may quote the input, which can contain secrets.
    let odd = || Fact::Unreadable("PostgreSQL returned a response in an unexpected format".to_owned());
    T::deserialize(row).map_or_else(|_| odd(), Fact::Present)
}

/// Returns the reason for a missing result, preferring psql's own error message.
fn trouble(body: &str, status: i32, answered: bool) -> String {
    if !answered {
        return "the probe ended before it returned this result".to_owned();
    }
    if TIMED_OUT.contains(&status) {
        return "the PostgreSQL query timed out".to_owned();
    }
    let said = body.lines().rfind(|line| !line.trim().is_empty() && !line.starts_with('{'));
    let silent = || match status {
        0 => "the response from PostgreSQL is incomplete".to_owned(),
        status => format!("psql exited with status {status}"),
    };
    said.map_or_else(silent, |line| line.trim().to_owned())
}
