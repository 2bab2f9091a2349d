//! The debug log that `--debug` writes to standard error.
//!
//! Events carry names, sizes, durations and outcomes. They must never carry a script, the output of
//! a script or the content of a file. As a second defence, every line is redacted. Events of other
//! crates are discarded, because their content is not under hacluster's control.

use std::io::{self, Write};
use std::sync::{Mutex, PoisonError};

use tracing::{Level, Subscriber};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;

use super::sanitize::sanitize_line;
use crate::secrets::Secrets;
use crate::secrets::redact::{SecretMask, redact_text};

/// The redaction patterns for all secrets that this process has loaded or generated.
static MASKS: Mutex<Vec<SecretMask>> = Mutex::new(Vec::new());

/// Turns the log on for the rest of the process.
pub fn enable() {
    // Setting the subscriber fails only if the debug log is already enabled.
    let _ = tracing::subscriber::set_global_default(subscriber(io::stderr));
}

pub(super) fn is_enabled() -> bool {
    LevelFilter::current() >= LevelFilter::DEBUG
}

/// Redacts the values of `secrets` in all later lines of the debug log.
pub fn register_secrets(secrets: &Secrets) {
    if is_enabled() {
        MASKS.lock().unwrap_or_else(PoisonError::into_inner).push(secrets.mask());
    }
}

fn subscriber<W: Write + 'static>(
    open: impl Fn() -> W + Send + Sync + 'static,
) -> impl Subscriber + Send + Sync {
    tracing_subscriber::fmt()
        .with_max_level(Level::DEBUG)
        .with_writer(move || RedactingWriter { event: Vec::new(), output: open() })
        .finish()
        .with(Targets::new().with_target(env!("CARGO_CRATE_NAME"), Level::DEBUG))
}

/// Collects one event and writes it as one redacted line when dropped.
struct RedactingWriter<W: Write> {
    event: Vec<u8>,
    output: W,
}

impl<W: Write> Write for RedactingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.event.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<W: Write> Drop for RedactingWriter<W> {
    fn drop(&mut self) {
        // Removing control characters can join the parts of a secret, so the line is redacted both before and
        // after that step.
        let line = redact(&sanitize_line(&redact(&String::from_utf8_lossy(&self.event))));
        // Write errors are ignored, because a closed stderr must not fail the run.
        let _ = self.output.write_all(format!("{line}\n").as_bytes());
    }
}

fn redact(text: &str) -> String {
    let masks = MASKS.lock().unwrap_or_else(PoisonError::into_inner);
    redact_text(&masks.iter().fold(text.to_owned(), |text, mask| mask.redact(&text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_has_only_own_events_and_no_secrets() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let output = file.as_file().try_clone().unwrap();
        let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
        let known = secrets.get("etcd.root").unwrap().expose();
        tracing::subscriber::with_default(subscriber(move || output.try_clone().unwrap()), || {
            register_secrets(&secrets);
            tracing::debug!(error = %format!("rejected {known}\n\u{1b}[2Jagain"), "first");
            tracing::debug!(error = %"password=hunter2", "second");
            tracing::error!(target: "russh::client", "foreign");
        });
        let log = std::fs::read_to_string(file.path()).unwrap();
        assert_eq!(log.lines().count(), 2, "{log}");
        assert!(log.contains("rejected (etcd.root)") && log.contains("password=(hidden)"), "{log}");
        for hidden in [known, "hunter2", "foreign", "\u{1b}"] {
            assert!(!log.contains(hidden), "{log}");
        }
    }
}
