//! The backups of a stanza, as `templates/backup/info.pl` prints them. Only that program reads the output of
//! `pgbackrest info`, so that commands, backup scripts and alerts agree on which backups are usable.

use serde::Deserialize;

use crate::base::builtin;
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::base::shell::quote;

/// Returns the program as one shell word.
pub(super) fn quoted_reader() -> String {
    quote(builtin::template("backup/info.pl"))
}

/// Returns the command that turns the JSON of `pgbackrest info` into a [`StanzaInfo`].
pub(super) fn reader_command() -> String {
    format!("perl -e {} json", quoted_reader())
}

#[derive(Debug, Deserialize)]
pub(super) struct StanzaInfo {
    state: RepositoryState,
    message: String,
    /// The progress of a running backup, in percent.
    pub progress: Option<u64>,
    /// The database clusters that the stanza has held, oldest first. A major upgrade adds one.
    pub databases: Vec<DatabaseInfo>,
    /// The backups, oldest first.
    pub backups: Vec<BackupInfo>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum RepositoryState {
    Readable,
    Empty,
    Unreadable,
}

#[derive(Debug, Deserialize)]
pub(super) struct DatabaseInfo {
    pub id: u32,
    pub version: String,
    pub system_id: String,
}

#[derive(Debug, Deserialize)]
pub(super) struct BackupInfo {
    pub label: String,
    pub kind: String,
    pub completed: i64,
    pub database: u32,
    pub first_wal: Option<String>,
    pub start_lsn: Option<String>,
    pub stop_lsn: Option<String>,
    /// The bytes of the database, and those that this backup adds to the repository.
    pub size: u64,
    pub stored: u64,
    /// The labels of the backups that this one depends on.
    pub references: Vec<String>,
    /// Whether the backup found page checksum errors.
    pub is_damaged: bool,
    /// Whether the backup's files failed verification.
    is_corrupt: bool,
}

impl StanzaInfo {
    /// Fails if the repository is empty or unreadable, which `pgbackrest info` does not treat as an error.
    pub(super) fn readable(self) -> Result<Self, String> {
        let cause = match self.state {
            RepositoryState::Readable => return Ok(self),
            RepositoryState::Empty => {
                static_message!("the repository is empty; `{HACLUSTER} apply` sets it up")
            }
            RepositoryState::Unreadable => {
                self.message.lines().next().unwrap_or("the repository cannot be read")
            }
        };
        Err(cause.to_owned())
    }
}

impl BackupInfo {
    pub(super) fn is_usable(&self) -> bool {
        !self.is_damaged && !self.is_corrupt
    }
}
