//! Messages and hints for a value of the wrong TOML type.

use toml::de::DeValue;

use super::invalid::Confidence::{self, Exact, Example, Guess};
use super::invalid::{InvalidValue, toml_string};
use super::size::in_unit_of_key;
use crate::inventory::example::{self, first_quoted_value};
use crate::inventory::key::without_indices;
use crate::inventory::schema::Schema;

/// The maximum number of characters of a value that a message quotes.
const MAX_QUOTED_CHARS: usize = 40;

/// The type that a key expects. Its functions take and return values in TOML syntax.
#[derive(Clone, Copy)]
pub(crate) struct Expected {
    pub(crate) description: &'static str,
    pub(crate) accepts: fn(&str) -> bool,
    /// Returns the value with its mistakes corrected, or `None` if that is not possible.
    pub(crate) repair: fn(&str) -> Option<(String, Confidence)>,
}

/// A value whose TOML type is not the expected one.
pub(crate) struct Mismatch<'m, 't> {
    pub(crate) schema: &'m Schema,
    pub(crate) value: &'m DeValue<'t>,
    /// The value as it is written, or the header of a table.
    pub(crate) raw: &'m str,
    pub(crate) path: &'m str,
    /// The text that precedes a value in a hint, such as `port = `. It is empty for an item of a list.
    pub(crate) assignment: String,
    pub(crate) expected: Expected,
    /// False while another proposal is repaired, which bounds the search.
    pub(crate) can_repair: bool,
}

impl Mismatch<'_, '_> {
    pub(crate) fn explain(&self) -> InvalidValue {
        let expects = self.expected.description;
        let is_finite = !matches!(self.value, DeValue::Float(number) if number.as_str().contains(['n', 'i']));
        let message = format!("is {}{}; expected {expects}", abbreviate(self.raw), type_suffix(self.value));
        let invalid = InvalidValue::new(if is_finite { "HAC-E012" } else { "HAC-E013" }, message);
        if !self.is_inline() {
            return self.explain_header(invalid);
        }
        match self.first_valid(if is_finite { self.conversions() } else { Vec::new() }) {
            Some(fixed) => self.propose(invalid, fixed),
            None if expects == "a table" && self.path.contains('[') => {
                self.example(invalid, "{ NAME = VALUE }")
            }
            None if expects == "a table" => {
                invalid.help(format!("write the value as a table, [{}]", self.path))
            }
            None => self.example(invalid, ""),
        }
    }

    /// Builds the error for a single value or table where a list is expected. `item` describes an item.
    pub(crate) fn explain_list(&self, item: &str) -> InvalidValue {
        let raw = self.raw;
        if item == "a table" && self.value.is_table() {
            let invalid = InvalidValue::new("HAC-E012", "is a single table; expected an array of tables");
            let header = format!("[[{}]]", without_indices(self.path));
            return match raw.chars().next() {
                Some('{') => self.propose(invalid, (format!("[{raw}]"), Exact)),
                Some('[') => invalid.propose_toml(Exact, header, "write VALUE with double brackets"),
                _ => invalid.help(format!("put the keys below a header {header}")),
            };
        }
        let message = format!("is {}; expected a list in which each item is {item}", abbreviate(raw));
        let invalid = InvalidValue::new("HAC-E012", message);
        if item == "a table" {
            return invalid.help(format!(
                "put the keys of each item below a header [[{}]]",
                without_indices(self.path)
            ));
        }
        let text = self.value.as_str().unwrap_or_default();
        let unquoted =
            Some(text.to_owned()).filter(|text| text.starts_with('[') && DeValue::parse(text).is_ok());
        let split = [&[',', ';'][..], &[' ']].map(|separators| split_items(text, separators));
        let split = split.into_iter().flatten().map(|items| format!("[{}]", items.join(", ")));
        let lists = unquoted.into_iter().chain([format!("[{raw}]")]).chain(split);
        match self.first_valid(lists.filter(|_| self.is_inline()).map(|list| (list, Exact)).collect()) {
            Some(fixed) => self.propose(invalid, fixed),
            None => self.list_example(invalid, item),
        }
    }

    fn list_example(&self, invalid: InvalidValue, item: &str) -> InvalidValue {
        let examples = example::at_path(self.schema, self.path).into_iter();
        let mut examples = examples.chain(first_quoted_value(item).map(|item| format!("[{item}]")));
        match examples.find(|list| self.is_inline() && (self.expected.accepts)(list)) {
            Some(list) => self.propose(invalid, (list, Example)),
            None => invalid.help(format!("write a list in which each item is {item}")),
        }
    }

    /// Returns false if `raw` is a header or a dotted key, which a value cannot replace.
    fn is_inline(&self) -> bool {
        match self.value {
            DeValue::Table(_) => self.raw.starts_with('{'),
            DeValue::Array(_) => DeValue::parse(self.raw).is_ok(),
            _ => true,
        }
    }

    fn explain_header(&self, invalid: InvalidValue) -> InvalidValue {
        let (expects, header) = (self.expected.description, format!("[{}]", without_indices(self.path)));
        match self.value.as_array() {
            Some(tables) if expects == "a table" && tables.len() == 1 => {
                invalid.propose_toml(Exact, header, "write VALUE with single brackets")
            }
            Some(_) if expects == "a table" => {
                invalid.help(format!("put all keys below one header {header}"))
            }
            _ => invalid.help(format!("replace the table with a line that sets the key to {expects}")),
        }
    }

    /// Returns the first candidate that the type accepts, or else the first that it can repair.
    fn first_valid(&self, candidates: Vec<(String, Confidence)>) -> Option<(String, Confidence)> {
        let accepted = candidates.iter().find(|(value, _)| (self.expected.accepts)(value)).cloned();
        let repair = |(value, confidence): (String, Confidence)| {
            (self.expected.repair)(&value).map(|(fixed, repair)| (fixed, confidence.min(repair)))
        };
        accepted.or_else(|| candidates.into_iter().filter(|_| self.can_repair).find_map(repair))
    }

    fn propose(&self, invalid: InvalidValue, (fixed, confidence): (String, Confidence)) -> InvalidValue {
        let lead = if confidence == Exact { "write" } else { "write for example" };
        let is_unquoted =
            self.value.is_str() && confidence == Exact && !fixed.starts_with(['"', '\'', '[', '{']);
        let note = if is_unquoted { ", without quotes" } else { "" };
        invalid.propose_toml(confidence, fixed, &format!("{lead} {}VALUE{note}", self.assignment))
    }

    /// Proposes an example. Without one, the hint shows `form`, or else describes the type.
    fn example(&self, invalid: InvalidValue, form: &str) -> InvalidValue {
        // In Patroni's own configuration, this key is the switch.
        if self.path == "postgres.synchronous_mode"
            && let Some(is_on) = self.value.as_bool()
        {
            return invalid.help(format!("replace the line with synchronous = {is_on}"));
        }
        let expects = self.expected.description;
        let mut examples =
            example::at_path(self.schema, self.path).into_iter().chain(first_quoted_value(expects));
        let meaning = self.meaning_of_number();
        let is_required = self.schema.key_at(self.path).is_some_and(|(_, key)| key.required);
        match examples.find(|example| (self.expected.accepts)(example)) {
            Some(example) => invalid.propose_toml(
                Example,
                example,
                &format!("write for example {}VALUE{meaning}", self.assignment),
            ),
            None if !form.is_empty() => invalid.help(format!("use the form {}{form}", self.assignment)),
            None if is_required || self.path.ends_with(']') => {
                invalid.help(format!("write {expects}{meaning}"))
            }
            None => invalid.help(format!("write {expects}{meaning}, or remove the line")),
        }
    }

    /// If text is written for a plain number, returns the description of the key, which names its unit.
    fn meaning_of_number(&self) -> String {
        let is_plain_number = self.value.is_str() && self.expected.description.contains("integer");
        let key = self.schema.key_at(self.path).filter(|_| is_plain_number);
        key.map_or_else(String::new, |(_, key)| format!(" ({})", key.summary()))
    }

    /// Returns the value converted to other TOML types, most likely first.
    fn conversions(&self) -> Vec<(String, Confidence)> {
        let (raw, expects) = (self.raw, self.expected.description);
        let quoted = (toml_string(raw), Exact);
        match self.value {
            DeValue::String(text) => string_conversions(text.trim(), self.path, expects),
            DeValue::Integer(number) => {
                let boolean =
                    [("0", "false"), ("1", "true")].into_iter().find(|(bit, _)| *bit == number.as_str());
                let seconds = expects.contains("\"10s\"").then(|| (format!("\"{raw}s\""), Guess));
                boolean
                    .map(|(_, word)| (word.to_owned(), Exact))
                    .into_iter()
                    .chain(seconds)
                    .chain([quoted])
                    .collect()
            }
            DeValue::Float(number) => match number.as_str().split_once('.') {
                Some((whole, rest)) if rest.bytes().all(|b| b == b'0') => {
                    vec![(whole.to_owned(), Exact), quoted]
                }
                Some((whole, _)) if whole != "0" => vec![quoted, (whole.to_owned(), Guess)],
                Some((_, fraction)) if self.path.contains("threshold") || self.path.ends_with("_target") => {
                    vec![(format!("{fraction:0<2.2}").trim_start_matches('0').to_owned(), Guess), quoted]
                }
                _ => vec![quoted],
            },
            DeValue::Boolean(false) if expects.contains("\"off\"") => vec![(toml_string("off"), Exact)],
            DeValue::Datetime(_) => vec![quoted],
            DeValue::Array(items) => {
                // Without the list, Kubernetes' `[{ name = "A", value = "b" }]` would define `name` and `value`.
                let is_single = items.len() == 1 && items[0].get_ref().get("value").is_none();
                let only = first_item(raw).filter(|_| is_single).map(|item| (item, Exact));
                assignments_as_table(items.iter().map(|item| item.get_ref().as_str()))
                    .into_iter()
                    .chain(only)
                    .collect()
            }
            _ => Vec::new(),
        }
    }
}

fn string_conversions(text: &str, path: &str, expects: &str) -> Vec<(String, Confidence)> {
    let word = text.to_lowercase();
    let boolean = match word.as_str() {
        "yes" | "y" | "on" | "1" | "enabled" => Some("true"),
        "no" | "n" | "off" | "0" | "disabled" => Some("false"),
        _ => None,
    };
    let is_bare = word.chars().all(|c| c.is_ascii_alphanumeric() || "+-_.".contains(c));
    let unquoted = boolean.map(str::to_owned).into_iter().chain(is_bare.then(|| word.clone()));
    let size = in_unit_of_key(path, text).map(|size| size.to_string());
    let table = assignments_as_table([Some(text)].into_iter()).filter(|_| expects == "a table");
    let number = text.strip_suffix('%').map(str::trim);
    let number =
        number.filter(|number| number.parse::<u32>().is_ok()).map(|number| (number.to_owned(), Guess));
    [toml_string(text)]
        .into_iter()
        .chain(unquoted)
        .chain(size)
        .map(|value| (value, Exact))
        .chain(table)
        .chain(number)
        .collect()
}

/// Returns the first item of a list in TOML syntax, as it is written.
fn first_item(list: &str) -> Option<String> {
    let parsed = DeValue::parse(list).ok()?;
    Some(list.get(parsed.get_ref().as_array()?.first()?.span())?.to_owned())
}

/// Converts strings of the form `NAME=VALUE`, which Compose and the shell use, to an inline table.
fn assignments_as_table<'t>(items: impl Iterator<Item = Option<&'t str>>) -> Option<(String, Confidence)> {
    let entry = |item: Option<&str>| {
        let (name, value) = item?.split_once('=')?;
        let is_bare = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
        Some(format!(
            "{} = {}",
            if is_bare { name.to_owned() } else { toml_string(name) },
            toml_string(value)
        ))
    };
    let entries: Vec<String> = items.map(entry).collect::<Option<_>>()?;
    Some((if entries.is_empty() { "{}".to_owned() } else { format!("{{ {} }}", entries.join(", ")) }, Exact))
}

/// Splits `text` into TOML strings, if it contains one of the `separators`.
fn split_items(text: &str, separators: &[char]) -> Option<Vec<String>> {
    let items = text.split(separators).map(str::trim).filter(|item| !item.is_empty());
    Some(items.map(toml_string).collect::<Vec<_>>())
        .filter(|items| text.contains(separators) && !items.is_empty())
}

/// Returns the error for an item of a list that holds several valid items in one string.
pub(crate) fn joined_items(item: &DeValue<'_>, accepts: fn(&str) -> bool) -> Option<InvalidValue> {
    let text = item.as_str()?;
    let items = split_items(text, &[',', ';']).filter(|items| items.len() > 1)?;
    (!accepts(&toml_string(text)) && items.iter().all(|item| accepts(item))).then(|| {
        InvalidValue::new(
            "HAC-E030",
            format!("is {}, which lists several values", abbreviate(&toml_string(text))),
        )
        .propose_toml(Exact, items.join(", "), "write each as a separate list item: VALUE")
    })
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

fn abbreviate(raw: &str) -> String {
    let line = raw.lines().next().unwrap_or_default();
    if line.chars().count() <= MAX_QUOTED_CHARS && line == raw {
        return line.escape_debug().to_string().replace("\\\"", "\"").replace("\\'", "'");
    }
    line.chars().take(MAX_QUOTED_CHARS).chain(['…']).collect()
}
