//! Derives the fix of a rule's problem from its hint.
//!
//! Playbooks declare their hints as text, so all rules share one convention. A hint proposes an edit if it
//! starts with `write KEY = VALUE`, `set KEY = VALUE`, `write VALUE`, `did you mean VALUE` or
//! `remove the line`. `in [TABLE]` after the value selects another table.

use std::ops::Range;

use super::example::leading_value;
use super::file::Inventory;
use crate::base::fix::Fix;
use crate::base::problem::Problem;

const LEADS: [&str; 6] =
    ["write for example ", "write, for example, ", "write ", "set ", "add a line ", "did you mean "];

/// Attaches the edit that the hint of `problem` spells out, unless the problem has a fix.
pub(super) fn with_fix(problem: Problem, inventory: &Inventory) -> Problem {
    let span = problem.location().span;
    let is_candidate = problem.fix.is_none() && std::sync::Arc::ptr_eq(&problem.source, &inventory.source);
    match problem.help.as_deref().filter(|_| is_candidate).and_then(|help| fix_of(help, &span, inventory)) {
        Some(fix) => problem.fix(fix),
        None => problem,
    }
}

fn fix_of(help: &str, span: &Range<usize>, inventory: &Inventory) -> Option<Fix> {
    let path = || inventory.spans.iter().rfind(|(_, known)| *known == span).map(|(path, _)| path.as_str());
    if help.starts_with("remove the line") && !help.starts_with("remove the line and") {
        return path().and_then(|_| Fix::remove_line(&inventory.source.text, span));
    }
    if let Some(address) = help.strip_prefix("the next free address is ") {
        return set_value(path()?, &format!("\"{address}\""), inventory);
    }
    let rest = LEADS.iter().find_map(|lead| help.strip_prefix(lead))?;
    if let Some(value) = leading_value(rest) {
        return set_value(path()?, value, inventory);
    }
    let (key, rest) = rest.split_once(" = ").filter(|(key, _)| !key.contains(' '))?;
    let value = leading_value(rest)
        .filter(|value| !value.contains("...") && !rest[value.len()..].starts_with(" and "))?;
    let table = match rest[value.len()..].strip_prefix(" in ") {
        Some(other) => other.strip_prefix('[')?.split(']').next()?,
        None if is_header(span, inventory) => path()?,
        None => path()?.rsplit_once('.')?.0,
    };
    set_value(&format!("{table}.{key}"), value, inventory)
}

fn is_header(span: &Range<usize>, inventory: &Inventory) -> bool {
    let before = inventory.source.text.get(..span.start).unwrap_or_default();
    before.trim_end_matches([' ', '\t']).ends_with('\n')
        && inventory.source.text[before.len()..].starts_with('[')
}

/// Returns the edit that sets the value at `path`, if `value` has a suitable type.
fn set_value(path: &str, value: &str, inventory: &Inventory) -> Option<Fix> {
    let key = inventory.catalog.schema().key_at(path).map(|(_, key)| key);
    let whole = if path.ends_with(']') { format!("[{value}]") } else { value.to_owned() };
    if key.is_some_and(|key| !(key.accepts)(&whole)) {
        return None;
    }
    if let Some(span) = inventory.spans.get(path) {
        return (!is_header(span, inventory)).then(|| Fix::suggested(span.clone(), value));
    }
    let header = inventory.spans.get(path.rsplit_once('.')?.0)?;
    Fix::add_line(&inventory.source.text, header, &format!("{} = {value}", key?.name))
}
