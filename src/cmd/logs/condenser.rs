//! Filters log entries, and folds tracebacks and repeats.

use std::collections::BTreeMap;
use std::mem::take;

use super::entry::LogEntry;
use super::priority::Priority;

const TRACEBACK_START: &str = "Traceback (most recent call last):";
/// Limits the memory for a traceback that never ends.
const MAX_TRACEBACK_BYTES: usize = 1 << 18;

/// A node and a unit.
type Source = (String, String);

#[derive(Default)]
pub(super) struct Rules {
    pub priority: Option<Priority>,
    /// Lowercase texts, of which a message must contain one.
    pub texts: Vec<String>,
    /// A second such list.
    pub markers: Vec<String>,
    pub folds_tracebacks: bool,
    pub folds_repeats: bool,
}

impl Rules {
    pub(super) fn has_filter(&self) -> bool {
        self.priority.is_some() || !self.texts.is_empty() || !self.markers.is_empty()
    }

    fn admits(&self, entry: &LogEntry) -> bool {
        let has_text = |text: &String| entry.message.to_lowercase().contains(text);
        self.priority.is_none_or(|lowest| Priority::of(entry) >= lowest)
            && [&self.texts, &self.markers].iter().all(|texts| texts.is_empty() || texts.iter().any(has_text))
    }
}

/// The newest entry of a source, and the number of repeats that have been left out.
struct Run {
    last: LogEntry,
    repeats: usize,
}

impl Run {
    fn summary(mut self) -> Option<LogEntry> {
        if self.repeats > 1 {
            self.last.message = format!("{} [repeated {} times]", self.last.message, self.repeats);
        }
        (self.repeats > 0).then_some(self.last)
    }
}

pub(super) struct Condenser {
    rules: Rules,
    /// The journal stores each line of a traceback as an entry, and they are joined here.
    tracebacks: BTreeMap<Source, LogEntry>,
    runs: BTreeMap<Source, Run>,
}

impl Condenser {
    pub(super) fn new(rules: Rules) -> Self {
        Self { rules, tracebacks: BTreeMap::new(), runs: BTreeMap::new() }
    }

    /// Takes the next entry, and returns those that are ready to be shown.
    pub(super) fn push(&mut self, mut entry: LogEntry) -> Vec<LogEntry> {
        if !self.rules.has_filter() && !self.rules.folds_tracebacks {
            return vec![entry];
        }
        let source = (entry.host.clone(), entry.unit.clone());
        let mut is_unfinished = entry.message == TRACEBACK_START;
        if let Some(earlier) = self.tracebacks.remove(&source) {
            is_unfinished |= entry.message.starts_with(' ');
            entry.message = earlier.message + "\n" + &entry.message;
        }
        if is_unfinished && entry.message.len() < MAX_TRACEBACK_BYTES {
            self.tracebacks.insert(source, entry);
            return Vec::new();
        }
        self.select(source, entry)
    }

    /// Returns the entries that are still held back.
    pub(super) fn finish(&mut self) -> Vec<LogEntry> {
        let unfinished = take(&mut self.tracebacks).into_iter();
        let mut entries: Vec<_> = unfinished.flat_map(|(source, entry)| self.select(source, entry)).collect();
        entries.extend(take(&mut self.runs).into_values().filter_map(Run::summary));
        entries.sort_by_key(|entry| entry.time);
        entries
    }

    fn select(&mut self, source: Source, mut entry: LogEntry) -> Vec<LogEntry> {
        if !self.rules.admits(&entry) {
            return Vec::new();
        }
        if self.rules.folds_tracebacks
            && entry.message.starts_with(TRACEBACK_START)
            && let Some((frames, exception)) = entry.message.trim_end().rsplit_once('\n')
        {
            entry.message = format!("{exception} [traceback of {} lines]", frames.lines().count());
        }
        if !self.rules.folds_repeats {
            return vec![entry];
        }
        if let Some(run) = self.runs.get_mut(&source)
            && without_time(&run.last.message) == without_time(&entry.message)
        {
            *run = Run { last: entry, repeats: run.repeats + 1 };
            return Vec::new();
        }
        let ended = self.runs.insert(source, Run { last: entry.clone(), repeats: 0 });
        ended.and_then(Run::summary).into_iter().chain([entry]).collect()
    }
}

/// Returns the text before and after the first time of day, which many services put into each message.
fn without_time(message: &str) -> (&str, &str) {
    let is_time = |text: &[u8]| {
        text.iter()
            .enumerate()
            .all(|(at, byte)| if at % 3 == 2 { *byte == b':' } else { byte.is_ascii_digit() })
    };
    let start = message.as_bytes().windows("00:00:00".len()).position(is_time).unwrap_or(message.len());
    let (before, rest) = message.split_at(start);
    (before, rest.trim_start_matches(|letter: char| letter.is_ascii_digit() || ":.,".contains(letter)))
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    const LOG: &str = "\
a 02:12:10,1 INFO: following b
a 02:12:15,22 INFO: following b
b Traceback (most recent call last):
b   File \"api.py\", line 1
a 02:12:20,333 INFO: following b
b BrokenPipeError
a 02:12:25,4 WARNING: promoted
a 02:12:30,5 INFO: following b
a 02:12:35,6 INFO: following b
b Traceback (most recent call last):";

    fn condense(rules: Rules) -> String {
        let entries = LOG.lines().zip(0..).map(|(line, second)| {
            let (host, message) = line.split_once(' ').unwrap();
            let (cursor, unit, time) = (String::new(), String::new(), Timestamp::constant(second, 0));
            LogEntry { host: host.into(), cursor, time, unit, priority: Some(6), message: message.into() }
        });
        let mut condenser = Condenser::new(rules);
        let mut shown: Vec<_> = entries.flat_map(|entry| condenser.push(entry)).collect();
        shown.extend(condenser.finish());
        shown.iter().map(|entry| format!("{} {}", entry.host, entry.message)).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn without_rules_every_entry_is_kept() {
        assert_eq!(condense(Rules::default()), LOG);
    }

    #[test]
    fn each_source_is_folded_separately() {
        let expected = "\
a 02:12:10,1 INFO: following b
b BrokenPipeError [traceback of 2 lines]
a 02:12:20,333 INFO: following b [repeated 2 times]
a 02:12:25,4 WARNING: promoted
a 02:12:30,5 INFO: following b
a 02:12:35,6 INFO: following b
b Traceback (most recent call last):";
        assert_eq!(
            condense(Rules { folds_tracebacks: true, folds_repeats: true, ..Rules::default() }),
            expected
        );
    }

    #[test]
    fn a_filter_selects_whole_tracebacks() {
        let texts = vec!["brokenpipe".to_owned(), "promoted".to_owned()];
        let shown = condense(Rules { priority: Some(Priority::Error), texts, ..Rules::default() });
        assert_eq!(shown, format!("b {TRACEBACK_START}\n  File \"api.py\", line 1\nBrokenPipeError"));
    }
}
