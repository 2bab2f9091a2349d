//! Linter for systemd unit files and drop-ins. systemd silently ignores settings that it does not know.

use super::Finding;
use super::settings::{Setting, parse_unit};
use crate::inventory::nearest;

const KNOWN_KEYS: &str = include_str!("systemd.txt");
const CHOICES: [(&str, &[&str]); 3] = [
    ("Type", &["simple", "exec", "forking", "oneshot", "dbus", "notify", "notify-reload", "idle"]),
    ("Restart", &["no", "on-success", "on-failure", "on-abnormal", "on-watchdog", "on-abort", "always"]),
    ("KillMode", &["control-group", "mixed", "process", "none"]),
];

/// Returns the valid keys of a section, or an empty list if `systemd.txt` does not list the section.
fn known_keys(section: &str) -> Vec<&'static str> {
    let mut lines = KNOWN_KEYS.lines().skip(1).flat_map(str::split_whitespace);
    let is_header = |word: &&str| word.strip_suffix(':') == Some(section);
    if lines.by_ref().find(is_header).is_none() {
        return Vec::new();
    }
    lines.take_while(|word| !word.ends_with(':')).collect()
}

pub(crate) fn check(text: &str) -> Vec<Finding> {
    let (settings, mut findings) = parse_unit(text);
    findings.extend(settings.iter().filter_map(check_key));
    findings.extend(settings.iter().filter_map(check_value));
    let service = |key: &str| settings.iter().find(|s| s.section == "Service" && s.key == key);
    let has_exec_start = settings.iter().any(|s| s.key == "ExecStart");
    // A drop-in contains only overrides. A `Description` indicates a complete unit.
    let is_full_unit = settings.iter().any(|s| s.key == "Description");
    if is_full_unit
        && settings.iter().any(|s| s.section == "Service")
        && !has_exec_start
        && service("ExecStop").is_none()
    {
        findings.push(Finding::new(0, "the service has no ExecStart", "set ExecStart to the command to run"));
    }
    let oneshot = service("Type").is_some_and(|s| s.value == "oneshot");
    if let Some(restart) =
        service("Restart").filter(|s| oneshot && ["always", "on-success"].contains(&s.value.as_str()))
    {
        findings.push(Finding::new(
            restart.line,
            "a oneshot service cannot use Restart=always or Restart=on-success",
            "use Restart=on-failure or a different Type",
        ));
    }
    findings
}

fn check_key(setting: &Setting) -> Option<Finding> {
    let Setting { line, section, key, .. } = setting;
    let known = known_keys(section);
    if section.is_empty() {
        return Some(Finding::new(
            *line,
            format!("{key} is outside any section"),
            "move the setting to [Unit], [Service] or [Install]; systemd would ignore it here",
        ));
    }
    if known.is_empty() || known.contains(&key.as_str()) || key.starts_with("X-") {
        return None;
    }
    let elsewhere =
        ["Unit", "Service", "Install"].into_iter().find(|other| known_keys(other).contains(&key.as_str()));
    let hint = match (elsewhere, nearest(key, known.iter().copied())) {
        (Some(other), _) => format!("move the setting to [{other}]; systemd would ignore it here"),
        (None, Some(near)) => format!("did you mean {near}? systemd ignores unknown settings"),
        (None, None) => return None,
    };
    Some(Finding::new(*line, format!("[{section}] has no setting {key}"), hint))
}

fn check_value(setting: &Setting) -> Option<Finding> {
    let Setting { line, key, value, .. } = setting;
    let (_, choices) = CHOICES.iter().find(|(name, _)| name == key)?;
    (!choices.contains(&value.as_str())).then(|| {
        Finding::new(*line, format!("{key} is {value:?}"), format!("use one of {}", choices.join(", ")))
    })
}
