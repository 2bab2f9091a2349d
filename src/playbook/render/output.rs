//! The size limit on rendered text.

use std::cell::Cell;
use std::io;

use minijinja::value::Value;
use minijinja::{Error, ErrorKind, Template};

const MAX_BYTES: usize = 16 << 20;

thread_local! {
    /// The number of bytes that `{{ }}` has printed during the current rendering. It is counted separately
    /// because macros and `{% set %}` blocks print into their own buffers, which bypass the size-limited
    /// writer.
    static PRINTED: Cell<usize> = const { Cell::new(0) };
}

struct LimitedBuffer {
    bytes: Vec<u8>,
    is_full: bool,
}

impl io::Write for LimitedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes.len() + bytes.len() > MAX_BYTES {
            self.is_full = true;
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Renders a template, and fails as soon as its output exceeds the limit.
pub(super) fn render(template: &Template<'_, '_>, context: &Value) -> Result<String, Error> {
    PRINTED.set(0);
    let mut buffer = LimitedBuffer { bytes: Vec::new(), is_full: false };
    match template.render_captured_to(context.clone(), &mut buffer).map(drop) {
        Err(_) if buffer.is_full => Err(too_large()),
        Err(error) => Err(error),
        Ok(()) => Ok(String::from_utf8_lossy(&buffer.bytes).into_owned()),
    }
}

/// Counts a printed value toward the limit.
pub(super) fn count_printed(text: &str) -> Result<(), Error> {
    PRINTED.set(PRINTED.get() + text.len());
    if PRINTED.get() > MAX_BYTES { Err(too_large()) } else { Ok(()) }
}

fn too_large() -> Error {
    Error::new(
        ErrorKind::InvalidOperation,
        format!("the output exceeds the limit of {} MiB", MAX_BYTES >> 20),
    )
}
