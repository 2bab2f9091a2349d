//! Reconstructs an earlier state of an inventory by overriding values. The result may be invalid.

use serde_json::Value as Json;
use toml::{Table, Value};

use super::file::Inventory;
use super::load::checked;
use crate::inventory::alias::replay;

impl Inventory {
    /// Returns a copy of the inventory with the values at the given paths (`vip.database`, `node[0].address`)
    /// replaced. A value of `None` removes the key. Returns `None` if a path cannot be resolved.
    pub fn with<'v>(&self, values: impl IntoIterator<Item = (&'v str, Option<&'v Json>)>) -> Option<Self> {
        // The paths use current key names, so first translate any deprecated names in the file.
        let mut table: Table = replay(&self.standalone_text(), self.rewrites())?.parse().ok()?;
        for (path, value) in values {
            let value = value.filter(|value| !value.is_null());
            let value = value.map(|value| Value::try_from(without_nulls(value))).transpose().ok()?;
            set_path(&mut table, path, value)?;
        }
        checked(&self.source.name, toml::to_string(&table).ok()?.as_bytes(), self.catalog).0
    }
}

/// Removes keys with null values, which TOML cannot represent.
fn without_nulls(value: &Json) -> Json {
    match value {
        Json::Array(items) => items.iter().map(without_nulls).collect(),
        Json::Object(map) => {
            let non_null = map.iter().filter(|(_, value)| !value.is_null());
            Json::Object(non_null.map(|(key, value)| (key.clone(), without_nulls(value))).collect())
        }
        other => other.clone(),
    }
}

fn set_path(table: &mut Table, path: &str, value: Option<Value>) -> Option<()> {
    // A key can itself contain dots, so prefer the longest existing key that is a prefix of the path.
    let is_prefix = |key: &&String| {
        path.strip_prefix(key.as_str()).is_some_and(|r| r.is_empty() || r.starts_with(['.', '[']))
    };
    let existing = table.keys().filter(is_prefix).max_by_key(|key| key.len()).cloned();
    let key = existing.unwrap_or_else(|| path.split(['.', '[']).next().unwrap_or(path).to_owned());
    let rest = &path[key.len()..];
    if rest.is_empty() {
        match value {
            Some(value) => table.insert(key, value),
            None => table.remove(&key),
        };
        return Some(());
    }
    let Some(inner) = rest.strip_prefix('[') else {
        let below = table.entry(key).or_insert_with(|| Value::Table(Table::new()));
        return set_path(below.as_table_mut()?, rest.strip_prefix('.')?, value);
    };
    let (index, rest) = inner.split_once(']')?;
    let items = table.get_mut(&key)?.as_array_mut()?;
    let index = index.parse::<usize>().ok().filter(|index| *index < items.len())?;
    match (rest.strip_prefix('.'), value) {
        (Some(rest), value) => set_path(items[index].as_table_mut()?, rest, value)?,
        (None, Some(value)) => items[index] = value,
        (None, None) => drop(items.remove(index)),
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::parse;
    use serde_json::json;

    const FILE: &str = include_str!("../../inventories/lab.toml");

    #[test]
    fn overrides_values_by_path() {
        let inventory = parse("lab.toml", FILE.as_bytes()).unwrap();
        let with = |path: &str, value: Option<Json>| inventory.with([(path, value.as_ref())]);
        assert_eq!(&*with("node[1].name", Some(json!("old"))).unwrap().node[1].name, "old");
        assert_eq!(with("node[1]", None).unwrap().node.len(), inventory.node.len() - 1);
        let changed = with("postgres.parameters.work_mem", Some(json!("8MB"))).unwrap();
        assert_eq!(changed.context()["postgres"]["parameters"]["work_mem"], "8MB");
        assert!(with("node[99].name", None).is_none());
    }
}
