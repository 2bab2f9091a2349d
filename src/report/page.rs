//! Helpers for building text output: appending lines, indenting and pluralizing.

use super::clean::clean;

/// Appends `line` and a newline to `into`.
pub(crate) fn put(into: &mut String, line: &str) {
    into.push_str(line);
    into.push('\n');
}

/// Sanitizes untrusted text and indents each line by four spaces.
pub(super) fn indented(text: &str) -> String {
    let mut lines = String::new();
    for line in clean(text).lines() {
        put(&mut lines, &format!("    {}", line.trim_end()));
    }
    lines
}

/// Formats a number with a singular or plural noun, such as `1 line` or `2 lines`.
pub(crate) fn count(number: usize, what: &str) -> String {
    if number == 1 { format!("1 {what}") } else { format!("{number} {what}s") }
}
