//! Runs a command through OpenSSH and a sudo that may require a password, in a session without a terminal.

use std::io::{self, Write as _};
use std::process::{self, Command, ExitStatus, Stdio};
use std::thread;

use crate::base::shell::words;
use crate::connection::sudo_password;
use crate::report::error::{Failure, Reason};
use crate::workspace::Workspace;

/// Standard input has the password twice, and then the user's data. The first copy only tests the password, because
/// sudo would take lines of the data as further attempts. A sudo that needs no password does not consume the second.
const PREAMBLE: &str = r#"IFS= read -r password; if sudo -n -k true 2>/dev/null; then read -r password; set -- -n; else printf '%s\n' "$password" | sudo -S -k -p '' true || exit; set -- -S -k -p ''; fi"#;

/// The status with which `ssh` reports its own errors.
const SSH_ERROR: i32 = 255;

/// Returns the command for the node's login shell that runs `command` as root.
pub(super) fn remote_command(command: &str) -> String {
    words(["sh", "-c", &format!("{PREAMBLE}; sudo \"$@\" {command}")])
}

/// Runs `ssh` with a [`remote_command`], and exits with its status. Returns only if `ssh` cannot start.
#[expect(clippy::exit, reason = "callers expect the status of the remote command, as from `exec`")]
pub(super) fn run(workspace: &Workspace, ssh: Command) -> Failure {
    let line = match sudo_password::load(workspace) {
        Ok(password) => password.map_or_else(|| b"\n".to_vec(), |password| password.line()),
        Err(failure) => return failure,
    };
    match run_with_prefix(ssh, line.repeat(2)) {
        Ok(status) => process::exit(status.code().unwrap_or(SSH_ERROR)),
        Err(error) => missing_client(&error),
    }
}

/// Runs a program whose input is `prefix`, followed by this process's standard input.
fn run_with_prefix(mut program: Command, prefix: Vec<u8>) -> io::Result<ExitStatus> {
    let mut child = program.stdin(Stdio::piped()).spawn()?;
    if let Some(mut input) = child.stdin.take() {
        // The thread is not joined, because the program can end while standard input is still open.
        thread::spawn(move || input.write_all(&prefix).and_then(|()| io::copy(&mut io::stdin(), &mut input)));
    }
    child.wait()
}

pub(super) fn missing_client(error: &io::Error) -> Failure {
    Failure::new(Reason::Usage, format!("cannot run ssh: {error}")).hint("install openssh-client")
}
