//! Owns which values of the inventory are not as they were at the last apply. Must not know
//! what they change.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::inventory::Inventory;
use crate::ledger::flatten;

/// Paths and their values as JSON.
pub(super) type Flat = BTreeMap<String, String>;

/// A value that is not as it was.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Moved {
    pub(super) path: String,
    /// `None` where it was not there.
    pub(super) before: Option<Json>,
}

/// What is not as it was.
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

/// Of a list of things with names: which came, which went, and what of the others moved.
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

/// What is written in an inventory, with its defaults, and nothing that follows from it.
pub(super) fn flat(inventory: &Inventory) -> Flat {
    flatten(&serde_json::to_value(&**inventory).unwrap_or_default())
}
