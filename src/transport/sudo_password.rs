//! The password with which an SSH user authenticates to sudo.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use crate::secrets::secret::Secret;

/// A sudo password. Clones share the record of the hosts that rejected it.
#[derive(Debug, Clone)]
pub struct SudoPassword {
    value: Secret,
    /// The password is not offered to these hosts again, because repeated failures can lock the account.
    rejected_by: Arc<Mutex<BTreeSet<String>>>,
}

impl SudoPassword {
    /// Returns `None` if `value` is empty or has a line break, because sudo reads exactly one line.
    pub fn new(value: Secret) -> Option<Self> {
        let is_one_line = !value.expose().is_empty() && !value.expose().contains(['\n', '\r', '\0']);
        is_one_line.then(|| Self { value, rejected_by: Arc::default() })
    }

    /// Returns the bytes that `sudo -S` reads from standard input.
    pub(crate) fn line(&self) -> Vec<u8> {
        [self.value.expose(), "\n"].concat().into_bytes()
    }

    pub(super) fn is_rejected_by(&self, node: &str) -> bool {
        self.rejected_by.lock().unwrap_or_else(PoisonError::into_inner).contains(node)
    }

    pub(super) fn record_rejection(&self, node: &str) {
        self.rejected_by.lock().unwrap_or_else(PoisonError::into_inner).insert(node.to_owned());
    }
}
