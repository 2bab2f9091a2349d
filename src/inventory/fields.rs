//! Reads the keys of one table, and reports missing and unknown keys.

use std::collections::BTreeMap;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::foreign::toml_value::to_json;
use super::foreign::translation::Translation;
use super::foreign::translator::Translator;
use super::key::{Key, join_path, without_indices};
use super::reader::{Node, Reader};
use super::value::Value;
use super::{example, suggest};
use crate::base::fix::Fix;
use crate::base::problem::{MAX_PROBLEMS, Problem};
use crate::base::span::line_of;

/// A key of a table and its value.
type Entry<'a, 't> = (&'a Spanned<DeString<'t>>, Node<'a, 't>);

/// The keys of one table that is being read.
pub(crate) struct Fields<'a, 't> {
    table: &'a DeTable<'t>,
    header: Range<usize>,
    path: String,
    keys: &'static [Key],
    reader: &'a mut Reader,
    /// The keys that the hints for this table add, which are neither missing nor proposed again.
    proposed: Vec<String>,
}

impl<'a, 't> Fields<'a, 't> {
    pub(crate) fn new(
        table: &'a DeTable<'t>,
        header: Range<usize>,
        path: &str,
        keys: &'static [Key],
        reader: &'a mut Reader,
    ) -> Self {
        Self { table, header, path: path.to_owned(), keys, reader, proposed: Vec::new() }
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

    /// Returns the translator for the key `replaced` of this table, whose path without indices is `table`.
    fn translator<'s>(&'s self, table: &'s str, replaced: &str) -> Translator<'s> {
        let mut written: Vec<(&str, &str)> = self.proposed.iter().map(|key| (key.as_str(), "")).collect();
        for key in self.keys.iter().filter(|key| key.name != replaced) {
            written.extend(self.table.get(key.name).map(|value| (key.name, self.reader.raw(value))));
        }
        Translator { schema: self.reader.schema, table, keys: self.keys, written }
    }

    /// Returns true for `key = value`, and false for a header or the first part of a dotted key.
    fn is_line(&self, (key, value): Entry<'_, '_>) -> bool {
        self.reader.source.text.get(key.span().end..value.span().start).is_some_and(|gap| gap.trim() == "=")
    }

    fn with_translation(&self, problem: Problem, entry: Entry<'_, '_>, translation: &Translation) -> Problem {
        if !self.is_line(entry) {
            return problem.help(translation.hint(Some(&bracketed(&self.path))));
        }
        let (text, span) = (&self.reader.source.text, entry.0.span().start..entry.1.span().end);
        // A further line repeats the indentation, and the first parts of a dotted key.
        let start = &text[line_of(text, span.start).start..span.start];
        let is_inline = text.get(self.header.clone()).is_some_and(|raw| raw.starts_with('{'));
        let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
        let separator = if is_inline { ", ".to_owned() } else { format!("{line_end}{start}") };
        let fix = if translation.lines.is_empty() {
            Fix::remove_line(text, &entry.1.span())
        } else {
            translation.replacement(&separator).map(|lines| Fix::suggested(span, lines))
        };
        problem.help(translation.hint(None)).fix(fix)
    }

    fn translate_key(&self, entry: Entry<'_, '_>) -> Option<Translation> {
        let table = without_indices(&self.path);
        let word: &str = entry.0.get_ref();
        let intended = suggest::intended_key(&table, word, self.keys);
        let is_renamed_table = !self.is_line(entry)
            && (table.is_empty()
                || self.keys.iter().any(|key| Some(key.name) == intended && key.is_collection()));
        if is_renamed_table || suggest::is_removed(&table, word) {
            return None;
        }
        let (translator, value) = (self.translator(&table, word), to_json(entry.1.get_ref()));
        translator.unknown_key(word, &value).or_else(|| {
            let has_no_hint = !table.is_empty() && self.hint(word, entry.1).is_none();
            has_no_hint.then(|| translator.closest_key(word, &value))?
        })
    }

    /// Returns the translation of each unknown key that has one.
    fn translate_unknown(&mut self) -> BTreeMap<String, Translation> {
        let (entries, keys, mut found) = (self.table, self.keys, BTreeMap::new());
        let unknown = entries.iter().filter(|(key, _)| keys.iter().all(|known| known.name != key.get_ref()));
        for entry in unknown.take(if self.reader.is_reporting() { MAX_PROBLEMS } else { 0 }) {
            if let Some(translation) = self.translate_key(entry) {
                self.proposed.extend(translation.lines.iter().map(|line| line.key.clone()));
                found.insert(entry.0.get_ref().to_string(), translation);
            }
        }
        found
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
        let (table, translations) = (without_indices(&self.path), self.translate_unknown());
        let untranslated = self.unknown().filter(|key| !translations.contains_key(*key));
        let misspelt: Vec<&str> =
            untranslated.filter_map(|key| suggest::intended_key(&table, key, self.keys)).collect();
        for known in self.keys {
            let absent = known.required && !self.table.contains_key(known.name);
            if absent {
                self.reader.incomplete.push(self.header.clone());
            }
            if absent && !misspelt.contains(&known.name) && self.proposed.iter().all(|key| key != known.name)
            {
                self.report_missing(known);
            }
        }
        let misnamed = self.path.is_empty() && !misspelt.is_empty();
        self.reader.misnamed |= misnamed;
        self.report_unknown(&translations);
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
            suggest::intended_key(&table, word, self.keys).filter(|_| !suggest::is_removed(&table, word))?;
        let is_table = value.get_ref().is_table() || (raw.starts_with('[') && !is_list_literal(value, raw));
        if self.table.contains_key(near) && !raw.starts_with("[[") {
            return Fix::remove_line(&self.reader.source.text, &value.span());
        }
        let key = self.keys.iter().find(|key| key.name == near)?;
        let is_exact = suggest::is_misspelling(word, near);
        (is_table || (key.accepts)(raw)).then(|| Fix { span, text: near.to_owned(), is_exact })
    }

    fn report_unknown(&mut self, translations: &BTreeMap<String, Translation>) {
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
            let problem = if let Some(translation) = translations.get(name) {
                self.with_translation(problem, (key, value), translation)
            } else {
                let hint =
                    self.hint(name, value).unwrap_or_else(|| suggest::valid_keys(&self.path, self.keys));
                problem.help(hint).fix(self.fix(name, key.span(), value))
            };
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
