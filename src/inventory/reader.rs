//! The state collected while an inventory is read: the span of every value, and all problems.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use toml::Spanned;
use toml::de::DeValue;

use crate::base::fix::Fix;
use crate::base::problem::{MAX_PROBLEMS, Problem};
use crate::base::span::{Source, line_of};

use super::example;
use super::schema::{self, Schema};
use super::value::invalid::{Confidence, InvalidValue, toml_string};
use super::value::mismatch::{Expected, Mismatch};
use super::value::proposal::{omission, verified};

/// The span of each value by its path, such as `vip.database` or `node[0].address`. The span of a table
/// is its header.
pub(crate) type Spans = BTreeMap<String, Range<usize>>;

pub(crate) type Node<'a, 't> = &'a Spanned<DeValue<'t>>;

/// The purpose of a reader, which determines how much work it puts into a hint.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Report,
    /// The reader looks for corrections of a value that a hint would propose.
    Repair,
    /// The reader only tests whether a value is accepted.
    Test,
}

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
    mode: Mode,
    /// True if a value was rejected, even if no problem was built for it.
    has_rejected: bool,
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
            mode: Mode::Report,
            has_rejected: false,
        }
    }

    /// Creates a reader that only tests whether values are accepted.
    pub(super) fn test_only(source: &Arc<Source>) -> Self {
        Self { mode: Mode::Test, ..Self::new(source, &schema::EMPTY) }
    }

    /// Creates a reader whose problems have a fix only if the value can be corrected.
    pub(super) fn repairing(source: &Arc<Source>) -> Self {
        Self { mode: Mode::Repair, ..Self::new(source, &schema::EMPTY) }
    }

    pub(super) fn has_accepted_all(&self) -> bool {
        !self.has_rejected && self.problems.is_empty()
    }

    /// Returns the content of a string. Its line breaks do not depend on the line ends of the file.
    pub(crate) fn string<'v>(&self, value: Node<'v, '_>) -> Option<Cow<'v, str>> {
        let (text, raw) = (value.get_ref().as_str()?, self.raw(value));
        if !raw.contains("\r\n") {
            return Some(text.into());
        }
        let unix = raw.replace("\r\n", "\n");
        let parsed = DeValue::parse(&unix).ok();
        Some(parsed.as_ref().and_then(|value| value.get_ref().as_str()).unwrap_or(text).to_owned().into())
    }

    /// Returns a value as it is written.
    pub(crate) fn raw(&self, value: Node<'_, '_>) -> &str {
        self.source.text.get(value.span()).unwrap_or_default()
    }

    /// Returns true if further problems would not be shown, so that building them can be skipped.
    pub(super) fn is_full(&self) -> bool {
        self.problems.len() >= MAX_PROBLEMS || self.mode == Mode::Test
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

    /// Reports a value. The proposal of `invalid` becomes a fix that replaces `span`.
    pub(crate) fn reject_value(&mut self, mut invalid: InvalidValue, span: Range<usize>, path: &str) {
        if !self.begin_problem() {
            return;
        }
        let is_example = invalid.proposal.is_some() && invalid.correction().is_none();
        if is_example && let Some(example) = example::at_path(self.schema, path) {
            invalid = invalid.with_replacement(Confidence::Example, example);
        }
        let proposal = invalid.proposal.filter(|_| !is_example || self.mode == Mode::Report);
        let fix = proposal.map(|proposal| Fix {
            span: span.clone(),
            is_exact: proposal.confidence == Confidence::Exact,
            text: proposal.toml,
        });
        let problem =
            Problem::error(&self.source, invalid.code, span, format!("`{path}` {}", invalid.message));
        self.problems.push(match invalid.help {
            Some(help) => problem.help(help).fix(fix),
            None => problem,
        });
    }

    /// Reports a string that `check` rejects, with a proposal that `check` accepts.
    pub(crate) fn reject_text(
        &mut self,
        invalid: InvalidValue,
        value: Node<'_, '_>,
        path: &str,
        check: &dyn Fn(&str) -> Result<(), InvalidValue>,
        expects: &str,
    ) {
        if self.begin_problem() {
            let text = self.string(value).unwrap_or_default();
            let mut invalid = verified(invalid, &text, check, expects);
            let guess = invalid.correction().filter(|proposal| proposal.confidence == Confidence::Guess);
            let note = guess.and_then(|proposal| omission(&text, &proposal.text()?));
            if let (Some(help), Some(note)) = (&mut invalid.help, note.filter(|_| invalid.code != "HAC-E017"))
            {
                help.push_str(&format!("; {note}"));
            }
            self.reject_value(invalid, value.span(), path);
        }
    }

    /// Records that a value is rejected. Returns false if its problem would not be shown.
    fn begin_problem(&mut self) -> bool {
        self.has_rejected = true;
        !self.is_full()
    }

    /// Reports a value whose type is not the expected one.
    pub(crate) fn mismatch(&mut self, value: Node<'_, '_>, path: &str, expected: Expected) {
        if !self.begin_problem() {
            return;
        }
        let entry = value.get_ref().as_table().and_then(|table| table.iter().next());
        let is_entry_of_map = self.schema.key_at(path).is_none();
        let entry = entry.filter(|(key, nested)| {
            is_entry_of_map && self.dotted_key(path, key.get_ref(), nested).is_some()
        });
        if let Some((key, nested)) = entry {
            return self.dotted(path, key.get_ref(), nested);
        }
        let invalid = self.describe(value, path, expected).explain();
        self.reject_value(invalid, value.span(), path);
    }

    /// Reports a single value where a list is expected. `item` describes the list's items.
    pub(super) fn no_list(&mut self, value: Node<'_, '_>, path: &str, item: &str, expected: Expected) {
        if self.begin_problem() {
            let invalid = self.describe(value, path, expected).explain_list(item);
            self.reject_value(invalid, value.span(), path);
        }
    }

    fn describe<'m, 't>(
        &'m self,
        value: Node<'m, 't>,
        path: &'m str,
        expected: Expected,
    ) -> Mismatch<'m, 't> {
        let (assignment, can_repair) = (self.assignment(value, path), self.mode == Mode::Report);
        Mismatch {
            schema: self.schema,
            value: value.get_ref(),
            raw: self.raw(value),
            path,
            assignment,
            expected,
            can_repair,
        }
    }

    /// Returns `key = ` for a hint, or an empty string if the value does not follow its plain key.
    pub(crate) fn assignment(&self, value: Node<'_, '_>, path: &str) -> String {
        let key = path.rsplit('.').next().unwrap_or(path);
        self.key_span(key, value).map_or_else(String::new, |_| format!("{key} = "))
    }

    /// Returns the span of `key`, if the text before `value` is `key =`.
    fn key_span(&self, key: &str, value: Node<'_, '_>) -> Option<Range<usize>> {
        let before = self.source.text.get(..value.span().start)?.trim_end().strip_suffix('=')?.trim_end();
        before.ends_with(key).then(|| before.len() - key.len()..before.len())
    }

    /// Follows the dotted key that starts with the last segment of `path` and `key`. Returns its name, its
    /// span and its value, or `None` if the tables are not written as one dotted key.
    fn dotted_key<'v, 't>(
        &self,
        path: &str,
        key: &str,
        mut value: Node<'v, 't>,
    ) -> Option<(String, Range<usize>, Node<'v, 't>)> {
        let mut name = format!("{}.{key}", path.rsplit('.').next().unwrap_or(path));
        while let Some((key, nested)) = value.get_ref().as_table().and_then(|table| table.iter().next()) {
            name = format!("{name}.{}", key.get_ref());
            value = nested;
        }
        self.key_span(&name, value).map(|span| (name, span, value))
    }

    /// Reports `a.b = 1` where `a.b` is meant as one key and therefore needs quotes.
    pub(crate) fn dotted(&mut self, path: &str, key: &str, value: Node<'_, '_>) {
        if !self.begin_problem() {
            return;
        }
        let message = |name: &str| format!("is read as a table: {name} contains a dot and must be quoted");
        if let Some((name, span, value)) = self.dotted_key(path, key, value) {
            let line = format!("{} = {}", toml_string(&name), self.raw(value));
            let invalid = InvalidValue::new("HAC-E012", message(&name));
            let invalid = invalid.propose_toml(Confidence::Exact, line, "write VALUE");
            return self.reject_value(invalid, span.start..value.span().end, path);
        }
        let name = format!("{}.{key}", path.rsplit('.').next().unwrap_or(path));
        let invalid = InvalidValue::new("HAC-E012", "is a table; expected a single value")
            .help(format!("replace the table with a value, or with keys such as {}", toml_string(&name)));
        let line = line_of(&self.source.text, value.span().start).start;
        let start = self.source.text[line..].find(|c: char| !c.is_whitespace()).map_or(line, |at| line + at);
        self.reject_value(invalid, start..value.span().end, path);
    }
}
