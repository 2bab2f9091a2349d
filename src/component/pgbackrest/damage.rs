//! Page checksum errors that a backup has found in the live data.
//!
//! pgBackRest only warns of them: it stores the backup with the damaged pages, and exits successfully.

use crate::base::printed_command::{HACLUSTER, static_message};
use serde::Deserialize;

/// The action that ends the report of a damaged backup.
pub(crate) fn damage_remedy() -> &'static str {
    static_message!(
        "repair the data (see \"Damaged pages\" in the backup guide), then run `{HACLUSTER} backup now --full`"
    )
}

/// The page checksum errors of a stanza's newest backup.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Damage {
    pub label: String,
    /// The damaged relations with their files. The list is empty if they could not be looked up.
    pub relations: Vec<String>,
}

impl Damage {
    pub(crate) fn unnamed(label: &str) -> Self {
        Self { label: label.to_owned(), relations: Vec::new() }
    }

    pub(crate) fn describe(&self, stanza: &str) -> String {
        let found = format!("the newest backup of {stanza}, {}, found damaged pages", self.label);
        if self.relations.is_empty() { found } else { format!("{found} in {}", self.relations.join(", ")) }
    }
}
