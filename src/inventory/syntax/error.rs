//! A TOML parser error with its source line, and helpers for suggesting a correction.

use std::ops::Range;
use std::sync::Arc;

use crate::base::fix::Fix;
use crate::base::problem::Problem;
use crate::base::span::Source;

use super::line::Line;
use crate::inventory::catalog::Catalog;
use crate::inventory::example;
use crate::inventory::key::Key;
use crate::inventory::schema::Schema;

const CODE: &str = "HAC-E001";

fn schema() -> &'static Schema {
    Catalog::built_in().schema()
}

/// A TOML parser error and the line on which it occurred.
pub(crate) struct ParseError<'s> {
    pub(crate) source: &'s Arc<Source>,
    pub(crate) text: &'s str,
    pub(crate) start: usize,
    pub(crate) line: Line<'s>,
    pub(crate) span: Range<usize>,
    pub(crate) message: &'s str,
}

impl ParseError<'_> {
    pub(crate) fn error(&self, span: Range<usize>, message: String) -> Problem {
        Problem::error(self.source, CODE, span, message)
    }

    /// Returns the span of the line without trailing whitespace, clamped to the end of the file.
    pub(crate) fn whole(&self) -> Range<usize> {
        let end = self.start + self.text.trim_end().len().max(1);
        self.start..end.min(self.source.text.len())
    }

    /// Returns true if the error is in an unquoted value.
    pub(crate) fn is_bare(&self) -> bool {
        let value = self.line.value;
        let is_unquoted = !value.is_empty() && !value.starts_with(['"', '\'', '[', '{']);
        is_unquoted && self.line.value_span.contains(&self.span.start)
    }

    /// Returns the table name and schema entry of the key before the `=`.
    pub(crate) fn known(&self) -> Option<(&'static str, &'static Key)> {
        example::key_at(schema(), &self.source.text, self.start, self.line.key)
    }

    /// Returns the edit that replaces the line, except for its indentation and a comment after its value.
    pub(crate) fn replace_line(&self, line: &str, is_exact: bool) -> Fix {
        let start = self.start + self.text.len() - self.text.trim_start().len();
        let end = if self.line.value.is_empty() { self.whole().end } else { self.line.value_span.end };
        Fix { span: start.min(end)..end, text: line.to_owned(), is_exact }
    }

    /// Proposes the line with the first of `values` that `key` accepts, or else with an example value.
    pub(crate) fn propose(&self, problem: Problem, key: &str, values: &[String]) -> Problem {
        let known = example::key_at(schema(), &self.source.text, self.start, key);
        let accepted = values.iter().find(|value| known.is_none_or(|(_, known)| (known.accepts)(value)));
        let example = || known.and_then(|(table, known)| example::value(schema(), table, known));
        let Some(value) = accepted.cloned().or_else(example) else {
            return problem.help(format!("write {key} = ..."));
        };
        let line = format!("{key} = {value}");
        let lead = if accepted.is_some() { "write" } else { "write for example" };
        problem.help(format!("{lead} {line}")).fix(self.replace_line(&line, accepted.is_some()))
    }

    /// Returns true if the line continues with a second key or value.
    pub(crate) fn has_second(&self) -> bool {
        self.line.value.contains(" = ") || self.message.starts_with("unexpected key or value")
    }
}
