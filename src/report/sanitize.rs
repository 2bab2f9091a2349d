//! Sanitizes untrusted text so that it cannot control a terminal.

/// Removes escape sequences, bidirectional formatting characters, and all control characters except
/// newline and tab. All output from a host must pass through this function.
pub fn sanitize_text(text: &str) -> String {
    let mut sanitized = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\u{1b}' => skip_escape_sequence(&mut chars),
            '\n' | '\t' => sanitized.push(c),
            c if c.is_control() || is_bidi_control(c) => {}
            c => sanitized.push(c),
        }
    }
    sanitized
}

/// Sanitizes `text` like [`sanitize_text`] and joins it into a single line.
pub fn sanitize_line(text: &str) -> String {
    let lines: Vec<String> = text.lines().map(|line| sanitize_text(line).replace('\t', " ")).collect();
    lines.join(" ").trim().to_owned()
}

/// Replaces each unsafe character with a placeholder of the same byte length, so that offsets into
/// the text remain valid.
pub(super) fn sanitize_preserving_offsets(text: &str) -> String {
    let sanitize = |c: char| match c {
        '\n' | '\t' => c,
        c if c.is_ascii_control() => '?',
        c if c.is_control() => '¿',
        c if is_bidi_control(c) => '\u{fffd}',
        c => c,
    };
    text.chars().map(sanitize).collect()
}

/// Sanitizes `text` but keeps colour (SGR) sequences. This is the last filter before the terminal.
/// Any remaining colours are hacluster's own, because untrusted text has already been sanitized.
pub(super) fn sanitize_keeping_colors(text: &str) -> String {
    let mut pieces = text.split('\u{1b}');
    let mut shown = sanitize_text(pieces.next().unwrap_or_default());
    for piece in pieces {
        let length = sgr_length(piece);
        if length > 0 {
            shown.push('\u{1b}');
            shown.push_str(&piece[..length]);
            shown.push_str(&sanitize_text(&piece[length..]));
        } else {
            shown.push_str(&sanitize_text(&format!("\u{1b}{piece}")));
        }
    }
    shown
}

/// Returns the length of the SGR sequence, such as `[31;1m`, at the start of `piece`, or 0 if there
/// is none.
fn sgr_length(piece: &str) -> usize {
    let Some(rest) = piece.strip_prefix('[') else { return 0 };
    let numbers = rest.find(|c: char| !c.is_ascii_digit() && c != ';').unwrap_or(rest.len());
    if rest[numbers..].starts_with('m') { numbers + 2 } else { 0 }
}

/// Escapes DEL, the C1 controls and bidirectional formatting characters in serialized JSON. JSON
/// allows them unescaped, but a terminal would interpret them.
pub(super) fn escape_json_controls(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for c in json.chars() {
        if c != '\n' && (c.is_control() || is_bidi_control(c)) {
            text.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            text.push(c);
        }
    }
    text
}

/// Skips the sequence that follows ESC, as defined by ECMA-48: CSI up to its final byte, OSC and
/// similar strings up to BEL or ST, and otherwise one character.
///
/// Skipping stops at the end of the line, so that a truncated sequence does not swallow the
/// following lines.
fn skip_escape_sequence(chars: &mut std::iter::Peekable<std::str::Chars<'_>>) {
    match chars.next_if(|c| *c != '\n') {
        Some('[') => {
            while chars.next_if(|c| ('\u{20}'..='\u{3f}').contains(c)).is_some() {}
            chars.next_if(|c| ('\u{40}'..='\u{7e}').contains(c));
        }
        Some(']' | 'P' | '_' | '^' | 'X') => {
            while let Some(c) = chars.next_if(|c| *c != '\n') {
                if c == '\u{7}' || (c == '\u{1b}' && chars.next_if_eq(&'\\').is_some()) {
                    break;
                }
            }
        }
        _ => {}
    }
}

/// Returns whether `c` is a bidirectional formatting character (Unicode 15, table 1 of UAX #9).
fn is_bidi_control(c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{200e}' | '\u{200f}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removes_escape_sequences_and_control_characters() {
        assert_eq!(sanitize_text("a\u{1b}[31;1mred\u{1b}[0m\tb\n"), "ared\tb\n");
        assert_eq!(sanitize_text("\u{1b}]0;title\u{7}x\u{1b}]8;;http://a\u{1b}\\y"), "xy");
        assert_eq!(sanitize_text("a\r\u{8}b\u{9b}c\u{202e}d"), "abcd");
        assert_eq!(sanitize_text("\u{1b}["), "");
        assert_eq!(sanitize_text("a\u{1b}]0;cut\nb\u{1b}[1;\nc\u{1b}\nd"), "a\nb\nc\nd");
        assert_eq!(sanitize_line(" one\n\u{1b}[1mtwo\tthree\n"), "one two three");
        let text = "ä\u{1b}\u{85}\u{202e}b";
        assert_eq!(sanitize_preserving_offsets(text), "ä?¿\u{fffd}b");
        assert_eq!(sanitize_preserving_offsets(text).len(), text.len());
    }

    #[test]
    fn final_filter_keeps_only_color_sequences() {
        assert_eq!(
            sanitize_keeping_colors("\u{1b}[1;31merror:\u{1b}[0m a\u{1b}[2Jb"),
            "\u{1b}[1;31merror:\u{1b}[0m ab"
        );
        assert_eq!(
            sanitize_keeping_colors("\u{1b}]0;title\u{1b}\\x\u{1b}\u{1b}[31my\u{1b}[31"),
            "x\u{1b}[31my"
        );
        assert_eq!(
            escape_json_controls("{\"a\":\"\u{9b}2J\u{7f}ä\u{202e}\"}\n"),
            "{\"a\":\"\\u009b2J\\u007fä\\u202e\"}\n"
        );
    }
}
