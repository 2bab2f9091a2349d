//! Collects a script's exit status and output streams, with size limits and line splitting.

use std::borrow::Cow;

use crate::veil::veil;

use super::bootstrap::READY;
use super::error::TransportError;

/// The maximum number of bytes kept from each stream.
///
/// A probe of a whole host prints about 2 kB and a log tail less than 1 MB. The limit only guards
/// against runaway output, including from many hosts at once.
pub const OUTPUT_LIMIT: usize = 8 << 20;
/// The maximum number of bytes of standard error shown to the user.
const COMPLAINT: usize = 64 << 10;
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

    /// Returns the end of standard error for display, with anything that looks like a secret
    /// redacted.
    pub fn complaint(&self) -> String {
        let from = self.stderr.len().saturating_sub(COMPLAINT);
        veil(String::from_utf8_lossy(&self.stderr[from..]).trim())
    }
}

/// A callback that receives each line of standard output as it arrives.
pub type OnLine<'a> = &'a mut (dyn FnMut(&str) + Send);

/// A receiver for the bytes of both output streams as they arrive.
pub(super) trait Sink: Send {
    fn stdout(&mut self, bytes: &[u8]) -> Result<(), TooMuch>;
    fn stderr(&mut self, bytes: &[u8]) -> Result<(), TooMuch>;
}

/// The error that a sink returns when a stream exceeds its limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TooMuch {
    pub(super) stream: &'static str,
    pub(super) limit: usize,
}

impl TooMuch {
    pub(super) fn at(self, node: &str) -> TransportError {
        TransportError::TooMuchOutput { node: node.to_owned(), stream: self.stream, limit: self.limit }
    }
}

/// Splits a byte stream into lines and buffers the incomplete last line.
#[derive(Debug, Default)]
pub(super) struct Lines {
    rest: Vec<u8>,
}

impl Lines {
    pub(super) fn feed(&mut self, bytes: &[u8], mut each: impl FnMut(&str)) {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            let line = piece.strip_suffix(b"\n");
            let text = line.unwrap_or(piece);
            let room = LINE_LIMIT.saturating_sub(self.rest.len()).min(text.len());
            self.rest.extend_from_slice(&text[..room]);
            if line.is_some() {
                each(&String::from_utf8_lossy(&self.rest));
                self.rest.clear();
            }
        }
    }

    /// Emits the last line if it did not end with a newline.
    pub(super) fn finish(&mut self, each: impl FnOnce(&str)) {
        if !self.rest.is_empty() {
            each(&String::from_utf8_lossy(&std::mem::take(&mut self.rest)));
        }
    }
}

/// A sink that keeps the output after the [`READY`] line, up to a limit, and passes each line to
/// the caller's callback.
pub(super) struct Collector<'a> {
    output: Output,
    begun: bool,
    lines: Lines,
    on_line: Option<OnLine<'a>>,
    limit: usize,
}

impl<'a> Collector<'a> {
    pub(super) fn new(on_line: Option<OnLine<'a>>) -> Self {
        Self {
            output: Output::default(),
            begun: false,
            lines: Lines::default(),
            on_line,
            limit: OUTPUT_LIMIT,
        }
    }

    /// Returns the offset just past the [`READY`] line, if that line ends within the last `new_len`
    /// bytes of standard output.
    fn beginning(&self, fresh: usize) -> Option<usize> {
        let (kept, length) = (&self.output.stdout, READY.len() + 1);
        let from = kept.len().saturating_sub(fresh + length);
        let is_ours = |at: &usize| {
            kept[*at..].starts_with(READY.as_bytes())
                && kept.get(at + length - 1) == Some(&b'\n')
                && (*at == 0 || kept[at - 1] == b'\n')
        };
        (from..kept.len()).find(is_ours).map(|at| at + length)
    }

    pub(super) fn finish(mut self, status: i32) -> Output {
        if let Some(on_line) = self.on_line.as_mut() {
            self.lines.finish(on_line);
        }
        Output { status, ..self.output }
    }
}

impl Sink for Collector<'_> {
    fn stdout(&mut self, bytes: &[u8]) -> Result<(), TooMuch> {
        keep(&mut self.output.stdout, bytes, "standard output", self.limit)?;
        let mut from = self.output.stdout.len() - bytes.len();
        if !self.begun {
            let Some(end) = self.beginning(bytes.len()) else { return Ok(()) };
            self.output.stdout.drain(..end);
            (self.begun, from) = (true, 0);
        }
        if let Some(on_line) = self.on_line.as_mut() {
            self.lines.feed(&self.output.stdout[from..], on_line);
        }
        Ok(())
    }

    fn stderr(&mut self, bytes: &[u8]) -> Result<(), TooMuch> {
        keep(&mut self.output.stderr, bytes, "standard error", self.limit)
    }
}

fn keep(kept: &mut Vec<u8>, bytes: &[u8], stream: &'static str, limit: usize) -> Result<(), TooMuch> {
    if kept.len() + bytes.len() > limit {
        return Err(TooMuch { stream, limit });
    }
    kept.extend_from_slice(bytes);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_survive_any_cut() {
        let text = b"one\n\ntwo \xc3\xa4\nlast";
        for size in 1..text.len() {
            let (mut seen, mut lines) = (Vec::new(), Lines::default());
            for piece in text.chunks(size) {
                lines.feed(piece, |line| seen.push(line.to_owned()));
            }
            lines.finish(|line| seen.push(line.to_owned()));
            assert_eq!(seen, ["one", "", "two ä", "last"], "pieces of {size}");
        }
    }

    #[test]
    fn a_line_without_an_end_takes_no_more_than_its_room() {
        let (mut seen, mut lines) = (Vec::new(), Lines::default());
        for _ in 0..40 {
            lines.feed(&vec![b'y'; 64 << 10], |_| panic!("no line ended"));
        }
        lines.feed(b"y\nnext\n", |line| seen.push(line.to_owned()));
        assert_eq!((seen[0].len(), seen[1].as_str(), seen.len()), (LINE_LIMIT, "next", 2));
    }

    #[test]
    fn what_a_login_shell_says_is_not_ours() {
        let said = format!("Welcome to {READY}\nno mail\n{READY}\none\ntwo\n");
        for size in 1..said.len() {
            let mut seen = Vec::new();
            let mut see = |line: &str| seen.push(line.to_owned());
            let mut sink = Collector::new(Some(&mut see));
            for piece in said.as_bytes().chunks(size) {
                sink.stdout(piece).unwrap();
            }
            assert_eq!(sink.finish(0).stdout, b"one\ntwo\n", "pieces of {size}");
            assert_eq!(seen, ["one", "two"], "pieces of {size}");
        }
    }

    #[test]
    fn a_runaway_is_cut_off() {
        let mut sink = Collector { limit: 4, ..Collector::new(None) };
        assert_eq!(sink.stdout(b"1234"), Ok(()));
        assert_eq!(sink.stdout(b"5"), Err(TooMuch { stream: "standard output", limit: 4 }));
        assert_eq!(sink.stderr(b"12345").map_err(|full| full.stream), Err("standard error"));
        assert_eq!(sink.finish(3), Output { status: 3, stdout: b"1234".to_vec(), stderr: vec![] });
    }
}
