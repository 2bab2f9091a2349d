//! Diagnosis of a single line that is not valid TOML. Heuristics recognise common mistakes and suggest a
//! fix.

use std::ops::Range;
use std::sync::Arc;

use crate::problem::Problem;
use crate::span::Source;

use super::encoding::{code_fence, is_code_fence};
use super::error::Complaint;
use super::letters::{describe_char, plain, script, to_ascii};
use super::line::{Line, as_value, bare_chars, is_key, without_comment};
use crate::inventory::suggest::nearest;

/// Returns true if `line` is a table header, even if a bracket is missing.
pub(crate) fn looks_like_header(line: &str) -> bool {
    let line = line.trim();
    line.starts_with('[') || (line.ends_with(']') && !line.contains(['=', ',', '"']))
}

const TYPOGRAPHIC_QUOTES: [char; 8] = ['“', '”', '„', '‟', '‘', '’', '«', '»'];

/// A heuristic for one kind of mistake. Returns `None` if it does not apply.
type Heuristic = fn(&Complaint<'_>) -> Option<Problem>;

/// The heuristics, from the most specific to the least. The first match wins.
const HEURISTICS: &[Heuristic] = &[
    markdown_fence,
    typographic_quote,
    look_alike,
    incomplete_header,
    missing_key,
    unterminated_multi_line_string,
    commented_out_value,
    missing_value,
    malformed_string,
    comma_in_number,
    trailing_content,
    leading_zero,
    misspelled_boolean,
    unquoted_string,
    malformed_list,
];

pub(crate) fn explain(source: &Arc<Source>, at: &Range<usize>, span: Range<usize>, message: &str) -> Problem {
    let text = &source.text[at.clone()];
    let complaint =
        Complaint { source, text, start: at.start, line: Line::new(text, at.start), span, message };
    HEURISTICS.iter().find_map(|heuristic| heuristic(&complaint)).unwrap_or_else(|| {
        let problem = complaint.error(complaint.span.clone(), format!("TOML syntax error: {message}"));
        problem.help("each line must be key = value, [table] or # comment")
    })
}

fn markdown_fence(complaint: &Complaint<'_>) -> Option<Problem> {
    is_code_fence(complaint.text).then(|| code_fence(complaint.source, complaint.whole()))
}

/// `1,5` has a decimal comma, `1,000,000` has thousands separators, and `1,200` could be either.
fn comma_in_number(complaint: &Complaint<'_>) -> Option<Problem> {
    let Line { key, value, place } = &complaint.line;
    let groups: Vec<&str> = value.trim_start_matches(['-', '+']).split(',').collect();
    let is_digits = |group: &&str| !group.is_empty() && group.bytes().all(|byte| byte.is_ascii_digit());
    if groups.len() < 2 || !groups.iter().all(is_digits) {
        return None;
    }
    let has_thousands = !groups[0].starts_with('0') && groups[1..].iter().all(|group| group.len() == 3);
    let whole = has_thousands.then(|| value.replace(',', ""));
    let decimal = (groups.len() == 2).then(|| value.replace(',', "."));
    let mut candidates: Vec<String> = whole.into_iter().chain(decimal).collect();
    candidates.retain(|number| complaint.known().is_none_or(|(_, known)| (known.accepts)(number)));
    let help = match &candidates[..] {
        [whole, decimal] => format!("write {key} = {whole}, or {decimal} if the comma is a decimal point"),
        candidates => complaint.write(key, candidates),
    };
    Some(
        complaint
            .error(place.clone(), format!("`{key}` is {value}; a TOML number cannot contain a comma"))
            .help(help),
    )
}

fn typographic_quote(complaint: &Complaint<'_>) -> Option<Problem> {
    let (offset, quote) = bare_chars(complaint.text).find(|(_, c)| TYPOGRAPHIC_QUOTES.contains(c))?;
    let start = complaint.start + offset;
    let message = format!("{quote} is a typographic quote, U+{:04X}", u32::from(quote));
    Some(complaint.error(start..start + quote.len_utf8(), message).help("type a plain \" instead"))
}

/// Detects a non-ASCII character that resembles a letter, space or punctuation mark.
fn look_alike(complaint: &Complaint<'_>) -> Option<Problem> {
    let (offset, found) = bare_chars(complaint.text).find(|(_, c)| !c.is_ascii())?;
    let value = complaint.text.find('=').is_some_and(|equals| equals < offset);
    // In an unquoted value, the missing quotes are the real mistake.
    if value && plain(found).is_none() && script(found) != "invisible" {
        return None;
    }
    let start = complaint.start + offset;
    let problem = complaint.error(start..start + found.len_utf8(), describe_char(found));
    let whole = without_comment(complaint.text).trim();
    Some(match to_ascii(whole) {
        Some(plain) => problem.help(format!("write {plain}")),
        None => problem.help("an unquoted key may contain only a-z, A-Z, 0-9, - and _"),
    })
}

fn missing_key(complaint: &Complaint<'_>) -> Option<Problem> {
    let Line { key, value, .. } = &complaint.line;
    let applies = key.is_empty() && complaint.text.trim_start().starts_with('=');
    let problem = || complaint.error(complaint.whole(), "missing key before the =".to_owned());
    applies.then(|| {
        problem()
            .help(format!("write the key before it: name = {}", if value.is_empty() { "..." } else { value }))
    })
}

fn incomplete_header(complaint: &Complaint<'_>) -> Option<Problem> {
    let header = complaint.text.trim();
    let name = header.trim_matches(['[', ']', ' ']);
    let list = header.starts_with("[[") || header.ends_with("]]");
    let whole = if list { format!("[[{name}]]") } else { format!("[{name}]") };
    if !looks_like_header(header) || header == whole {
        return None;
    }
    let problem = complaint.error(complaint.whole(), format!("{header} is not a complete table header"));
    Some(problem.help(format!("write {whole}, on its own line")))
}

/// Detects an unterminated multi-line string.
fn unterminated_multi_line_string(complaint: &Complaint<'_>) -> Option<Problem> {
    let message = format!("the multi-line string of `{}` is not closed", complaint.line.key);
    let problem = || complaint.error(complaint.span.clone(), message);
    let help = "close it with the same three quotes, or use a single-line string";
    complaint.message.contains("multi-line").then(|| problem().help(help))
}

/// Detects a value that is commented out: `name # = "cold"`.
fn commented_out_value(complaint: &Complaint<'_>) -> Option<Problem> {
    let body = without_comment(complaint.text);
    let comment = complaint.text[body.len()..].trim_start_matches(['#', ' ', '\t']);
    let value = as_value(without_comment(comment.strip_prefix('=')?).trim())?;
    let key = complaint.line.key;
    if body.contains('=') || !is_key(key) {
        return None;
    }
    let at = complaint.start + body.len();
    let message = format!("`{key}` has no value: # starts a comment");
    Some(complaint.error(at..at + 1, message).help(complaint.write(key, &[value])))
}

fn missing_value(complaint: &Complaint<'_>) -> Option<Problem> {
    let Complaint { text, line, message, .. } = complaint;
    let assigned = without_comment(text).contains('=');
    if let Some((key, value)) = line.key.split_once(':').filter(|_| !assigned) {
        let (key, value) = (key.trim(), value.trim());
        let problem =
            complaint.error(complaint.whole(), format!("`{key}` is followed by a colon; TOML uses ="));
        return Some(match as_value(value) {
            Some(value) if is_key(key) => problem.help(complaint.write(key, &[value])),
            _ => problem.help("each line must be key = value, [table] or # comment"),
        });
    }
    if !is_key(line.key) {
        return None;
    }
    let is_empty_value = assigned && line.value.is_empty();
    let parser_found_no_value =
        message.starts_with("key with no value") || message.starts_with("unquoted keys cannot");
    let problem = || complaint.error(complaint.whole(), format!("`{}` has no value", line.key));
    let needed = complaint.known().is_some_and(|(_, key)| key.required);
    let help = complaint.write(line.key, &[]);
    (is_empty_value || parser_found_no_value)
        .then(|| problem().help(if needed { help } else { format!("{help}, or remove the line") }))
}

fn malformed_string(complaint: &Complaint<'_>) -> Option<Problem> {
    let Line { key, value, place } = &complaint.line;
    let quote = value.chars().next().filter(|c| ['"', '\''].contains(c))?;
    if complaint.message.contains("escape") || complaint.message.contains("unicode") {
        let message = "this backslash starts an unknown escape sequence".to_owned();
        let help = "write \\\\ for one backslash, or use single quotes";
        return Some(complaint.error(complaint.span.clone(), message).help(help));
    }
    let message = format!("the string value of `{key}` has no closing quote");
    let problem = || complaint.error(place.clone(), message);
    let open = complaint.message.starts_with("invalid basic string")
        || complaint.message.starts_with("invalid literal string");
    open.then(|| problem().help(complaint.write(key, &[format!("{value}{quote}"), value[1..].to_owned()])))
}

fn trailing_content(complaint: &Complaint<'_>) -> Option<Problem> {
    let place = if complaint.line.value.contains(" = ") { &complaint.line.place } else { &complaint.span };
    let problem = || complaint.error(place.clone(), "unexpected extra text on this line".to_owned());
    let help = "put each key on its own line; a comment starts with #";
    complaint.has_second().then(|| problem().help(help))
}

fn leading_zero(complaint: &Complaint<'_>) -> Option<Problem> {
    let Line { key, value, place } = &complaint.line;
    let applies =
        complaint.is_bare() && value.starts_with('0') && value.bytes().all(|byte| byte.is_ascii_digit());
    let message = format!("`{key}` is {value}; a number cannot have a leading zero");
    let problem = || complaint.error(place.clone(), message);
    let number = value.trim_start_matches('0');
    let number = if number.is_empty() { "0" } else { number };
    applies.then(|| problem().help(complaint.write(key, &[number.to_owned(), format!("\"{value}\"")])))
}

fn misspelled_boolean(complaint: &Complaint<'_>) -> Option<Problem> {
    let Line { key, value, place } = &complaint.line;
    let meant = match value.to_lowercase().as_str() {
        "true" | "yes" | "on" => "true",
        "false" | "no" | "off" => "false",
        _ => return None,
    };
    if complaint.known().is_some_and(|(_, known)| !(known.accepts)(meant)) {
        return None;
    }
    let problem =
        complaint.error(place.clone(), format!("`{key}` is {value}; a TOML boolean is true or false"));
    Some(problem.help(format!("write {key} = {meant}")))
}

fn unquoted_string(complaint: &Complaint<'_>) -> Option<Problem> {
    let Line { key, value, place } = &complaint.line;
    let what = if value.parse::<std::net::IpAddr>().is_ok() { "an IP address" } else { "a string" };
    let quoted = format!("\"{value}\"");
    let message = match complaint.known() {
        Some((_, known)) if !(known.accepts)(&quoted) => {
            format!("`{key}` is {value}; expected {}", known.expects)
        }
        _ => format!("`{key}` is {value} without quotes; {what} must be quoted"),
    };
    let choices = complaint.known().map_or("", |(_, known)| known.expects).split('"').skip(1).step_by(2);
    let near = format!("{:?}", nearest(value, choices).unwrap_or_default());
    let problem = || complaint.error(place.clone(), message);
    complaint.is_bare().then(|| problem().help(complaint.write(key, &[quoted, near])))
}

fn malformed_list(complaint: &Complaint<'_>) -> Option<Problem> {
    let message = "a list is not closed, or two of its items have no comma between them".to_owned();
    let problem = || complaint.error(complaint.span.clone(), message);
    complaint.message.contains("array").then(|| problem().help("write it like [\"a\", \"b\"]"))
}
