//! The `[[validation]]` rules with which a playbook rejects an inventory or warns about it.

use std::ops::Range;

use serde_json::Value as Json;

use crate::base::hint::Hint;
use crate::inventory::condition::{Condition, Tables};
use crate::inventory::suggest::existing_names;

#[derive(Debug)]
pub(in crate::inventory) struct Validation {
    pub(super) when: Condition,
    /// The location of the rule's `when` expression in the playbook.
    pub(in crate::inventory) location: Range<usize>,
    pub(in crate::inventory) message: String,
    pub(super) help: Hint,
    /// The values that the hint offers before `help`.
    pub(super) suggest: Option<Condition>,
    /// The setting at which the problem is reported.
    pub(in crate::inventory) at: String,
    /// The code of the warning, or `None` for an error.
    pub(in crate::inventory) warning: Option<&'static str>,
}

impl Validation {
    /// Returns whether the component's inventory table (the argument `it`) violates the validation rule, or
    /// an error if `when` cannot be evaluated.
    pub(in crate::inventory) fn applies(&self, tables: &Tables, it: &Json) -> Result<bool, String> {
        self.when.holds(tables, it)
    }

    /// Returns the hint for a table that violates the rule, or an error if `suggest` cannot be evaluated.
    pub(in crate::inventory) fn hint(&self, tables: &Tables, it: &Json) -> Result<Hint, String> {
        let Some(suggest) = &self.suggest else { return Ok(self.help.clone()) };
        let values = suggest.texts(tables, it)?;
        let values: Vec<&str> = values.iter().map(String::as_str).collect();
        Ok(existing_names(it[self.at.as_str()].as_str().unwrap_or_default(), &values, self.help.clone()))
    }
}
