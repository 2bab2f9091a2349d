//! Messages and hints for a value of the wrong TOML type.

use toml::de::DeValue;

use super::invalid::InvalidValue;
use crate::inventory::example::first_quoted_value;
use crate::inventory::schema::Schema;

/// The maximum number of characters of a value that a message quotes.
const MAX_QUOTED_CHARS: usize = 40;

/// Returns true if the key accepts a value, given in TOML syntax.
type Accepts = fn(&str) -> bool;

pub(crate) fn explain(
    schema: &Schema,
    value: &DeValue<'_>,
    raw: &str,
    path: &str,
    expects: &str,
    accepts: Accepts,
) -> InvalidValue {
    let key = path.rsplit('.').next().unwrap_or(path);
    let code = match value {
        DeValue::Float(number) if number.as_str().contains(['n', 'i']) => "HAC-E013",
        _ => "HAC-E012",
    };
    let invalid =
        InvalidValue::new(code, format!("is {}{}; expected {expects}", abbreviate(raw), type_suffix(value)));
    let assignment =
        |value: &str| if key.ends_with(']') { value.to_owned() } else { format!("{key} = {value}") };
    let suggestion =
        conversions(value, raw, expects).into_iter().find(|fixed| code == "HAC-E012" && accepts(fixed));
    let unquoted =
        matches!(value, DeValue::String(_)) && !suggestion.iter().any(|fixed| fixed.starts_with('"'));
    match suggestion {
        Some(fixed) if unquoted => invalid.help(format!("write {}, without quotes", assignment(&fixed))),
        Some(fixed) => invalid.help(format!("write {}", assignment(&fixed))),
        None if expects == "a table" => invalid.help(format!("write the value as a table, [{path}]")),
        None => {
            match first_quoted_value(expects)
                .or_else(|| schema.default_of(path))
                .filter(|example| accepts(example))
            {
                Some(example) => invalid.help(format!("write for example {}", assignment(&example))),
                None => invalid.help(format!("write {expects}, or remove the line")),
            }
        }
    }
}

/// Builds the error for a single value or table where a list is expected.
pub(crate) fn no_list(
    value: &DeValue<'_>,
    raw: &str,
    path: &str,
    item: &str,
    accepts: Accepts,
) -> InvalidValue {
    if matches!(value, DeValue::Table(_)) {
        return InvalidValue::new("HAC-E012", "is a single table; expected an array of tables")
            .help(format!("write [[{path}]] with double brackets"));
    }
    let key = path.rsplit('.').next().unwrap_or(path);
    let invalid = InvalidValue::new(
        "HAC-E012",
        format!("is {}; expected a list in which each item is {item}", abbreviate(raw)),
    );
    let lists = [raw.to_owned(), format!("\"{raw}\"")].map(|item| format!("[{item}]"));
    match lists.into_iter().find(|list| accepts(list)) {
        Some(list) => invalid.help(format!("write {key} = {list}")),
        None => invalid.help(format!("write {key} = [...], with {item} in it")),
    }
}

fn type_suffix(value: &DeValue<'_>) -> &'static str {
    match value {
        DeValue::String(_) => ", a string",
        DeValue::Integer(_) => "",
        DeValue::Float(number) if number.as_str().contains("nan") => ", not a number",
        DeValue::Float(number) if number.as_str().contains("inf") => ", infinite",
        DeValue::Float(_) => ", a decimal number",
        DeValue::Boolean(_) => ", a boolean",
        DeValue::Datetime(_) => ", a date or time",
        DeValue::Array(_) => ", a list",
        DeValue::Table(_) => ", a table",
    }
}

/// Returns the value converted to other TOML types, most likely first. The caller picks the first one
/// that the key accepts.
fn conversions(value: &DeValue<'_>, raw: &str, expects: &str) -> Vec<String> {
    match value {
        DeValue::String(text) => {
            let text = text.trim().to_lowercase();
            let boolean = match text.as_str() {
                "yes" | "on" | "1" | "enabled" => "true",
                "no" | "off" | "0" | "disabled" => "false",
                other => other,
            };
            vec![boolean.to_owned(), text]
        }
        DeValue::Integer(number) => {
            let boolean = if number.as_str() == "1" { "true" } else { "false" };
            let boolean = ["0", "1"].contains(&number.as_str()).then(|| boolean.to_owned());
            let seconds = expects.contains("\"10s\"").then(|| format!("\"{raw}s\""));
            boolean.into_iter().chain(seconds).chain([format!("\"{raw}\"")]).collect()
        }
        DeValue::Float(number) => {
            let whole = number.as_str().split_once('.').filter(|(_, rest)| rest.bytes().all(|b| b == b'0'));
            whole.map(|(whole, _)| whole.to_owned()).into_iter().chain([format!("\"{raw}\"")]).collect()
        }
        DeValue::Datetime(_) => vec![format!("\"{raw}\"")],
        DeValue::Array(items) if items.len() == 1 => {
            vec![raw.trim_matches(['[', ']', ' ', ',', '\n']).to_owned()]
        }
        _ => Vec::new(),
    }
}

fn abbreviate(raw: &str) -> String {
    let line = raw.lines().next().unwrap_or_default();
    if line.chars().count() <= MAX_QUOTED_CHARS && line == raw {
        return line.escape_debug().to_string().replace("\\\"", "\"");
    }
    line.chars().take(MAX_QUOTED_CHARS).chain(['…']).collect()
}
