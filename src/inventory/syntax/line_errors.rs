//! Diagnosis of a single line that is not valid TOML. Heuristics recognise common mistakes and suggest a
//! fix.

use std::ops::Range;
use std::sync::Arc;

use crate::base::fix::{Fix, apply_fixes};
use crate::base::problem::Problem;
use crate::base::span::Source;

use super::encoding::{code_fence, is_code_fence};
use super::error::ParseError;
use super::letters::{describe_char, plain, script, to_ascii};
use super::line::{Line, as_value, bare_chars, is_key};
use crate::inventory::suggest::nearest;
use crate::inventory::value::command::plain_words;
use crate::inventory::value::invalid::toml_string;
use crate::secrets::redact::toml_literal::without_comment;

/// Returns true if `line` is a table header, even if a bracket is missing.
pub(crate) fn looks_like_header(line: &str) -> bool {
    let line = line.trim();
    line.starts_with('[') || (line.ends_with(']') && !line.contains(['=', ',', '"']))
}

const TYPOGRAPHIC_QUOTES: [char; 8] = ['“', '”', '„', '‟', '‘', '’', '«', '»'];

/// A heuristic for one kind of mistake. Returns `None` if it does not apply.
type Heuristic = fn(&ParseError<'_>) -> Option<Problem>;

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
    colons_in_table,
    unquoted_items,
    trailing_content,
    leading_zero,
    misspelled_boolean,
    unquoted_string,
    malformed_list,
];

pub(crate) fn explain(source: &Arc<Source>, at: &Range<usize>, span: Range<usize>, message: &str) -> Problem {
    let text = &source.text[at.clone()];
    let parse_error =
        ParseError { source, text, start: at.start, line: Line::new(text, at.start), span, message };
    HEURISTICS.iter().find_map(|heuristic| heuristic(&parse_error)).unwrap_or_else(|| {
        let problem = parse_error.error(parse_error.span.clone(), format!("TOML syntax error: {message}"));
        problem.help("each line must be key = value, [table] or # comment")
    })
}

fn markdown_fence(parse_error: &ParseError<'_>) -> Option<Problem> {
    is_code_fence(parse_error.text).then(|| code_fence(parse_error.source, parse_error.whole()))
}

/// Detects a comma in a number: `1,5` has a decimal comma, `1,000,000` has thousands separators, and `1,200`
/// could be either.
fn comma_in_number(parse_error: &ParseError<'_>) -> Option<Problem> {
    let Line { key, value, value_span } = &parse_error.line;
    let groups: Vec<&str> = value.trim_start_matches(['-', '+']).split(',').collect();
    let is_digits = |group: &&str| !group.is_empty() && group.bytes().all(|byte| byte.is_ascii_digit());
    if groups.len() < 2 || !groups.iter().all(is_digits) {
        return None;
    }
    let has_thousands = !groups[0].starts_with('0') && groups[1..].iter().all(|group| group.len() == 3);
    let whole = has_thousands.then(|| value.replace(',', ""));
    let decimal = (groups.len() == 2).then(|| value.replace(',', "."));
    let mut candidates: Vec<String> = whole.into_iter().chain(decimal).collect();
    candidates.retain(|number| parse_error.known().is_none_or(|(_, known)| (known.accepts)(number)));
    let message = format!("`{key}` is {value}; a TOML number cannot contain a comma");
    let problem = parse_error.error(value_span.clone(), message);
    Some(match &candidates[..] {
        [whole, decimal] => problem
            .help(format!("write {key} = {whole}, or {decimal} if the comma is a decimal point"))
            .fix(Fix::suggested(value_span.clone(), whole)),
        candidates => parse_error.propose(problem, key, candidates),
    })
}

fn typographic_quote(parse_error: &ParseError<'_>) -> Option<Problem> {
    let (offset, quote) = bare_chars(parse_error.text).find(|(_, c)| TYPOGRAPHIC_QUOTES.contains(c))?;
    let start = parse_error.start + offset;
    let message = format!("{quote} is a typographic quote, U+{:04X}", u32::from(quote));
    let problem = parse_error.error(start..start + quote.len_utf8(), message);
    let line = without_comment(parse_error.text).trim().replace(TYPOGRAPHIC_QUOTES, "\"");
    if line.parse::<toml::Table>().is_err() || !line.contains('=') {
        return Some(problem.help("type a plain \" instead"));
    }
    Some(problem.help(format!("write {line}, with plain quotes")).fix(parse_error.replace_line(&line, true)))
}

/// Detects a non-ASCII character that resembles a letter, space or punctuation mark.
fn look_alike(parse_error: &ParseError<'_>) -> Option<Problem> {
    let (offset, found) = bare_chars(parse_error.text).find(|(_, c)| !c.is_ascii())?;
    let value = parse_error.text.find('=').is_some_and(|equals| equals < offset);
    // If the character is in an unquoted value, the missing quotes are the mistake to report.
    if value && plain(found).is_none() && script(found) != "invisible" {
        return None;
    }
    let start = parse_error.start + offset;
    let problem = parse_error.error(start..start + found.len_utf8(), describe_char(found));
    let whole = without_comment(parse_error.text).trim();
    Some(match to_ascii(whole) {
        Some(plain) => problem.help(format!("write {plain}")).fix(parse_error.replace_line(&plain, true)),
        None => problem.help("an unquoted key may contain only a-z, A-Z, 0-9, - and _"),
    })
}

fn missing_key(parse_error: &ParseError<'_>) -> Option<Problem> {
    let Line { key, value, .. } = &parse_error.line;
    let applies = key.is_empty() && parse_error.text.trim_start().starts_with('=');
    let problem = || parse_error.error(parse_error.whole(), "missing key before the =".to_owned());
    applies.then(|| {
        problem()
            .help(format!("write the key before it: name = {}", if value.is_empty() { "..." } else { value }))
    })
}

fn incomplete_header(parse_error: &ParseError<'_>) -> Option<Problem> {
    let header = parse_error.text.trim();
    let name = header.trim_matches(['[', ']', ' ']);
    let list = header.starts_with("[[") || header.ends_with("]]");
    let whole = if list { format!("[[{name}]]") } else { format!("[{name}]") };
    if !looks_like_header(header) || header == whole {
        return None;
    }
    let problem = parse_error.error(parse_error.whole(), format!("{header} is not a complete table header"));
    let fix = whole.parse::<toml::Table>().ok().map(|_| Fix::exact(parse_error.whole(), &whole));
    Some(problem.help(format!("write {whole}, on its own line")).fix(fix))
}

/// Detects an unterminated multi-line string.
fn unterminated_multi_line_string(parse_error: &ParseError<'_>) -> Option<Problem> {
    let message = format!("the multi-line string of `{}` is not closed", parse_error.line.key);
    let problem = || parse_error.error(parse_error.span.clone(), message);
    let help = "close the string with the same three quotes, or use a single-line string";
    parse_error.message.contains("multi-line").then(|| problem().help(help))
}

/// Detects a value that is commented out: `name # = "cold"`.
fn commented_out_value(parse_error: &ParseError<'_>) -> Option<Problem> {
    let body = without_comment(parse_error.text);
    let comment = parse_error.text[body.len()..].trim_start_matches(['#', ' ', '\t']);
    let value = as_value(without_comment(comment.strip_prefix('=')?).trim())?;
    let key = parse_error.line.key;
    if body.contains('=') || !is_key(key) {
        return None;
    }
    let at = parse_error.start + body.len();
    let message = format!("`{key}` has no value: # starts a comment");
    Some(parse_error.propose(parse_error.error(at..at + 1, message), key, &[value]))
}

fn missing_value(parse_error: &ParseError<'_>) -> Option<Problem> {
    let ParseError { text, line, message, .. } = parse_error;
    let assigned = without_comment(text).contains('=');
    if let Some((key, value)) = line.key.split_once(':').filter(|_| !assigned) {
        let (key, value) = (key.trim(), value.trim());
        let problem =
            parse_error.error(parse_error.whole(), format!("`{key}` is followed by a colon; TOML uses ="));
        return Some(match as_value(value) {
            Some(value) if is_key(key) => parse_error.propose(problem, key, &[value]),
            _ => problem.help("each line must be key = value, [table] or # comment"),
        });
    }
    if !is_key(line.key) {
        return None;
    }
    let is_empty_value = assigned && line.value.is_empty();
    let parser_found_no_value =
        message.starts_with("key with no value") || message.starts_with("unquoted keys cannot");
    if !is_empty_value && !parser_found_no_value {
        return None;
    }
    let problem = parse_error.error(parse_error.whole(), format!("`{}` has no value", line.key));
    let mut problem = parse_error.propose(problem, line.key, &[]);
    if !parse_error.known().is_some_and(|(_, key)| key.required) {
        problem.help = problem.help.map(|help| format!("{help}, or remove the line"));
    }
    Some(problem)
}

fn malformed_string(parse_error: &ParseError<'_>) -> Option<Problem> {
    let Line { key, value, value_span } = &parse_error.line;
    let quote = value.chars().next().filter(|c| ['"', '\''].contains(c))?;
    if parse_error.message.contains("escape") || parse_error.message.contains("unicode") {
        let message = "this backslash starts an unknown escape sequence".to_owned();
        let help = "write \\\\ for one backslash, or use single quotes";
        return Some(parse_error.error(parse_error.span.clone(), message).help(help));
    }
    let message = format!("the string value of `{key}` has no closing quote");
    let problem = || parse_error.error(value_span.clone(), message);
    let open = parse_error.message.starts_with("invalid basic string")
        || parse_error.message.starts_with("invalid literal string");
    open.then(|| parse_error.propose(problem(), key, &[format!("{value}{quote}"), value[1..].to_owned()]))
}

fn trailing_content(parse_error: &ParseError<'_>) -> Option<Problem> {
    let value_span =
        if parse_error.line.value.contains(" = ") { &parse_error.line.value_span } else { &parse_error.span };
    let problem = || parse_error.error(value_span.clone(), "unexpected extra text on this line".to_owned());
    let help = "put each key on its own line; a comment starts with #";
    parse_error.has_second().then(|| problem().help(help))
}

fn leading_zero(parse_error: &ParseError<'_>) -> Option<Problem> {
    let Line { key, value, value_span } = &parse_error.line;
    let applies =
        parse_error.is_bare() && value.starts_with('0') && value.bytes().all(|byte| byte.is_ascii_digit());
    let message = format!("`{key}` is {value}; a number cannot have a leading zero");
    let problem = || parse_error.error(value_span.clone(), message);
    let number = value.trim_start_matches('0');
    let number = if number.is_empty() { "0" } else { number };
    applies.then(|| parse_error.propose(problem(), key, &[number.to_owned(), format!("\"{value}\"")]))
}

fn misspelled_boolean(parse_error: &ParseError<'_>) -> Option<Problem> {
    let Line { key, value, value_span } = &parse_error.line;
    let intended = match value.to_lowercase().as_str() {
        "true" | "yes" | "on" => "true",
        "false" | "no" | "off" => "false",
        _ => return None,
    };
    if parse_error.known().is_some_and(|(_, known)| !(known.accepts)(intended)) {
        return None;
    }
    let problem =
        parse_error.error(value_span.clone(), format!("`{key}` is {value}; a TOML boolean is true or false"));
    Some(parse_error.propose(problem, key, &[intended.to_owned()]))
}

fn unquoted_string(parse_error: &ParseError<'_>) -> Option<Problem> {
    let Line { key, value, value_span } = &parse_error.line;
    let what = if value.parse::<std::net::IpAddr>().is_ok() { "an IP address" } else { "a string" };
    let quoted = toml_string(value);
    let message = match parse_error.known() {
        Some((_, known)) if !(known.accepts)(&quoted) => {
            format!("`{key}` is {value}; expected {}", known.expects)
        }
        _ => format!("`{key}` is {value} without quotes; {what} must be quoted"),
    };
    let choices = parse_error.known().map_or("", |(_, known)| known.expects).split('"').skip(1).step_by(2);
    let near = nearest(value, choices).map(toml_string);
    let words = plain_words(&value.replace(", ", " ")).unwrap_or_default();
    let items: Vec<String> = words.iter().map(|word| toml_string(word)).collect();
    let list = (!items.is_empty()).then(|| format!("[{}]", items.join(", ")));
    let values: Vec<String> = [quoted].into_iter().chain(near).chain(list).collect();
    let problem = || parse_error.error(value_span.clone(), message);
    parse_error.is_bare().then(|| parse_error.propose(problem(), key, &values))
}

/// Detects an inline table in the notation of JSON or YAML, as in `env = { A: "1" }`.
fn colons_in_table(parse_error: &ParseError<'_>) -> Option<Problem> {
    let Line { key, value, value_span } = &parse_error.line;
    let colons = bare_chars(value).filter(|(_, c)| *c == ':' && value.starts_with('{'));
    let edits: Vec<Fix> = colons.map(|(at, _)| Fix::exact(at..at + 1, " =")).collect();
    let fixed = apply_fixes(value, &edits);
    let is_valid = !edits.is_empty() && as_value(&fixed).is_some_and(|valid| valid == fixed);
    let problem = || parse_error.error(value_span.clone(), format!("`{key}` contains a colon; TOML uses ="));
    is_valid
        .then(|| problem().help(format!("write {key} = {fixed}")).fix(Fix::exact(value_span.clone(), &fixed)))
}

/// Detects strings without quotes in a list or inline table, as in `hosts = [node1, node2]`.
fn unquoted_items(parse_error: &ParseError<'_>) -> Option<Problem> {
    let Line { key, value, value_span } = &parse_error.line;
    if !value.starts_with(['[', '{']) {
        return None;
    }
    let (mut fixed, mut start) = (String::new(), 0);
    for (at, delimiter) in bare_chars(value).filter(|(_, c)| "[]{},=".contains(*c)) {
        let (piece, word) = (&value[start..at], value[start..at].trim());
        let item = as_value(word).filter(|_| delimiter != '=').unwrap_or_else(|| word.to_owned());
        fixed.push_str(&piece.replacen(word, &item, 1));
        fixed.push(delimiter);
        start = at + 1;
    }
    let is_valid =
        start == value.len() && fixed != *value && as_value(&fixed).is_some_and(|valid| valid == fixed);
    let problem =
        || parse_error.error(value_span.clone(), format!("`{key}` contains a string without quotes"));
    is_valid
        .then(|| problem().help(format!("write {key} = {fixed}")).fix(Fix::exact(value_span.clone(), &fixed)))
}

fn malformed_list(parse_error: &ParseError<'_>) -> Option<Problem> {
    let message = "a list is not closed, or two of its items have no comma between them".to_owned();
    let problem = || parse_error.error(parse_error.span.clone(), message);
    parse_error.message.contains("array").then(|| problem().help("write the list like [\"a\", \"b\"]"))
}
