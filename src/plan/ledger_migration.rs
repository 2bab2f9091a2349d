//! Translation of the names that the ledgers of earlier releases contain.

use serde::{Deserialize as _, Deserializer};
use serde_json::Value as Json;

use crate::inventory::alias::Aliases;
use crate::inventory::alias::Scope::{InventoryKey, InventoryValue};
use crate::inventory::product::ledger_names::{KINDS, NAMES, PLAYBOOKS};

/// The keys of steps in the record of an owned resource.
const STEP_KEYS: [(&str, &str); 8] = [
    ("certificate.renew", "renew_before_days"),
    ("download.replaces", "overwrite"),
    ("link.replaces", "overwrite"),
    ("unit.patience", "health_timeout"),
    ("unit.reads", "config_files"),
    ("unit.live.ask", "command"),
    ("unit.live.form", "format"),
    ("unit.live.holds", "expect"),
];

/// Returns the stored names, followed by the aliases that playbooks declare.
pub(super) fn with_stored_names(declared: &Aliases) -> Aliases {
    let mut aliases = Aliases::new(NAMES);
    aliases.extend(declared.clone());
    aliases
}

/// Returns a resource id with the current name of its kind.
pub(super) fn with_current_kind(id: String) -> String {
    let translate = || {
        let (owner, label) = id.split_once('/')?;
        let (kind, name) = label.split_once(':')?;
        Some(format!("{owner}/{}:{name}", current_name(&KINDS, kind)?))
    };
    translate().unwrap_or(id)
}

pub(super) fn deserialize_playbook<'de, D: Deserializer<'de>>(input: D) -> Result<String, D::Error> {
    let name = String::deserialize(input)?;
    Ok(current_name(&PLAYBOOKS, &name).map_or(name, str::to_owned))
}

pub(super) fn deserialize_kind<'de, D: Deserializer<'de>>(input: D) -> Result<Json, D::Error> {
    let mut kind = Json::deserialize(input)?;
    for (old, new) in KINDS.into_iter().chain(STEP_KEYS) {
        rename_key(&mut kind, old, new);
    }
    Ok(kind)
}

/// Translates one entry of a flattened inventory. `text` is JSON, and may be a whole list of tables.
pub(super) fn current_setting(aliases: &Aliases, key: &str, text: String) -> (String, String) {
    let key = aliases.current_key(key);
    let Ok(mut value) = serde_json::from_str::<Json>(&text) else { return (key, text) };
    let stored = value.clone();
    for alias in aliases.in_scope(InventoryKey) {
        if let Some(path) = alias.old.strip_prefix(&key).and_then(|rest| rest.strip_prefix('.')) {
            rename_key(&mut value, path, &alias.new);
        }
    }
    let new_name = |old| aliases.replacement(InventoryValue, &format!("{key}={old}"));
    let value = stored.as_str().and_then(new_name).map_or(value, Json::from);
    (key, if value == stored { text } else { value.to_string() })
}

fn current_name(names: &[(&str, &'static str)], stored: &str) -> Option<&'static str> {
    names.iter().find(|(old, _)| *old == stored).map(|(_, new)| *new)
}

/// Renames the key at the dotted `path`. A path through a list applies to every item.
fn rename_key(value: &mut Json, path: &str, new: &str) {
    match (value, path.split_once('.')) {
        (Json::Array(items), _) => items.iter_mut().for_each(|item| rename_key(item, path, new)),
        (Json::Object(table), Some((name, rest))) => {
            if let Some(inner) = table.get_mut(name) {
                rename_key(inner, rest, new);
            }
        }
        (Json::Object(table), None) => {
            if let Some(value) = table.remove(path) {
                table.insert(new.to_owned(), value);
            }
        }
        _ => {}
    }
}
