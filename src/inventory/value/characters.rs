//! Character and length checks for string values, and quoting of strings in error messages.

use super::invalid::InvalidValue;
use crate::inventory::syntax::letters::plain;

/// Maximum number of characters of a value that a message quotes.
const MAX_QUOTED_CHARS: usize = 60;

pub(crate) fn quoted(text: &str) -> String {
    if text.chars().count() <= MAX_QUOTED_CHARS {
        return format!("{text:?}");
    }
    let start: String = text.chars().take(MAX_QUOTED_CHARS).collect();
    format!("{start:?}…")
}

/// Rejects control characters, invisible characters and template delimiters. Applies to every inventory
/// string, because values are written to files and templates on the nodes.
pub(crate) fn check_characters(text: &str) -> Result<(), InvalidValue> {
    let previous = [' '].into_iter().chain(text.chars());
    let is_bad =
        |(before, c): &(char, char)| c.is_control() || (is_invisible(*c) && !is_spelling(*before, *c));
    if let Some((_, bad)) = previous.zip(text.chars()).find(is_bad) {
        let kind = if bad.is_control() { "control" } else { "invisible" };
        let message =
            format!("is {}: it contains the {kind} character U+{:04X}", quoted(text), u32::from(bad));
        return Err(InvalidValue::new("HAC-E036", message)
            .help("remove the character; a string must be one line of printable text"));
    }
    if let Some(brace) = ["{{", "{%", "{#"].into_iter().find(|brace| text.contains(brace)) {
        let message =
            format!("is {}: {brace} starts a template, which an inventory does not support", quoted(text));
        return Err(InvalidValue::new("HAC-E030", message)
            .help("replace the template expression with its literal value"));
    }
    Ok(())
}

/// Returns true for invisible characters, including bidirectional overrides and the separators that end a
/// line in YAML 1.1, which Patroni uses.
pub(super) fn is_invisible(c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

/// Returns true if the invisible character `c` is part of the spelling of a word or symbol outside ASCII. Persian,
/// Indic scripts and emoji need the joiners, and right-to-left text needs the direction marks.
fn is_spelling(before: char, c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{200c}'..='\u{200f}') && !before.is_ascii() && !is_invisible(before)
}

pub(crate) fn not_empty(text: &str) -> Result<(), InvalidValue> {
    if text.trim().is_empty() {
        return Err(InvalidValue::new("HAC-E015", "is empty").help("write a value, or remove the line"));
    }
    Ok(())
}

/// Checks that `text` is not empty and has only `allowed` characters. `rule` describes those in the hint.
pub(crate) fn only(text: &str, allowed: fn(char) -> bool, rule: &str) -> Result<(), InvalidValue> {
    not_empty(text)?;
    let Some((at, bad)) = text.char_indices().find(|(_, c)| !allowed(*c)) else { return Ok(()) };
    let position = text[..at].chars().count() + 1;
    if bad.is_alphanumeric() && plain(bad).is_some() {
        let message = format!(
            "is {}: character {position} is {bad} (U+{:04X}), a lookalike of an ASCII letter or digit",
            quoted(text),
            u32::from(bad)
        );
        return Err(InvalidValue::new("HAC-E031", message)
            .help(format!("retype the value; allowed characters: {rule}")));
    }
    let shown = if bad == ' ' { "a space".to_owned() } else { format!("`{bad}`") };
    let message = format!("is {}: character {position}, {shown}, is not allowed", quoted(text));
    Err(InvalidValue::new("HAC-E030", message).help(format!("allowed characters: {rule}")))
}

/// Returns the error for a string that is not `what`.
pub(crate) fn is_not(text: &str, what: &str) -> InvalidValue {
    InvalidValue::new("HAC-E030", format!("is {}, which is not {what}", quoted(text)))
}

pub(crate) fn at_most(text: &str, limit: usize, what: &str) -> Result<(), InvalidValue> {
    let length = text.chars().count();
    if length > limit {
        let start: String = text.chars().take(16).collect();
        let message = format!("is \"{start}…\" with {length} characters; the limit for {what} is {limit}");
        return Err(
            InvalidValue::new("HAC-E030", message).help(format!("shorten the value to {limit} characters"))
        );
    }
    Ok(())
}
