//! The latest output of each of the console's commands.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::Serialize;
use serde_json::{Value, json};

use crate::report::time::unix_now;

/// The time after the last request at which the page counts as closed. A background tab polls once a minute.
const CLOSED_SECONDS: f64 = 150.0;

#[derive(Debug, Default, Serialize)]
struct Entry {
    interval: u32,
    /// The time of `records`, which a failed run leaves in place.
    time: Option<f64>,
    records: Vec<Value>,
    error: Option<String>,
}

#[derive(Debug, Default)]
struct Contents {
    entries: BTreeMap<String, Entry>,
    last_read: f64,
}

#[derive(Debug, Default)]
pub(super) struct Board(Mutex<Contents>);

impl Board {
    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn announce(&self, command: &str, interval: u32) {
        self.contents().entries.insert(command.to_owned(), Entry { interval, ..Entry::default() });
    }

    pub(super) fn publish(&self, command: &str, result: Result<Vec<Value>, String>) {
        let mut contents = self.contents();
        let entry = contents.entries.entry(command.to_owned()).or_default();
        entry.error = result.map(|records| (entry.time, entry.records) = (Some(unix_now()), records)).err();
    }

    pub(super) fn is_watched(&self) -> bool {
        self.contents().last_read > unix_now() - CLOSED_SECONDS
    }

    pub(super) fn read(&self) -> String {
        let mut contents = self.contents();
        contents.last_read = unix_now();
        json!({ "now": contents.last_read, "sources": contents.entries }).to_string()
    }
}
