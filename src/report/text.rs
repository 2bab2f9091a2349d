//! Helpers for building text output: appending lines, indenting, wrapping, pluralizing and grouping.

use console::measure_text_width as width_of;
use textwrap::{Options, WordSeparator, WordSplitter};

use super::excerpt::first_columns;
use super::sanitize::sanitize_text;

/// A private-use character that stands in for a space at which a line must not be broken.
const PROTECTED_SPACE: &str = "\u{e000}";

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

/// Groups the items that have the same key. The groups are in the order of their first items.
pub(super) fn group_in_order<T, K: PartialEq>(
    items: impl IntoIterator<Item = T>,
    key_of: impl Fn(&T) -> K,
) -> Vec<(K, Vec<T>)> {
    let mut groups: Vec<(K, Vec<T>)> = Vec::new();
    for item in items {
        let key = key_of(&item);
        match groups.iter_mut().find(|(other, _)| *other == key) {
            Some((_, group)) => group.push(item),
            None => groups.push((key, vec![item])),
        }
    }
    groups
}

/// Shortens a line without colours to `width` columns, and marks the cut with an ellipsis.
pub(super) fn truncate_line(line: &str, width: usize) -> String {
    if width_of(line) <= width {
        line.to_owned()
    } else {
        first_columns(line, width.saturating_sub(1)) + "…"
    }
}

/// Wraps each line that is wider than `width` at spaces, and indents its continuation.
///
/// A command in backticks counts as one word, so that it can be copied. A word that is wider than a
/// line is split only if `can_split_words` is set.
pub(super) fn wrap_lines(text: &str, width: usize, can_split_words: bool) -> String {
    let wrap = |line: &str| {
        if width_of(line) <= width {
            return line.to_owned();
        }
        let words = line.trim_start_matches(' ');
        let indent = &line[..line.len() - words.len()];
        let continuation = format!("{indent}  ");
        let options = Options::new(width)
            .initial_indent(indent)
            .subsequent_indent(&continuation)
            .word_separator(WordSeparator::AsciiSpace)
            .word_splitter(WordSplitter::NoHyphenation)
            .break_words(can_split_words);
        textwrap::fill(&protect_commands(words), options).replace(PROTECTED_SPACE, " ")
    };
    text.split('\n').map(wrap).collect::<Vec<_>>().join("\n")
}

fn protect_commands(line: &str) -> String {
    let mut parts: Vec<String> = line.split('`').map(str::to_owned).collect();
    // The parts at odd indexes are between backticks. The last part never counts, because no backtick
    // closes it.
    for command in parts.iter_mut().rev().skip(1).rev().skip(1).step_by(2) {
        *command = command.replace(' ', PROTECTED_SPACE);
    }
    parts.join("`")
}

/// Describes how long before `now` the Unix time `time` was.
pub(crate) fn describe_age(now: u64, time: u64) -> String {
    match now.saturating_sub(time) / 3600 {
        0 => "within the last hour".to_owned(),
        hours @ 1..48 => format!("{hours} h ago"),
        hours => format!("{} days ago", hours / 24),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prose_wraps_at_spaces_outside_commands() {
        let text = "short\n  then run `hacluster ssh nas` or pass --auto-approve\n";
        let wrapped = "short\n  then run\n    `hacluster ssh nas`\n    or pass\n    --auto-approve\n";
        assert_eq!(wrap_lines(text, 22, false), wrapped);
        assert_eq!(wrap_lines("abcdef", 4, false), "abcdef");
        assert!(wrap_lines("abcdef", 4, true).lines().all(|line| line.len() <= 4));
    }
}
