//! Owns recognising a file that is no TOML at all: UTF-16, binary, JSON, YAML.
//! Must not know tables or keys of any file.

use std::sync::Arc;

use crate::problem::Problem;
use crate::span::Source;

use super::redact::redact;

/// What a file should be, for people.
#[derive(Debug, Clone, Copy)]
pub struct Wanted {
    /// `an inventory`
    pub what: &'static str,
    /// How one begins: `[cluster] on a line, then name = "home"`.
    pub start: &'static str,
}

/// The text, where it is one in UTF-8.
pub fn decode<'b>(name: &str, bytes: &'b [u8]) -> Result<&'b str, Problem> {
    if let Some(problem) = foreign(name, bytes) {
        return Err(problem);
    }
    std::str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        let (text, _) = redact(&String::from_utf8_lossy(bytes));
        let source = Source::new(name, text);
        let message = format!("byte {at} is 0x{:02X}, which is not UTF-8 (Latin-1?)", bytes[at]);
        Problem::error(&source, "HAC-E003", at..at + '\u{fffd}'.len_utf8(), message)
            .help("save it as UTF-8, or convert it: iconv -f latin1 -t utf-8")
    })
}

/// What the bytes are, where they are no text in UTF-8 or one with holes in it.
fn foreign(name: &str, bytes: &[u8]) -> Option<Problem> {
    let nowhere = Source::new(name, "");
    let problem = |message: String| Problem::error(&nowhere, "HAC-E003", 0..0, message);
    if let Some((bits, order)) =
        utf32(bytes).map(|order| (32, order)).or(utf16(bytes).map(|order| (16, order)))
    {
        let message = format!("{name} is text in UTF-{bits} ({order} endian), and TOML is UTF-8");
        let ending = if order == "little" { "le" } else { "be" };
        return Some(problem(message).help(format!("convert it: iconv -f utf-{bits}{ending} -t utf-8")));
    }
    let at = bytes.iter().position(|byte| *byte == 0)?;
    let line = bytes[..at].split(|byte| *byte == b'\n').count();
    let message = format!("{name} has a NUL (byte 0) in line {line}, and a text has none");
    Some(problem(message).help("was it cut by a crash, or is it a program's file? Take it from a backup"))
}

/// By its mark, or as three of four bytes of a Latin text are 0.
fn utf32(bytes: &[u8]) -> Option<&'static str> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] => Some("little"),
        [0, 0, 0xfe, 0xff, ..] => Some("big"),
        [a, 0, 0, 0, b, 0, 0, 0, ..] if *a > 0 && *b > 0 => Some("little"),
        [0, 0, 0, a, 0, 0, 0, b, ..] if *a > 0 && *b > 0 => Some("big"),
        _ => None,
    }
}

/// By its mark, or as every other byte of a Latin text is 0.
fn utf16(bytes: &[u8]) -> Option<&'static str> {
    match bytes {
        [0xff, 0xfe, ..] => return Some("little"),
        [0xfe, 0xff, ..] => return Some("big"),
        _ => {}
    }
    let start = &bytes[..bytes.len().min(64) & !1];
    let zeros = |odd: usize| start.iter().skip(odd).step_by(2).filter(|byte| **byte == 0).count();
    let most = start.len() * 3 / 8;
    match (zeros(0), zeros(1)) {
        _ if start.len() < 4 => None,
        (0, low) if low > most => Some("little"),
        (high, 0) if high > most => Some("big"),
        _ => None,
    }
}

/// A text of another language; only where its first line is none of TOML.
pub fn language(source: &Arc<Source>, wanted: Wanted) -> Option<Problem> {
    let mut at = 0;
    let mut lines = source.text.split_inclusive('\n').map(|line| {
        let place = at..at + line.trim_end().len();
        at += line.len();
        (place, line.trim_start_matches('\u{feff}').trim())
    });
    let said = |(_, line): &(std::ops::Range<usize>, &str)| !line.is_empty() && !line.starts_with('#');
    let (place, first) = lines.find(said)?;
    if is_code_fence(first) {
        return Some(code_fence(source, place));
    }
    let next = lines.find(said).map_or("", |(_, line)| line);
    let list = first.starts_with("[{") || (first == "[" && next.starts_with(['{', '"', ']']));
    let found = if first.starts_with('{') || list {
        "JSON"
    } else if first.starts_with('<') && !first.starts_with("<<<") {
        "XML or HTML"
    } else if first == "---" || first.starts_with("%YAML") || (yaml(first) && (next.is_empty() || yaml(next)))
    {
        "YAML"
    } else {
        return None;
    };
    let message = format!("this is {found}, and {} is TOML", wanted.what);
    let help = format!("write it as TOML: {}", wanted.start);
    Some(Problem::error(source, "HAC-E001", place, message).help(help))
}

pub(super) fn is_code_fence(line: &str) -> bool {
    ["```", "~~~"].iter().any(|fence| line.trim_start().starts_with(fence))
}

pub(super) fn code_fence(source: &Arc<Source>, line: std::ops::Range<usize>) -> Problem {
    Problem::error(source, "HAC-E001", line, "this line is a Markdown code fence, which is not TOML")
        .help("remove every fence line, and any text outside the fences")
}

/// `key:`, `key: value`, `- item`, and no equals sign before the colon.
fn yaml(line: &str) -> bool {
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
