//! Extracts the part of a long source line that surrounds a span.

use std::ops::Range;

use console::measure_text_width as width_of;

use super::sanitize::sanitize_preserving_offsets;

/// The spaces that replace a tab.
const TAB: &str = "    ";
/// Positions the span in a truncated line: a quarter of the available width is shown before the span.
const LEADING_CONTEXT_DIVISOR: usize = 4;

/// The visible part of a line, and the bytes in it that the span covers.
pub(super) struct LineExcerpt {
    pub(super) text: String,
    pub(super) marks: Range<usize>,
}

/// Returns an excerpt, at most `max_width` columns wide, of the line on which `span` starts. A
/// multi-line span is cut off at the end of that line.
pub(super) fn excerpt_line(text: &str, span: &Range<usize>, max_width: usize) -> LineExcerpt {
    let start = text.floor_char_boundary(span.start);
    let line = text[..start].rfind('\n').map_or(0, |at| at + 1);
    let end = text[start..].find('\n').map_or(text.len(), |at| start + at);
    let end = if text[..end].ends_with('\r') && end > start { end - 1 } else { end };
    let span_end = text.floor_char_boundary(span.end.clamp(start, end));
    // Measure only the part of the line that could fit into the excerpt. A character has at most four
    // bytes.
    let max_bytes = 4 * max_width;
    let from = text.floor_char_boundary(start.saturating_sub(max_bytes).max(line));
    let to = text.floor_char_boundary(end.min(start + max_bytes));
    let (before, marked, after) = (
        printable(&text[from..start]),
        printable(&text[start..span_end.min(to)]),
        printable(&text[span_end.min(to)..to]),
    );
    let total_width = width_of(&before) + width_of(&marked) + width_of(&after);
    if from == line && to == end && total_width <= max_width {
        let at = before.len();
        return LineExcerpt { marks: at..at + marked.len(), text: before + &marked + &after };
    }
    let lead = if from == line && width_of(&before) < max_width / 2 {
        before
    } else {
        format!("…{}", last_columns(&before, max_width / LEADING_CONTEXT_DIVISOR))
    };
    let at = lead.len();
    let mut text = lead + &marked + &after;
    let is_truncated = to < end || width_of(&text) > max_width;
    text = first_columns(&text, max_width - usize::from(is_truncated));
    if is_truncated {
        text.push('…');
    }
    let marks = text.floor_char_boundary(at)..text.floor_char_boundary(at + marked.len());
    LineExcerpt { text, marks }
}

fn printable(text: &str) -> String {
    sanitize_preserving_offsets(text).replace('\t', TAB)
}

pub(super) fn first_columns(text: &str, max_width: usize) -> String {
    let mut used = 0;
    let fits = |c: &char| {
        used += width_of(c.encode_utf8(&mut [0; 4]));
        used <= max_width
    };
    text.chars().take_while(fits).collect()
}

fn last_columns(text: &str, max_width: usize) -> String {
    let reversed: String = text.chars().rev().collect();
    first_columns(&reversed, max_width).chars().rev().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_line_is_truncated_around_the_span() {
        let text = format!("first\na = \"{}é!{}\"\n", "x".repeat(500_000), "漢".repeat(200_000));
        let at = text.find('!').unwrap();
        let LineExcerpt { text: shown, marks } = excerpt_line(&text, &(at..at + 1), 60);
        assert!(width_of(&shown) <= 60 && shown.starts_with("…x") && shown.ends_with("漢…"), "{shown}");
        assert_eq!(&shown[marks], "!");
        let short = excerpt_line("\tkey = 1\r\nb = 2\n", &(1..4), 60);
        assert_eq!((short.text.as_str(), short.marks), ("    key = 1", 4..7));
        let whole = excerpt_line(&text, &(6..at), 60);
        assert_eq!((width_of(&whole.text), whole.marks), (60, 0..whole.text.len()));
    }
}
