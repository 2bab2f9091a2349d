//! Owns what is collected while a document is read: places, problems, and the words
//! for a value of another type. Must not know types, nor any table.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use toml::Spanned;
use toml::de::DeValue;

use crate::problem::{MOST, Problem};
use crate::span::Source;

use super::mismatch;
use super::schema::{self, Schema};
use super::wrong::Wrong;

/// Where each value of the file stands, by its path (`vip.database`,
/// `node[0].address`). A table's place is its header.
pub(super) type Places = BTreeMap<String, Range<usize>>;

pub(super) type Node<'a, 't> = &'a Spanned<DeValue<'t>>;

pub(super) struct Reader {
    pub(super) source: Arc<Source>,
    pub(super) schema: &'static Schema,
    pub(super) places: Places,
    pub(super) problems: Vec<Problem>,
    /// Names of the top-level tables of the file.
    pub(super) tables: Vec<String>,
    /// Headers of tables that lack a key: what a rule says of them is an echo.
    pub(super) incomplete: Vec<Range<usize>>,
    /// A table stands under a wrong name: a rule would judge a file that nobody meant.
    pub(super) misnamed: bool,
    /// Only whether a value is taken counts: nobody reads why it is not.
    is_trial: bool,
}

impl Reader {
    pub(super) fn new(source: &Arc<Source>, schema: &'static Schema) -> Self {
        Self {
            source: Arc::clone(source),
            schema,
            places: Places::new(),
            problems: Vec::new(),
            tables: Vec::new(),
            incomplete: Vec::new(),
            misnamed: false,
            is_trial: false,
        }
    }

    /// Only tells whether values are taken.
    pub(super) fn trial(source: &Arc<Source>) -> Self {
        Self { is_trial: true, ..Self::new(source, &schema::NONE) }
    }

    /// Nobody reads more, so the rest of a flood is not looked at.
    pub(super) fn is_full(&self) -> bool {
        self.problems.len() >= MOST || self.is_trial
    }

    pub(super) fn place(&mut self, path: &str, span: Range<usize>) {
        self.places.insert(path.to_owned(), span);
    }

    /// The one table `path` is also known as the first of a list.
    pub(super) fn first_of_a_list(&mut self, path: &str) {
        let inside = |(place, span): (&String, &Range<usize>)| {
            let rest = place.strip_prefix(path).filter(|rest| rest.is_empty() || rest.starts_with('.'))?;
            Some((format!("{path}[0]{rest}"), span.clone()))
        };
        let first: Vec<_> = self.places.iter().filter_map(inside).collect();
        self.places.extend(first);
    }

    pub(super) fn wrong(&mut self, wrong: Wrong, span: Range<usize>, path: &str) {
        if self.problems.len() >= MOST {
            return;
        }
        let message = format!("`{path}` {}", wrong.message);
        let mut problem = Problem::error(&self.source, wrong.code, span, message);
        problem.help = wrong.help;
        self.problems.push(problem);
    }

    /// A value is not what the key `expects`.
    pub(super) fn mismatch(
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
        let wrong = mismatch::explain(self.schema, value.get_ref(), raw, path, expects, accepts);
        self.wrong(wrong, value.span(), path);
    }

    /// `a.b = 1`, where `a.b` is one name.
    pub(super) fn dotted(&mut self, path: &str, key: &str, value: Node<'_, '_>) {
        let raw = self.source.text.get(value.span()).unwrap_or_default();
        let name = format!("{}.{key}", path.rsplit('.').next().unwrap_or(path));
        let wrong =
            Wrong::new("HAC-E012", format!("is a table here: {name} has a dot, so it stands in quotes"))
                .help(format!("write \"{name}\" = {raw}"));
        let line = self.source.text[..value.span().start].rfind('\n').map_or(0, |at| at + 1);
        let start = self.source.text[line..].find(|c: char| !c.is_whitespace()).map_or(line, |at| line + at);
        self.wrong(wrong, start..value.span().end, path);
    }

    /// One thing where a list of what `expects` says may stand.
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
        let wrong = mismatch::no_list(value.get_ref(), raw, path, expects, accepts);
        self.wrong(wrong, value.span(), path);
    }
}
