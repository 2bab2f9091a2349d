//! Redaction of literal secrets in a file's text, before any other code sees it.
//!
//! The scan does not use a TOML parser, because files with syntax errors can contain secrets too. Each
//! secret byte becomes `*`, so all offsets stay valid.

use std::ops::Range;

use super::line::is_base64_padding;
use super::toml_literal::{string_literals, value_span, without_comment};
use super::{Redactor, is_secret_name};
use crate::base::span::line_indices;

/// A predicate that takes a table name and a key name, and returns true if the schema has that key in that
/// table.
pub(crate) type KnownKey = fn(&str, &str) -> bool;

/// A literal secret, with its key and the span that was redacted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LiteralSecret {
    pub(crate) key: String,
    pub(crate) span: Range<usize>,
    /// The enclosing table. Empty if the secret is part of a longer string.
    pub(crate) table: String,
}

/// Returns the redacted text and the secrets that were found.
pub(crate) fn redact_toml(text: &str, is_known_key: KnownKey) -> (String, Vec<LiteralSecret>) {
    let mut found = Vec::new();
    let mut hidden = Vec::new();
    find_private_keys(text, &mut found);
    let (mut table, mut redactor, mut is_in_string) = ("?", Redactor::default(), false);
    let mut scan = ListScan { scanned_until: 0, is_terminated: true, is_known_key };
    for (start, line) in line_indices(text) {
        let extent = start..start + line.len();
        if line.trim_start().starts_with('[') {
            table = line.trim().trim_matches(['[', ']']);
        }
        let spans = find_outside_values(&mut redactor, line).map(|span| start + span.start..start + span.end);
        // Inside a multi-line string, hiding a secret changes the value, so it must be reported.
        if is_in_string {
            spans.for_each(|span| push(&mut found, "multi-line string", span));
        } else {
            hidden.extend(spans);
        }
        let code = if is_in_string { line } else { without_comment(line) };
        is_in_string ^= (code.matches("\"\"\"").count() + code.matches("'''").count()) % 2 == 1;
        if !line.trim_start().starts_with('#') {
            find_assignments(text, extent.clone(), table, &mut scan, &mut found);
            find_inside_strings(text, extent, &mut found);
        }
    }
    found.retain(|secret| !has_reference(&text[secret.span.clone()]));
    let mut bytes = text.as_bytes().to_vec();
    for span in found.iter().map(|found| &found.span).chain(&hidden) {
        for byte in &mut bytes[span.clone()] {
            if *byte != b'\n' && *byte != b'\r' {
                *byte = b'*';
            }
        }
    }
    // The text is still UTF-8, because only whole characters were replaced.
    let redacted = String::from_utf8(bytes).unwrap_or_default();
    (redacted, found)
}

/// Returns whether a value takes its secret from a reference, as the value of an environment variable can.
fn has_reference(value: &str) -> bool {
    ["${secret:", "${hacluster."].iter().any(|start| value.contains(start))
}

/// Finds secrets that are not TOML values but would appear in a quoted line: in a comment, or after `:`
/// instead of `=`, including continuation lines.
fn find_outside_values(redactor: &mut Redactor, line: &str) -> impl Iterator<Item = Range<usize>> + use<> {
    let line = line.trim_end();
    let (code, comment) = line.split_at(without_comment(line).len());
    let in_comment =
        super::find_secret_span(comment).map(|span| code.len() + span.start..code.len() + span.end);
    let code = (redactor.is_inside_secret() || !code.contains('='))
        .then(|| redactor.next_secret_span(code))
        .flatten();
    code.into_iter().chain(in_comment)
}

fn find_private_keys(text: &str, found: &mut Vec<LiteralSecret>) {
    let mut from = 0;
    while let Some(at) = text[from..].find("-----BEGIN ") {
        let start = from + at;
        let end = text[start..].find("-----END ").map_or(text.len(), |end| start + end);
        if text[start..end].lines().next().is_some_and(|line| line.contains("PRIVATE KEY")) {
            found.push(LiteralSecret {
                key: "private key".to_owned(),
                span: start..end,
                table: String::new(),
            });
        }
        from = end.max(start + 1);
    }
}

/// Finds assignments such as `password = "..."`, including those in inline tables.
fn find_assignments(
    text: &str,
    line: Range<usize>,
    table: &str,
    scan: &mut ListScan,
    found: &mut Vec<LiteralSecret>,
) {
    for (at, _) in text[line.clone()].match_indices('=') {
        let equals = line.start + at;
        let before = text[line.start..equals].trim_end().trim_end_matches(['"', '\'']);
        let other = |(_, c): &(usize, char)| !c.is_alphanumeric() && *c != '_' && *c != '-';
        let key_start = before.char_indices().rev().find(other).map_or(0, |(at, c)| at + c.len_utf8());
        let key = &before[key_start..];
        if !is_secret_name(key) || is_base64_padding(text, equals) {
            continue;
        }
        let rest = &text[equals + 1..];
        let value = equals + 1 + (rest.len() - rest.trim_start_matches([' ', '\t']).len());
        if text[value..].starts_with(['[', '{']) && !text[value..].starts_with("{{") {
            if value >= scan.scanned_until {
                find_in_list(text, value..line.end, (key, table), scan, found);
            }
            continue;
        }
        if value < scan.scanned_until && text[value..].starts_with(['"', '\'']) {
            continue;
        }
        let range = value_span(text, value, line.end);
        let content = &text[range.clone()];
        if !content.is_empty() && !content.starts_with("secret://") && !["true", "false"].contains(&content) {
            found.push(LiteralSecret { key: key.to_owned(), span: range, table: table.to_owned() });
        }
    }
}

/// Progress through lists and inline tables, which ensures that each is scanned only once.
struct ListScan {
    is_known_key: KnownKey,
    scanned_until: usize,
    is_terminated: bool,
}

/// Records every string in the list or inline table at `place`, which is the value of the key `name` in
/// `table`. If `name` is a table of the schema, the values of its known keys are skipped.
fn find_in_list(
    text: &str,
    extent: Range<usize>,
    (name, table): (&str, &str),
    scan: &mut ListScan,
    found: &mut Vec<LiteralSecret>,
) {
    let whole = scan
        .is_terminated
        .then(|| string_literals(text, extent.start..text.len()))
        .filter(|(_, end)| end.is_some());
    scan.is_terminated = whole.is_some();
    let (inside, end) = whole.unwrap_or_else(|| string_literals(text, extent.clone()));
    scan.scanned_until = end.unwrap_or(extent.end);
    for (key, span) in inside {
        if !text[span.clone()].starts_with("secret://") && !(scan.is_known_key)(name, key) && !span.is_empty()
        {
            found.push(LiteralSecret { key: name.to_owned(), span, table: table.to_owned() });
        }
    }
}

/// Finds `password=...` in connection strings, `user:password@` in URLs, and age private keys.
fn find_inside_strings(text: &str, line: Range<usize>, found: &mut Vec<LiteralSecret>) {
    let body = &text[line.clone()];
    for name in ["password=", "passwd=", "pwd="] {
        for (at, _) in body.match_indices(name) {
            let start = at + name.len();
            let end = body[start..]
                .find([' ', '\t', '\n', '\r', '"', '\'', '&'])
                .map_or(body.len(), |end| start + end);
            push(found, "password", line.start + start..line.start + end);
        }
    }
    for (at, _) in body.match_indices("AGE-SECRET-KEY-1") {
        let end = body[at..].find(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        push(found, "age key", line.start + at..line.start + end.map_or(body.len(), |end| at + end));
    }
    for (at, _) in body.match_indices("://") {
        let start = at + 3;
        let end =
            body[start..].find([' ', '\t', '\n', '\r', '"', '\'', '/']).map_or(body.len(), |end| start + end);
        let Some(login) = body[start..end].rfind('@') else { continue };
        if let Some(colon) = body[start..start + login].find(':') {
            push(found, "password", line.start + start + colon + 1..line.start + start + login);
        }
    }
}

/// The number of entries at each end of the list of found secrets that are checked for an overlap with a
/// new match.
const SEARCH_WINDOW: usize = 64;

fn push(found: &mut Vec<LiteralSecret>, key: &str, span: Range<usize>) {
    // A secret that encloses `span` is near one end of `found`: at the end if it is on the same line, and at
    // the start if it is a multi-line private key.
    let near = found.iter().rev().take(SEARCH_WINDOW).chain(found.iter().take(SEARCH_WINDOW));
    let known = near.into_iter().any(|other| other.span.start <= span.start && span.end <= other.span.end);
    if !span.is_empty() && !known {
        found.push(LiteralSecret { key: key.to_owned(), span, table: String::new() });
    }
}
