//! Parsers for line-based formats: environment files, systemd units and `key value` directives.

use std::collections::BTreeMap;

use super::Finding;

/// One key and its value. `section` is empty outside a section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Setting {
    pub line: usize,
    pub section: String,
    pub key: String,
    pub value: String,
}

pub(crate) fn values(settings: &[Setting]) -> BTreeMap<String, String> {
    settings.iter().map(|s| (s.key.clone(), s.value.clone())).collect()
}

/// Returns the trimmed lines with their 1-based numbers, without blank lines and comments.
fn content_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let has_content = |line: &&str| !line.is_empty() && !line.starts_with(['#', ';']);
    text.lines()
        .map(str::trim)
        .enumerate()
        .map(|(index, line)| (index + 1, line))
        .filter(move |(_, line)| has_content(line))
}

/// Parses a systemd environment file. Quoting is not supported, so a value that would need it is reported.
pub(crate) fn parse_environment(text: &str) -> (Vec<Setting>, Vec<Finding>) {
    let (mut settings, mut findings): (Vec<Setting>, Vec<Finding>) = (Vec::new(), Vec::new());
    for (line, text) in content_lines(text) {
        let pair = text.split_once('=').filter(|(key, _)| {
            let is_name_char = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
            key.starts_with(|c: char| c.is_ascii_uppercase() || c == '_') && key.chars().all(is_name_char)
        });
        let Some((key, value)) = pair else {
            findings.push(Finding::new(
                line,
                "expected NAME=VALUE",
                "write one variable per line; a value cannot contain a line break",
            ));
            continue;
        };
        if settings.iter().any(|s| s.key == key) {
            findings.push(Finding::new(
                line,
                format!("{key} is set twice"),
                "remove one of the lines; only the last takes effect",
            ));
        }
        if value.contains(['"', '\'', '\\', '$', '`']) || value.trim() != value {
            findings.push(Finding::new(
                line,
                format!("the value of {key} needs quoting"),
                "use a value without quotes, backticks, backslashes, $ or surrounding spaces",
            ));
        }
        let (key, value) = (key.to_owned(), value.to_owned());
        settings.push(Setting { line, section: String::new(), key, value });
    }
    (settings, findings)
}

/// Parses a systemd unit file, including sections and backslash continuation lines.
pub(crate) fn parse_unit(text: &str) -> (Vec<Setting>, Vec<Finding>) {
    let (mut settings, mut findings) = (Vec::new(), Vec::new());
    let mut section = String::new();
    let mut pending: Option<(usize, String)> = None;
    for (index, raw) in text.lines().enumerate() {
        let line = raw.trim();
        if line.starts_with(['#', ';']) || (line.is_empty() && pending.is_none()) {
            continue;
        }
        let (first, mut joined) = pending.take().unwrap_or((index + 1, String::new()));
        if let Some(rest) = line.strip_suffix('\\') {
            joined.push_str(rest);
            pending = Some((first, joined));
            continue;
        }
        joined.push_str(line);
        if let Some(name) = joined.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            name.clone_into(&mut section);
        } else if let Some((key, value)) = joined.split_once('=') {
            let (key, value) = (key.trim().to_owned(), value.trim().to_owned());
            settings.push(Setting { line: first, section: section.clone(), key, value });
        } else {
            findings.push(Finding::new(
                first,
                "expected [Section] or Key=value",
                "correct or remove the line; systemd would silently ignore it",
            ));
        }
    }
    if let Some((line, _)) = pending {
        findings.push(Finding::new(
            line,
            "the file ends after a backslash",
            "remove the backslash or add the continuation line",
        ));
    }
    (settings, findings)
}

/// Parses `key value` or `key=value` lines. Keys are converted to lower case.
pub(crate) fn parse_directives(text: &str) -> Vec<Setting> {
    let split = |(line, text): (usize, &str)| {
        let (key, value) = text.split_once(|c: char| c.is_whitespace() || c == '=').unwrap_or((text, ""));
        let value = value.trim_start_matches(|c: char| c.is_whitespace() || c == '=').to_owned();
        Setting { line, section: String::new(), key: key.to_lowercase(), value }
    };
    content_lines(text).map(split).collect()
}
