//! The conversions of a value that need more than a pattern: lists, tables and units.

use serde_json::{Map, Value as Json, json};

use super::toml_value::plain_text;
use crate::inventory::value::size::{in_unit_of_key, split_number};

/// Returns `value` in the shape that a key named `key` takes. The caller checks that the key accepts it.
pub(super) fn reshape(key: &str, value: &Json) -> Option<Json> {
    let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter();
    match (key, value) {
        ("volumes", _) => items.map(mount).collect::<Option<Map<_, _>>>().map(Json::Object),
        ("env" | "build_args", Json::Array(_)) => {
            let entry = |item: &Json| Some((item["name"].as_str()?.to_owned(), item.get("value")?.clone()));
            items.map(entry).collect::<Option<Map<_, _>>>().map(Json::Object)
        }
        ("tags", Json::Object(labels)) => {
            labels.iter().map(|(name, value)| Some(format!("{name}-{}", plain_text(value)?))).collect()
        }
        ("user" | "database", _) => items.map(named_table).collect(),
        ("allow", _) => items.map(firewall_rule).collect(),
        ("image", Json::Object(parts)) if parts.len() == 2 => {
            let (repository, tag) = (value["repository"].as_str()?, plain_text(&value["tag"])?);
            Some(Json::String(format!("{repository}:{tag}")))
        }
        ("rate_limit", Json::String(text)) => requests_per_second(text).map(Json::from),
        (_, Json::String(text)) if key.ends_with("_days") => months_in_days(text).map(Json::from),
        (_, Json::String(text)) => in_unit_of_key(key, text).map(Json::from),
        _ => None,
    }
}

fn named_table(name: &Json) -> Option<Json> {
    let name = name.as_str()?;
    Some(json!({ "name": name }))
}

/// Converts Compose's `SOURCE:PATH:ro` to a path and its volume. A relative or missing source becomes a name.
fn mount(item: &Json) -> Option<(String, Json)> {
    let text = item.as_str()?;
    let mode = if text.ends_with(":ro") { ":ro" } else { "" };
    let text = text.trim_end_matches(":ro").trim_end_matches(":rw");
    let (source, path) = match text.rsplit_once(":/") {
        Some(parts) => parts,
        None => (text.rsplit('/').next()?, text.strip_prefix('/')?),
    };
    let source = if source.starts_with(['.', '~']) { source.rsplit('/').next()? } else { source };
    Some((format!("/{path}"), Json::String(format!("{source}{mode}"))))
}

/// Converts ufw's `PORT` or `PORT/PROTOCOL`.
fn firewall_rule(item: &Json) -> Option<Json> {
    let text = plain_text(item)?;
    let (port, protocol) = text.split_once('/').unwrap_or((text.as_str(), "tcp"));
    let port: u16 = port.parse().ok()?;
    Some(if protocol == "tcp" {
        json!({ "port": port })
    } else {
        json!({ "port": port, "protocol": protocol })
    })
}

/// Converts a rate such as `600r/m`, `100 per second` or `10rps`, and rounds it up.
fn requests_per_second(text: &str) -> Option<u64> {
    let (number, rest) = split_number(text);
    let seconds = match rest.rsplit(['/', ' ']).next()? {
        "s" | "1s" | "sec" | "second" | "rps" => 1,
        "m" | "1m" | "min" | "minute" | "rpm" => 60,
        "h" | "1h" | "hour" => 3600,
        _ => return None,
    };
    Some(number.parse::<u64>().ok()?.div_ceil(seconds))
}

/// Converts a period such as `3 months`, with 30 days in a month.
fn months_in_days(text: &str) -> Option<u64> {
    let (number, unit) = split_number(text);
    ["mo", "month", "months"].contains(&unit.trim()).then_some(number.parse::<u64>().ok()?.checked_mul(30)?)
}
