//! Edits that carry out the hint of a problem.

use std::ops::Range;

use crate::base::span::line_of;

/// A replacement of text in the file of a problem.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fix {
    pub span: Range<usize>,
    pub text: String,
    /// True if the edit only corrects a spelling. Otherwise the user must review the new text.
    pub is_exact: bool,
}

impl Fix {
    /// Returns an edit that only corrects a spelling.
    pub fn exact(span: Range<usize>, text: impl Into<String>) -> Self {
        Self { span, text: text.into(), is_exact: true }
    }

    /// Returns an edit that the user must review.
    pub fn suggested(span: Range<usize>, text: impl Into<String>) -> Self {
        Self { span, text: text.into(), is_exact: false }
    }

    /// Returns the edit that adds `line` to the TOML table at `header`, unless that table has no header line.
    pub fn add_line(file: &str, header: &Range<usize>, line: &str) -> Option<Self> {
        let whole = line_of(file, header.start);
        let content = file[whole.clone()].trim_end_matches(['\r', '\n']);
        let line_end = if file.contains("\r\n") { "\r\n" } else { "\n" };
        let end = whole.start + content.len();
        let is_header = file.get(header.clone())?.starts_with('[') && content.trim_start().starts_with('[');
        is_header.then(|| Self::suggested(end..end, format!("{line_end}{line}")))
    }

    /// Returns the edit that removes the TOML key whose value is at `value`, unless it shares its line.
    pub fn remove_line(file: &str, value: &Range<usize>) -> Option<Self> {
        let (start, end) = (line_of(file, value.start).start, line_of(file, value.end).end);
        let key = file.get(start..value.start)?.trim_end().strip_suffix('=')?;
        (!key.contains(['=', '{'])).then(|| Self::suggested(start..end, ""))
    }
}

/// Applies `fixes` to `file`. If two fixes overlap, only the first is applied.
pub fn apply_fixes<'f>(file: &str, fixes: impl IntoIterator<Item = &'f Fix>) -> String {
    let mut fixes: Vec<&Fix> = fixes.into_iter().collect();
    fixes.sort_by_key(|fix| (fix.span.start, fix.span.end));
    let (mut edited, mut copied) = (String::new(), 0);
    for fix in fixes {
        if let Some(before) = file.get(copied..fix.span.start).filter(|_| file.is_char_boundary(fix.span.end))
        {
            edited.push_str(before);
            edited.push_str(&fix.text);
            copied = fix.span.end;
        }
    }
    edited + &file[copied..]
}
