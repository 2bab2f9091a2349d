//! Heuristic redaction of secrets in text that hacluster did not produce, such as command output
//! and existing files.
//!
//! The heuristics use names and syntax only, so they also cover secrets whose values hacluster does
//! not know. `name` recognizes names that suggest a secret, `line` finds a secret within one line,
//! and [`Redactor`] tracks values that span several lines.

mod line;
mod name;

use std::ops::Range;

pub use line::span;
pub use name::sounds_secret;

pub const HIDDEN: &str = "(hidden)";

/// A redactor that processes a text line by line.
///
/// The value after a secret-looking name is redacted to the end of its line, regardless of quoting,
/// and so are its continuation lines.
#[derive(Debug, Default)]
pub struct Veil {
    /// The indentation of a secret's key. The following lines with deeper indentation belong to its
    /// value.
    below: Option<usize>,
    /// The delimiter that ends a multi-line secret. All lines up to the one that contains it belong
    /// to the secret.
    until: Option<&'static str>,
}

impl Veil {
    /// Redacts the next line, which must not include its line ending.
    pub fn line(&mut self, line: &str) -> String {
        let hidden = self.span(line);
        hidden.map_or_else(
            || line.to_owned(),
            |Range { start, end }| [&line[..start], HIDDEN, &line[end..]].concat(),
        )
    }

    /// Consumes the next line and returns the byte range in it that looks like a secret.
    pub fn span(&mut self, line: &str) -> Option<Range<usize>> {
        let indent = line.len() - line.trim_start().len();
        if line.contains("-----BEGIN ") && line.contains("PRIVATE KEY") {
            self.until = Some("-----END ");
        }
        if let Some(end) = self.until {
            self.until = self.until.filter(|_| !line.contains(end));
            return Some(indent..line.len());
        }
        let item = line[indent..].starts_with("- ");
        if self.below.is_some_and(|above| indent > above || (item && indent == above)) {
            return Some(indent..line.len()).filter(|span| !span.is_empty());
        }
        // A blank line does not end an indented block.
        if !line.trim().is_empty() {
            self.below = None;
        }
        let span = line::span(line)?;
        let value = line[span.clone()].trim();
        // Recognize YAML block scalar headers such as `|2-`.
        let block = value
            .strip_prefix(['|', '>'])
            .map(|rest| rest.trim_matches(|c: char| "+-0123456789".contains(c)));
        if value.is_empty() || block == Some("") {
            let dashes = line[indent..].len() - line[indent..].trim_start_matches(['-', ' ']).len();
            self.below = Some(indent + dashes);
            return None;
        }
        let closes = [("\"\"\"", "\"\"\""), ("'''", "'''"), ("[", "]"), ("{", "}")];
        let open = closes.into_iter().find(|(open, _)| value.starts_with(open));
        self.until = open.filter(|(open, end)| !value[open.len()..].contains(end)).map(|(_, end)| end);
        Some(span)
    }

    /// Returns whether the next line may continue a multi-line secret.
    pub fn is_open(&self) -> bool {
        self.below.is_some() || self.until.is_some()
    }
}

/// Returns `text` with everything that looks like a secret redacted.
pub fn veil(text: &str) -> String {
    let mut veil = Veil::default();
    let line = |line: &str| match line.strip_suffix('\n') {
        Some(body) => veil.line(body) + "\n",
        None => veil.line(line),
    };
    text.split_inclusive('\n').map(line).collect()
}

/// Redacts a named value: entirely if `name` suggests a secret, and otherwise as ordinary text. A
/// `name` that contains a space or `=` is a whole line and is not treated as a name.
pub fn value(name: &str, text: &str) -> String {
    let hidden =
        !name.contains([' ', '=']) && sounds_secret(name) && !text.is_empty() && !line::says_nothing(text);
    if hidden { HIDDEN.to_owned() } else { veil(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_sounds_secret_is_hidden() {
        let hidden = [
            "password = hunter2",
            "  - pw: 'hunter2' # old",
            "# api_key: hunter2",
            "{\"a\": 1, \"pass\": \"hunter2\", \"b\": 2}",
            "log: {\\\"auth_token\\\": \\\"hunter2\\\"}",
            "export RESTIC_PASSWORD=hunter2",
            "auth_pass hunter2",
            "requirepass \"hunter2\"",
            "encryption-key => hunter2",
            "host=a user=b password=hunter2 dbname=c",
            "ALTER ROLE app PASSWORD 'hunter2'",
            "postgres://u:hunter2@h/db",
            "Authorization: Bearer hunter2",
            "; db.pwd1 = \"hunter2\"",
            "token:\n    hunter2\n",
            "secret: |\n  hunter2\n  hunter2\nport: 1\n",
            "password:\n- hunter2\n- hunter2",
            "- password:\n    hunter2",
            "token: >-\n  hunter2\n\n  hunter2",
            "psk: |+2\n  hunter2",
            "passwords = [\n\"hunter2\",\n]\nport = 1",
            "secrets: {\na: hunter2 }",
            "password = \"\"\"\nhunter2\nhunter2 = 1\n\"\"\"",
            "pass = \'\'\'hunter2\nhunter2\'\'\'",
            "-----BEGIN EC PRIVATE KEY-----\nhunter2\n-----END EC PRIVATE KEY-----",
        ];
        for text in hidden {
            let veiled = veil(text);
            assert!(!veiled.contains("hunter2") && veiled.contains(HIDDEN), "{text}: {veiled}");
        }
        let ends = ["secret: |\n  a\n", "- pw:\n    a\n", "pw = [\n\"a\"\n]\n", "pw = \"\"\"\na\"\"\"\n"];
        for text in ends {
            assert!(veil(&format!("{text}port: 1\n")).ends_with("\nport: 1\n"), "{text}");
        }
    }

    #[test]
    fn a_value_is_judged_by_its_name_too() {
        assert_eq!(value("auth_token", "hunter2"), HIDDEN);
        assert_eq!(value("auth_token", ""), "");
        assert_eq!(value("archive_command", "PGPASSWORD=hunter2 x"), "PGPASSWORD=(hidden)");
        assert_eq!(value("work_mem", "4MB"), "4MB");
    }

    #[test]
    fn what_only_mentions_one_is_shown() {
        let shown = [
            "ttl: 30",
            "FATAL:  password authentication failed for user \"app\"",
            "password_encryption = scram-sha-256",
            "ssl_key_file = '/etc/ssl/server.key'",
            "password: (etcd.root)",
            "password = \"secret://redis\"",
            "token = true",
            "# the password is made by hacluster",
            "HostKey /etc/ssh/ssh_host_key",
            "https://192.168.15.101:2479/health",
            "compass: north",
            "ETCD_INITIAL_CLUSTER_TOKEN=ab12",
        ];
        for text in shown {
            assert_eq!(veil(text), text);
        }
    }
}
