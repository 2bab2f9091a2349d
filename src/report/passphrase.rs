//! Prompts for passphrases and passwords.

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::path::Path;

use console::Term;

use crate::secrets::secret::Secret;

/// Reads a passphrase from the terminal without echo, or returns `None` if there is no terminal.
pub fn prompt_for_passphrase(path: &Path, is_retry: bool) -> io::Result<Option<Secret>> {
    let wrong = if is_retry { "Incorrect passphrase. " } else { "" };
    prompt_for_secret(&format!("{wrong}Enter passphrase for {}: ", path.display()))
}

/// Prints `label` and reads a line without echo, or returns `None` if there is no terminal.
pub fn prompt_for_secret(label: &str) -> io::Result<Option<Secret>> {
    if io::stdin().is_terminal() { prompt_beside_input(label) } else { Ok(None) }
}

/// Like [`prompt_for_secret`], but also while standard input is a file or a pipe, which it leaves unread.
pub fn prompt_beside_input(label: &str) -> io::Result<Option<Secret>> {
    let terminal = Term::stderr();
    if !terminal.is_term() {
        return Ok(None);
    }
    terminal.write_str(label)?;
    terminal.read_secure_line().map(|typed| Some(Secret::new(typed)))
}

/// Reads a passphrase from `/dev/tty`, which also works while standard input is a pipe.
pub fn prompt_on_controlling_terminal(path: &Path) -> Option<Secret> {
    let tty = File::options().read(true).write(true).open("/dev/tty").ok()?;
    let terminal = Term::read_write_pair(tty.try_clone().ok()?, tty);
    terminal.write_str(&format!("Enter passphrase for {}: ", path.display())).ok()?;
    terminal.read_secure_line().ok().map(Secret::new)
}
