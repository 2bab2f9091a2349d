//! The result of a recovery: the new secrets, and the source of each value.

use std::collections::BTreeMap;

use crate::secrets::Secrets;

/// Where a secret's value in the new file comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The value was read from `files` on the hosts. The `conflicting` files hold a different value.
    ReadBack {
        files: Vec<String>,
        conflicting: Vec<String>,
    },
    /// The value was taken from the existing secrets file.
    Kept,
    /// A new value was generated, because the hosts store the old value only as a hash or do not use it.
    Reissued {
        is_used: bool,
    },
    Missing,
}

pub(super) struct Recovery {
    pub(super) secrets: Secrets,
    pub(super) outcomes: BTreeMap<String, Outcome>,
}
