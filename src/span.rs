//! Owns source files and places in them.
//! Knows lines and columns; must not know what the text means.

use std::ops::Range;
use std::sync::Arc;

/// A text the user wrote (or a built-in one), with the name to show for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// Path as the user typed it, or `built-in playbooks/etcd.toml`.
    pub name: String,
    pub text: String,
    /// It came with the program, whatever it is called.
    pub built_in: bool,
}

impl Source {
    pub fn new(name: impl Into<String>, text: impl Into<String>) -> Arc<Self> {
        Arc::new(Self { name: name.into(), text: text.into(), built_in: false })
    }

    /// Creates the source of a playbook or template, without a byte order mark and with LF line ends.
    pub fn normalized(name: impl Into<String>, text: &str) -> Arc<Self> {
        Self::new(name, text.trim_start_matches('\u{feff}').replace("\r\n", "\n"))
    }

    /// One of those in `folder` that came with the program.
    pub fn built_in(folder: &str, name: &str, text: &str) -> Arc<Self> {
        Arc::new(Self { name: format!("built-in {folder}/{name}"), text: text.to_owned(), built_in: true })
    }

    /// Line and column of a byte offset, both from 1, the column in characters.
    pub fn line_column(&self, offset: usize) -> (usize, usize) {
        let mut end = offset.min(self.text.len());
        while !self.text.is_char_boundary(end) {
            end -= 1;
        }
        let before = &self.text[..end];
        let line = before.matches('\n').count() + 1;
        let start = before.rfind('\n').map_or(0, |at| at + 1);
        (line, before[start..].chars().count() + 1)
    }
}

/// A byte range in one source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub source: Arc<Source>,
    pub span: Range<usize>,
}

impl std::fmt::Display for Place {
    /// `cluster.toml:23:7`
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (line, column) = self.source.line_column(self.span.start);
        write!(f, "{}:{line}:{column}", self.source.name)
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
        assert_eq!(Place { source, span: 6..8 }.to_string(), "a.toml:2:1");
    }
}
