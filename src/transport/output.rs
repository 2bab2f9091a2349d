//! Collects a script's exit status and output streams, with size limits and line splitting.

use std::borrow::Cow;

use crate::secrets::redact::redact_text;

use super::bootstrap::READY;
use super::error::TransportError;

/// The maximum number of bytes kept from each stream.
///
/// A probe of a whole host prints about 2 kB and a log tail less than 1 MB. The limit only guards
/// against runaway output, including from many hosts at once.
pub const OUTPUT_LIMIT: usize = 8 << 20;
/// The maximum number of bytes of standard error shown to the user.
const STDERR_DISPLAY_LIMIT: usize = 64 << 10;
/// The maximum length of a line in bytes; longer lines are truncated. The longest line that
/// hacluster's scripts print lists the steps of a batch, at 60 bytes per step.
const LINE_LIMIT: usize = 1 << 20;

/// The exit status and output of a finished script.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Output {
    /// The exit status, or `128 + n` if signal `n` killed the script, as in a shell.
    pub status: i32,
    pub stdout: Vec<u8>,
    pub stderr: Vec<u8>,
}

impl Output {
    pub fn success(&self) -> bool {
        self.status == 0
    }

    pub fn stdout_text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.stdout)
    }

    pub fn stderr_text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.stderr)
    }

    /// Returns standard output if the script succeeded, and otherwise the redacted error.
    pub fn into_result(self) -> Result<String, String> {
        if self.success() {
            return Ok(self.stdout_text().into_owned());
        }
        let error = self.redacted_error_text();
        Err(if error.is_empty() { format!("exit status {}", self.status) } else { error })
    }

    /// Returns the end of standard error for display, with anything that looks like a secret
    /// redacted.
    pub fn redacted_error_text(&self) -> String {
        let from = self.stderr.len().saturating_sub(STDERR_DISPLAY_LIMIT);
        redact_text(String::from_utf8_lossy(&self.stderr[from..]).trim())
    }
}

/// A callback that receives each line of standard output as it arrives.
pub type LineCallback<'a> = &'a mut (dyn FnMut(&str) + Send);

/// A receiver for the bytes of both output streams as they arrive.
pub(super) trait OutputSink: Send {
    fn stdout(&mut self, bytes: &[u8]) -> Result<(), OutputOverflow>;
    fn stderr(&mut self, bytes: &[u8]) -> Result<(), OutputOverflow>;
}

/// A function that receives standard output in pieces of any size.
pub type DataCallback<'a> = &'a mut (dyn FnMut(&[u8]) + Send);

/// The error that a sink returns when a stream exceeds its limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct OutputOverflow {
    pub(super) stream: &'static str,
    pub(super) limit: usize,
}

impl OutputOverflow {
    pub(super) fn into_error(self, node: &str) -> TransportError {
        TransportError::TooMuchOutput { node: node.to_owned(), stream: self.stream, limit: self.limit }
    }
}

/// Splits a byte stream into lines and buffers the incomplete last line.
#[derive(Debug, Default)]
pub(super) struct LineSplitter {
    partial_line: Vec<u8>,
}

impl LineSplitter {
    pub(super) fn feed(&mut self, bytes: &[u8], mut on_line: impl FnMut(&str)) {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            let line = piece.strip_suffix(b"\n");
            let text = line.unwrap_or(piece);
            let kept_len = LINE_LIMIT.saturating_sub(self.partial_line.len()).min(text.len());
            self.partial_line.extend_from_slice(&text[..kept_len]);
            if line.is_some() {
                on_line(&String::from_utf8_lossy(&self.partial_line));
                self.partial_line.clear();
            }
        }
    }

    /// Emits the last line if it did not end with a newline.
    pub(super) fn finish(&mut self, on_line: impl FnOnce(&str)) {
        if !self.partial_line.is_empty() {
            on_line(&String::from_utf8_lossy(&std::mem::take(&mut self.partial_line)));
        }
    }
}

/// A sink that keeps the output after the [`READY`] line, up to a limit, and passes each line to
/// the caller's callback.
pub(super) struct OutputCollector<'a> {
    output: Output,
    has_started: bool,
    lines: LineSplitter,
    on_line: Option<LineCallback<'a>>,
    on_data: Option<DataCallback<'a>>,
    limit: usize,
}

impl<'a> OutputCollector<'a> {
    pub(super) fn new(on_line: Option<LineCallback<'a>>) -> Self {
        Self {
            output: Output::default(),
            has_started: false,
            lines: LineSplitter::default(),
            on_line,
            on_data: None,
            limit: OUTPUT_LIMIT,
        }
    }

    /// Returns a collector that passes standard output to `on_data` instead of keeping it.
    pub(super) fn streaming(on_data: DataCallback<'a>) -> Self {
        Self { on_data: Some(on_data), ..Self::new(None) }
    }

    /// Returns the offset just past the [`READY`] line, if that line ends within the last `new_len`
    /// bytes of standard output.
    fn ready_line_end(&self, new_len: usize) -> Option<usize> {
        let (kept, length) = (&self.output.stdout, READY.len() + 1);
        let from = kept.len().saturating_sub(new_len + length);
        let is_ready_line = |at: &usize| {
            kept[*at..].starts_with(READY.as_bytes())
                && kept.get(at + length - 1) == Some(&b'\n')
                && (*at == 0 || kept[at - 1] == b'\n')
        };
        (from..kept.len()).find(is_ready_line).map(|at| at + length)
    }

    pub(super) fn finish(mut self, status: i32) -> Output {
        if let Some(on_line) = self.on_line.as_mut() {
            self.lines.finish(on_line);
        }
        Output { status, ..self.output }
    }
}

impl OutputSink for OutputCollector<'_> {
    fn stdout(&mut self, bytes: &[u8]) -> Result<(), OutputOverflow> {
        append_limited(&mut self.output.stdout, bytes, "standard output", self.limit)?;
        let mut from = self.output.stdout.len() - bytes.len();
        if !self.has_started {
            let Some(end) = self.ready_line_end(bytes.len()) else { return Ok(()) };
            self.output.stdout.drain(..end);
            (self.has_started, from) = (true, 0);
        }
        if let Some(on_line) = self.on_line.as_mut() {
            self.lines.feed(&self.output.stdout[from..], on_line);
        }
        if let Some(on_data) = self.on_data.as_mut() {
            on_data(&self.output.stdout);
            self.output.stdout.clear();
        }
        Ok(())
    }

    fn stderr(&mut self, bytes: &[u8]) -> Result<(), OutputOverflow> {
        append_limited(&mut self.output.stderr, bytes, "standard error", self.limit)
    }
}

fn append_limited(
    buffer: &mut Vec<u8>,
    bytes: &[u8],
    stream: &'static str,
    limit: usize,
) -> Result<(), OutputOverflow> {
    if buffer.len() + bytes.len() > limit {
        return Err(OutputOverflow { stream, limit });
    }
    buffer.extend_from_slice(bytes);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_split_correctly_for_any_chunk_size() {
        let text = b"one\n\ntwo \xc3\xa4\nlast";
        for size in 1..text.len() {
            let (mut seen, mut lines) = (Vec::new(), LineSplitter::default());
            for piece in text.chunks(size) {
                lines.feed(piece, |line| seen.push(line.to_owned()));
            }
            lines.finish(|line| seen.push(line.to_owned()));
            assert_eq!(seen, ["one", "", "two ä", "last"], "pieces of {size}");
        }
    }

    #[test]
    fn overlong_line_is_truncated() {
        let (mut seen, mut lines) = (Vec::new(), LineSplitter::default());
        for _ in 0..40 {
            lines.feed(&vec![b'y'; 64 << 10], |_| panic!("no line ended"));
        }
        lines.feed(b"y\nnext\n", |line| seen.push(line.to_owned()));
        assert_eq!((seen[0].len(), seen[1].as_str(), seen.len()), (LINE_LIMIT, "next", 2));
    }

    #[test]
    fn login_shell_output_is_discarded() {
        let stdout_text = format!("Welcome to {READY}\nno mail\n{READY}\none\ntwo\n");
        for size in 1..stdout_text.len() {
            let mut seen = Vec::new();
            let mut on_line = |line: &str| seen.push(line.to_owned());
            let mut sink = OutputCollector::new(Some(&mut on_line));
            for piece in stdout_text.as_bytes().chunks(size) {
                sink.stdout(piece).unwrap();
            }
            assert_eq!(sink.finish(0).stdout, b"one\ntwo\n", "pieces of {size}");
            assert_eq!(seen, ["one", "two"], "pieces of {size}");
        }
    }

    #[test]
    fn output_beyond_the_limit_is_rejected() {
        let mut sink = OutputCollector { limit: 4, ..OutputCollector::new(None) };
        assert_eq!(sink.stdout(b"1234"), Ok(()));
        assert_eq!(sink.stdout(b"5"), Err(OutputOverflow { stream: "standard output", limit: 4 }));
        assert_eq!(sink.stderr(b"12345").map_err(|full| full.stream), Err("standard error"));
        assert_eq!(sink.finish(3), Output { status: 3, stdout: b"1234".to_vec(), stderr: vec![] });
    }
}
