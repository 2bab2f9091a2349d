//! Reads the keys of one table, and reports missing and unknown keys.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::key::{Key, join_path, without_indices};
use super::reader::{Node, Reader};
use super::value::Value;
use super::{example, suggest};
use crate::base::fix::Fix;
use crate::base::problem::Problem;

/// The keys of one table that is being read.
pub(crate) struct Fields<'a, 't> {
    table: &'a DeTable<'t>,
    header: Range<usize>,
    path: String,
    keys: &'static [Key],
    reader: &'a mut Reader,
}

impl<'a, 't> Fields<'a, 't> {
    pub(crate) fn new(
        table: &'a DeTable<'t>,
        header: Range<usize>,
        path: &str,
        keys: &'static [Key],
        reader: &'a mut Reader,
    ) -> Self {
        Self { table, header, path: path.to_owned(), keys, reader }
    }

    pub(crate) fn get<T: Value>(&mut self, key: &str, default: T) -> T {
        if self.table.contains_key(key) {
            return self.read(key, T::read).unwrap_or(default);
        }
        T::unset(default)
    }

    /// Records the span of the value of `key` and parses it with `read`. Returns `None` if the key is absent.
    pub(super) fn read<V>(
        &mut self,
        key: &str,
        read: impl FnOnce(Node<'_, '_>, &str, &mut Reader) -> Option<V>,
    ) -> Option<V> {
        let path = join_path(&self.path, key);
        let value = self.table.get(key)?;
        self.reader.record_span(&path, value.span());
        read(value, &path, self.reader)
    }

    fn report_missing(&mut self, known: &Key) {
        let (table, key, doc) = (bracketed(&self.path), known.name, known.doc);
        let problem = if self.path.is_empty() {
            let example = suggest::example_table(self.reader.schema, key);
            Problem::error(&self.reader.source, "HAC-E014", 0..0, format!("the table [{key}] is missing"))
                .help(format!("add {example}"))
        } else {
            let message = format!("{table} is missing `{key}`: {doc}");
            let problem = Problem::error(&self.reader.source, "HAC-E014", self.header.clone(), message);
            match example::value(self.reader.schema, &without_indices(&self.path), known) {
                Some(value) => {
                    let line = format!("{key} = {value}");
                    let fix = Fix::add_line(&self.reader.source.text, &self.header, &line);
                    let fix = fix.filter(|_| (known.accepts)(&value));
                    problem.help(format!("add a line {line}")).fix(fix)
                }
                None => problem.help(format!("add `{key}` with {}", known.expects)),
            }
        };
        self.reader.problems.push(problem);
    }

    /// Reports unknown keys and missing required keys. A misspelt key is not also reported as missing.
    pub(crate) fn finish(&mut self) {
        if self.reader.is_full() {
            return;
        }
        let table = without_indices(&self.path);
        let misspelt: Vec<&str> =
            self.unknown().filter_map(|key| suggest::intended_key(&table, key, self.keys)).collect();
        for known in self.keys {
            let absent = known.required && !self.table.contains_key(known.name);
            if absent {
                self.reader.incomplete.push(self.header.clone());
            }
            if absent && !misspelt.contains(&known.name) {
                self.report_missing(known);
            }
        }
        let misnamed = self.path.is_empty() && !misspelt.is_empty();
        self.reader.misnamed |= misnamed;
        self.report_unknown();
    }

    fn unknown(&self) -> impl Iterator<Item = &str> {
        let known = |key: &&str| self.keys.iter().any(|known| known.name == *key);
        self.table.iter().map(|(key, _)| key.get_ref().as_ref()).filter(move |key| !known(key))
    }

    /// If the key suggested for a misspelling would reject `value`, returns a sentence that names the type it
    /// expects. Otherwise returns an empty string.
    fn type_note(&self, intended: Option<&str>, value: &Spanned<DeValue<'_>>) -> String {
        let raw = self.reader.source.text.get(value.span()).unwrap_or_default();
        let intended = self.keys.iter().find(|key| Some(key.name) == intended);
        let rejecting = intended.filter(|key| !self.path.is_empty() && !(key.accepts)(raw));
        rejecting.map_or_else(String::new, |key| format!(" It expects {}", key.expects))
    }

    /// Returns the hint for an unknown key that is misspelled or in the wrong table.
    fn hint(&self, word: &str, value: &Spanned<DeValue<'_>>) -> Option<String> {
        let (schema, table) = (self.reader.schema, &*without_indices(&self.path));
        let raw = self.reader.source.text.get(value.span()).unwrap_or_default();
        let near = suggest::intended_key(table, word, self.keys);
        let has_header = raw.starts_with('[') && !is_list_literal(value, raw);
        if let Some(near) = near.filter(|near| self.table.contains_key(*near)) {
            let header = suggest::styled(schema, table, near);
            return Some(match (has_header, header.starts_with("[[")) {
                (true, true) => format!("did you mean `{header}`?"),
                (true, false) => format!("move its keys to {header} and remove this header"),
                (false, _) => format!("remove the line: `{near}` is already set"),
            });
        }
        // Do not suggest a key of an absent table that has an `enabled` key, because adding that table
        // would install a component.
        let is_active = |other: &str| {
            let parent = other.split('.').next().unwrap_or(other);
            self.reader.tables.iter().any(|written| written == parent)
                || schema.keys(parent).iter().all(|key| key.name != "enabled")
        };
        let fits = |other: &str, key: &Key| is_active(other) && (has_header || (key.accepts)(raw));
        let is_table = has_header || value.get_ref().is_table();
        if let Some(hint) =
            suggest::table_of_other_tool(schema, word).filter(|_| is_table && table.is_empty())
        {
            return Some(hint);
        }
        let note = if has_header { String::new() } else { self.type_note(near, value) };
        suggest::unknown(schema, table, word, self.keys, fits).map(|hint| hint + &note)
    }

    /// Returns the edit that the hint for the unknown key at `span` proposes.
    fn fix(&self, word: &str, span: Range<usize>, value: &Spanned<DeValue<'_>>) -> Option<Fix> {
        let raw = self.reader.raw(value);
        let table = without_indices(&self.path);
        let near =
            suggest::intended_key(&table, word, self.keys).filter(|_| !suggest::has_advice(&table, word))?;
        let is_table = value.get_ref().is_table() || (raw.starts_with('[') && !is_list_literal(value, raw));
        if self.table.contains_key(near) && !raw.starts_with("[[") {
            return Fix::remove_line(&self.reader.source.text, &value.span());
        }
        let key = self.keys.iter().find(|key| key.name == near)?;
        let is_exact = suggest::is_misspelling(word, near);
        (is_table || (key.accepts)(raw)).then(|| Fix { span, text: near.to_owned(), is_exact })
    }

    fn report_unknown(&mut self) {
        for (key, value) in self.table {
            if self.reader.is_full() {
                return;
            }
            if self.keys.iter().any(|known| known.name == key.get_ref()) {
                continue;
            }
            // A table name is misspelled, so skip validation. It would report follow-on errors about the
            // table that the user meant.
            self.reader.misnamed |= !self.path.is_empty() && self.reader.schema.is_table(key.get_ref());
            let name: &str = key.get_ref();
            let word = name.escape_debug();
            let message = match (self.path.is_empty(), value.get_ref()) {
                (true, DeValue::Table(_) | DeValue::Array(_)) => {
                    format!("unknown table `{word}`")
                }
                (true, _) => format!("key `{word}` is outside any table"),
                (false, _) => format!("unknown key `{word}` in {}", bracketed(&self.path)),
            };
            let problem = Problem::error(&self.reader.source, "HAC-E010", key.span(), message);
            let hint = self.hint(name, value).unwrap_or_else(|| suggest::valid_keys(&self.path, self.keys));
            let problem = problem.help(hint).fix(self.fix(name, key.span(), value));
            self.reader.problems.push(problem);
        }
    }
}

/// Returns true for `[1, 2]`, and false for the header of a table or list of tables.
fn is_list_literal(value: &Spanned<DeValue<'_>>, raw: &str) -> bool {
    value.get_ref().is_array() && DeValue::parse(raw).is_ok()
}

/// Formats a path as a table header: `[[node]]` for `node[2]`, `[vip]` for `vip`.
fn bracketed(path: &str) -> String {
    let table = without_indices(path);
    if path.ends_with(']') { format!("[[{table}]]") } else { format!("[{table}]") }
}
