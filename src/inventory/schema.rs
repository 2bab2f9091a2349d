//! The schema of an inventory: its tables, keys and defaults. Messages and the key reference are
//! generated from it.

use serde_json::Value;

use super::key::{Key, without_indices};

/// All tables with their keys and default values.
#[derive(Debug)]
pub struct Schema {
    /// The keys of each table. The top level has the empty name.
    pub(super) tables: Vec<(&'static str, &'static [Key])>,
    /// The default values by the path of the table and the name of the key.
    pub(super) defaults: Value,
}

/// An empty schema, for readers that only test whether a value is accepted.
pub(super) static EMPTY: Schema = Schema { tables: Vec::new(), defaults: Value::Null };

impl Schema {
    /// Returns the tables and their keys, in declaration order.
    pub fn tables(&self) -> impl Iterator<Item = (&'static str, &'static [Key])> {
        self.tables.iter().copied()
    }

    /// Returns the keys of `table`. The top level has the empty name.
    pub fn keys(&self, table: &str) -> &'static [Key] {
        self.tables().find(|(name, _)| *name == table).map_or(&[], |(_, keys)| keys)
    }

    /// Returns the table and the key of the value at `path`. An item of a list has the key of its list.
    pub(super) fn key_at(&self, path: &str) -> Option<(&'static str, &'static Key)> {
        let path = without_indices(path);
        let (table, name) = path.rsplit_once('.').unwrap_or(("", &path));
        let (table, keys) = self.tables().find(|(known, _)| *known == table)?;
        Some((table, keys.iter().find(|key| key.name == name)?))
    }

    pub(super) fn is_table(&self, name: &str) -> bool {
        self.tables().any(|(table, _)| table == name)
    }

    /// Returns the names of the arrays of tables.
    pub(super) fn lists(&self) -> impl Iterator<Item = &'static str> {
        let is_list = |table: &str| {
            let (parent, name) = table.rsplit_once('.').unwrap_or(("", table));
            let mut keys = self.tables().filter(|(table, _)| *table == parent).flat_map(|(_, keys)| keys);
            keys.any(|key| key.name == name && key.expects == "a list")
        };
        self.tables().map(|(table, _)| table).filter(move |table| is_list(table))
    }

    /// Returns the header of `table`: `[table]` or `[[table]]`.
    pub fn bracketed(&self, table: &str) -> String {
        if self.lists().any(|list| list == table) { format!("[[{table}]]") } else { format!("[{table}]") }
    }

    /// Returns the default of a key in a table that is present, in TOML syntax, if it is fixed and not empty.
    pub fn default_of(&self, path: &str) -> Option<String> {
        let (table, name) = path.rsplit_once('.')?;
        self.keys(table).iter().find(|key| key.name == name && !key.required)?;
        match &self.defaults[table][name] {
            Value::Bool(_) if name == "enabled" => Some(true.to_string()),
            Value::Array(items) if items.first().is_some_and(Value::is_string) => {
                Some(format!("[{}]", items.iter().map(Value::to_string).collect::<Vec<_>>().join(", ")))
            }
            Value::String(text) if !text.is_empty() => Some(format!("{text:?}")),
            value @ (Value::Number(_) | Value::Bool(_)) => Some(value.to_string()),
            _ => None,
        }
    }
}
