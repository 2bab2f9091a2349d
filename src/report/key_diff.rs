//! Compares two versions of a configuration file by setting name instead of by line.

use std::collections::BTreeSet;

use console::measure_text_width as width_of;

use crate::lint::Config;

/// The maximum width of a `name: old -> new` line. A longer change is printed on two lines.
const WIDTH: usize = 80;
/// The maximum length of a list or table value. A longer value is easier to read in a line diff.
const NESTED: usize = 60;

/// Returns the changed settings, or `None` if a line diff is clearer: the file cannot be parsed
/// into named settings, a multi-line or long nested value changes, or a value is inserted in the
/// middle of a list.
pub(super) fn by_key(path: &str, old: &str, new: &str) -> Option<String> {
    let (old, new) = Some((old, new)).filter(|(old, new)| old != new)?;
    let (old, new) = (Config::read(path, old)?, Config::read(path, new)?);
    let names: BTreeSet<&str> = old.names().chain(new.names()).collect();
    let changed = names.into_iter().map(|name| changed(name, old.values(name), new.values(name)));
    let lines: Vec<String> = changed.collect::<Option<Vec<_>>>()?.concat();
    if lines.is_empty() {
        return Some("only comments, order or whitespace differ".to_owned());
    }
    Some(lines.join("\n"))
}

fn changed(name: &str, from: &[String], to: &[String]) -> Option<Vec<String>> {
    let before = from.iter().zip(to).take_while(|(from, to)| from == to).count();
    let (from, to) = (&from[before..], &to[before..]);
    let behind = from.iter().rev().zip(to.iter().rev()).take_while(|(from, to)| from == to).count();
    let (from, to) = (&from[..from.len() - behind], &to[..to.len() - behind]);
    let nested = |value: &String| value.starts_with(['[', '{']) && value.len() > NESTED;
    let unclear = from.iter().chain(to).any(|value| value.contains('\n') || nested(value));
    if unclear || (to.len() > from.len() && behind > 0) {
        return None;
    }
    let count = from.len().max(to.len());
    Some((0..count).map(|at| line(name, from.get(at), to.get(at))).collect())
}

fn line(name: &str, from: Option<&String>, to: Option<&String>) -> String {
    let value = |text: &String| if text.is_empty() { "(none)".to_owned() } else { text.clone() };
    let signed =
        |(sign, text): (char, Option<&String>)| text.map(|text| format!("{sign}{name}: {}", value(text)));
    if let (Some(from), Some(to)) = (from, to) {
        let whole = format!("{name}: {} -> {}", value(from), value(to));
        if width_of(&whole) <= WIDTH {
            return whole;
        }
    }
    [('-', from), ('+', to)].into_iter().filter_map(signed).collect::<Vec<_>>().join("\n")
}
