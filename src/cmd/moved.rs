//! Flattens the inventory and finds the values that changed since the last apply.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::inventory::Inventory;
use crate::ledger::flatten;

/// An inventory as a map from key paths to JSON-encoded values.
pub(super) type Flat = BTreeMap<String, String>;

/// An inventory value that changed since the last apply.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Moved {
    pub(super) path: String,
    /// The previous value, or `None` if the key did not exist.
    pub(super) before: Option<Json>,
}

/// Returns the values that differ between `before` and `now`.
pub(super) fn moved(before: &Flat, now: &Flat) -> Vec<Moved> {
    let read =
        |flat: &Flat, path: &str| flat.get(path).and_then(|text| serde_json::from_str::<Json>(text).ok());
    let mut found = Vec::new();
    for path in now.keys().chain(before.keys().filter(|path| !now.contains_key(*path))) {
        if before.get(path) == now.get(path) {
            continue;
        }
        let (old, new) = (read(before, path), read(now, path));
        match items(path, old.as_ref(), new.as_ref()) {
            Some(items) => found.extend(items),
            None => found.push(Moved { path: path.clone(), before: old }),
        }
    }
    found
}

/// Compares two lists of named items, and returns the added items, the removed items and the
/// changed keys of the rest. Returns `None` for other values.
fn items(path: &str, old: Option<&Json>, new: Option<&Json>) -> Option<Vec<Moved>> {
    let (old, new) = (old?.as_array()?, new?.as_array()?);
    let named = |items: &[Json]| items.iter().all(|item| item["name"].is_string());
    if !named(old) || !named(new) {
        return None;
    }
    let mut found = Vec::new();
    for (index, item) in new.iter().enumerate() {
        let path = format!("{path}[{index}]");
        let Some(was) = old.iter().find(|was| was["name"] == item["name"]) else {
            found.push(Moved { path, before: None });
            continue;
        };
        let keys = item.as_object().into_iter().flatten().filter(|(key, value)| was[key.as_str()] != **value);
        found.extend(
            keys.map(|(key, _)| Moved { path: format!("{path}.{key}"), before: was.get(key).cloned() }),
        );
    }
    let gone = old.iter().filter(|was| new.iter().all(|item| item["name"] != was["name"]));
    let with = |was: &Json| Json::Array(new.iter().chain([was]).cloned().collect());
    found.extend(gone.map(|was| Moved { path: path.to_owned(), before: Some(with(was)) }));
    Some(found)
}

/// Flattens the inventory's values and defaults, leaving out the computed tables.
pub(super) fn flat(inventory: &Inventory) -> Flat {
    let mut context = inventory.context();
    if let Some(tables) = context.as_object_mut() {
        tables.remove("hosts");
        tables.remove("computed");
    }
    flatten(&context)
}
