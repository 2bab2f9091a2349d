//! The priority of a log entry.
//!
//! Most services write to standard output, where the journal gives every line the priority `info`. Their own level is
//! part of the text.

use clap::ValueEnum;

use super::entry::LogEntry;

/// The number of words at the start of a message that can be its level. A time and a process ID may precede it.
const PREFIX_WORDS: usize = 7;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Priority {
    Info,
    #[value(alias = "warn")]
    Warning,
    #[value(alias = "err")]
    Error,
}

impl Priority {
    pub(super) fn of(entry: &LogEntry) -> Self {
        let in_journal = match entry.priority {
            Some(..=3) => Self::Error,
            Some(4) => Self::Warning,
            _ => Self::Info,
        };
        in_journal.max(Self::of_message(&entry.message))
    }

    fn of_message(message: &str) -> Self {
        let field = ["\"level\":", "level="].into_iter().find_map(|key| {
            let value = message.split_once(key)?.1.trim_start_matches([' ', '"']);
            Self::of_word(&value.split(['"', ' ']).next()?.to_uppercase())
        });
        let mut words = message.split_whitespace().take(PREFIX_WORDS);
        words.find_map(Self::of_word).or(field).unwrap_or(Self::Info)
    }

    fn of_word(word: &str) -> Option<Self> {
        // Kubernetes writes the level's initial and the date, as in E0131.
        let is_dated = word.len() == 5 && word.bytes().skip(1).all(|byte| byte.is_ascii_digit());
        match (word.trim_matches(['[', ']', ':']), word.chars().next().filter(|_| is_dated)) {
            ("ERROR" | "ERR" | "FATAL" | "PANIC" | "CRITICAL" | "ALERT" | "Traceback", _)
            | (_, Some('E' | 'F')) => Some(Self::Error),
            // Redis marks a warning with #.
            ("WARNING" | "WARN" | "WRN" | "#", _) | (_, Some('W')) => Some(Self::Warning),
            ("INFO" | "INF" | "LOG" | "NOTICE" | "DEBUG", _) | (_, Some('I')) => Some(Self::Info),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Priority::{self, Error, Info, Warning};

    #[test]
    fn the_level_of_each_service_is_recognized() {
        for (message, expected) in [
            ("2027-01-01 02:12:20,646 WARNING: Loop time exceeded", Warning),
            ("2027-01-01 02:12:20.646 UTC [35] app@shop FATAL:  password authentication failed", Error),
            ("2027-01-01 02:12:20.646 UTC [35] LOG:  ERROR level=error is only text", Info),
            (r#"{"level":"warn","ts":"2027-01-01T02:12:20Z","msg":"slow fdatasync"}"#, Warning),
            ("ts=2027-01-01T02:12:20Z caller=main.go:1 level=error msg=failed", Error),
            ("[ALERT]    (7) : backend 'web' has no server available!", Error),
            ("12:X 01 Jan 2027 02:12:20.646 # +sdown master", Warning),
            ("E0101 02:12:20.646 17 kubelet.go:1] failed", Error),
            ("no error was found in é123", Info),
        ] {
            assert_eq!(Priority::of_message(message), expected, "{message}");
        }
    }
}
