//! Source files and locations within them, for use in diagnostics.

use std::ops::Range;
use std::sync::Arc;

/// The text of a user-written or built-in file, with its display name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// The path as the user typed it, or a name such as `built-in playbooks/etcd.toml`.
    pub name: String,
    pub text: String,
    /// Whether the file is embedded in the binary. Test this flag and not `name`, because a user's file could
    /// imitate a built-in name.
    pub is_built_in: bool,
    /// The two files whose texts this source joins. Call `resolved` on a location or a problem to find the
    /// file and line that it refers to.
    pub parts: Option<[Arc<Source>; 2]>,
}

impl Source {
    pub fn new(name: impl Into<String>, text: impl Into<String>) -> Arc<Self> {
        Arc::new(Self { name: name.into(), text: text.into(), is_built_in: false, parts: None })
    }

    /// Creates a source that holds the text of `first`, a line break and the text of `second`.
    pub fn joined(first: &Arc<Self>, second: &Arc<Self>) -> Arc<Self> {
        let (text, parts) = (format!("{}\n{}", first.text, second.text), [first, second].map(Arc::clone));
        Arc::new(Self { name: first.name.clone(), text, is_built_in: false, parts: Some(parts) })
    }

    /// Creates the source of a playbook or template, without a byte order mark and with LF line ends.
    pub fn normalized(name: impl Into<String>, text: &str) -> Arc<Self> {
        let text = crate::base::plain_file::normalized(text);
        // If the file contains no LF, treat CR as its line ending.
        Self::new(name, if text.contains('\n') { text } else { text.replace('\r', "\n") })
    }

    /// Creates the source for the built-in file `name` in the directory `dir`.
    pub fn built_in(dir: &str, name: &str, text: &str) -> Arc<Self> {
        Arc::new(Self {
            name: format!("built-in {dir}/{name}"),
            text: text.to_owned(),
            is_built_in: true,
            parts: None,
        })
    }

    /// Returns the 1-based line and column of a byte offset. The column counts characters.
    pub fn line_column(&self, offset: usize) -> (usize, usize) {
        let before = &self.text[..self.text.floor_char_boundary(offset)];
        let start = line_of(before, offset).start;
        (before.matches('\n').count() + 1, before[start..].chars().count() + 1)
    }
}

/// Returns the span of the line that contains `offset`, including its line feed.
pub fn line_of(text: &str, offset: usize) -> Range<usize> {
    let offset = text.floor_char_boundary(offset);
    let start = text[..offset].rfind('\n').map_or(0, |at| at + 1);
    let end = text[offset..].find('\n').map_or(text.len(), |at| offset + at + 1);
    start..end
}

/// Returns each line, including its line feed, with the offset at which the line starts.
pub fn line_indices(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut end = 0;
    text.split_inclusive('\n').map(move |line| {
        end += line.len();
        (end - line.len(), line)
    })
}

/// A byte range in a source file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceLocation {
    pub source: Arc<Source>,
    pub span: Range<usize>,
}

impl SourceLocation {
    /// Returns the same location in a single file, if the source joins two files.
    #[must_use]
    pub fn resolved(&self) -> Self {
        let Some([first, second]) = &self.source.parts else { return self.clone() };
        let Range { start, end } = self.span;
        match start.checked_sub(first.text.len() + 1) {
            Some(offset) => Self { source: Arc::clone(second), span: offset..offset + self.span.len() },
            None => Self { source: Arc::clone(first), span: start..end.min(first.text.len()) },
        }
    }
}

impl std::fmt::Display for SourceLocation {
    /// Formats the location as `cluster.toml:23:7`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { source, span } = self.resolved();
        let (line, column) = source.line_column(span.start);
        write!(f, "{}:{line}:{column}", source.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_count_characters_not_bytes() {
        let source = Source::new("a.toml", "x = 1\nä = \"ö\"\n");
        assert_eq!(source.line_column(0), (1, 1));
        assert_eq!(source.line_column(6), (2, 1));
        assert_eq!(source.line_column(8), (2, 2));
        assert_eq!(source.line_column(9999), (3, 1));
        assert_eq!(SourceLocation { source, span: 6..8 }.to_string(), "a.toml:2:1");
    }
}
