//! The timeline and the WAL archiving of a running server, which the repository cannot show.

use serde::Deserialize;

use super::instance::Instance;
use crate::base::shell::quote;

/// The result of `archiver.sql`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Archiver {
    pub is_primary: bool,
    pub system_id: String,
    pub timeline: u32,
    /// The history file of the timeline.
    pub history: String,
    /// The number of files that are ready to be archived.
    pub waiting: u64,
    pub is_failing: bool,
}

impl Archiver {
    /// Returns a read-only command that prints the state as JSON, and fails if PostgreSQL is not running.
    pub(crate) fn query(instance: &Instance) -> String {
        let sql = quote(include_str!("archiver.sql"));
        format!("cd / && runuser -u postgres -- psql -p {} -XAtwc {sql}", instance.port)
    }
}
