//! The result of a recovery: the new secrets, and the source of each value.

use std::collections::BTreeMap;

use crate::secrets::Secrets;

/// Where a secret's value in the new file comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The files that hold the value, and those that hold a different one.
    ReadBack {
        files: Vec<String>,
        conflicting: Vec<String>,
    },
    /// Taken from the existing secrets file.
    Kept,
    /// A new value replaces one that hosts store only as a hash, or do not use.
    Reissued {
        is_used: bool,
    },
    Missing,
}

pub(super) struct Recovery {
    pub(super) secrets: Secrets,
    pub(super) outcomes: BTreeMap<String, Outcome>,
}
