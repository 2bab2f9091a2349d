//! Deprecated template variables: their values, and where a template uses them.

use std::ops::Range;

use serde_json::Value as Json;

use super::{Aliases, Scope};
use crate::base::span::line_indices;

/// One occurrence of a variable in a template or playbook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VariableUse {
    pub span: Range<usize>,
    pub old: String,
    pub new: String,
}

impl Aliases {
    /// Makes every renamed inventory key readable under its old name too.
    pub fn add_deprecated_variables(&self, context: &mut Json) {
        for alias in self.in_scope(Scope::InventoryKey) {
            set_variable(context, &alias.old, &|table| table.get(&alias.new).cloned());
        }
    }

    /// Finds the deprecated variables in a template or playbook.
    pub fn variable_uses(&self, text: &str) -> Vec<VariableUse> {
        let keys = self.in_scope(Scope::InventoryKey).map(|alias| (alias.old.clone(), alias.new_path()));
        find_variable_uses(text, &keys.collect::<Vec<_>>())
    }
}

/// Sets the template variable at a dotted path. If the path passes through a list, the variable is set in
/// every item. `value` computes the new value from the table that holds the variable.
fn set_variable(context: &mut Json, path: &str, value: &dyn Fn(&Json) -> Option<Json>) {
    if let Json::Array(items) = context {
        for item in items {
            set_variable(item, path, value);
        }
    } else if let Some((table, rest)) = path.split_once('.') {
        if let Some(table) = context.get_mut(table) {
            set_variable(table, rest, value);
        }
    } else if let (Some(value), Json::Object(table)) = (value(context), context) {
        table.insert(path.to_owned(), value);
    }
}

/// Finds the uses of deprecated variables in the expressions of a template or playbook.
fn find_variable_uses(text: &str, variables: &[(String, String)]) -> Vec<VariableUse> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut uses = Vec::new();
    for expression in expressions(text) {
        let code = &text[expression.clone()];
        for (old, new) in variables {
            for (at, _) in code.match_indices(old.as_str()) {
                let (before, after) = (&code[..at], &code[at + old.len()..]);
                if !before.ends_with(|c| is_word(c) || c == '.')
                    && !after.starts_with(is_word)
                    && !is_quoted(before)
                {
                    let span = expression.start + at..expression.start + at + old.len();
                    uses.push(VariableUse { span, old: old.clone(), new: new.clone() });
                }
            }
        }
    }
    uses.sort_by_key(|found| (found.span.start, std::cmp::Reverse(found.span.end)));
    uses.dedup_by_key(|found| found.span.start);
    uses
}

/// Returns true if the code that follows `before` is inside a string literal.
fn is_quoted(before: &str) -> bool {
    let toggle = |open: Option<char>, c: char| match open {
        None if c == '"' || c == '\'' => Some(c),
        Some(quote) if quote == c => None,
        open => open,
    };
    before.chars().fold(None, toggle).is_some()
}

/// Returns the spans of the code in `{{ }}` and `{% %}`, and in the `when` and `each` keys of a playbook.
fn expressions(text: &str) -> Vec<Range<usize>> {
    let mut spans = Vec::new();
    for (open, close) in [("{{", "}}"), ("{%", "%}")] {
        let starts = text.match_indices(open).map(|(at, _)| at + open.len());
        spans.extend(starts.filter_map(|start| Some(start..start + text[start..].find(close)?)));
    }
    for (start, line) in line_indices(text) {
        let end = start + line.len();
        let Some((key, value)) = line.split_once('=') else { continue };
        if matches!(key.trim(), "when" | "each")
            && let Some(code) = value.trim_start().strip_prefix(['"', '\''])
        {
            spans.push(end - code.len()..end);
        }
    }
    spans
}
