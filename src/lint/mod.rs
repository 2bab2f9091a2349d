//! Built-in linters for rendered configuration files.
//!
//! The linters run during planning, before a file reaches a node. They find mistakes that the service's own
//! validator accepts, and cover formats that have no validator.
//!
//! A step selects a format with [`Lint`]. [`Lint::check`] returns the [`Finding`]s for a text, and
//! [`Lint::compare`] verifies that the service would read the expected values from it. Each format has its
//! own module, built on the parsers in `blocks`, `settings` and `yaml`. [`Config`] uses the same parsers to
//! flatten a file for key-by-key diffs.
//!
//! All functions are pure. A finding may quote a value from the file, so the caller must redact it.

mod blocks;
mod config;
mod etcd;
mod haproxy;
mod keepalived;
mod kubernetes;
mod nftables;
mod patroni;
mod redis;
mod settings;
mod sshd;
mod systemd;
mod yaml;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use config::Config;

/// A file format that has a linter, as named by a step's `lint` key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lint {
    Etcd,
    Haproxy,
    Keepalived,
    Kubernetes,
    Nftables,
    Patroni,
    Redis,
    Sshd,
    Systemd,
}

/// The SSH endpoint and user that hacluster connects with. A configuration must not block them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SshTarget {
    pub address: String,
    pub user: String,
    pub port: u16,
}

/// A mistake that a linter found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The 1-based line number, or 0 if the finding does not concern a single line.
    pub line: usize,
    pub message: String,
    pub hint: String,
}

impl Finding {
    fn new(line: usize, message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { line, message: message.into(), hint: hint.into() }
    }
}

impl Lint {
    /// Lints `text` and returns the findings, sorted by line.
    pub fn check(self, text: &str, target: &SshTarget) -> Vec<Finding> {
        let mut findings = check_common(text);
        findings.extend(match self {
            Self::Etcd => etcd::check(text),
            Self::Haproxy => haproxy::check(text),
            Self::Keepalived => keepalived::check(text),
            Self::Kubernetes => kubernetes::check(text),
            Self::Nftables => nftables::check(text, target),
            Self::Patroni => patroni::check(text),
            Self::Redis => redis::check(text),
            Self::Sshd => sshd::check(text, target),
            Self::Systemd => systemd::check(text),
        });
        findings.sort_by_key(|finding| finding.line);
        findings
    }

    /// Returns the values that the service would read, by dotted name, or `None` if the format cannot be
    /// parsed reliably enough.
    fn values(self, text: &str) -> Option<BTreeMap<String, String>> {
        match self {
            Self::Etcd => Some(settings::values(&settings::parse_environment(text).0)),
            Self::Patroni => yaml::parse(text).ok().map(|tree| tree.values()),
            _ => None,
        }
    }

    /// Reports each expected value that the service would not read from `text`.
    ///
    /// This detects inventory values that change the syntax of the surrounding file.
    pub fn compare(self, text: &str, expected: &BTreeMap<String, String>) -> Vec<Finding> {
        let Some(values) = self.values(text) else { return Vec::new() };
        let mismatch = |(name, value): (&String, &String)| {
            let actual = values.get(name);
            let message = match actual {
                Some(actual) if actual == value => return None,
                Some(_) => format!("{name} would be read with a different value than intended"),
                None => format!("{name} would be missing when the service reads the file"),
            };
            Some(Finding::new(
                0,
                message,
                "check the inventory value for a quote, line break or # that breaks the file's syntax",
            ))
        };
        expected.iter().filter_map(mismatch).collect()
    }
}

/// Runs the checks that apply to all formats.
fn check_common(text: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    if !text.is_empty() && !text.ends_with('\n') {
        let hint = "end the template with a newline; otherwise the file looks truncated";
        findings.push(Finding::new(text.lines().count(), "the final newline is missing", hint));
    }
    let has_control_character = |line: &str| line.chars().any(|c| c.is_control() && c != '\t');
    let lines = text.lines().enumerate().filter(|(_, line)| has_control_character(line));
    findings.extend(lines.map(|(index, _)| {
        Finding::new(
            index + 1,
            "the line contains a control character",
            "remove the character from the template or the inventory value",
        )
    }));
    findings
}
