//! Compares two versions of a configuration file by setting name instead of by line.

use std::collections::BTreeSet;

use console::measure_text_width as width_of;

use crate::playbook::lint::Config;

/// The maximum width of a `name: old -> new` line. A longer change is printed on two lines.
const MAX_LINE_WIDTH: usize = 80;
/// The maximum length of a list or table value. A longer value is easier to read in a line diff.
const MAX_NESTED_LENGTH: usize = 60;

/// Returns the changed settings, or `None` if a line diff is clearer: the file cannot be parsed
/// into named settings, a multi-line or long nested value changes, or a value is inserted in the
/// middle of a list.
pub(super) fn diff_by_key(path: &str, old: &str, new: &str) -> Option<String> {
    let (old, new) = Some((old, new)).filter(|(old, new)| old != new)?;
    let (old, new) = (Config::read(path, old)?, Config::read(path, new)?);
    let names: BTreeSet<&str> = old.names().chain(new.names()).collect();
    let changed = names.into_iter().map(|name| diff_values(name, old.values(name), new.values(name)));
    let lines: Vec<String> = changed.collect::<Option<Vec<_>>>()?.concat();
    if lines.is_empty() {
        return Some("only comments, order or whitespace differ".to_owned());
    }
    Some(lines.join("\n"))
}

fn diff_values(name: &str, from: &[String], to: &[String]) -> Option<Vec<String>> {
    let common_prefix = from.iter().zip(to).take_while(|(from, to)| from == to).count();
    let (from, to) = (&from[common_prefix..], &to[common_prefix..]);
    let common_suffix = from.iter().rev().zip(to.iter().rev()).take_while(|(from, to)| from == to).count();
    let (from, to) = (&from[..from.len() - common_suffix], &to[..to.len() - common_suffix]);
    let nested = |value: &String| value.starts_with(['[', '{']) && value.len() > MAX_NESTED_LENGTH;
    let unclear = from.iter().chain(to).any(|value| value.contains('\n') || nested(value));
    if unclear || (to.len() > from.len() && common_suffix > 0) {
        return None;
    }
    let count = from.len().max(to.len());
    Some((0..count).map(|at| format_change(name, from.get(at), to.get(at))).collect())
}

fn format_change(name: &str, from: Option<&String>, to: Option<&String>) -> String {
    let value = |text: &String| if text.is_empty() { "(none)".to_owned() } else { text.clone() };
    let signed =
        |(sign, text): (char, Option<&String>)| text.map(|text| format!("{sign}{name}: {}", value(text)));
    if let (Some(from), Some(to)) = (from, to) {
        let whole = format!("{name}: {} -> {}", value(from), value(to));
        if width_of(&whole) <= MAX_LINE_WIDTH {
            return whole;
        }
    }
    [('-', from), ('+', to)].into_iter().filter_map(signed).collect::<Vec<_>>().join("\n")
}
