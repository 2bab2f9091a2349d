//! The backups of a stanza, as the program `pgbackrest.info` describes them.

use serde::Deserialize;

use super::wal::SegmentSize;
use crate::base::printed_command::{HACLUSTER, static_message};

pub(super) const PROGRAM: &str = "pgbackrest.info";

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
    pub segment_size: SegmentSize,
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
    /// Whether the backup is neither damaged nor has failed verification.
    pub is_usable: bool,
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
