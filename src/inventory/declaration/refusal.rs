//! Owns what a component cannot do with what the file asks for. Must not know the file's
//! form.

use std::ops::Range;

use serde_json::Value as Json;

use crate::inventory::question::{Question, Tables};

#[derive(Debug)]
pub(in crate::inventory) struct Refusal {
    pub(super) when: Question,
    /// Where that stands in the playbook.
    pub(in crate::inventory) place: Range<usize>,
    pub(in crate::inventory) says: String,
    pub(in crate::inventory) help: String,
    /// The key it is about.
    pub(in crate::inventory) at: String,
    /// The code of the warning, or `None` for an error.
    pub(in crate::inventory) warning: Option<&'static str>,
}

impl Refusal {
    /// Whether it speaks against a component's table, `it`; an error where the question
    /// cannot be answered.
    pub(in crate::inventory) fn applies(&self, tables: &Tables, it: &Json) -> Result<bool, String> {
        self.when.holds(tables, it)
    }
}
