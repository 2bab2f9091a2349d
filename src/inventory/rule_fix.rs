//! Locates the edit of a rule's hint in the inventory's text.

use std::ops::Range;

use toml::de::DeValue;

use super::file::Inventory;
use crate::base::fix::Fix;
use crate::base::hint::Edit;
use crate::base::problem::Problem;

/// Turns the edit of `problem` into its fix, unless it has one.
pub(super) fn with_fix(problem: Problem, inventory: &Inventory) -> Problem {
    let span = problem.location().span;
    let is_candidate = problem.fix.is_none() && std::sync::Arc::ptr_eq(&problem.source, &inventory.source);
    match problem.edit.as_deref().filter(|_| is_candidate).and_then(|edit| locate(edit, &span, inventory)) {
        Some(fix) => problem.fix(fix),
        None => problem,
    }
}

fn locate(edit: &Edit, span: &Range<usize>, inventory: &Inventory) -> Option<Fix> {
    let path = || inventory.spans.iter().rfind(|(_, known)| *known == span).map(|(path, _)| path.as_str());
    match edit {
        Edit::RemoveLine => path().and_then(|_| Fix::remove_line(&inventory.source.text, span)),
        Edit::Replace(value) => set_value(path()?, value, inventory),
        Edit::Set { table, key, value } => {
            let table = match table {
                Some(other) => other,
                None if is_header(span, inventory) => path()?,
                None => path()?.rsplit_once('.')?.0,
            };
            set_value(&format!("{table}.{key}"), value, inventory)
        }
    }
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
    if DeValue::parse(value).is_err() || key.is_some_and(|key| !(key.accepts)(&whole)) {
        return None;
    }
    if let Some(span) = inventory.spans.get(path) {
        return (!is_header(span, inventory)).then(|| Fix::suggested(span.clone(), value));
    }
    let header = inventory.spans.get(path.rsplit_once('.')?.0)?;
    Fix::add_line(&inventory.source.text, header, &format!("{} = {value}", key?.name))
}
