//! Location of the string literals and comments in TOML. Also works on text that is not valid TOML.

use std::ops::Range;

/// Returns the characters of a line that are outside strings, with their offsets.
fn unquoted_chars(line: &str) -> impl Iterator<Item = (usize, char)> {
    let mut quote = None;
    line.char_indices().filter(move |&(_, c)| {
        match quote {
            None if c == '"' || c == '\'' => quote = Some(c),
            None => return true,
            Some(open) if c == open => quote = None,
            Some(_) => {}
        }
        false
    })
}

pub(crate) fn without_comment(line: &str) -> &str {
    unquoted_chars(line).find(|(_, c)| *c == '#').map_or(line, |(at, _)| &line[..at])
}

/// Finds the strings in the list or inline table at the start of `range`.
///
/// Returns each string's span with the key that precedes it, and the end of the value if the value ends
/// within `range`.
pub(crate) fn string_literals(text: &str, range: Range<usize>) -> (Vec<(&str, Range<usize>)>, Option<usize>) {
    let (mut at, mut depth, mut key, mut found) = (range.start, 0, "", Vec::new());
    let mut key_start = range.start;
    while let Some(c) = text.get(at..range.end).and_then(|rest| rest.chars().next()) {
        let mut end = at + c.len_utf8();
        match c {
            '[' | '{' => depth += 1,
            ']' | '}' => depth -= 1,
            '=' => key = text[key_start..at].trim(),
            '"' | '\'' => {
                let line = text[at..range.end].find('\n').map_or(range.end, |end| at + end);
                let span = value_span(text, at, line);
                end = span.end + 1;
                found.push((key, span));
            }
            _ => {}
        }
        if matches!(c, '[' | '{' | ',') {
            key_start = end;
        }
        at = end;
        if depth == 0 {
            return (found, Some(at));
        }
    }
    (found, None)
}

/// Returns the span of the value at `start`, without its quotes.
pub(crate) fn value_span(text: &str, start: usize, line_end: usize) -> Range<usize> {
    let line = &text[start.min(line_end)..line_end];
    for quotes in ["\"\"\"", "'''"] {
        if line.starts_with(quotes) {
            let inner = start + quotes.len();
            return inner..text[inner..].find(quotes).map_or(text.len(), |end| inner + end);
        }
    }
    let trimmed = line.trim_end().len();
    if let Some(quote) = line.chars().next().filter(|c| ['"', '\''].contains(c)) {
        let mut escaped = false;
        for (at, c) in line[1..trimmed.max(1)].char_indices() {
            if c == quote && !escaped {
                return start + 1..start + 1 + at;
            }
            escaped = c == '\\' && quote == '"' && !escaped;
        }
        return start + 1..start + trimmed.max(1);
    }
    if line.starts_with(['[', '{']) {
        return start..start;
    }
    start..start + line[..trimmed].find([' ', '\t', ',', '}', '#', '"', '\'']).unwrap_or(trimmed)
}
