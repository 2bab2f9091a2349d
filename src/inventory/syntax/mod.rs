//! Reporting of TOML syntax errors.
//!
//! One mistake often causes several parser errors. This module reports the first cause, and records the
//! affected lines so that follow-up errors in them are suppressed.

pub(crate) mod encoding;
pub(crate) mod error;
pub(crate) mod letters;
pub(crate) mod line;
pub(crate) mod line_end;
pub(crate) mod line_errors;
pub(crate) mod deserialize;
pub(crate) mod single;

use std::ops::Range;
use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeTable, DeValue, Error};

use crate::base::problem::{MAX_PROBLEMS, Problem, Problems};
use crate::base::span::{Source, line_indices, line_of};

use line_errors::{explain, looks_like_header};
use single::lists_as_tables;

/// The syntax errors of a file, and the parts of the file that they affect.
#[derive(Debug)]
pub(super) struct SyntaxReport {
    pub(super) problems: Vec<Problem>,
    /// Spans that could not be parsed reliably.
    unreliable: Vec<Range<usize>>,
    /// True if a header or bracket is malformed, so keys may have ended up in the wrong table.
    pub(super) structure: bool,
}

impl SyntaxReport {
    pub(super) fn hides(&self, offset: usize) -> bool {
        self.unreliable.iter().any(|lines| lines.contains(&offset))
    }
}

/// Parses a hand-written TOML file other than the inventory. `lists` names its arrays of tables.
pub fn document<'s>(
    source: &'s Arc<Source>,
    lists: &[&'static str],
) -> Result<Spanned<DeTable<'s>>, Problems> {
    let (document, errors) = DeTable::parse_recoverable(&source.text);
    Problems::check(diagnose(source, document.get_ref(), &errors, lists).problems)?;
    Ok(document)
}

/// Converts parser errors into at most one problem per line. Errors that follow from a malformed header
/// or bracket are omitted.
pub(super) fn diagnose(
    source: &Arc<Source>,
    document: &DeTable<'_>,
    errors: &[Error],
    lists: &[&'static str],
) -> SyntaxReport {
    let mut report = multi_line_errors(source, lists);
    for (mut span, message) in sort_by_line(source, errors) {
        if message.contains("multi-line") {
            span = opening_quotes(&source.text, span.start);
        }
        let line = line_of(&source.text, span.start);
        if report.problems.len() >= MAX_PROBLEMS {
            report.unreliable.push(line.start..source.text.len());
            report.structure = true;
            break;
        }
        if report.hides(span.start) || report.hides(line.start) {
            continue;
        }
        let header = looks_like_header(&source.text[line.clone()]);
        let is_duplicate = message.starts_with("duplicate key");
        if header && report.structure && is_duplicate {
            // This duplicate-key error is only a consequence of an earlier malformed header.
            continue;
        }
        let problem = if is_duplicate {
            duplicate_error(source, document, span)
        } else {
            explain(source, &line, span, message)
        };
        let bracket =
            message.contains("array") || message.contains("inline table") || message.contains("multi-line");
        report.structure |= bracket || (header && !is_duplicate);
        let end = unreliable_until(&source.text, line.end, bracket, header);
        // Extend the range past the last character, because that is where the parser reports an unexpected
        // end of file.
        let end = if end == source.text.len() { end + 1 } else { end };
        report.unreliable.push(line.start..end);
        report.problems.push(problem);
    }
    report
}

/// Reports the errors that affect several lines: merge conflicts, and lists with single brackets.
fn multi_line_errors(source: &Arc<Source>, lists: &[&'static str]) -> SyntaxReport {
    let mut report = SyntaxReport { problems: Vec::new(), unreliable: Vec::new(), structure: false };
    report_merge_conflicts(source, &mut report);
    for (problem, headers) in lists_as_tables(source, lists) {
        report.problems.push(problem);
        let whole = |header: &Range<usize>| {
            header.start..next_header(&source.text, line_of(&source.text, header.start).end)
        };
        // Skip the rest of the file once the maximum number of reported problems is reached.
        let rest = headers.get(MAX_PROBLEMS).map(|header| header.start..source.text.len() + 1);
        report.unreliable.extend(headers.iter().take(MAX_PROBLEMS).map(whole).chain(rest));
        report.structure = true;
    }
    report
}

/// Sorts the errors by line. Duplicate keys come last within a line, because a malformed header also
/// causes a duplicate error and only the first error of a line is reported.
fn sort_by_line<'e>(source: &Source, errors: &'e [Error]) -> Vec<(Range<usize>, &'e str)> {
    let mut errors: Vec<(Range<usize>, &str)> =
        errors.iter().map(|error| (error.span().unwrap_or(0..0), error.message())).collect();
    errors.sort_by_cached_key(|(span, message)| {
        (line_of(&source.text, span.start).start, message.starts_with("duplicate key"), span.start)
    });
    errors
}

fn unreliable_until(text: &str, line_end: usize, bracket: bool, header: bool) -> usize {
    match (bracket, header) {
        (true, _) => text.len(),
        (false, true) => next_header(text, line_end),
        (false, false) => line_end,
    }
}

/// Returns the span of the opening quotes of an unterminated multi-line string.
fn opening_quotes(text: &str, end: usize) -> Range<usize> {
    let before = text.get(..end).unwrap_or(text);
    let start = before.rfind("\"\"\"").max(before.rfind("'''")).unwrap_or(0);
    start..before.len().min(start + 3)
}

fn next_header(text: &str, from: usize) -> usize {
    find_line(text, from, |line| line.trim_start().starts_with('[')).unwrap_or(text.len())
}

fn report_merge_conflicts(source: &Arc<Source>, report: &mut SyntaxReport) {
    let mut from = 0;
    while let Some(at) = find_line(&source.text, from, |line| line.starts_with("<<<<<<<")) {
        let end = find_line(&source.text, at, |line| line.starts_with(">>>>>>>"))
            .map_or(source.text.len(), |end| line_of(&source.text, end).end);
        let problem =
            Problem::error(source, "HAC-E001", at..at + 7, "an unresolved merge conflict starts here")
                .help("keep one of the two sides and remove the lines <<<<<<<, ======= and >>>>>>>");
        report.problems.push(problem);
        report.unreliable.push(at..end);
        report.structure = true;
        from = end;
    }
}

fn find_line(text: &str, from: usize, is_match: impl Fn(&str) -> bool) -> Option<usize> {
    line_indices(&text[from..]).find(|&(_, line)| is_match(line)).map(|(at, _)| from + at)
}

fn duplicate_error(source: &Arc<Source>, document: &DeTable<'_>, span: Range<usize>) -> Problem {
    let key = source.text.get(span.clone()).unwrap_or_default();
    let line = source.text[line_of(&source.text, span.start)].trim();
    let table = line.starts_with('[');
    let mut candidates = Vec::new();
    find_key_spans(document, key.trim_matches(['"', '\'']), &mut candidates);
    if table {
        // For a duplicate table, the parser keeps only the span of the later header, so search the text for
        // the first header.
        candidates = find_headers(&source.text[..span.start], line);
    }
    let first = candidates
        .into_iter()
        .filter(|candidate| candidate.end <= span.start)
        .max_by_key(|candidate| candidate.start);
    let what = if table { line.to_owned() } else { format!("`{key}`") };
    let Some(first) = first else {
        return Problem::error(source, "HAC-E002", span, format!("{what} is defined twice"))
            .help("remove one of the definitions");
    };
    let (number, _) = source.line_column(first.start);
    let fix = if table {
        "move the keys to the first table and remove this header"
    } else {
        "remove one of the two lines"
    };
    Problem::error(source, "HAC-E002", span, format!("{what} is defined twice, first on line {number}"))
        .also(first, "first defined here")
        .help(fix)
}

fn find_headers(text: &str, header: &str) -> Vec<Range<usize>> {
    let name = header.trim_matches(['[', ']']);
    line_indices(text)
        .filter(|(_, line)| {
            line.trim_start().starts_with('[') && line.trim().trim_matches(['[', ']']) == name
        })
        .map(|(at, line)| at..at + line.trim_end().len())
        .collect()
}

fn find_key_spans(table: &DeTable<'_>, word: &str, found: &mut Vec<Range<usize>>) {
    for (key, value) in table {
        if key.get_ref() == word {
            found.push(key.span());
        }
        match value.get_ref() {
            DeValue::Table(table) => find_key_spans(table, word, found),
            DeValue::Array(items) => {
                for item in items {
                    if let DeValue::Table(table) = item.get_ref() {
                        find_key_spans(table, word, found);
                    }
                }
            }
            _ => {}
        }
    }
}
