//! Suppression of the problems that rules find only because a value or key was rejected.
//!
//! The rules see a default in place of a rejected value. To tell which of their problems are real, they run
//! again on the inventory with the proposed fixes applied.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use super::base_file::merged_text;
use super::file::Inventory;
use super::key::without_indices;
use crate::base::fix::apply_fixes;
use crate::base::problem::{Problem, Severity};
use crate::base::span::Source;

/// Returns the problems in `found` that do not depend on the errors in `earlier`. `check` returns the problems
/// of another inventory text.
pub(super) fn independent(
    mut found: Vec<Problem>,
    earlier: &[Problem],
    inventory: &Inventory,
    check: impl FnOnce(&str) -> Vec<Problem>,
) -> Vec<Problem> {
    let causes: Vec<&Problem> =
        earlier.iter().filter(|problem| problem.severity == Severity::Error).collect();
    if causes.is_empty() || found.is_empty() {
        return found;
    }
    // An expression of a playbook fails if a required value is missing.
    found.retain(|problem| Arc::ptr_eq(&problem.source, &inventory.source));
    // If the intended value is unknown, so is the outcome of the rules about its key.
    let unknown = causes.iter().filter(|cause| !cause.fix.as_ref().is_some_and(|fix| fix.is_exact));
    for (cause, path) in unknown.filter_map(|cause| Some((cause, rejected_path(cause, inventory)?))) {
        // Almost every rule depends on the nodes, and other tables refer to a Proxmox server by name.
        if cause.code == "HAC-E012"
            && cause.fix.is_none()
            && ["node[", "truenas.", "proxmox["].iter().any(|table| path.starts_with(table))
        {
            return Vec::new();
        }
        let is_key = inventory.catalog.schema().key_at(path).is_some();
        let path = path.rsplit_once('.').filter(|_| !is_key).map_or(path, |(map, _)| map);
        found.retain(|problem| !is_about(problem, path, inventory));
    }
    if let Some(text) = repaired_text(&causes, inventory).filter(|_| !found.is_empty()) {
        let remaining: BTreeSet<_> = check(&text).iter().map(identity).collect();
        found.retain(|problem| remaining.contains(&identity(problem)));
    }
    found
}

/// Returns the path of the value that `cause` rejects. The span of a literal secret excludes its quotes.
fn rejected_path<'i>(cause: &Problem, inventory: &'i Inventory) -> Option<&'i str> {
    let span = cause.location().span.clone();
    let quoted = span.start.saturating_sub(1)..span.end + 1;
    path_at(&span, inventory).or_else(|| path_at(&quoted, inventory).filter(|_| cause.code == "HAC-E060"))
}

/// Returns the path of the value or table at `span`.
fn path_at<'i>(span: &Range<usize>, inventory: &'i Inventory) -> Option<&'i str> {
    inventory.spans.iter().rfind(|(_, known)| *known == span).map(|(path, _)| path.as_str())
}

/// Returns true if `problem` names the key at `path`, and either is in that key's table or names the table.
fn is_about(problem: &Problem, path: &str, inventory: &Inventory) -> bool {
    let Some((table, key)) = path.rsplit_once('.') else { return false };
    let (name, key) = (without_indices(table), without_indices(key));
    let text = format!("{} {}", problem.message, problem.help.as_deref().unwrap_or_default());
    let is_in_table = |own: &str| own == table || own.rsplit_once('.').is_some_and(|(own, _)| own == table);
    text.split(|c: char| !c.is_alphanumeric() && c != '_').any(|word| word == key)
        && (text.contains(&format!("[{name}]"))
            || text.contains(&format!("`{name}.{key}`"))
            || problem.labels.iter().filter_map(|(span, _)| path_at(span, inventory)).any(is_in_table))
}

/// Returns the inventory with the fixes of `causes` applied, as one file, or `None` if there is no fix.
fn repaired_text(causes: &[&Problem], inventory: &Inventory) -> Option<String> {
    let causes: Vec<Problem> =
        causes.iter().filter(|cause| cause.fix.is_some()).map(|cause| cause.resolved()).collect();
    let repair = |file: &Arc<Source>| {
        let own = causes.iter().filter(|cause| Arc::ptr_eq(&cause.source, file));
        apply_fixes(&file.text, own.filter_map(|cause| cause.fix.as_deref()))
    };
    match inventory.base() {
        _ if causes.is_empty() => None,
        Some(base) => {
            merged_text(&Source::new("", repair(inventory.source())), &Source::new("", repair(base)))
        }
        None => Some(repair(inventory.source())),
    }
}

/// Identifies a problem regardless of its position, and of how the values in its message are quoted.
fn identity(problem: &Problem) -> (&'static str, String) {
    (problem.code, problem.message.replace(['"', '\'', ' '], ""))
}
