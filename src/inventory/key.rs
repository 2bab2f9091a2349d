//! The schema entry of an inventory key.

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
}
