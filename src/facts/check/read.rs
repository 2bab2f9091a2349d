//! Reads and validates the table of a declared check.

use std::net::Ipv4Addr;

use serde_json::{Map, Value};

use super::condition::Condition;
use crate::base::url::UrlParts;
use crate::facts::services::sql::SqlQuery;

/// The key that selects each kind of condition, and the other keys that it takes.
const KINDS: [(&str, &[&str]); 11] = [
    ("file", &["matches", "same_as"]),
    ("address", &[]),
    ("listening", &[]),
    ("tcp", &["timeout"]),
    ("http", &["ca", "timeout"]),
    ("unit", &["state"]),
    ("image", &[]),
    ("query", &["port"]),
    ("not", &[]),
    ("all", &[]),
    ("any", &[]),
];

type Table = Map<String, Value>;

pub(super) fn condition(value: &Value) -> Result<Condition, String> {
    let table = match value {
        Value::String(command) if !command.trim().is_empty() => return Ok(Condition::Shell(command.clone())),
        Value::Object(table) => table,
        _ => return Err(format!("a check must be a command or a table, found {value}")),
    };
    let kind = kind_of(table)?;
    let or = |key, default: &str| Ok::<_, String>(text(table, key)?.unwrap_or_else(|| default.to_owned()));
    let subject = || or(kind, "");
    Ok(match kind {
        "file" => match (text(table, "matches")?, text(table, "same_as")?) {
            (None, None) => Condition::Exists(subject()?),
            (Some(pattern), None) => Condition::Matches { path: subject()?, pattern },
            (None, Some(other)) => Condition::SameContent(subject()?, other),
            _ => return Err("a check takes either `matches` or `same_as`; combine two with `all`".to_owned()),
        },
        "address" => Condition::HasAddress(subject()?),
        "listening" => Condition::Listening(subject()?),
        "tcp" => Condition::Tcp { server: subject()?, seconds: or("timeout", "3")? },
        "http" => Condition::Http { url: subject()?, ca: text(table, "ca")?, seconds: or("timeout", "3")? },
        "unit" => Condition::Unit { name: subject()?, state: or("state", "active")? },
        "image" => Condition::Image(subject()?),
        "query" => Condition::Query(SqlQuery::new(&or("port", "5432")?, &subject()?)),
        "not" => Condition::Not(Box::new(condition(&table[kind])?)),
        "all" => Condition::All(parts(table, kind)?),
        _ => Condition::Any(parts(table, kind)?),
    })
}

fn kind_of(table: &Table) -> Result<&'static str, String> {
    let Some((kind, options)) = KINDS.iter().find(|(kind, _)| table.contains_key(*kind)) else {
        return Err(format!("a check needs one of the keys {}", KINDS.map(|(kind, _)| kind).join(", ")));
    };
    let accepted = if options.is_empty() {
        "no other key".to_owned()
    } else {
        format!("only {}", options.join(" and "))
    };
    match table.keys().find(|key| key != kind && !options.contains(&key.as_str())) {
        Some(key) => Err(format!("unknown key `{key}`: a check with `{kind}` takes {accepted}")),
        None => Ok(kind),
    }
}

fn parts(table: &Table, key: &str) -> Result<Vec<Condition>, String> {
    let list = table[key].as_array().filter(|list| !list.is_empty());
    list.ok_or_else(|| format!("`{key}` must be a list of at least one check"))?
        .iter()
        .map(condition)
        .collect()
}

/// Returns the value of a key. A template is validated once it has been rendered.
fn text(table: &Table, key: &str) -> Result<Option<String>, String> {
    let Some(value) = table.get(key) else { return Ok(None) };
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let is_port = |text: &str| text.parse::<u16>().is_ok_and(|port| port > 0);
    let is_web_url = || UrlParts::split(&text).is_some_and(|url| matches!(url.scheme, "http" | "https"));
    let (is_valid, expected) = match key {
        "file" | "same_as" | "ca" => (text.starts_with('/'), "an absolute path"),
        "address" => (text.parse::<Ipv4Addr>().is_ok(), "an IPv4 address"),
        "listening" | "port" => (is_port(&text), "a port"),
        "tcp" => (
            !text.starts_with('-') && text.rsplit_once(':').is_some_and(|(_, port)| is_port(port)),
            "HOST:PORT",
        ),
        "http" => (is_web_url() && !text.contains(char::is_whitespace), "an http:// or https:// URL"),
        "image" => (
            !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-/:@".contains(c)),
            "an image",
        ),
        "timeout" => (text.parse::<u16>().is_ok_and(|seconds| seconds > 0), "a number of seconds"),
        "state" => (matches!(&*text, "active" | "enabled" | "failed"), "active, enabled or failed"),
        _ => (value.is_string() && !text.trim().is_empty(), "a string that is not empty"),
    };
    let is_template = value.is_string() && (text.contains("{{") || text.contains("{%"));
    if is_valid || is_template {
        Ok(Some(text))
    } else {
        Err(format!("`{key}` must be {expected}, found {value}"))
    }
}
