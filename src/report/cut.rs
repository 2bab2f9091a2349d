//! Extracts the part of a long source line that surrounds a span.

use std::ops::Range;

use console::measure_text_width as width_of;

use super::clean::clean_in_place;

/// The spaces that replace a tab.
const TAB: &str = "    ";
/// The divisor for the leading context: in a truncated line, a quarter of the width precedes the
/// span.
const BEFORE: usize = 4;

/// The visible part of a line, and the columns in it that the span covers.
pub(super) struct Cut {
    pub(super) text: String,
    pub(super) marks: Range<usize>,
}

/// Returns an excerpt, at most `max_width` columns wide, of the line on which `span` starts. A
/// multi-line span is cut off at the end of that line.
pub(super) fn cut(text: &str, span: &Range<usize>, room: usize) -> Cut {
    let start = boundary(text, span.start);
    let line = text[..start].rfind('\n').map_or(0, |at| at + 1);
    let end = text[start..].find('\n').map_or(text.len(), |at| start + at);
    let end = if text[..end].ends_with('\r') && end > start { end - 1 } else { end };
    let meant = boundary(text, span.end.clamp(start, end));
    // Limit the text that is measured. A character has at most four bytes and is at most two
    // columns wide.
    let near = 4 * room;
    let from = boundary(text, start.saturating_sub(near).max(line));
    let to = boundary(text, end.min(start + near));
    let (before, marked, after) =
        (drawn(&text[from..start]), drawn(&text[start..meant.min(to)]), drawn(&text[meant.min(to)..to]));
    let whole = width_of(&before) + width_of(&marked) + width_of(&after);
    if from == line && to == end && whole <= room {
        let at = width_of(&before);
        return Cut { marks: at..at + width_of(&marked), text: before + &marked + &after };
    }
    let lead = if from == line && width_of(&before) < room / 2 {
        before
    } else {
        format!("…{}", last_columns(&before, room / BEFORE))
    };
    let at = width_of(&lead);
    let mut text = lead + &marked + &after;
    let cut = to < end || width_of(&text) > room;
    text = first_columns(&text, room - usize::from(cut));
    if cut {
        text.push('…');
    }
    let end = (at + width_of(&marked)).min(width_of(&text));
    Cut { text, marks: at..end }
}

fn boundary(text: &str, at: usize) -> usize {
    let mut at = at.min(text.len());
    while !text.is_char_boundary(at) {
        at -= 1;
    }
    at
}

fn drawn(text: &str) -> String {
    clean_in_place(text).replace('\t', TAB)
}

fn first_columns(text: &str, room: usize) -> String {
    let mut used = 0;
    let fits = |c: &char| {
        used += width_of(c.encode_utf8(&mut [0; 4]));
        used <= room
    };
    text.chars().take_while(fits).collect()
}

fn last_columns(text: &str, room: usize) -> String {
    let turned: String = text.chars().rev().collect();
    first_columns(&turned, room).chars().rev().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_is_cut_around_its_place() {
        let text = format!("first\na = \"{}é!{}\"\n", "x".repeat(500_000), "漢".repeat(200_000));
        let at = text.find('!').unwrap();
        let Cut { text: shown, marks } = cut(&text, &(at..at + 1), 60);
        assert!(width_of(&shown) <= 60 && shown.starts_with("…x") && shown.ends_with("漢…"), "{shown}");
        assert_eq!(shown.chars().skip(marks.start).take(marks.len()).collect::<String>(), "!");
        let short = cut("\tkey = 1\r\nb = 2\n", &(1..4), 60);
        assert_eq!((short.text.as_str(), short.marks), ("    key = 1", 4..7));
        let whole = cut(&text, &(6..at), 60);
        assert_eq!((width_of(&whole.text), whole.marks), (60, 0..60));
    }
}
