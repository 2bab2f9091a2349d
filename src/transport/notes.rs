//! Collects notices for the user while connections are opened.

use std::sync::{Arc, Mutex, PoisonError};

/// A shared list of notices for the user, such as a newly pinned host key.
#[derive(Debug, Clone, Default)]
pub(super) struct ConnectionNotes(Arc<Mutex<Vec<String>>>);

impl ConnectionNotes {
    pub(super) fn push(&self, note: String) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(note);
    }

    /// Removes and returns all notices, so that each is shown once.
    pub(super) fn take(&self) -> Vec<String> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
