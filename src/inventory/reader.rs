//! The state collected while an inventory is read: the span of every value, and all problems.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use toml::Spanned;
use toml::de::DeValue;

use crate::base::problem::{MAX_PROBLEMS, Problem};
use crate::base::span::{Source, line_of};

use super::schema::{self, Schema};
use super::value::invalid::InvalidValue;
use super::value::mismatch;

/// The span of each value by its path, such as `vip.database` or `node[0].address`. The span of a table
/// is its header.
pub(crate) type Spans = BTreeMap<String, Range<usize>>;

pub(crate) type Node<'a, 't> = &'a Spanned<DeValue<'t>>;

pub(crate) struct Reader {
    pub(super) source: Arc<Source>,
    pub(crate) schema: &'static Schema,
    pub(super) spans: Spans,
    pub(super) problems: Vec<Problem>,
    /// Names of the top-level tables of the file.
    pub(super) tables: Vec<String>,
    /// The headers of tables that lack a required key. Further errors about them are suppressed.
    pub(super) incomplete: Vec<Range<usize>>,
    /// True if a table name is misspelled. The checks are then skipped, because their errors would
    /// mislead.
    pub(super) misnamed: bool,
    /// True if the caller only tests whether a value is accepted, so detailed messages are not needed.
    is_test_only: bool,
}

impl Reader {
    pub(crate) fn new(source: &Arc<Source>, schema: &'static Schema) -> Self {
        Self {
            source: Arc::clone(source),
            schema,
            spans: Spans::new(),
            problems: Vec::new(),
            tables: Vec::new(),
            incomplete: Vec::new(),
            misnamed: false,
            is_test_only: false,
        }
    }

    /// Creates a reader that only tests whether values are accepted.
    pub(super) fn test_only(source: &Arc<Source>) -> Self {
        Self { is_test_only: true, ..Self::new(source, &schema::EMPTY) }
    }

    /// Returns true if further problems would not be shown, so that building them can be skipped.
    pub(super) fn is_full(&self) -> bool {
        self.problems.len() >= MAX_PROBLEMS || self.is_test_only
    }

    pub(super) fn record_span(&mut self, path: &str, span: Range<usize>) {
        self.spans.insert(path.to_owned(), span);
    }

    /// Records the spans of the table `path` under `path[0]` as well, so that a single table can be treated
    /// as the first item of a list.
    pub(super) fn first_of_a_list(&mut self, path: &str) {
        let inside = |(key, span): (&String, &Range<usize>)| {
            let rest = key.strip_prefix(path).filter(|rest| rest.is_empty() || rest.starts_with('.'))?;
            Some((format!("{path}[0]{rest}"), span.clone()))
        };
        let first: Vec<_> = self.spans.iter().filter_map(inside).collect();
        self.spans.extend(first);
    }

    pub(crate) fn reject_value(&mut self, invalid: InvalidValue, span: Range<usize>, path: &str) {
        if self.problems.len() >= MAX_PROBLEMS {
            return;
        }
        let message = format!("`{path}` {}", invalid.message);
        let mut problem = Problem::error(&self.source, invalid.code, span, message);
        problem.help = invalid.help;
        self.problems.push(problem);
    }

    /// Reports a value whose type differs from `expects`.
    pub(crate) fn mismatch(
        &mut self,
        value: Node<'_, '_>,
        path: &str,
        expects: &str,
        accepts: fn(&str) -> bool,
    ) {
        if self.is_full() {
            return;
        }
        let raw = self.source.text.get(value.span()).unwrap_or_default();
        let invalid = mismatch::explain(self.schema, value.get_ref(), raw, path, expects, accepts);
        self.reject_value(invalid, value.span(), path);
    }

    /// Reports `a.b = 1` where `a.b` is meant as one key and therefore needs quotes.
    pub(super) fn dotted(&mut self, path: &str, key: &str, value: Node<'_, '_>) {
        let raw = self.source.text.get(value.span()).unwrap_or_default();
        let name = format!("{}.{key}", path.rsplit('.').next().unwrap_or(path));
        let invalid = InvalidValue::new(
            "HAC-E012",
            format!("is read as a table: {name} contains a dot and must be quoted"),
        )
        .help(format!("write \"{name}\" = {raw}"));
        let line = line_of(&self.source.text, value.span().start).start;
        let start = self.source.text[line..].find(|c: char| !c.is_whitespace()).map_or(line, |at| line + at);
        self.reject_value(invalid, start..value.span().end, path);
    }

    /// Reports a single value where a list is expected. `expects` describes the list's items.
    pub(super) fn no_list(
        &mut self,
        value: Node<'_, '_>,
        path: &str,
        expects: &str,
        accepts: fn(&str) -> bool,
    ) {
        if self.is_full() {
            return;
        }
        let raw = self.source.text.get(value.span()).unwrap_or_default();
        let invalid = mismatch::no_list(value.get_ref(), raw, path, expects, accepts);
        self.reject_value(invalid, value.span(), path);
    }
}
