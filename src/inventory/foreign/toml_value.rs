//! Conversions between TOML text and the JSON values on which translations work.

use serde_json::Value as Json;
use toml::de::DeValue;

use crate::inventory::value::invalid::toml_string;

/// Converts a parsed value. A date becomes a string, and a number that JSON cannot hold becomes null.
pub(in crate::inventory) fn to_json(value: &DeValue<'_>) -> Json {
    match value {
        DeValue::String(text) => Json::String(text.to_string()),
        DeValue::Integer(number) => {
            i64::from_str_radix(number.as_str(), number.radix()).map_or(Json::Null, Json::from)
        }
        DeValue::Float(number) => number.as_str().parse::<f64>().map_or(Json::Null, Json::from),
        DeValue::Boolean(flag) => Json::Bool(*flag),
        DeValue::Datetime(date) => Json::String(date.to_string()),
        DeValue::Array(items) => Json::Array(items.iter().map(|item| to_json(item.get_ref())).collect()),
        DeValue::Table(table) => Json::Object(
            table.iter().map(|(key, value)| (key.get_ref().to_string(), to_json(value.get_ref()))).collect(),
        ),
    }
}

/// Formats a value as TOML on one line.
pub(super) fn to_toml(value: &Json) -> String {
    match value {
        Json::String(text) => toml_string(text),
        Json::Array(items) => format!("[{}]", items.iter().map(to_toml).collect::<Vec<_>>().join(", ")),
        Json::Object(table) if !table.is_empty() => {
            let entries =
                table.iter().map(|(name, value)| format!("{} = {}", toml_key(name), to_toml(value)));
            format!("{{ {} }}", entries.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

/// Returns `name` as a TOML key, in quotes if it needs them.
pub(super) fn toml_key(name: &str) -> String {
    let is_bare = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    if is_bare { name.to_owned() } else { toml_string(name) }
}

/// Returns a single value without quotes, or the items of a list separated by spaces.
pub(super) fn plain_text(value: &Json) -> Option<String> {
    match value {
        Json::String(text) => Some(text.clone()),
        Json::Array(items) => Some(items.iter().map(plain_text).collect::<Option<Vec<_>>>()?.join(" ")),
        Json::Object(_) | Json::Null => None,
        other => Some(other.to_string()),
    }
}
