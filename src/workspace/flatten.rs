//! Flattens the inventory and finds the values that changed since the last apply.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::inventory::Inventory;
use crate::plan::ledger::flatten;

/// An inventory as a map from key paths to JSON-encoded values.
pub(crate) type FlatInventory = BTreeMap<String, String>;

/// An inventory value that changed since the last apply.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ChangedValue {
    pub(crate) path: String,
    /// The previous value, or `None` if the key did not exist.
    pub(crate) before: Option<Json>,
}

/// Returns the values that differ between `before` and `now`.
pub(crate) fn changed_values(before: &FlatInventory, now: &FlatInventory) -> Vec<ChangedValue> {
    let read = |flat: &FlatInventory, path: &str| {
        flat.get(path).and_then(|text| serde_json::from_str::<Json>(text).ok())
    };
    let mut found = Vec::new();
    for path in now.keys().chain(before.keys().filter(|path| !now.contains_key(*path))) {
        if before.get(path) == now.get(path) {
            continue;
        }
        let (old, new) = (read(before, path), read(now, path));
        match changed_list_items(path, old.as_ref(), new.as_ref()) {
            Some(items) => found.extend(items),
            None => found.push(ChangedValue { path: path.clone(), before: old }),
        }
    }
    found
}

/// Compares two lists of named items, and returns the added items, the removed items and the changed keys of
/// the rest. Returns `None` if the values are not such lists.
fn changed_list_items(path: &str, old: Option<&Json>, new: Option<&Json>) -> Option<Vec<ChangedValue>> {
    let (old, new) = (old?.as_array()?, new?.as_array()?);
    let has_names = |items: &[Json]| items.iter().all(|item| item["name"].is_string());
    if !has_names(old) || !has_names(new) {
        return None;
    }
    let mut found = Vec::new();
    for (index, item) in new.iter().enumerate() {
        let path = format!("{path}[{index}]");
        let Some(previous) = old.iter().find(|was| was["name"] == item["name"]) else {
            found.push(ChangedValue { path, before: None });
            continue;
        };
        let keys =
            item.as_object().into_iter().flatten().filter(|(key, value)| previous[key.as_str()] != **value);
        found.extend(keys.map(|(key, _)| ChangedValue {
            path: format!("{path}.{key}"),
            before: previous.get(key).cloned(),
        }));
    }
    let removed = old.iter().filter(|previous| new.iter().all(|item| item["name"] != previous["name"]));
    let list_with = |previous: &Json| Json::Array(new.iter().chain([previous]).cloned().collect());
    found.extend(
        removed.map(|previous| ChangedValue { path: path.to_owned(), before: Some(list_with(previous)) }),
    );
    Some(found)
}

/// Flattens the inventory's values and defaults, leaving out the computed tables.
pub(crate) fn flatten_inventory(inventory: &Inventory) -> FlatInventory {
    flatten(&serde_json::to_value(&**inventory).unwrap_or_default())
}
