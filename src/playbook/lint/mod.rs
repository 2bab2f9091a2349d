//! Built-in linters for rendered configuration files.
//!
//! The linters run during planning, before a file reaches a node. They find mistakes that the service's own
//! validator accepts, and cover formats that have no validator.
//!
//! This module has the parsers (`blocks`, `settings` and `yaml`) and the linters for the base system. A
//! product's linter is in `component/NAME/lint.rs`, and `component::registry::linters` lists all of them. A linter
//! returns a [`Finding`] for each mistake. [`Config`] uses the parsers to flatten a file for key-by-key diffs.
//!
//! All functions are pure. A finding may quote a value from the file, so the caller must redact it.

pub(crate) mod blocks;
mod config;
pub(crate) mod nftables;
pub(crate) mod settings;
pub(crate) mod sshd;
pub(crate) mod systemd;
pub(crate) mod yaml;
mod linter;

pub(crate) use linter::LINTERS;
pub use linter::Lint;

pub use config::Config;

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
    pub(crate) fn new(line: usize, message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { line, message: message.into(), hint: hint.into() }
    }
}

/// Runs the checks that apply to all formats.
pub(crate) fn check_common(text: &str) -> Vec<Finding> {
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
