//! Finds values that look like secrets within a single line.

use std::ops::Range;

use super::name::sounds_secret;

/// Values that reveal nothing and need no redaction.
const EMPTY: &[&str] = &["", "true", "false", "null", "~", "none", "yes", "no", "[]", "{}"];

/// Returns the byte range of the first part of `line` that looks like a secret.
pub fn span(line: &str) -> Option<Range<usize>> {
    let at = [assigned(line), spaced(line), quoted_after_password(line), login(line), bare(line)];
    at.into_iter().flatten().min().map(|(start, end)| start..end)
}

/// Finds a secret assigned as `name = value`, `name=value` or `"name": value` anywhere in the line.
/// The range extends to the end of the line.
fn assigned(line: &str) -> Option<(usize, usize)> {
    for (at, sign) in line.match_indices(['=', ':']) {
        let behind = &line[at + sign.len()..];
        let before = line[..at].trim_end().trim_end_matches(['"', '\'', '\\', ']']);
        let inside = |c: char| c.is_alphanumeric() || ['_', '-', '.'].contains(&c);
        let name = &before[before.trim_end_matches(inside).len()..];
        if behind.starts_with("//") || !sounds_secret(name) || says_nothing(behind) {
            continue;
        }
        // After `=`, a `>` is part of `=>`. After `:`, it starts a YAML block scalar and must be
        // kept.
        let behind = if sign == "=" { behind.trim_start_matches('>') } else { behind };
        let start = line.len() - behind.trim_start_matches(['=', ' ', '\t']).len();
        return Some((start, line.len()));
    }
    None
}

/// Returns whether `value` is already masked, only refers to a secret by name, or is trivial.
pub(super) fn says_nothing(value: &str) -> bool {
    let value = value.trim_matches([' ', '\t', '"', '\'', ',', ';', '=', '>']);
    let named =
        |text: &str| text.chars().all(|c| c.is_alphanumeric() || ['.', '_', '-', ' ', ','].contains(&c));
    let masked = value.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).is_some_and(named);
    let empty = EMPTY.contains(&value) && !value.is_empty();
    // A template expression such as `{{ secret("redis") }}` only refers to the secret.
    let inside = value.strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}")).map(str::trim);
    let called = inside
        .map(|text| text.strip_prefix("secret(").and_then(|text| text.strip_suffix(')')).unwrap_or(text));
    let expression = called.is_some_and(|text| named(text.trim_matches(['"', '\''])));
    masked || empty || expression || (value.starts_with("secret://") && named(&value[9..]))
}

/// Finds the value in a line that consists only of a name and a value, such as `auth_pass value`,
/// optionally after a comment marker.
fn spaced(line: &str) -> Option<(usize, usize)> {
    let start = line.len() - line.trim_start_matches(['#', ';', '/', ' ', '\t', '-', '+']).len();
    let (name, value) = line[start..].trim_end().split_once([' ', '\t'])?;
    let value = value.trim_start();
    let alone =
        sounds_secret(name) && !value.contains([' ', '\t']) && !says_nothing(value) && !value.is_empty();
    let from = line.trim_end().len() - value.len();
    alone.then_some((from, line.len()))
}

/// Finds the value in an SQL clause of the form `PASSWORD 'value'`.
fn quoted_after_password(line: &str) -> Option<(usize, usize)> {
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
fn login(line: &str) -> Option<(usize, usize)> {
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
fn bare(line: &str) -> Option<(usize, usize)> {
    let marks = ["AGE-SECRET-KEY-1", "SCRAM-SHA-256$", "Bearer ", "Basic "];
    let found = marks.iter().filter_map(|mark| Some((line.find(mark)?, mark.len())));
    found.min().map(|(at, length)| {
        let end =
            line[at + length..].find([' ', '\t', '"', '\'']).map_or(line.len(), |end| at + length + end);
        (at, end)
    })
}
