//! Runs a local program whose output is a secret, with limits on its duration and on the size of its output.

use std::io::{Read, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

use zeroize::Zeroizing;

use crate::base::plain_file::MAX_FILE_BYTES;
use crate::secrets::redact::redact_text;
use crate::secrets::secret::Secret;

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The time to wait for the end of standard error, which an agent that the program started may keep open.
const STDERR_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs `command` with `input` on standard input, and returns its standard output. An error has the last
/// line of standard error, and never includes standard output.
pub(super) fn output_of(command: &mut Command, input: &str, limit: Duration) -> Result<Secret, String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = child.map_err(|error| format!("cannot run `{program}`: {error}"))?;
    let (stdout, stderr) = (read_in_background(child.stdout.take()), read_in_background(child.stderr.take()));
    // The input fits into the pipe. If the program does not read it, its exit status reports the cause.
    let _ = child.stdin.take().map(|mut stdin| stdin.write_all(input.as_bytes()));
    let deadline = Instant::now() + limit;
    let timed_out = || format!("`{program}` did not finish within {} s", limit.as_secs());
    let status = wait_until(&mut child, deadline).ok_or_else(timed_out)?;
    let output = stdout.recv_timeout(if status.success() { limit } else { STDERR_TIMEOUT });
    if output.as_ref().is_ok_and(|bytes| bytes.len() as u64 > MAX_FILE_BYTES) {
        return Err(format!("`{program}` printed more than 1 MiB"));
    }
    if !status.success() {
        let stderr = stderr.recv_timeout(STDERR_TIMEOUT).unwrap_or_default();
        let stderr = redact_text(&String::from_utf8_lossy(&stderr));
        let last = stderr.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("no error message");
        return Err(format!("`{program}` failed ({status}): {}", last.trim()));
    }
    let output = output.map_err(|_| timed_out())?;
    std::str::from_utf8(&output)
        .map(Secret::new)
        .map_err(|_| format!("the output of `{program}` is not UTF-8"))
}

/// Waits for the process to exit, or kills it at the deadline.
fn wait_until(child: &mut Child, deadline: Instant) -> Option<std::process::ExitStatus> {
    while Instant::now() < deadline {
        if let Ok(Some(status)) = child.try_wait() {
            return Some(status);
        }
        thread::sleep(POLL_INTERVAL);
    }
    // Killing fails only if the process has exited in the meantime.
    let _ = child.kill().and_then(|()| child.wait());
    None
}

fn read_in_background(pipe: Option<impl Read + Send + 'static>) -> Receiver<Zeroizing<Vec<u8>>> {
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || {
        let mut bytes = Zeroizing::new(Vec::new());
        if pipe?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes).is_ok() {
            sender.send(bytes).ok()?;
        }
        Some(())
    });
    receiver
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duration_and_output_are_limited() {
        let error = |program: &str, arguments: &[&str], seconds| {
            output_of(Command::new(program).args(arguments), "", Duration::from_secs(seconds)).unwrap_err()
        };
        assert_eq!(error("sleep", &["60"], 1), "`sleep` did not finish within 1 s");
        assert_eq!(error("head", &["-c", "2000000", "/dev/zero"], 60), "`head` printed more than 1 MiB");
        assert_eq!(error("printf", &["\\377"], 60), "the output of `printf` is not UTF-8");
    }
}
