//! Queries a running service for its effective settings and compares them with the desired
//! settings.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{ResolveError, Resolver};
use crate::facts::{Fact, Facts, Needs};

/// A read-only query of a service, and the settings that its output must contain.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Live {
    /// A read-only command that prints the effective settings. A line of the form `/PATH:LINE:TEXT`
    /// gives the location of a setting on the host.
    pub ask: String,
    #[serde(default)]
    pub form: Form,
    /// A template, in the same format as the output, whose settings must be in effect.
    #[serde(default)]
    pub template: Option<String>,
    /// Additional settings that must be in effect, by name.
    #[serde(default)]
    pub holds: BTreeMap<String, String>,
    /// Whether any other setting in the output counts as a difference.
    #[serde(default)]
    pub exact: bool,
    #[serde(skip)]
    text: String,
}

/// The format of a live query's output.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Form {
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
const NOT_ASKED: &str = "the effective settings were not queried: `drift-check` runs queries from custom \
     playbooks only with --trust-guards";
/// The prefix of a line in a field value that already describes a difference.
const CLAUSE: &str = "! ";
/// The number of differences listed per service before the rest are only counted.
const TOLD: usize = 8;

/// The name as written and the value of each setting, keyed by the name used for comparison (in
/// lower case for `Pairs`).
type Settings = BTreeMap<String, (String, String)>;

impl Form {
    fn read(self, text: &str) -> Settings {
        let mut found = Settings::new();
        match self {
            Self::Json => dotted("", &serde_json::from_str(text).unwrap_or_default(), &mut found),
            Self::Differences => {
                found.extend(text.lines().map(plain).filter(|line| !line.is_empty()).map(|line| {
                    let clause = format!("{CLAUSE}{line}");
                    (clause.clone(), (clause, String::new()))
                }));
            }
            Self::Pairs | Self::Lines => settings(text).for_each(|line| self.line(line, &mut found)),
        }
        found
    }

    fn line(self, line: &str, found: &mut Settings) {
        let split = line.split_once(|c: char| c == '=' || c.is_whitespace());
        let (name, value) = if self == Self::Pairs { split.unwrap_or((line, "")) } else { (line, "") };
        let key = if self == Self::Pairs { name.to_lowercase() } else { name.to_owned() };
        let value = value.trim_start_matches(|c: char| c == '=' || c.is_whitespace());
        // The values of a repeated setting are joined into a list.
        let known = found.entry(key).or_insert_with(|| (name.to_owned(), String::new()));
        let separator = if known.1.is_empty() { "" } else { ", " };
        known.1 = format!("{}{separator}{value}", known.1);
    }
}

/// Trims `line` and collapses its whitespace to single spaces.
fn plain(line: &str) -> String {
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the lines that are not blank, comments or locations.
fn settings(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with(['#', '/']))
}

fn dotted(prefix: &str, json: &Value, found: &mut Settings) {
    let below = |name: &str| if prefix.is_empty() { name.to_owned() } else { format!("{prefix}.{name}") };
    match json {
        Value::Object(map) => map.iter().for_each(|(name, value)| dotted(&below(name), value, found)),
        Value::Array(list) => {
            list.iter().enumerate().for_each(|(at, value)| dotted(&below(&at.to_string()), value, found));
        }
        Value::Null => {}
        Value::String(text) => drop(found.insert(prefix.to_owned(), (prefix.to_owned(), text.clone()))),
        other => drop(found.insert(prefix.to_owned(), (prefix.to_owned(), other.to_string()))),
    }
}

/// Formats a setting as one line of a field value.
fn line((name, value): &(String, String)) -> String {
    format!("{name} {value}").trim_end().to_owned()
}

impl Live {
    pub(super) fn needs(&self, needs: &mut Needs) {
        needs.asks.insert(self.ask.clone());
    }

    pub(super) fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        self.text = self.template.as_ref().map(|name| with.template(name)).transpose()?.unwrap_or_default();
        Ok(())
    }

    fn wanted(&self) -> Settings {
        let mut wanted = self.form.read(&self.text);
        wanted.extend(self.holds.iter().map(|(k, v)| (k.to_lowercase(), (k.clone(), v.clone()))));
        wanted
    }

    /// Returns the desired settings, one per line.
    pub(crate) fn want(&self) -> BTreeSet<String> {
        self.wanted().values().map(line).collect()
    }

    /// Returns the effective values of the desired settings, and also all other settings if `exact`
    /// is set.
    ///
    /// A value that differs is followed by its location, unless that location is one of the
    /// `managed_files`.
    pub(super) fn have(&self, host: &Facts, ours: &[String]) -> Result<BTreeSet<String>, String> {
        let answer = match host.asks.get(&self.ask) {
            Some(Fact::Present(answer)) => answer,
            // The error quotes the query, which is a whole script, so keep only the end of the
            // message.
            Some(Fact::Unreadable(why)) => {
                return Err(why.rsplit_once(" failed ").map_or_else(
                    || why.clone(),
                    |(_, end)| format!("the effective settings are unknown: the query failed {end}"),
                ));
            }
            Some(Fact::Absent) | None => return Err(NOT_ASKED.to_owned()),
        };
        let wanted = self.wanted();
        let kept = |(key, (name, value)): (String, (String, String))| match wanted.get(&key) {
            Some(want) if want.1 == value => Some(line(want)),
            Some(want) => {
                Some(line(&(want.0.clone(), value.clone())) + &self.place(answer, &key, &value, ours))
            }
            None => (self.exact || self.form == Form::Differences).then(|| line(&(name, value))),
        };
        Ok(self.form.read(answer).into_iter().filter_map(kept).collect())
    }

    /// Returns ` (PATH:LINE)` for the unmanaged file that sets `key` to `value`, or an empty string
    /// if the output names none.
    fn place(&self, answer: &str, key: &str, value: &str, ours: &[String]) -> String {
        let says = |row: &str| {
            let mut parts = row.splitn(3, ':');
            let (path, number, text) = (parts.next()?, parts.next()?, parts.next()?);
            let (_, said) = self.form.read(text).remove(key)?;
            (path.starts_with('/') && said == value && !ours.iter().any(|own| own == path))
                .then(|| format!(" ({path}:{number})"))
        };
        answer.lines().find_map(says).unwrap_or_default()
    }
}

/// Returns the unmanaged files that a value of the effective settings field names as overriding a
/// desired setting.
pub(super) fn places(value: &str) -> impl Iterator<Item = &str> {
    value.lines().filter_map(|line| {
        let (_, place) = line.strip_suffix(')')?.rsplit_once(" (/")?;
        let start = line.len() - place.len() - 2;
        line.get(start..)?.rsplit_once(':').map(|(path, _)| path)
    })
}

/// Describes each difference between the actual and the desired value of the effective settings
/// field.
pub fn differences(have: &str, want: &str) -> Vec<String> {
    let (have, want): (BTreeSet<&str>, BTreeSet<&str>) = (have.lines().collect(), want.lines().collect());
    let name = |line: &str| line.split(' ').next().unwrap_or_default().to_owned();
    let lacking: BTreeMap<String, &str> = want.difference(&have).map(|line| (name(line), *line)).collect();
    let mut clauses = Vec::new();
    let mut told = BTreeSet::new();
    for line in have.difference(&want) {
        if let Some(clause) = line.strip_prefix(CLAUSE) {
            clauses.push(clause.to_owned());
            continue;
        }
        let (key, value) = line.split_once(' ').unwrap_or((line, ""));
        let other = lacking.get(key).and_then(|other| other.split_once(' ')).filter(|_| told.insert(key));
        clauses.push(match other {
            Some((_, other)) => format!("{key} is {value}, not {other}"),
            None => format!("{line} is in effect but not in the configuration"),
        });
    }
    let missing = want.difference(&have).filter(|line| !told.contains(&*name(line)));
    clauses.extend(missing.map(|line| format!("{line} is not in effect")));
    let more = clauses.len().saturating_sub(TOLD);
    if more > 1 {
        clauses.truncate(TOLD);
        clauses.push(format!("and {more} more"));
    }
    clauses
}

#[cfg(test)]
#[path = "live_tests.rs"]
mod tests;
