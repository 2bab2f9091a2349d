//! Detection of copies of built-in playbooks and templates, and of those that are outdated.
//!
//! A file's fingerprint is a set of hashes: one per value of a playbook, or one per line of a
//! template. Comments, layout and help texts are left out. A copy either names the digest of the
//! built-in file that it follows (`based_on`), or is attributed to the version whose fingerprint is
//! closest. `released.txt` holds the fingerprints of all releases, and `tests/compat/overrides.rs` generates
//! it from the git history.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use sha2::{Digest, Sha256};
use toml::Value;

use crate::base::builtin;
use crate::base::problem::Problem;
use crate::base::span::{Source, line_indices};
use crate::inventory::alias::{Aliases, Scope};

/// The fingerprints of the built-in files of all releases. Each line has a release, a file's path and its
/// hashes.
const RELEASED: &str = include_str!("released.txt");
const MARKER: &str = "based_on";
/// Playbook keys that have no effect on a host, under their original names.
const IGNORED_KEYS: [&str; 8] = [MARKER, "title", "doc", "says", "help", "why", "cause", "by_hand"];
/// The maximum number of changed steps or tables that the warning about an outdated copy names.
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

/// Returns the line of `released.txt` for one file. `path` starts with `playbooks/` or `templates/`.
pub fn released_line(release: &str, path: &str, text: &str) -> String {
    format!("{release} {path} {}", join(&fingerprint(&items(path, text)))).trim_end().to_owned() + "\n"
}

/// Returns a warning if the built-in file at `path` has changed since `copy` was made.
pub fn outdated_copy_warning(path: &str, copy: &Arc<Source>, built_in: &str) -> Option<Problem> {
    let current_items = items(path, built_in);
    let (current, own) = (fingerprint(&current_items), fingerprint(&items(path, &copy.text)));
    let marker = find_marker(&copy.text);
    let mut earlier = releases(path).filter(|(_, released)| *released != current);
    let origin = match &marker {
        _ if own == current => return None,
        Some((value, _)) if *value == digest(&current) => return None,
        Some((value, _)) => earlier.find(|(_, released)| digest(released) == *value),
        None => {
            let distance = |other: &Fingerprint| own.symmetric_difference(other).count();
            let closest = earlier.min_by_key(|(_, released)| distance(released));
            Some(closest.filter(|(_, released)| distance(released) <= distance(&current))?)
        }
    };
    let (since, base) = match &origin {
        Some((release, released)) => (format!("release {release}, which this copy is based on"), released),
        None => ("this copy was made".to_owned(), &own),
    };
    let is_new = |item: &&Item| !base.contains(&item.hash) && !own.contains(&item.hash);
    let parts = list_parts(current_items.iter().filter(is_new));
    let message = format!("the built-in {path} has changed since {since}{parts}");
    let span = marker.map_or(0..0, |(_, span)| span);
    Some(Problem::error(copy, "HAC-W151", span, message).warning().help(hint(path, &digest(&current))))
}

/// Returns whether the playbook `text` derives from the built-in playbook at `path`: it has the marker, resembles
/// a version of that playbook, or uses one of its templates. `has_template` returns whether the user has a
/// template of a name.
pub(super) fn is_copy(path: &str, text: &str, has_template: &dyn Fn(&str) -> bool) -> bool {
    let Some(built_in) = builtin::text(path) else { return false };
    if find_marker(text).is_some() {
        return true;
    }
    let own = fingerprint(&items(path, text));
    let resembles = |version: Fingerprint| {
        let shared = own.intersection(&version).count();
        2 * shared > version.len() || (2 * shared > own.len() && shared >= MIN_SHARED)
    };
    // A template that is older than the playbook may have been used before the playbook existed.
    let is_template_of_original = |name: &str| {
        let template = format!("templates/{name}");
        builtin::text(&template).is_some()
            && built_in.contains(&format!("\"{name}\""))
            && !has_template(name)
            && releases_with(&template).all(|release| releases_with(path).any(|other| other == release))
    };
    releases(path).any(|(_, released)| resembles(released))
        || resembles(fingerprint(&items(path, built_in)))
        || text.split(['"', '\'']).any(is_template_of_original)
}

/// Returns the line that marks a playbook as a copy of the current built-in playbook at `path`.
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
        1..=MAX_NAMED => format!(": {named}"),
        count => format!(": {named} and {} more", count - MAX_NAMED),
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

/// Returns the releases that have the built-in file at `path`.
pub(super) fn releases_with(path: &str) -> impl Iterator<Item = &'static str> {
    released_hashes(path).map(|(release, _)| release)
}

fn releases(path: &str) -> impl Iterator<Item = (&'static str, Fingerprint)> {
    released_hashes(path)
        .map(|(release, hashes)| (release, hashes.split_whitespace().map(str::to_owned).collect()))
}

fn released_hashes(path: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    static BY_PATH: LazyLock<BTreeMap<String, Vec<(&str, &str)>>> = LazyLock::new(|| {
        let mut by_path = BTreeMap::<_, Vec<_>>::new();
        for line in RELEASED.lines() {
            let mut words = line.splitn(3, ' ');
            let [release, path, hashes] = [(); 3].map(|()| words.next().unwrap_or_default());
            by_path.entry(current_path(path)).or_default().push((release, hashes));
        }
        by_path
    });
    BY_PATH.get(path).into_iter().flatten().copied()
}

/// Maps the former path of a renamed built-in playbook to its current path.
fn current_path(path: &str) -> String {
    let name = path.strip_prefix("playbooks/").and_then(|file| file.strip_suffix(".toml"));
    let new = name.and_then(|name| Aliases::built_in().replacement(Scope::Playbook, name));
    new.map_or_else(|| path.to_owned(), |new| format!("playbooks/{new}.toml"))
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
    let mut playbook = text.parse::<toml::Table>().unwrap_or_default();
    restore_original_names("", &mut playbook);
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

/// Gives renamed keys, kinds and setting types their original names, so that a rename does not change a
/// fingerprint. `prefix` is the dotted path of `table` with a trailing dot, or empty for the root.
fn restore_original_names(prefix: &str, table: &mut toml::Table) {
    for (key, mut value) in std::mem::take(table) {
        let path = format!("{prefix}{key}");
        restore_in_value(&path, &mut value);
        let mut aliases = Aliases::built_in().in_scope(Scope::PlaybookKey);
        let alias = aliases.find(|alias| alias.new == key && alias.new_path() == path);
        let original = alias.and_then(|alias| alias.old.rsplit('.').next());
        let kind = Aliases::built_in().former_names(Scope::Kind, "", &key).first().copied();
        let original = original.or(kind.filter(|_| prefix == "step."));
        table.insert(original.map_or(key, str::to_owned), value);
    }
}

fn restore_in_value(path: &str, value: &mut Value) {
    match value {
        Value::Table(table) => restore_original_names(&format!("{path}."), table),
        Value::Array(list) => {
            for item in list {
                restore_in_value(path, item);
            }
        }
        Value::String(text) if path.starts_with("settings.") && path.split('.').nth(2) == Some("type") => {
            let names = Aliases::built_in().former_names(Scope::PlaybookValue, "settings.*.type=", text);
            if let Some(original) = names.first() {
                (*original).clone_into(text);
            }
        }
        _ => {}
    }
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

fn join(fingerprint: &Fingerprint) -> String {
    fingerprint.iter().map(String::as_str).collect::<Vec<_>>().join(" ")
}

fn digest(fingerprint: &Fingerprint) -> String {
    hash(&join(fingerprint), 4)
}

fn hash(text: &str, bytes: usize) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(text)[..bytes])
}
