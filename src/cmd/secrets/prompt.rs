//! Reads a secret value from the terminal, without echo, or from a pipe.

use std::io::{self, IsTerminal as _, Read as _};

use console::Term;

use crate::report::error::{Failure, Reason};
use crate::secrets::secret::Secret;

/// The maximum length of a value in bytes.
const MAX_VALUE_BYTES: u64 = 64 * 1024;

pub(crate) fn read_secret(name: &str) -> Result<Secret, Failure> {
    let terminal = Term::stderr();
    // If stderr is not a terminal, the prompt reads an empty value. Falling back to stdin would
    // echo the secret.
    let read = if io::stdin().is_terminal() { read_from_terminal(&terminal, name) } else { read_from_pipe() };
    let value = read.map_err(|error| Failure::new(Reason::Usage, format!("cannot read a value: {error}")))?;
    validate_value(value)
}

fn read_from_terminal(terminal: &Term, name: &str) -> io::Result<Secret> {
    let prompt = |label: &str| -> io::Result<Secret> {
        terminal.write_str(label)?;
        terminal.read_secure_line().map(Secret::new)
    };
    let first = prompt(&format!("Value of {name}: "))?;
    if first == prompt("Repeat the value: ")? {
        Ok(first)
    } else {
        Err(io::Error::other("the two values that you entered do not match"))
    }
}

/// Reads stdin to its end, dropping a byte order mark and the trailing newline that `echo` adds.
fn read_from_pipe() -> io::Result<Secret> {
    let mut text = String::new();
    io::stdin().lock().take(MAX_VALUE_BYTES + 1).read_to_string(&mut text)?;
    if text.starts_with('\u{feff}') {
        text.remove(0);
    }
    if text.ends_with('\n') {
        text.pop();
    }
    if text.ends_with('\r') {
        text.pop();
    }
    Ok(Secret::new(text))
}

fn validate_value(value: Secret) -> Result<Secret, Failure> {
    let text = value.expose();
    let problem = if text.is_empty() {
        "the value is empty"
    } else if text.len() as u64 > MAX_VALUE_BYTES {
        "the value is larger than 64 KiB"
    } else if text.contains('\0') {
        "the value contains a NUL character"
    } else {
        return Ok(value);
    };
    Err(Failure::new(Reason::Usage, format!("{problem}; nothing was changed")))
}
