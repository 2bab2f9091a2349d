//! Owns which characters a text may have, and how a message shows it.
//! Must not know what the text is for.

use super::letters::plain;
use super::wrong::Wrong;

/// Most characters of a text that a message repeats.
const SHOWN: usize = 60;

pub(super) fn quoted(text: &str) -> String {
    if text.chars().count() <= SHOWN {
        return format!("{text:?}");
    }
    let start: String = text.chars().take(SHOWN).collect();
    format!("{start:?}…")
}

/// No text of an inventory may carry these: it ends up in files and templates on hosts.
pub(super) fn harmless(text: &str) -> Result<(), Wrong> {
    if let Some(bad) = text.chars().find(|c| c.is_control() || is_hidden(*c)) {
        let kind = if bad.is_control() { "control" } else { "invisible" };
        let message = format!("is {}: it has the {kind} character U+{:04X}", quoted(text), u32::from(bad));
        return Err(Wrong::new("HAC-E036", message).help("remove it; a text is one printable line"));
    }
    if let Some(brace) = ["{{", "{%", "{#"].into_iter().find(|brace| text.contains(brace)) {
        let message =
            format!("is {}: {brace} starts a template, and an inventory holds plain values", quoted(text));
        return Err(Wrong::new("HAC-E030", message).help("write the value itself"));
    }
    Ok(())
}

/// Marks that nobody sees: they reorder what is read, or end a line for YAML 1.1, which
/// is Patroni's.
fn is_hidden(c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

pub(super) fn not_empty(text: &str) -> Result<(), Wrong> {
    if text.trim().is_empty() {
        return Err(Wrong::new("HAC-E015", "is empty").help("write a value, or remove the line"));
    }
    Ok(())
}

/// Refuses the first character that `allowed` does not, and says which it is.
pub(super) fn only(text: &str, allowed: fn(char) -> bool, rule: &str) -> Result<(), Wrong> {
    not_empty(text)?;
    let Some((at, bad)) = text.char_indices().find(|(_, c)| !allowed(*c)) else { return Ok(()) };
    let position = text[..at].chars().count() + 1;
    if bad.is_alphanumeric() && plain(bad).is_some() {
        let message = format!(
            "is {}: character {position} is {bad} (U+{:04X}), which only looks like a plain letter or digit",
            quoted(text),
            u32::from(bad)
        );
        return Err(Wrong::new("HAC-E031", message).help(format!("type it again; allowed are {rule}")));
    }
    let shown = if bad == ' ' { "a space".to_owned() } else { format!("`{bad}`") };
    let message = format!("is {}: character {position}, {shown}, is not allowed", quoted(text));
    Err(Wrong::new("HAC-E030", message).help(format!("allowed are {rule}")))
}

pub(super) fn at_most(text: &str, limit: usize, what: &str) -> Result<(), Wrong> {
    let length = text.chars().count();
    if length > limit {
        let start: String = text.chars().take(16).collect();
        let message = format!("is \"{start}…\" with {length} characters; {what} has at most {limit}");
        return Err(Wrong::new("HAC-E030", message).help(format!("shorten it to {limit} characters")));
    }
    Ok(())
}
