//! Formats changes to a file's content for display.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::time::{Duration, Instant};

use similar::algorithms::{Capture, Compact, Replace, myers};
use similar::udiff::UnifiedHunkHeader;

use super::key_diff::diff_by_key;
use super::sanitize::sanitize_text;
use super::text::pluralize;
use crate::facts::MAX_DISPLAY_BYTES;
use crate::inventory::product::postgres_settings;
use crate::secrets::redact::is_secret_name;

/// The maximum number of lines that are displayed for one diff or new file.
const MAX_DIFF_LINES: usize = 120;
/// The number of context lines around a change.
const CONTEXT_LINES: usize = 3;
/// The time limit for finding a minimal diff, which can be very slow for long texts. After the
/// limit, an approximate diff is used.
const DIFF_TIMEOUT: Duration = Duration::from_millis(300);

/// Describes how a file changes: by setting name if that shows the whole change, and otherwise as a
/// unified diff. The caller must already have masked the secrets in both texts.
pub fn describe_changes(path: &str, old: &str, new: &str) -> String {
    if old == new {
        return "only redacted values differ".to_owned();
    }
    let small = old.len().max(new.len()) <= MAX_DISPLAY_BYTES;
    let named = small.then(|| diff_by_key(path, &sanitize_text(old), &sanitize_text(new))).flatten();
    named.map_or_else(|| unified(old, new), |lines| shorten(&lines))
}

/// Returns a unified diff without the file header.
pub fn unified(old: &str, new: &str) -> String {
    if old.len() > MAX_DISPLAY_BYTES || new.len() > MAX_DISPLAY_BYTES {
        // Files above the size limit are read only up to that limit, so their exact size is unknown.
        let size = |text: &str| match text.len() {
            length if length > MAX_DISPLAY_BYTES => format!("more than {MAX_DISPLAY_BYTES}"),
            length => length.to_string(),
        };
        return format!("too large to diff: {} bytes before, {} bytes after", size(old), size(new));
    }
    let (old, new) = (sanitize_text(old), sanitize_text(new));
    let text = hunks(&old, &new);
    if text.is_empty() {
        return "the contents differ only in control characters".to_owned();
    }
    shorten(&text)
}

/// Computes the hunks with the Myers algorithm directly, because `TextDiff` would link every diff
/// algorithm and add 500 kB to the binary.
fn hunks(old: &str, new: &str) -> String {
    let [old, new] = [old, new].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
    let mut found = Compact::new(Replace::new(Capture::new()), &old, &new);
    let deadline = Instant::now() + DIFF_TIMEOUT;
    let Ok(()) = myers::diff_deadline(&mut found, &old, 0..old.len(), &new, 0..new.len(), Some(deadline));
    let mut text = String::new();
    for ops in found.into_inner().into_inner().into_grouped_ops(CONTEXT_LINES) {
        let _ = writeln!(text, "{}", UnifiedHunkHeader::new(&ops));
        for change in ops.iter().flat_map(|op| op.iter_changes(&old, &new)) {
            let _ = write!(text, "{}{}", change.tag(), change.value());
            if !change.value().ends_with('\n') {
                text.push_str("\n\\ No newline at end of file\n");
            }
        }
    }
    text
}

/// Formats a new file with every line marked as added.
pub fn added(new: &str) -> String {
    let lines: Vec<String> = sanitize_text(new).lines().map(|line| format!("+{line}")).collect();
    shorten(&lines.join("\n"))
}

/// Truncates `text` to `MAX_DIFF_LINES` lines and appends the number of omitted lines.
pub fn shorten(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let mut shown = lines[..lines.len().min(MAX_DIFF_LINES)].join("\n");
    if lines.len() > MAX_DIFF_LINES {
        let _ = write!(shown, "\n... {}", pluralize(lines.len() - MAX_DIFF_LINES, "more line"));
    }
    shown
}

/// The placeholder for the rest of a line that may contain a previous secret.
const OLD_SECRET_PLACEHOLDER: &str = "(earlier value)";

/// Redacts the parts of `old` that may be previous values of a secret. Current secrets must already be masked
/// in `old`, and `masked` is `new` with its secrets masked.
///
/// If `new` contains any secret, an old line that does not occur in `masked` may hold an old secret. Such a
/// line is shortened to the longest safe prefix that it shares with a new line. Ordinary settings are not
/// shortened.
pub fn redact_old_secrets(old: &str, new: &str, masked: &str) -> String {
    if new == masked {
        return old.to_owned();
    }
    let kept: BTreeSet<&str> = masked.lines().map(|line| line.trim_end_matches(',')).collect();
    let is_ordinary = ordinary_setting_filter(new, masked);
    let starts = safe_prefixes(new, masked);
    let hide = |line: &str| {
        if kept.contains(line.trim_end_matches(',')) || line.trim().is_empty() || is_ordinary(line) {
            return line.to_owned();
        }
        let start = (0..=line.len()).rev().find_map(|at| starts.get(line.get(..at)?));
        let start = start.copied().unwrap_or_default();
        // Close a quote that the prefix opens, so that the file can still be parsed and compared by
        // key.
        let quote = ['"', '\''].into_iter().find(|quote| start.matches(*quote).count() % 2 == 1);
        format!("{start}{OLD_SECRET_PLACEHOLDER}{}", quote.map_or_default(String::from))
    };
    let mut hidden: String = old.lines().map(|line| hide(line) + "\n").collect();
    if !old.ends_with('\n') {
        hidden.pop();
    }
    hidden
}

/// Returns a predicate that is true for old lines that cannot hold a secret.
///
/// A PostgreSQL parameter with a one-word value is safe. A number, an address or a boolean is also safe,
/// unless the same setting holds a secret in the new text.
fn ordinary_setting_filter<'a>(new: &'a str, masked: &'a str) -> impl Fn(&str) -> bool + 'a {
    let new_lines: BTreeSet<&str> = new.lines().collect();
    let names = |has_secret: bool| -> BTreeSet<&'a str> {
        let lines = masked.lines().filter(|line| new_lines.contains(line) != has_secret);
        lines.filter_map(split_setting).map(|(name, _)| name).collect()
    };
    let (plain_names, secret_names) = (names(false), names(true));
    move |line: &str| {
        let Some((name, value)) = split_setting(line) else { return false };
        let is_word = value.chars().all(|c| c.is_ascii_alphanumeric() || "_-./".contains(c));
        let is_parameter = is_word && postgres_settings::rows(name).next().is_some();
        !is_secret_name(name)
            && !secret_names.contains(name)
            && (is_parameter || (plain_names.contains(name) && is_number_or_boolean(value)))
    }
}

/// Splits `name: value`, `name = value` or `name value`, and removes quotes and a final comma.
fn split_setting(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.trim().split_once(['=', ':', ' '])?;
    let value = value.trim_start_matches([' ', '=']).trim_end_matches(',');
    Some((name.trim_matches(['"', '\'']), value.trim_matches(['"', '\''])))
}

/// Returns whether `value` is a boolean, a number with an optional unit, or an IPv4 address.
fn is_number_or_boolean(value: &str) -> bool {
    const UNITS: [&str; 11] = ["", "ms", "s", "m", "min", "h", "d", "kb", "mb", "gb", "tb"];
    let value = value.to_ascii_lowercase();
    let unit = value.trim_start_matches(|c: char| c.is_ascii_digit() || "-./:".contains(c));
    ["true", "false", "on", "off", "yes", "no"].contains(&value.as_str())
        || (unit.len() < value.len() && UNITS.contains(&unit))
}

/// Returns the prefix of each new line that is safe to show. The prefix is the text before the line's secret.
/// For a line without a secret, it is the setting's name and separator.
fn safe_prefixes<'a>(new: &'a str, masked: &str) -> BTreeSet<&'a str> {
    let start = |(new, masked): (&'a str, &str)| {
        let same = new.char_indices().zip(masked.chars()).take_while(|((_, a), b)| a == b);
        let common = same.last().map_or(0, |((at, c), _)| at + c.len_utf8());
        let indent = new.len() - new.trim_start().len();
        let name = new[indent..].find(['=', ':', ' ']).map_or(0, |at| indent + at + 1);
        let name = name + new[name..].len() - new[name..].trim_start_matches([' ', '=']).len();
        &new[..if new == masked { name } else { common }]
    };
    new.lines().zip(masked.lines()).map(start).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unified_diff_is_sanitized_and_truncated() {
        insta::assert_snapshot!(unified("a\nb\nc\n", "a\nB\u{1b}[1m\nc\n"), @"
        @@ -1,3 +1,3 @@
         a
        -b
        +B
         c
        ");
        assert_eq!(unified("a\u{7}", "a"), "the contents differ only in control characters");
        assert!(added(&"x\n".repeat(130)).ends_with("+x\n... 10 more lines"));
    }

    /// The diff that replaces a rotated password must not reveal the old password.
    #[test]
    fn previous_secrets_are_redacted() {
        let new = "user: a\npassword: NEW\nport: 1\n";
        let masked = "user: a\npassword: (db)\nport: 1\n";
        let old = redact_old_secrets("user: a\npassword: OLD\nport: 2\n", new, masked);
        assert_eq!(old, "user: a\npassword: (earlier value)\nport: 2\n");
        assert_eq!(redact_old_secrets("OLD", "NEW", "(db)"), "(earlier value)");
        assert_eq!(redact_old_secrets("a\n", "a\n", "a\n"), "a\n");
        assert_eq!(redact_old_secrets(masked, new, masked), masked);
        assert_eq!(
            redact_old_secrets("pw: \"OLD\"", "pw: \"NEW\"", "pw: \"(db)\""),
            "pw: \"(earlier value)\""
        );
        // The old password must stay hidden if its line is quoted or indented differently, is commented out,
        // or uses another setting name.
        for line in [
            "  password: 'OLD'",
            "# password: OLD",
            "pw = OLD",
            "OLD",
            "\"password\":\"OLD\"",
            "password:OLD",
        ] {
            let hidden = redact_old_secrets(&format!("user: a\n{line}\n"), new, masked);
            assert!(hidden.starts_with("user: a\n") && !hidden.contains("OLD"), "{hidden}");
        }
    }

    #[test]
    fn ordinary_values_stay_visible_next_to_a_secret() {
        let new = "\"name\": \"a b\",\nttl: 30\nauth: none\npin: NEW\n";
        let redact = |old| redact_old_secrets(old, new, &new.replace("NEW", "(db)"));
        for line in
            ["\"name\": \"a b\"", "ttl: 20s", "  \"statement_timeout\": \"30s\",", "wal_level = logical"]
        {
            assert_eq!(redact(line), line);
        }
        for line in ["pin: 4711", "code: 4711", "auth: x4711", "archive_command = 'put 4711'"] {
            assert!(!redact(line).contains("4711"), "{line}");
        }
    }
}
