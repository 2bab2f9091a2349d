//! The schema entry of an inventory key.

/// The name, type and description of a key, for messages and documentation.
#[derive(Debug, Clone, Copy)]
pub struct Key {
    pub name: &'static str,
    /// A noun phrase that describes the type, such as "a list".
    pub expects: &'static str,
    /// The type of the items of a list, or of the values of a table with free keys.
    pub element: Option<&'static str>,
    pub doc: &'static str,
    pub required: bool,
    /// Returns true if the key accepts a value given in TOML syntax.
    pub accepts: fn(&str) -> bool,
}

impl Key {
    /// Describes the type together with that of its elements.
    pub fn full_type(&self) -> String {
        match self.element {
            Some(item) if self.expects == "a list" => format!("a list; each item is {item}"),
            Some(value) => format!("{}; each value is {value}", self.expects),
            None => self.expects.to_owned(),
        }
    }

    /// Returns the first clause of the description.
    pub(super) fn summary(&self) -> &'static str {
        self.doc.split(';').next().unwrap_or(self.doc)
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
