//! Redaction of secrets in text that hacluster displays or stores. There are three methods:
//!
//! - [`SecretMask`] replaces known values with their names, in every encoding that `forms` lists.
//! - Heuristics cover secrets whose values hacluster does not know, for example in command output and
//!   existing files. `name` recognizes names that suggest a secret, `line` finds a secret within one
//!   line, and [`Redactor`] tracks values that span several lines.
//! - `toml_text` applies the heuristics to a TOML file before it is parsed, and preserves byte offsets.
//!
//! If both apply, use the mask first, because the heuristics may hide only part of a known value.

mod forms;
mod line;
mod mask;
mod name;
pub(crate) mod toml_literal;
pub(crate) mod toml_text;

use std::ops::Range;

pub use line::find_secret_span;
pub use mask::SecretMask;
pub use name::{can_be_secret, is_secret_name};

pub const REDACTED: &str = "(hidden)";

/// A redactor that processes a text line by line.
///
/// The value after a secret-looking name is redacted to the end of its line, regardless of quoting,
/// and so are its continuation lines.
#[derive(Debug, Default)]
pub struct Redactor {
    /// The indentation of a secret's key. The following lines with deeper indentation belong to its
    /// value.
    block_indent: Option<usize>,
    /// The delimiter that ends a multi-line secret. All lines up to the one that contains it belong
    /// to the secret.
    closing_delimiter: Option<&'static str>,
}

impl Redactor {
    /// Redacts the next line, which must not include its line ending.
    pub fn redact_line(&mut self, line: &str) -> String {
        let hidden = self.next_secret_span(line);
        hidden.map_or_else(
            || line.to_owned(),
            |Range { start, end }| [&line[..start], REDACTED, &line[end..]].concat(),
        )
    }

    /// Consumes the next line and returns the byte range in it that looks like a secret.
    pub fn next_secret_span(&mut self, line: &str) -> Option<Range<usize>> {
        let indent = line.len() - line.trim_start().len();
        if line.contains("-----BEGIN ") && line.contains("PRIVATE KEY") {
            self.closing_delimiter = Some("-----END ");
        }
        if let Some(end) = self.closing_delimiter {
            self.closing_delimiter = self.closing_delimiter.filter(|_| !line.contains(end));
            return Some(indent..line.len());
        }
        let is_list_item = line[indent..].starts_with("- ");
        if self.block_indent.is_some_and(|above| indent > above || (is_list_item && indent == above)) {
            return Some(indent..line.len()).filter(|span| !span.is_empty());
        }
        // A blank line does not end an indented block.
        if !line.trim().is_empty() {
            self.block_indent = None;
        }
        let span = line::find_secret_span(line)?;
        let value = line[span.clone()].trim();
        // Recognize YAML block scalar headers such as `|2-`.
        let block = value
            .strip_prefix(['|', '>'])
            .map(|rest| rest.trim_matches(|c: char| "+-0123456789".contains(c)));
        if value.is_empty() || block == Some("") {
            let dashes = line[indent..].len() - line[indent..].trim_start_matches(['-', ' ']).len();
            self.block_indent = Some(indent + dashes);
            return None;
        }
        let delimiters = [("\"\"\"", "\"\"\""), ("'''", "'''"), ("[", "]"), ("{", "}")];
        let open = delimiters.into_iter().find(|(open, _)| value.starts_with(open));
        self.closing_delimiter =
            open.filter(|(open, end)| !value[open.len()..].contains(end)).map(|(_, end)| end);
        Some(span)
    }

    /// Returns whether the next line may continue a multi-line secret.
    pub fn is_inside_secret(&self) -> bool {
        self.block_indent.is_some() || self.closing_delimiter.is_some()
    }
}

/// Returns `text` with everything that looks like a secret redacted.
pub fn redact_text(text: &str) -> String {
    let mut redactor = Redactor::default();
    let line = |line: &str| match line.strip_suffix('\n') {
        Some(body) => redactor.redact_line(body) + "\n",
        None => redactor.redact_line(line),
    };
    text.split_inclusive('\n').map(line).collect()
}

/// Redacts a named value: entirely if `name` suggests a secret, and otherwise as ordinary text. A
/// `name` that contains a space or `=` is a whole line and is not treated as a name.
pub fn redact_value(name: &str, text: &str) -> String {
    let is_secret = !name.contains([' ', '='])
        && is_secret_name(name)
        && !text.is_empty()
        && !line::is_harmless_value(text);
    if is_secret { REDACTED.to_owned() } else { redact_text(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_credentials_are_hidden_after_basic() {
        assert_eq!(redact_text("Basic HTTP login failed"), "Basic HTTP login failed");
        assert!(!redact_text("Basic HTTP login with Basic YTpi").contains("YTpi"));
    }

    #[test]
    fn secret_looking_values_are_redacted() {
        let hidden = [
            "password = hunter2",
            "  - pw: 'hunter2' # old",
            "# api_key: hunter2",
            "{\"a\": 1, \"pass\": \"hunter2\", \"b\": 2}",
            "log: {\\\"auth_token\\\": \\\"hunter2\\\"}",
            "export RESTIC_PASSWORD=hunter2",
            "//registry/of/the/team/with/a/very/long/path/password=hunter2",
            "//registry/of/the/team/with/a/very/long/path/password=\"hunter2\"",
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
            let redacted = redact_text(text);
            assert!(!redacted.contains("hunter2") && redacted.contains(REDACTED), "{text}: {redacted}");
        }
        let ends = ["secret: |\n  a\n", "- pw:\n    a\n", "pw = [\n\"a\"\n]\n", "pw = \"\"\"\na\"\"\"\n"];
        for text in ends {
            assert!(redact_text(&format!("{text}port: 1\n")).ends_with("\nport: 1\n"), "{text}");
        }
    }

    #[test]
    fn value_is_redacted_if_its_name_suggests_a_secret() {
        assert_eq!(redact_value("auth_token", "hunter2"), REDACTED);
        assert_eq!(redact_value("auth_token", ""), "");
        assert_eq!(redact_value("archive_command", "PGPASSWORD=hunter2 x"), "PGPASSWORD=(hidden)");
        assert_eq!(redact_value("work_mem", "4MB"), "4MB");
    }

    #[test]
    fn text_that_only_mentions_a_secret_is_unchanged() {
        let shown = [
            "ttl: 30",
            "FATAL:  password authentication failed for user \"app\"",
            "password_encryption = scram-sha-256",
            "  \"password_encryption\": \"scram-sha-256\",",
            "ssl_key_file = '/etc/ssl/server.key'",
            "password: (etcd.root)",
            "password = \"secret://redis\"",
            "token = true",
            "# the password is made by hacluster",
            "HostKey /etc/ssh/ssh_host_key",
            "https://192.168.15.101:2479/health",
            "compass: north",
            "ETCD_INITIAL_CLUSTER_TOKEN=ab12",
            "ecdsa-sha2-nistp256 q3Rk7Lw0mZ8yVb2Nc5Tj1Hd9Xf4Ga6Ue+Ys/Bo0CiPw= deploy@laptop",
        ];
        for text in shown {
            assert_eq!(redact_text(text), text);
        }
    }
}
