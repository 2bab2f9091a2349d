//! Notifications of `drift-check --notify`.
//!
//! The user's command runs when the problems differ from those in the last delivered notification. A failure
//! of the check counts as a problem. A message that the command did not accept is kept and sent with the next
//! one.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::base::printed_command::HACLUSTER;
use crate::base::replace::replace_file;
use crate::exec::now;
use crate::playbook::resource::sha256;
use crate::project::state_dir::inventory_state_dir_by_name;
use crate::report::drift::DriftReport;
use crate::report::error::{Failure, Reason};
use crate::report::ui::OutputStyle;

const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);
/// The number of seconds after which a notification reports that drift checks produce no result.
const STALLED_AFTER: u64 = 30 * 60;
const MAX_UNDELIVERED: usize = 10;

/// The names of the state files. They hold the fingerprint of the last delivered notification, the
/// undelivered messages, and the record of unfinished checks.
const DELIVERED: &str = "drift-told";
const UNDELIVERED: &str = "drift-undelivered.json";
const UNFINISHED: &str = "drift-unfinished.json";

#[derive(Debug, Serialize, Deserialize)]
struct Message {
    fingerprint: String,
    time: String,
    text: String,
}

/// A record of the drift checks that have started since the last completed check.
#[derive(Debug, Serialize, Deserialize)]
struct Unfinished {
    since: u64,
    count: u32,
}

#[derive(Debug)]
pub(crate) struct Notifier<'a> {
    command: &'a str,
    inventory: &'a Path,
    state: PathBuf,
}

impl<'a> Notifier<'a> {
    pub(crate) fn new(command: &'a str, inventory: &'a Path) -> Self {
        Self { command, inventory, state: inventory_state_dir_by_name(inventory) }
    }

    /// Records the start of a check, and reports earlier checks that never produced a result.
    ///
    /// A check that crashes, hangs or is killed cannot report itself, so a later check reports it.
    pub(crate) fn check_started(&self) -> Result<(), Failure> {
        let earlier = self.load(UNFINISHED).unwrap_or(Unfinished { since: now(), count: 0 });
        // A write error is ignored here, because `check_finished` reports an unwritable state directory.
        let _ = self.store(UNFINISHED, &Unfinished { count: earlier.count.saturating_add(1), ..earlier });
        let seconds = now().saturating_sub(earlier.since);
        if earlier.count < 2 || seconds < STALLED_AFTER {
            return Ok(());
        }
        let message = format!("no drift check has produced a result for {} minutes", seconds / 60);
        let stalled = Failure::new(Reason::Internal, message)
            .hint(format!("checks are skipped while a run holds the lock; see `{HACLUSTER} lock status`"))
            .hint(format!("if no run holds the lock, the checks hang or are killed; run `{HACLUSTER} drift-check` by hand"));
        self.notify(None, &[stalled])
    }

    /// Sends the result of a check, unless the same problems were already delivered.
    pub(crate) fn check_finished(
        &self,
        report: Option<&DriftReport>,
        failures: &[Failure],
    ) -> Result<(), Failure> {
        let _ = fs::remove_file(self.state.join(UNFINISHED));
        self.notify(report, failures)
    }

    fn notify(&self, report: Option<&DriftReport>, failures: &[Failure]) -> Result<(), Failure> {
        // The lock keeps overlapping checks from sending the same notification. If locking fails, the check
        // continues, because a duplicate is better than no notification.
        let _lock = self.lock();
        let current = Message {
            fingerprint: fingerprint(report, failures),
            time: Timestamp::now().strftime("%F %T UTC").to_string(),
            text: self.text(report, failures),
        };
        let delivered = fs::read_to_string(self.state.join(DELIVERED));
        let is_news = current.fingerprint != delivered.unwrap_or_else(|_| fingerprint(None, &[]));
        let mut undelivered: Vec<Message> = self.load(UNDELIVERED).unwrap_or_default();
        if !is_news && undelivered.is_empty() {
            return Ok(());
        }
        let text = with_undelivered(&current, &undelivered);
        if let Err(cause) = run(shell(self.command), &text) {
            let is_kept = undelivered.iter().any(|kept| kept.fingerprint == current.fingerprint);
            if is_news && !is_kept && undelivered.len() < MAX_UNDELIVERED {
                undelivered.push(current);
                let _ = self.store(UNDELIVERED, &undelivered);
            }
            let message = format!("cannot send the notification: `{}` {cause}", self.command);
            return Err(Failure::new(Reason::Usage, message)
                .hint("the next drift check sends the notification again"));
        }
        let _ = fs::remove_file(self.state.join(UNDELIVERED));
        replace_file(&self.state.join(DELIVERED), &current.fingerprint).map_err(|error| {
            let message = format!("cannot record the notification in {}: {error}", self.state.display());
            Failure::new(Reason::Usage, message)
                .hint("every drift check repeats the notification until that file is writable")
        })
    }

    fn text(&self, report: Option<&DriftReport>, failures: &[Failure]) -> String {
        let mut parts: Vec<String> =
            failures.iter().map(|failure| failure.text(OutputStyle::default())).collect();
        if !parts.is_empty() {
            parts.insert(0, format!("hacluster drift-check failed for {}\n", self.inventory.display()));
        }
        parts.extend(report.map(|report| report.text(OutputStyle::default())));
        parts.join("\n")
    }

    fn lock(&self) -> io::Result<File> {
        fs::create_dir_all(&self.state)?;
        let file = File::create(self.state.join("drift-notify.lock"))?;
        file.lock().map(|()| file)
    }

    fn load<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_slice(&fs::read(self.state.join(name)).ok()?).ok()
    }

    fn store(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        fs::create_dir_all(&self.state)?;
        replace_file(&self.state.join(name), &serde_json::to_string(value)?)
    }
}

fn with_undelivered(current: &Message, undelivered: &[Message]) -> String {
    let earlier = undelivered.iter().filter(|message| message.fingerprint != current.fingerprint);
    earlier.fold(current.text.clone(), |text, message| {
        format!("{text}\nThis notification could not be sent at {}:\n\n{}", message.time, message.text)
    })
}

/// Returns a fingerprint of a set of problems. It ignores their order and the measurements in their text.
fn fingerprint(report: Option<&DriftReport>, failures: &[Failure]) -> String {
    let mut lines = Vec::new();
    if let Some(report) = report {
        let findings = [&report.drift, &report.pending, &report.unreadable].into_iter().flatten();
        lines.extend(findings.map(|finding| format!("{} {:?}", finding.id, finding.what)));
        lines.extend(report.unhealthy.iter().map(|problem| without_numbers(problem)));
        lines.extend(report.unreachable.iter().map(|(host, _)| host.clone()));
    }
    for failure in failures {
        lines.push(format!("{} {}", failure.reason.as_str(), without_numbers(&failure.message)));
        lines.extend(failure.problems.iter().map(|problem| problem.message.clone()));
    }
    lines.sort();
    sha256(&lines.join("\n"))
}

/// Drops numbers such as an age or free space, which differ on every check. Host names and IP
/// addresses stay.
fn without_numbers(text: &str) -> String {
    let is_number = |word: &str| {
        let word = word.trim_matches(['(', ')', ',', ':', ';', '%']);
        word.starts_with(|c: char| c.is_ascii_digit()) && word.parse::<f64>().is_ok()
    };
    text.split_whitespace().filter(|word| !is_number(word)).collect::<Vec<_>>().join(" ")
}

pub(crate) fn shell(command: &str) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", command]);
    shell
}

/// Runs a notification command with `text` on its standard input. The error text has no subject, because the
/// caller puts the command in front of it.
pub(crate) fn run(command: Command, text: &str) -> Result<(), String> {
    run_within(command, text, COMMAND_TIMEOUT)
}

fn run_within(mut command: Command, text: &str, timeout: Duration) -> Result<(), String> {
    let child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn();
    let mut child = child.map_err(|error| format!("could not be started: {error}"))?;
    if let Some(mut input) = child.stdin.take() {
        let text = text.to_owned();
        // Write from another thread, so that the timeout still applies if the command never reads its input.
        thread::spawn(move || input.write_all(text.as_bytes()));
    }
    let deadline = Instant::now() + timeout;
    while Instant::now() < deadline {
        match child.try_wait().map_err(|error| format!("could not be waited for: {error}"))? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => return Err(format!("failed ({status})")),
            None => thread::sleep(Duration::from_millis(20)),
        }
    }
    let _ = child.kill().and_then(|()| child.wait());
    Err(format!("did not finish within {} s", timeout.as_secs()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(problems: &[&str]) -> DriftReport {
        let unhealthy = problems.iter().map(|text| (*text).to_owned()).collect();
        DriftReport { cluster: "cold".to_owned(), unhealthy, ..DriftReport::default() }
    }

    /// A notifier that appends to `inbox`, and fails while the file `down` exists.
    struct Mailbox {
        directory: tempfile::TempDir,
        command: String,
    }

    impl Mailbox {
        fn new() -> Self {
            let directory = tempfile::tempdir().unwrap();
            let command = format!("cd {} && test ! -e down && cat >>inbox", directory.path().display());
            Self { directory, command }
        }

        fn path(&self, name: &str) -> PathBuf {
            self.directory.path().join(name)
        }

        fn notifier(&self) -> Notifier<'_> {
            Notifier { command: &self.command, inventory: Path::new("c.toml"), state: self.path("state") }
        }

        fn check(&self, problems: &[&str]) -> Result<(), Failure> {
            self.notifier().check_started()?;
            self.notifier().check_finished(Some(&report(problems)), &[])
        }

        fn take(&self) -> String {
            let text = fs::read_to_string(self.path("inbox")).unwrap_or_default();
            fs::write(self.path("inbox"), "").unwrap();
            text
        }
    }

    #[test]
    fn a_problem_and_its_end_are_each_sent_once() {
        let mailbox = Mailbox::new();
        for (problems, expected) in [
            (&[][..], None),
            (&["/ on node1 is nearly full: 900 of 20000 MiB"], Some("node1")),
            (&["/ on node1 is nearly full: 870 of 20000 MiB"], None),
            (&["/ on node2 is nearly full: 870 of 20000 MiB"], Some("node2")),
            (&[], Some("no drift")),
            (&[], None),
        ] {
            mailbox.check(problems).unwrap();
            let text = mailbox.take();
            assert!(expected.map_or(text.is_empty(), |word| text.contains(word)), "{problems:?}: {text}");
        }
    }

    #[test]
    fn an_outage_that_ended_while_mail_was_down_is_still_reported() {
        let mailbox = Mailbox::new();
        fs::write(mailbox.path("down"), "").unwrap();
        for problems in [&["no leader"][..], &["no leader"], &[]] {
            mailbox.check(problems).unwrap_err();
        }
        fs::remove_file(mailbox.path("down")).unwrap();
        mailbox.check(&[]).unwrap();
        let text = mailbox.take();
        assert!(text.starts_with("cold: no drift") && text.matches("no leader").count() == 1, "{text}");
        mailbox.check(&[]).unwrap();
        assert_eq!(mailbox.take(), "");
    }

    #[test]
    fn checks_that_never_finish_are_reported_once() {
        let mailbox = Mailbox::new();
        let notifier = mailbox.notifier();
        (0..3).for_each(|_| notifier.check_started().unwrap());
        assert_eq!(mailbox.take(), "", "a short apply is not a problem");
        notifier.store(UNFINISHED, &Unfinished { since: now() - STALLED_AFTER, count: 1 }).unwrap();
        notifier.check_started().unwrap();
        assert_eq!(mailbox.take(), "", "one interrupted check is not a problem");
        (0..2).for_each(|_| notifier.check_started().unwrap());
        assert_eq!(mailbox.take().matches("no drift check has produced a result").count(), 1);
        mailbox.check(&[]).unwrap();
        assert!(mailbox.take().contains("no drift"));
    }

    #[test]
    fn an_unwritable_state_directory_does_not_prevent_the_message() {
        let mailbox = Mailbox::new();
        fs::write(mailbox.path("state"), "not a directory").unwrap();
        mailbox.check(&["no leader"]).unwrap_err();
        assert!(mailbox.take().contains("no leader"));
    }

    #[test]
    fn a_command_that_hangs_without_reading_times_out() {
        let error = run_within(shell("exec sleep 20"), &"x".repeat(1 << 20), Duration::from_secs(1));
        assert_eq!(error.unwrap_err(), "did not finish within 1 s");
    }
}
