//! Helpers for building text output: appending lines, indenting and pluralizing.

use super::sanitize::sanitize_text;

/// Appends `line` and a newline to `into`.
pub(crate) fn push_line(into: &mut String, line: &str) {
    into.push_str(line);
    into.push('\n');
}

/// Sanitizes untrusted text and indents each line by four spaces.
pub(super) fn indented(text: &str) -> String {
    let mut lines = String::new();
    for line in sanitize_text(text).lines() {
        push_line(&mut lines, &format!("    {}", line.trim_end()));
    }
    lines
}

/// Formats a number with a singular or plural noun, such as `1 line` or `2 lines`.
pub(crate) fn pluralize(number: usize, noun: &str) -> String {
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}s") }
}
