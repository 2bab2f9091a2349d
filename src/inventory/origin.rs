//! Detection of copies of built-in playbooks and templates, and of those that are outdated.
//!
//! A file's fingerprint is a set of hashes: one per value of a playbook, or one per line of a
//! template. Comments, layout and help texts are left out. A copy that differs from the built-in file names the
//! digest of the fingerprint that it follows, as `based_on`.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use sha2::{Digest, Sha256};
use toml::Value;

use crate::base::builtin;
use crate::base::problem::Problem;
use crate::base::span::{Source, line_indices};

const MARKER: &str = "based_on";
/// Playbook keys that have no effect on a host.
const IGNORED_KEYS: [&str; 8] =
    [MARKER, "title", "doc", "message", "help", "description", "diagnosis", "manual_steps"];
/// The maximum number of changed steps or tables that the error about an outdated copy names.
const MAX_NAMED: usize = 4;
/// The number of shared values below which a short playbook can resemble a built-in one by chance.
const MIN_SHARED: usize = 10;

type Fingerprint = BTreeSet<String>;

/// One value or line of a file.
struct Item {
    /// The step or table that holds the value. Empty in a template.
    part: String,
    hash: String,
}

/// Returns an error if `copy` differs from the built-in file at `path`, and is not based on its current version.
pub fn outdated_copy(path: &str, copy: &Arc<Source>, built_in: &str) -> Option<Problem> {
    let current_items = items(path, built_in);
    let (current, own) = (fingerprint(&current_items), fingerprint(&items(path, &copy.text)));
    let (marker, digest) = (find_marker(&copy.text), digest(&current));
    if own == current || marker.as_ref().is_some_and(|(value, _)| *value == digest) {
        return None;
    }
    let parts = list_parts(current_items.iter().filter(|item| !own.contains(&item.hash)));
    let message = format!("this copy is not based on the current version of the built-in {path}{parts}");
    let span = marker.map_or(0..0, |(_, span)| span);
    Some(Problem::error(copy, "HAC-E151", span, message).help(hint(path, &digest)))
}

/// Returns whether the playbook `text` derives from the built-in playbook at `path`: it has the marker, resembles
/// that playbook, or uses one of its templates. `has_template` returns whether the user has a
/// template of a name.
pub(super) fn is_copy(path: &str, text: &str, has_template: &dyn Fn(&str) -> bool) -> bool {
    let Some(built_in) = builtin::text(path) else { return false };
    if find_marker(text).is_some() {
        return true;
    }
    let own = fingerprint(&items(path, text));
    let original = fingerprint(&items(path, built_in));
    let shared = own.intersection(&original).count();
    let is_template_of_original = |name: &str| {
        builtin::text(&format!("templates/{name}")).is_some()
            && built_in.contains(&format!("\"{name}\""))
            && !has_template(name)
    };
    2 * shared > original.len()
        || (2 * shared > own.len() && shared >= MIN_SHARED)
        || text.split(['"', '\'']).any(is_template_of_original)
}

/// Returns the assignment that marks a copy of the current built-in file at `path`.
pub fn current_marker(path: &str) -> Option<String> {
    Some(format!("{MARKER} = \"{}\"", digest(&fingerprint(&items(path, builtin::text(path)?)))))
}

fn hint(path: &str, digest: &str) -> String {
    if is_playbook(path) {
        format!(
            "replace the copy with a [patch] of the steps that you changed (see docs/guides/writing-playbooks.md), or \
             update the copy and set {MARKER} = \"{digest}\" in [playbook]"
        )
    } else {
        format!("update the copy, and make {{# {MARKER} = \"{digest}\" #}} its first line")
    }
}

fn list_parts<'a>(items: impl Iterator<Item = &'a Item>) -> String {
    let parts: BTreeSet<&str> = items.map(|item| &*item.part).filter(|part| !part.is_empty()).collect();
    let named = parts.iter().copied().take(MAX_NAMED).collect::<Vec<_>>().join(", ");
    match parts.len() {
        0 => String::new(),
        1..=MAX_NAMED => format!(", and differs in {named}"),
        count => format!(", and differs in {named} and {} more", count - MAX_NAMED),
    }
}

/// Returns the value and the line of `based_on = "..."`, which a template has inside a comment.
fn find_marker(text: &str) -> Option<(&str, Range<usize>)> {
    line_indices(text).find_map(|(start, line)| {
        let rest = line.trim_start().trim_start_matches("{#").trim_start().strip_prefix(MARKER)?;
        let value = rest.trim_start().strip_prefix('=')?.split(['"', '\'']).nth(1)?;
        Some((value, start..start + line.trim_end().len()))
    })
}

fn is_playbook(path: &str) -> bool {
    path.starts_with("playbooks/")
}

fn items(path: &str, text: &str) -> Vec<Item> {
    if !is_playbook(path) {
        let is_comment = |line: &str| line.starts_with('#') || line.starts_with("{#");
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !is_comment(line));
        return lines.map(|line| Item { part: String::new(), hash: hash(line, 3) }).collect();
    }
    let mut items = Vec::new();
    // Syntax errors are ignored here, because the `playbook` module reports them.
    let playbook = text.parse::<toml::Table>().unwrap_or_default();
    for (key, value) in &playbook {
        match value.as_array().filter(|_| key == "step") {
            Some(steps) => steps.iter().for_each(|step| {
                let name = step.get("name").and_then(Value::as_str).unwrap_or_default();
                collect_values(&format!("step {name:?}"), "", step, &mut items);
            }),
            None if IGNORED_KEYS.contains(&key.as_str()) => {}
            None => collect_values(&format!("[{key}]"), "", value, &mut items),
        }
    }
    items
}

fn collect_values(part: &str, path: &str, value: &Value, items: &mut Vec<Item>) {
    let text = match value {
        Value::Table(table) => {
            for (key, value) in table.iter().filter(|(key, _)| !IGNORED_KEYS.contains(&key.as_str())) {
                collect_values(part, &format!("{path}.{key}"), value, items);
            }
            return;
        }
        Value::Array(list) => return list.iter().for_each(|item| collect_values(part, path, item, items)),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    items.push(Item { part: part.to_owned(), hash: hash(&format!("{part}{path}={text}"), 3) });
}

fn fingerprint(items: &[Item]) -> Fingerprint {
    items.iter().map(|item| item.hash.clone()).collect()
}

fn digest(fingerprint: &Fingerprint) -> String {
    hash(&fingerprint.iter().map(String::as_str).collect::<Vec<_>>().join(" "), 4)
}

fn hash(text: &str, bytes: usize) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(text)[..bytes])
}
