//! The format of `.env` and of the files in `env_file`.

use std::ops::Range;
use std::sync::Arc;

use super::problems::invalid;
use crate::base::problem::Problem;
use crate::base::span::{Source, SourceLocation, line_of};

#[derive(Debug)]
pub(crate) struct Assignment {
    pub(crate) name: String,
    /// The value before interpolation.
    pub(crate) value: String,
    pub(crate) at: SourceLocation,
    /// The whole lines of the assignment.
    pub(crate) lines: Range<usize>,
}

pub(super) fn parse(source: &Arc<Source>) -> Result<Vec<Assignment>, Problem> {
    parse_with(source, "$$")
}

/// Parses a file, and writes `dollar` for each `$` that is quoted or escaped.
pub(crate) fn parse_with(source: &Arc<Source>, dollar: &str) -> Result<Vec<Assignment>, Problem> {
    let (text, mut start, mut assignments) = (source.text.as_str(), 0, Vec::new());
    while start < text.len() {
        let mut lines = start..line_of(text, start).end;
        let line = text[lines.clone()].trim_end();
        if !line.is_empty() && !line.trim_start().starts_with('#') {
            let written = line.split(['=', ':']).next().unwrap_or_default();
            let at = SourceLocation { source: Arc::clone(source), span: start..start + written.len() };
            let name = written.trim().strip_prefix("export ").unwrap_or(written).trim();
            if !name.chars().all(|c| c.is_alphanumeric() || "_.-[]".contains(c)) {
                return Err(invalid(&at, "the line does not start with a variable's name").help(
                    "write NAME=value, quote a value that has several lines, and start a comment with #",
                ));
            }
            // A name alone takes its value from the environment.
            if written.len() < line.len() {
                let rest = &text[start + written.len() + 1..];
                let (value, after) = read_value(rest, dollar).ok_or_else(|| {
                    invalid(&at, format!("the value of {name} has no closing quote")).help("add the quote")
                })?;
                lines.end = line_of(text, text.len() - after.len()).end;
                assignments.push(Assignment { name: name.to_owned(), value, at, lines: lines.clone() });
            }
        }
        start = lines.end;
    }
    Ok(assignments)
}

/// Returns the value at the start of `text`, and the text after it.
fn read_value<'t>(text: &'t str, dollar: &str) -> Option<(String, &'t str)> {
    let text = text.trim_start_matches([' ', '\t']);
    let Some(quote) = text.chars().next().filter(|first| ['"', '\''].contains(first)) else {
        let (line, after) = text.split_at(text.find('\n').unwrap_or(text.len()));
        return Some((line.split(" #").next().unwrap_or_default().trim_end().to_owned(), after));
    };
    let (mut value, mut chars) = (String::new(), text[1..].chars());
    loop {
        match (chars.next()?, quote) {
            (next, _) if next == quote => return Some((value, chars.as_str())),
            ('$', '\'') => value.push_str(dollar),
            ('\\', _) => match (chars.next()?, quote) {
                (next, _) if next == quote => value.push(quote),
                ('$', '"') => value.push_str(dollar),
                ('$', _) => value.extend(["\\", dollar]),
                ('\\', '"') => value.push('\\'),
                ('n', '"') => value.push('\n'),
                ('r', '"') => value.push('\r'),
                ('t', '"') => value.push('\t'),
                (next, _) => value.extend(['\\', next]),
            },
            (next, _) => value.push(next),
        }
    }
}
