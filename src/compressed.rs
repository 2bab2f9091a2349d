//! In-memory compression of long strings that are rarely read.

use std::fmt;

/// A string stored as one LZ4 block.
#[derive(Clone, PartialEq, Eq)]
pub struct Compressed(Box<[u8]>);

impl Compressed {
    pub fn new(text: impl AsRef<str>) -> Self {
        // Copy the result, because the compressor's buffer is as large as the input.
        Self(lz4_flex::compress_prepend_size(text.as_ref().as_bytes()).as_slice().into())
    }

    /// Returns the decompressed string.
    pub fn text(&self) -> String {
        // Neither call can fail, because only `new` produces these bytes.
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
    fn round_trips_and_saves_memory() {
        let text = "{\"owner\":\"jürgen\"}\n".repeat(1000);
        let compressed = Compressed::new(&text);
        assert_eq!(compressed.text(), text);
        assert!(compressed.0.len() < text.len() / 10);
    }
}
