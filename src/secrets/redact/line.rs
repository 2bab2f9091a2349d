//! Finds values that look like secrets within a single line.

use std::ops::Range;

use super::name::is_secret_name;
use crate::secrets::bcrypt;

/// Values that reveal nothing and need no redaction.
const TRIVIAL_VALUES: &[&str] = &["", "true", "false", "null", "~", "none", "yes", "no", "[]", "{}"];
/// The length of a 256-bit key in base64, without its padding.
const MIN_KEY_LENGTH: usize = 43;

/// Returns the byte range of the first part of `line` that looks like a secret.
pub fn find_secret_span(line: &str) -> Option<Range<usize>> {
    let at = [
        find_assignment(line),
        find_space_separated(line),
        find_sql_password(line),
        find_url_password(line),
        find_prefixed_secret(line),
        // The rest of the line can hold further hashes.
        line.find(bcrypt::PREFIX).map(|start| (start, line.len())),
    ];
    at.into_iter().flatten().min().map(|(start, end)| start..end)
}

/// Finds a secret assigned as `name = value`, `name=value` or `"name": value` anywhere in the line.
/// The range extends to the end of the line.
fn find_assignment(line: &str) -> Option<(usize, usize)> {
    for (at, sign) in line.match_indices(['=', ':']) {
        let after = &line[at + sign.len()..];
        let before = line[..at].trim_end().trim_end_matches(['"', '\'', '\\', ']']);
        let is_name_char = |c: char| c.is_alphanumeric() || ['_', '-', '.'].contains(&c);
        let name = &before[before.trim_end_matches(is_name_char).len()..];
        if after.starts_with("//") || !is_secret_name(name) || is_harmless_value(after) {
            continue;
        }
        if sign == "=" && is_base64_padding(line, at) {
            continue;
        }
        // After `=`, a `>` is part of `=>`. After `:`, it starts a YAML block scalar and must be
        // kept.
        let value = if sign == "=" { after.trim_start_matches('>') } else { after };
        let start = line.len() - value.trim_start_matches(['=', ' ', '\t']).len();
        return Some((start, line.len()));
    }
    None
}

/// Returns whether the `=` at `at` ends a PEM block or a base64-encoded key, whose last letters can spell a
/// name such as `pw` by chance.
pub(super) fn is_base64_padding(text: &str, at: usize) -> bool {
    let is_base64 = |c: char| c.is_ascii_alphanumeric() || ['+', '/'].contains(&c);
    let word = &text[text[..at].trim_end_matches(is_base64).len()..at];
    let rest = text[at..].trim_start_matches('=');
    let next_line = rest.trim_start_matches("\\r").trim_start_matches("\\n").trim_start();
    let is_mixed_case = word.contains(char::is_uppercase) && word.contains(char::is_lowercase);
    next_line.starts_with("-----END ")
        || (word.len() >= MIN_KEY_LENGTH && is_mixed_case && !rest.starts_with(is_base64))
}

/// Returns whether `value` is already masked, only refers to a secret by name, or is trivial.
pub(super) fn is_harmless_value(value: &str) -> bool {
    let value = value.trim_matches([' ', '\t', '"', '\'', ',', ';', '=', '>']);
    let is_name =
        |text: &str| text.chars().all(|c| c.is_alphanumeric() || ['.', '_', '-', ' ', ','].contains(&c));
    let masked = value.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).is_some_and(is_name);
    let empty = TRIVIAL_VALUES.contains(&value) && !value.is_empty();
    // A template expression such as `{{ secret("redis") }}` only refers to the secret.
    let inside = value.strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}")).map(str::trim);
    let called = inside
        .map(|text| text.strip_prefix("secret(").and_then(|text| text.strip_suffix(')')).unwrap_or(text));
    let expression = called.is_some_and(|text| is_name(text.trim_matches(['"', '\''])));
    masked || empty || expression || (value.starts_with("secret://") && is_name(&value[9..]))
}

/// Finds the value in a line that consists only of a name and a value, such as `auth_pass value`,
/// optionally after a comment marker.
fn find_space_separated(line: &str) -> Option<(usize, usize)> {
    let start = line.len() - line.trim_start_matches(['#', ';', '/', ' ', '\t', '-', '+']).len();
    let (name, value) = line[start..].trim_end().split_once([' ', '\t'])?;
    let value = value.trim_start();
    // Test the name without its quotes and colon too. Otherwise the harmless suffix of a name such as
    // `"password_encryption":` would not be recognized.
    let is_secret_pair = is_secret_name(name)
        && is_secret_name(name.trim_end_matches([':', '"', '\'']))
        && !value.contains([' ', '\t'])
        && !is_harmless_value(value)
        && !value.is_empty();
    let from = line.trim_end().len() - value.len();
    is_secret_pair.then_some((from, line.len()))
}

/// Finds the value in an SQL clause of the form `PASSWORD 'value'`.
fn find_sql_password(line: &str) -> Option<(usize, usize)> {
    let lower = line.to_ascii_lowercase();
    let mut at = lower.match_indices("password").map(|(at, word)| at + word.len());
    let quoted = |at: usize| {
        let rest = &line[at..];
        let value = rest.trim_start();
        let sql =
            rest.starts_with([' ', '\t']) && value.trim_start_matches(['E', 'e']).starts_with(['\'', '$']);
        sql.then_some((line.len() - value.len(), line.len()))
    };
    at.find_map(quoted)
}

/// Finds the password in the `user:password@` part of a URL.
fn find_url_password(line: &str) -> Option<(usize, usize)> {
    for (at, sign) in line.match_indices("://") {
        let start = at + sign.len();
        let end = line[start..].find([' ', '\t', '"', '\'', '<', '>']).map_or(line.len(), |end| start + end);
        let Some(host) = line[start..end].rfind('@') else { continue };
        let Some(colon) = line[start..start + host].find(':') else { continue };
        return Some((start + colon + 1, start + host));
    }
    None
}

/// Finds a secret that has a recognizable prefix: an age key, a SCRAM verifier, or HTTP bearer or
/// basic credentials.
fn find_prefixed_secret(line: &str) -> Option<(usize, usize)> {
    let prefixes = ["AGE-SECRET-KEY-1", "SCRAM-SHA-256$", "Bearer ", "Basic "];
    let extent = |at: usize, start: usize| {
        (at, line[start..].find([' ', '\t', '"', '\'']).map_or(line.len(), |end| start + end))
    };
    let found = prefixes.iter().flat_map(|mark| line.match_indices(mark));
    found.map(|(at, mark)| extent(at, at + mark.len())).filter(|(at, end)| !is_prose(&line[*at..*end])).min()
}

/// Returns whether `Basic` is followed by a word, as in "Basic HTTP authentication", instead of by credentials.
fn is_prose(text: &str) -> bool {
    let is_word = |word: &str| ["http", "auth", "authentication", "realm="].contains(&&*word.to_lowercase());
    text.strip_prefix("Basic ").is_some_and(|word| is_word(word.trim_end_matches(['.', ',', ':'])))
}
