//! Owns long texts that are seldom read: they wait in memory compressed. Must not know what
//! they say.

use std::fmt;

/// A text as one LZ4 block.
#[derive(Clone, PartialEq, Eq)]
pub struct Compressed(Box<[u8]>);

impl Compressed {
    pub fn new(text: impl AsRef<str>) -> Self {
        // A copy: the compressor's own buffer is as large as the text.
        Self(lz4_flex::compress_prepend_size(text.as_ref().as_bytes()).as_slice().into())
    }

    /// The text that `new` was given.
    pub fn text(&self) -> String {
        // Only `new` makes these bytes, so neither call fails.
        let bytes = lz4_flex::decompress_size_prepended(&self.0).unwrap_or_default();
        String::from_utf8(bytes).unwrap_or_default()
    }
}

impl fmt::Debug for Compressed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_comes_back_from_less_memory() {
        let text = "{\"owner\":\"jürgen\"}\n".repeat(1000);
        let compressed = Compressed::new(&text);
        assert_eq!(compressed.text(), text);
        assert!(compressed.0.len() < text.len() / 10);
    }
}
