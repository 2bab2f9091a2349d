//! Queries a running service for its effective settings and compares them with the desired
//! settings.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{ResolveError, Resolver};
use crate::facts::{Check, Fact, Facts, Needs};

/// A read-only query of a service, and the settings that its output must contain.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LiveQuery {
    /// A read-only command that prints the effective settings. A line of the form `/PATH:LINE:TEXT`
    /// gives the location of a setting on the host.
    pub command: String,
    /// A check whose success means that the command would print nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unless: Option<Check>,
    #[serde(default)]
    pub format: LiveQueryFormat,
    /// A template, in the same format as the output, whose settings must be in effect.
    #[serde(default)]
    pub template: Option<String>,
    /// Additional settings that must be in effect, by name.
    #[serde(default)]
    pub expect: BTreeMap<String, String>,
    /// Whether any other setting in the output counts as a difference.
    #[serde(default)]
    pub exact: bool,
    /// Whether the service reads these settings only at its start, so that a reload cannot apply them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restart: bool,
    #[serde(skip)]
    text: String,
}

/// The format of a live query's output.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LiveQueryFormat {
    /// Each line is `NAME VALUE` or `NAME=VALUE`. Names are case-insensitive.
    #[default]
    Pairs,
    /// Each line is one item that is present.
    Lines,
    /// Each line describes a difference from the desired settings. Empty output means that there is
    /// none.
    Differences,
    /// The output is one JSON document, whose values are addressed by dotted names.
    Json,
}

/// The message for a query that was not run.
const NOT_QUERIED_MESSAGE: &str = "the effective settings were not queried: `drift-check` runs queries from custom \
     playbooks only with --trust-guards";
/// The prefix that marks a line of a field value as a ready-to-print description of a difference, rather
/// than a setting.
const DIFFERENCE_PREFIX: &str = "! ";
/// The number of differences listed per service before the rest are only counted.
const MAX_LISTED_DIFFERENCES: usize = 8;

/// A service's settings, each as its original name and its value. The key is the name used for
/// comparison, which is in lower case for `Pairs`.
type LiveSettings = BTreeMap<String, (String, String)>;

impl LiveQueryFormat {
    fn parse(self, text: &str) -> LiveSettings {
        let mut found = LiveSettings::new();
        match self {
            Self::Json => flatten_json("", &serde_json::from_str(text).unwrap_or_default(), &mut found),
            Self::Differences => {
                found.extend(text.lines().map(collapse_whitespace).filter(|line| !line.is_empty()).map(
                    |line| {
                        let difference = format!("{DIFFERENCE_PREFIX}{line}");
                        (difference.clone(), (difference, String::new()))
                    },
                ));
            }
            Self::Pairs | Self::Lines => {
                setting_lines(text).for_each(|line| self.parse_line(line, &mut found));
            }
        }
        found
    }

    fn parse_line(self, line: &str, found: &mut LiveSettings) {
        let split = line.split_once(|c: char| c == '=' || c.is_whitespace());
        let (name, value) = if self == Self::Pairs { split.unwrap_or((line, "")) } else { (line, "") };
        let key = if self == Self::Pairs { name.to_lowercase() } else { name.to_owned() };
        let value = value.trim_start_matches(|c: char| c == '=' || c.is_whitespace());
        // The values of a repeated setting are joined into a list.
        let setting = found.entry(key).or_insert_with(|| (name.to_owned(), String::new()));
        let separator = if setting.1.is_empty() { "" } else { ", " };
        setting.1 = format!("{}{separator}{value}", setting.1);
    }
}

/// Trims `line` and collapses its whitespace to single spaces.
fn collapse_whitespace(line: &str) -> String {
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the lines that are not blank, comments or `/PATH:LINE:TEXT` locations.
fn setting_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with(['#', '/']))
}

fn flatten_json(prefix: &str, json: &Value, found: &mut LiveSettings) {
    let child_name =
        |name: &str| if prefix.is_empty() { name.to_owned() } else { format!("{prefix}.{name}") };
    match json {
        Value::Object(map) => {
            map.iter().for_each(|(name, value)| flatten_json(&child_name(name), value, found));
        }
        Value::Array(list) => {
            list.iter()
                .enumerate()
                .for_each(|(at, value)| flatten_json(&child_name(&at.to_string()), value, found));
        }
        Value::Null => {}
        Value::String(text) => drop(found.insert(prefix.to_owned(), (prefix.to_owned(), text.clone()))),
        other => drop(found.insert(prefix.to_owned(), (prefix.to_owned(), other.to_string()))),
    }
}

/// Formats a setting as one line of a field value.
fn format_setting((name, value): &(String, String)) -> String {
    format!("{name} {value}").trim_end().to_owned()
}

impl LiveQuery {
    /// Returns the whole query as a shell command, which is the key of its output.
    pub fn script(&self) -> String {
        self.unless.as_ref().map_or_else(|| self.command.clone(), |check| check.or_command(&self.command))
    }

    pub(super) fn add_needs(&self, needs: &mut Needs) {
        match &self.unless {
            Some(check) => needs.add_query_unless(check, &self.command),
            None => drop(needs.queries.insert(self.command.clone())),
        }
    }

    pub(super) fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        self.text =
            self.template.as_ref().map(|name| resolver.template(name)).transpose()?.unwrap_or_default();
        Ok(())
    }

    fn desired_settings(&self) -> LiveSettings {
        let mut wanted = self.format.parse(&self.text);
        wanted.extend(self.expect.iter().map(|(k, v)| (k.to_lowercase(), (k.clone(), v.clone()))));
        wanted
    }

    /// Returns the desired settings, one per line.
    pub(crate) fn desired_lines(&self) -> BTreeSet<String> {
        self.desired_settings().values().map(format_setting).collect()
    }

    /// Returns the effective values of the desired settings, and also all other settings if `exact`
    /// is set.
    ///
    /// A value that differs is followed by its location, unless that location is one of the
    /// `managed_files`.
    pub(super) fn actual_lines(
        &self,
        host: &Facts,
        managed_files: &[String],
    ) -> Result<BTreeSet<String>, String> {
        let script = self.script();
        let output = match host.query_outputs.get(&script) {
            Some(Fact::Present(output)) => output,
            // The fact's own message quotes the query, which is a whole script.
            Some(Fact::Unreadable(why)) => {
                let cause = match host.query_statuses.get(&script) {
                    Some(_) if host.has_query_timed_out(&script) => "timed out".to_owned(),
                    Some(status) => format!("failed with status {status}"),
                    None => return Err(why.clone()),
                };
                return Err(format!("the effective settings are unknown: the query {cause}"));
            }
            Some(Fact::Absent) | None => return Err(NOT_QUERIED_MESSAGE.to_owned()),
        };
        let wanted = self.desired_settings();
        let kept = |(key, (name, value)): (String, (String, String))| match wanted.get(&key) {
            Some(want) if want.1 == value => Some(format_setting(want)),
            Some(want) => Some(
                format_setting(&(want.0.clone(), value.clone()))
                    + &self.location_suffix(output, &key, &value, managed_files),
            ),
            None => (self.exact || self.format == LiveQueryFormat::Differences)
                .then(|| format_setting(&(name, value))),
        };
        Ok(self.format.parse(output).into_iter().filter_map(kept).collect())
    }

    /// Returns ` (PATH:LINE)` for the unmanaged file that sets `key` to `value`, or an empty string
    /// if the output names none.
    fn location_suffix(&self, output: &str, key: &str, value: &str, managed_files: &[String]) -> String {
        let location_of = |row: &str| {
            let mut parts = row.splitn(3, ':');
            let (path, number, text) = (parts.next()?, parts.next()?, parts.next()?);
            let (_, file_value) = self.format.parse(text).remove(key)?;
            (path.starts_with('/') && file_value == value && !managed_files.iter().any(|own| own == path))
                .then(|| format!(" ({path}:{number})"))
        };
        output.lines().find_map(location_of).unwrap_or_default()
    }
}

/// Returns the paths of the unmanaged files that override a desired setting. The paths come from
/// the ` (PATH:LINE)` suffixes in `value`, which lists the effective settings.
pub(super) fn overriding_files(value: &str) -> impl Iterator<Item = &str> {
    value.lines().filter_map(|line| {
        let (_, location) = line.strip_suffix(')')?.rsplit_once(" (/")?;
        let start = line.len() - location.len() - 2;
        line.get(start..)?.rsplit_once(':').map(|(path, _)| path)
    })
}

/// Describes each difference between the actual and the desired value of the effective settings
/// field.
pub fn describe_differences(have: &str, want: &str) -> Vec<String> {
    let (have, want): (BTreeSet<&str>, BTreeSet<&str>) = (have.lines().collect(), want.lines().collect());
    let name = |line: &str| line.split(' ').next().unwrap_or_default().to_owned();
    let lacking: BTreeMap<String, &str> = want.difference(&have).map(|line| (name(line), *line)).collect();
    let mut messages = Vec::new();
    let mut reported = BTreeSet::new();
    for line in have.difference(&want) {
        if let Some(message) = line.strip_prefix(DIFFERENCE_PREFIX) {
            messages.push(message.to_owned());
            continue;
        }
        let (key, value) = line.split_once(' ').unwrap_or((line, ""));
        let other = lacking.get(key).and_then(|other| other.split_once(' ')).filter(|_| reported.insert(key));
        messages.push(match other {
            Some((_, other)) => format!("{key} is {value}, not {other}"),
            None => format!("{line} is in effect but not in the configuration"),
        });
    }
    let missing = want.difference(&have).filter(|line| !reported.contains(&*name(line)));
    messages.extend(missing.map(|line| format!("{line} is not in effect")));
    let more = messages.len().saturating_sub(MAX_LISTED_DIFFERENCES);
    if more > 1 {
        messages.truncate(MAX_LISTED_DIFFERENCES);
        messages.push(format!("and {more} more"));
    }
    messages
}

#[cfg(test)]
#[path = "live_tests.rs"]
mod tests;
