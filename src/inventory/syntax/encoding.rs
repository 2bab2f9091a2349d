//! Detects files that are not TOML, such as UTF-16 text, binary data, JSON and YAML.

use std::sync::Arc;

use crate::base::problem::Problem;
use crate::base::span::{Source, line_indices};

use crate::inventory::literal_secrets::redact;

/// Describes the expected kind of file in error messages.
#[derive(Debug, Clone, Copy)]
pub struct ExpectedFile {
    /// The kind of file, such as `an inventory`.
    pub what: &'static str,
    /// A description of the first lines of such a file, for the hint.
    pub start: &'static str,
}

/// Decodes `bytes` as UTF-8. The error names the likely encoding.
pub fn decode<'b>(name: &str, bytes: &'b [u8]) -> Result<&'b str, Problem> {
    if let Some(problem) = encoding_problem(name, bytes) {
        return Err(problem);
    }
    std::str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        let (text, _) = redact(&String::from_utf8_lossy(bytes));
        let source = Source::new(name, text);
        let message = format!("byte {at} is 0x{:02X}, which is not UTF-8 (Latin-1?)", bytes[at]);
        Problem::error(&source, "HAC-E003", at..at + '\u{fffd}'.len_utf8(), message)
            .help("save the file as UTF-8, or convert it: iconv -f latin1 -t utf-8")
    })
}

/// Returns an error if `bytes` is UTF-16 or UTF-32, or contains a NUL byte.
fn encoding_problem(name: &str, bytes: &[u8]) -> Option<Problem> {
    let empty_source = Source::new(name, "");
    let problem = |message: String| Problem::error(&empty_source, "HAC-E003", 0..0, message);
    if let Some((bits, order)) =
        detect_utf32(bytes).map(|order| (32, order)).or(detect_utf16(bytes).map(|order| (16, order)))
    {
        let message =
            format!("{name} is encoded as UTF-{bits} ({order} endian), but hacluster requires UTF-8");
        let ending = if order == "little" { "le" } else { "be" };
        return Some(
            problem(message).help(format!("convert the file: iconv -f utf-{bits}{ending} -t utf-8")),
        );
    }
    let at = bytes.iter().position(|byte| *byte == 0)?;
    let line = bytes[..at].split(|byte| *byte == b'\n').count();
    let message = format!("{name} is not a text file: line {line} contains a NUL byte");
    Some(
        problem(message)
            .help("check that this is the right file; if it is corrupt, restore it from a backup"),
    )
}

/// Detects UTF-32 by its BOM or by three NUL bytes in every four, and returns the byte order.
fn detect_utf32(bytes: &[u8]) -> Option<&'static str> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] => Some("little"),
        [0, 0, 0xfe, 0xff, ..] => Some("big"),
        [a, 0, 0, 0, b, 0, 0, 0, ..] if *a > 0 && *b > 0 => Some("little"),
        [0, 0, 0, a, 0, 0, 0, b, ..] if *a > 0 && *b > 0 => Some("big"),
        _ => None,
    }
}

/// Detects UTF-16 by its BOM or by alternating NUL bytes, and returns the byte order.
fn detect_utf16(bytes: &[u8]) -> Option<&'static str> {
    match bytes {
        [0xff, 0xfe, ..] => return Some("little"),
        [0xfe, 0xff, ..] => return Some("big"),
        _ => {}
    }
    let start = &bytes[..bytes.len().min(64) & !1];
    let zeros = |odd: usize| start.iter().skip(odd).step_by(2).filter(|byte| **byte == 0).count();
    let threshold = start.len() * 3 / 8;
    match (zeros(0), zeros(1)) {
        _ if start.len() < 4 => None,
        (0, low) if low > threshold => Some("little"),
        (high, 0) if high > threshold => Some("big"),
        _ => None,
    }
}

/// Returns an error if the first significant lines show that the file is JSON, XML, YAML or Markdown.
pub fn language(source: &Arc<Source>, wanted: ExpectedFile) -> Option<Problem> {
    let mut lines = line_indices(&source.text)
        .map(|(at, line)| (at..at + line.trim_end().len(), line.trim_start_matches('\u{feff}').trim()))
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let (span, first) = lines.next()?;
    if is_code_fence(first) {
        return Some(code_fence(source, span));
    }
    let next = lines.next().map_or("", |(_, line)| line);
    let list = first.starts_with("[{") || (first == "[" && next.starts_with(['{', '"', ']']));
    let found = if first.starts_with('{') || list {
        "JSON"
    } else if first.starts_with('<') && !first.starts_with("<<<") {
        "XML or HTML"
    } else if first == "---"
        || first.starts_with("%YAML")
        || (looks_like_yaml(first) && (next.is_empty() || looks_like_yaml(next)))
    {
        "YAML"
    } else {
        return None;
    };
    let message = format!("this file looks like {found}, but {} must be TOML", wanted.what);
    let help = format!("write the file as TOML: {}", wanted.start);
    Some(Problem::error(source, "HAC-E001", span, message).help(help))
}

pub(crate) fn is_code_fence(line: &str) -> bool {
    ["```", "~~~"].iter().any(|fence| line.trim_start().starts_with(fence))
}

pub(crate) fn code_fence(source: &Arc<Source>, line: std::ops::Range<usize>) -> Problem {
    Problem::error(source, "HAC-E001", line, "this line is a Markdown code fence, which is not TOML")
        .help("remove every fence line, and any text outside the fences")
}

/// Returns true if `line` looks like YAML (`key:`, `key: value` or `- item`) and not like a TOML assignment.
fn looks_like_yaml(line: &str) -> bool {
    let key = |text: &str| {
        text.split_once(':').is_some_and(|(key, rest)| {
            let plain = |c: char| c.is_alphanumeric() || "_-. \"'".contains(c);
            key.chars().all(plain) && !key.is_empty() && (rest.is_empty() || rest.starts_with(' '))
        })
    };
    match line.strip_prefix("- ") {
        Some(item) => !item.contains('='),
        None => key(line),
    }
}
