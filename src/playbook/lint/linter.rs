//! The linter of one file format.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::{Finding, SshTarget, check_common};
use crate::base::registry::Registry;

pub(crate) static LINTERS: Registry<[Lint]> = Registry::new();

/// A file format that has a linter, as named by a step's `lint` key.
#[derive(Debug, Clone, Copy)]
pub struct Lint {
    name: &'static str,
    check: fn(&str, &SshTarget) -> Vec<Finding>,
    values: ReadValues,
}

/// Returns the values that the service would read, by dotted name, or `None` if the text cannot be parsed
/// reliably enough.
type ReadValues = fn(&str) -> Option<BTreeMap<String, String>>;

impl Lint {
    pub(crate) const fn new(name: &'static str, check: fn(&str, &SshTarget) -> Vec<Finding>) -> Self {
        Self { name, check, values: |_| None }
    }

    pub(crate) const fn with_values(self, values: ReadValues) -> Self {
        Self { values, ..self }
    }

    pub fn named(name: &str) -> Option<Self> {
        LINTERS.iter().find(|linter| linter.name == name).copied()
    }

    /// Lints `text` and returns the findings, sorted by line.
    pub fn check(self, text: &str, target: &SshTarget) -> Vec<Finding> {
        let mut findings = check_common(text);
        findings.extend((self.check)(text, target));
        findings.sort_by_key(|finding| finding.line);
        findings
    }

    /// Reports each expected value that the service would not read from `text`.
    ///
    /// This detects inventory values that change the syntax of the surrounding file.
    pub fn compare(self, text: &str, expected: &BTreeMap<String, String>) -> Vec<Finding> {
        let Some(values) = (self.values)(text) else { return Vec::new() };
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

impl Serialize for Lint {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name)
    }
}

impl<'de> Deserialize<'de> for Lint {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        Self::named(&name).ok_or_else(|| {
            let known: Vec<&str> = LINTERS.iter().map(|linter| linter.name).collect();
            de::Error::custom(format!("unknown variant `{name}`, expected one of `{}`", known.join("`, `")))
        })
    }
}
