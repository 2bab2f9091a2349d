//! Reads the systemd journal or the pod logs of one node in pages, and reconnects after an error.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use jiff::Timestamp;

use super::entry::{FIELDS, LogEntry};
use crate::base::node_package;
use crate::base::shell::words;
use crate::connection::connect::open_prober;
use crate::transport::{OUTPUT_LIMIT, ProbeScript, Prober, SshTarget};

const PAGE_BYTES: usize = OUTPUT_LIMIT / 4;
const PAGE_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) enum LogSource {
    /// The journal of these units. An empty set selects the whole journal.
    Units(BTreeSet<String>),
    /// The output of the pods in these namespaces.
    Pods(BTreeSet<String>),
}

pub(super) struct JournalFilter {
    pub source: LogSource,
    pub since: Option<Timestamp>,
    pub until: Option<Timestamp>,
    /// The number of existing entries to read, counted from the end.
    pub lines: Option<usize>,
}

impl JournalFilter {
    /// Returns the command that prints the matching entries, starting with the one at `cursor`.
    fn command(&self, cursor: Option<&str>) -> String {
        let time_flag = |name: &str, time: Timestamp| {
            format!("--{name}={}", time.max(Timestamp::UNIX_EPOCH).strftime("@%s.%6f"))
        };
        let (program, selector, names) = match &self.source {
            LogSource::Units(units) => {
                (format!("journalctl --quiet --all --output=json --output-fields={FIELDS}"), "unit", units)
            }
            LogSource::Pods(names) => {
                (node_package::command("kubernetes.print_logs", []), "namespace", names)
            }
        };
        let mut flags: Vec<String> = names.iter().map(|name| format!("--{selector}={name}")).collect();
        // journalctl accepts only one of --cursor and --since.
        let since = self.since.map(|time| time_flag("since", time));
        flags.extend(cursor.map(|cursor| format!("--cursor={cursor}")).or(since));
        flags.extend(self.until.map(|time| time_flag("until", time)));
        let flags = words(flags.iter().map(String::as_str));
        format!("{program} {flags}")
    }
}

pub(super) struct JournalReader {
    target: SshTarget,
    filter: JournalFilter,
    prober: Option<Prober>,
    /// The position of the last entry that was returned.
    cursor: Option<String>,
    has_more: bool,
    has_failed: bool,
}

impl JournalReader {
    pub(super) fn new(target: SshTarget, filter: JournalFilter) -> Self {
        Self { target, filter, prober: None, cursor: None, has_more: false, has_failed: false }
    }

    pub(super) fn host(&self) -> &str {
        &self.target.name
    }

    /// Returns whether the last page may have ended before the end of the journal.
    pub(super) fn has_more(&self) -> bool {
        self.has_more && !self.has_failed
    }

    pub(super) fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Returns the entries that follow the last page, oldest first.
    pub(super) async fn next_page(&mut self) -> Result<VecDeque<LogEntry>, String> {
        let page = self.fetch_page().await;
        self.has_failed = page.is_err();
        page
    }

    async fn fetch_page(&mut self) -> Result<VecDeque<LogEntry>, String> {
        let mut start = self.cursor.clone();
        // The meaning of `journalctl --lines` with a time range depends on the version of systemd.
        if let Some(lines) = self.filter.lines {
            let script =
                format!("{} --reverse | head -n {} | tail -n 1", self.filter.command(None), lines.max(1));
            let oldest = self.probe(script).await?;
            start = LogEntry::parse(self.host(), &oldest).map(|entry| entry.cursor);
        }
        let text =
            self.probe(format!("{} | head -c {PAGE_BYTES}", self.filter.command(start.as_deref()))).await?;
        // The last line of a full page is cut off, so the next page fetches that entry again.
        let entries = text.lines().filter_map(|line| LogEntry::parse(self.host(), line));
        let page: VecDeque<_> = entries.filter(|entry| Some(&entry.cursor) != self.cursor.as_ref()).collect();
        (self.has_more, self.filter.lines) = (text.len() >= PAGE_BYTES, None);
        match page.back() {
            Some(last) => self.cursor = Some(last.cursor.clone()),
            None if self.has_more => return Err("an entry is too large; skip it with --since".to_owned()),
            None => {}
        }
        Ok(page)
    }

    async fn probe(&mut self, script: String) -> Result<String, String> {
        let prober =
            if let Some(prober) = self.prober.take() { prober } else { open_prober(&self.target).await? };
        let result = prober.probe(&ProbeScript::read_only(script), PAGE_TIMEOUT).await;
        let output = result.map_err(|error| error.to_string())?.output;
        self.prober = Some(prober);
        // The pipeline hides the exit status of journalctl, so an error shows only on standard error.
        if !output.success() || (output.stdout.is_empty() && !output.stderr.is_empty()) {
            return Err(output.redacted_error_text());
        }
        Ok(output.stdout_text().into_owned())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;

    #[test]
    fn the_logs_of_a_namespace_are_merged_and_resume_at_the_cursor() {
        let directory = tempfile::tempdir().unwrap();
        for (pod, text) in [
            (
                "web_a_1",
                "2026-01-01T01:00:01.123456789+01:00 stdout F one\n\0\n2026-01-01T00:00:03Z stderr F three\n",
            ),
            ("web_b_2", "2026-01-01T00:00:02.5Z stdout F two words\n2026-01-01T00:00:04Z stdout F unfinis"),
            ("web-2_c_3", "2026-01-01T00:00:02Z stdout F other\n"),
        ] {
            let container = directory.path().join(pod).join("main");
            fs::create_dir_all(&container).unwrap();
            fs::write(container.join("0.log"), text).unwrap();
        }
        let source = LogSource::Pods(["web".to_owned()].into());
        let filter = JournalFilter { source, since: None, until: None, lines: None };
        let read = |cursor: Option<&str>| -> (Vec<String>, Vec<String>) {
            let script = format!("{} --directory {}", filter.command(cursor), directory.path().display());
            let text =
                String::from_utf8(Command::new("sh").args(["-c", &script]).output().unwrap().stdout).unwrap();
            let entries = text.lines().map(|line| LogEntry::parse("node1", line).unwrap());
            entries.map(|entry| (format!("{}: {}", entry.unit, entry.message), entry.cursor)).unzip()
        };
        let (lines, cursors) = read(None);
        assert_eq!(lines, ["a: one", "b: two words", "a: three"]);
        assert_eq!(read(Some(&cursors[1])).0, lines[1..]);
    }
}
