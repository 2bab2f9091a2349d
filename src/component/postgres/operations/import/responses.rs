//! The responses of the import agent. They are also the records that `--json` prints.

use serde::{Deserialize, Serialize};

/// The result of the checks that precede an import.
#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "type", rename = "import_check")]
pub(crate) struct ImportAssessment {
    pub source: String,
    pub source_version: u32,
    /// The name of the database in the cluster.
    pub database: String,
    pub bytes: u64,
    pub tables: usize,
    pub errors: Vec<ImportFinding>,
    pub warnings: Vec<ImportFinding>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ImportFinding {
    /// A stable name for scripts, such as `replica_identity`.
    pub check: String,
    pub message: String,
    pub hint: String,
}

/// The result of a copy, a cutover or an abort.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, tag = "type", rename = "import_result")]
pub(crate) struct ImportOutcome {
    pub tables: Vec<VerifiedTable>,
    pub warnings: Vec<String>,
    /// The time during a cutover in which neither database accepted clients.
    pub pause_seconds: Option<f64>,
    /// The statement that reopens the source after a cutover.
    pub reopen: Option<String>,
}

/// A table that has the same rows in the source and in the cluster.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct VerifiedTable {
    pub name: String,
    pub rows: u64,
    pub checksum: String,
}

/// The state of an unfinished import.
#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "type", rename = "import_status")]
pub(crate) struct ImportStatus {
    pub database: String,
    pub source: String,
    pub phase: String,
    pub lag_bytes: Option<u64>,
    /// The WAL that the source keeps for the import's slot.
    pub retained_wal_bytes: Option<u64>,
    pub problem: Option<String>,
    /// The name of the subscription, if it is not running.
    #[serde(skip_serializing)]
    pub stopped_subscription: Option<String>,
}
