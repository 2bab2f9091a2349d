//! The hint of a problem, and the edit that it proposes.

use std::fmt::Display;

use serde::{Deserialize, Deserializer};

/// An edit of the inventory, relative to the location of its problem. Values are in TOML syntax.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Edit {
    RemoveLine,
    Replace(#[serde(deserialize_with = "toml_text")] String),
    /// Sets a key in `table`, or else in the table of the problem.
    Set {
        table: Option<String>,
        key: String,
        #[serde(deserialize_with = "toml_text")]
        value: String,
    },
}

fn toml_text<'de, D: Deserializer<'de>>(value: D) -> Result<String, D::Error> {
    Ok(toml::Value::deserialize(value)?.to_string())
}

/// A hint's text is written from its edit, so rewording it cannot change the edit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    pub text: String,
    pub edit: Option<Edit>,
}

impl Hint {
    pub fn remove_line() -> Self {
        Self { text: "remove the line".to_owned(), edit: Some(Edit::RemoveLine) }
    }

    /// Returns the hint `LEAD VALUE`, which replaces the value at fault.
    pub fn replace(lead: &str, value: impl Display) -> Self {
        Self { text: format!("{lead} {value}"), edit: Some(Edit::Replace(value.to_string())) }
    }

    /// Returns the hint `LEAD KEY = VALUE`.
    pub fn set(lead: &str, key: impl Display, value: impl Display) -> Self {
        let edit = Edit::Set { table: None, key: key.to_string(), value: value.to_string() };
        Self { text: format!("{lead} {key} = {value}"), edit: Some(edit) }
    }

    /// Names the table of a hint from [`Hint::set`].
    #[must_use]
    pub fn in_table(mut self, name: impl Display) -> Self {
        if let Some(Edit::Set { table, .. }) = &mut self.edit {
            *table = Some(name.to_string());
        }
        self.then(format_args!(" in [{name}]"))
    }

    /// Appends text, such as an alternative or a reason.
    #[must_use]
    pub fn then(self, text: impl Display) -> Self {
        Self { text: format!("{}{text}", self.text), ..self }
    }
}

impl<T: Into<String>> From<T> for Hint {
    fn from(text: T) -> Self {
        Self { text: text.into(), edit: None }
    }
}
