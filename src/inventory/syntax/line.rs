//! Splitting of a single line, which may not be valid TOML, into its key and value.

use std::ops::Range;

use crate::secrets::redact::toml_literal::{unquoted_chars, without_comment};

/// The key and value of a line. A missing part is empty.
pub(crate) struct Line<'t> {
    pub(crate) key: &'t str,
    pub(crate) value: &'t str,
    /// The span of the value in the file, or of the whole line if it has no `=`.
    pub(crate) value_span: Range<usize>,
}

impl<'t> Line<'t> {
    pub(crate) fn new(text: &'t str, start: usize) -> Self {
        let body = without_comment(text);
        let Some(equals) = body.find('=') else {
            return Self { key: body.trim(), value: "", value_span: start..start + body.trim_end().len() };
        };
        let after = &text[equals + 1..];
        let value = without_comment(after).trim();
        let at = start + equals + 1 + (after.len() - after.trim_start().len());
        Self { key: text[..equals].trim(), value, value_span: at..at + value.len() }
    }
}

/// Returns the characters outside strings and comments, with their offsets.
pub(crate) fn bare_chars(text: &str) -> impl Iterator<Item = (usize, char)> {
    unquoted_chars(without_comment(text))
}

/// Returns true if `text` is a valid TOML key: bare, dotted or quoted.
pub(crate) fn is_key(text: &str) -> bool {
    !text.is_empty() && toml::from_str::<toml::Table>(&format!("{text} = 0")).is_ok()
}

/// Returns `text` as a valid TOML value, adding quotes if it needs them.
pub(crate) fn as_value(text: &str) -> Option<String> {
    let parses = |text: &str| toml::from_str::<toml::Table>(&format!("a = {text}")).is_ok();
    let quoted = || format!("\"{text}\"");
    if text.is_empty() {
        return None;
    }
    if parses(text) { Some(text.to_owned()) } else { Some(quoted()).filter(|text| parses(text)) }
}
