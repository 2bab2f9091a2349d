//! Handling of lines that end with a bare carriage return, as written by classic Mac OS and some export
//! tools. A TOML parser would read such a file as a single line.

use std::sync::Arc;

use crate::base::problem::Problem;
use crate::base::span::{Source, line_of};

/// Replaces each bare CR with LF. Returns the new text and the offset of the first replacement, or `None`
/// if there is nothing to replace.
pub(crate) fn replace_bare_cr(text: &str) -> Option<(String, usize)> {
    let bytes = text.as_bytes();
    let mut repaired = bytes.to_vec();
    let has_line_feed = text.contains('\n');
    let (mut first, mut in_string) = (None, false);
    for (at, byte) in bytes.iter().enumerate() {
        match byte {
            b'"' => in_string = has_line_feed && !in_string,
            b'\n' => in_string = false,
            // Inside a string, a CR is a stray control character and not a line ending.
            b'\r' if !in_string && bytes.get(at + 1) != Some(&b'\n') => {
                repaired[at] = b'\n';
                first.get_or_insert(at);
            }
            _ => {}
        }
    }
    // The text is still UTF-8, because only ASCII bytes were replaced.
    Some((String::from_utf8(repaired).ok()?, first?))
}

pub(crate) fn problem(source: &Arc<Source>, first: usize) -> Problem {
    let start = line_of(&source.text, first).start;
    let message = "this line ends with a bare carriage return (CR); TOML requires LF or CRLF";
    Problem::error(source, "HAC-E001", start..first, message)
        .help("save the file with Unix line endings (LF)")
}
