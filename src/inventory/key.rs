//! The schema entry of an inventory key.

use super::value::invalid::Confidence;

/// Corrects a value in TOML syntax, or returns `None` if that is not possible.
pub(crate) type Repair = fn(&str) -> Option<(String, Confidence)>;

/// The name, type and description of a key, for messages and documentation.
#[derive(Debug, Clone, Copy)]
pub struct Key {
    pub name: &'static str,
    /// A noun phrase that describes the type, such as "a list".
    pub expects: &'static str,
    pub doc: &'static str,
    pub required: bool,
    /// Returns true if the key accepts a value given in TOML syntax.
    pub accepts: fn(&str) -> bool,
    pub(crate) repair: Repair,
}

impl Key {
    /// Returns the first clause of the description.
    pub(super) fn summary(&self) -> &'static str {
        self.doc.split(';').next().unwrap_or(self.doc)
    }

    pub(super) fn is_collection(&self) -> bool {
        ["a list", "a table"].contains(&self.expects)
    }
}

/// Returns the dotted path of `key` in `table`. The top level has the empty name.
pub(super) fn join_path(table: &str, key: &str) -> String {
    if table.is_empty() { key.to_owned() } else { format!("{table}.{key}") }
}

/// Removes the list indices from a path: `app.env` for `app[0].env`.
pub(super) fn without_indices(path: &str) -> String {
    path.split('[').map(|part| part.split_once(']').map_or(part, |(_, rest)| rest)).collect()
}
