//! Records on a node that tie an installed file to the pinned source from which it was derived.
//!
//! The checksum of an archive member or of an exported key is not known before the node has verified
//! its source. The node therefore records the checksum, and a record counts only while the file still
//! has that checksum.

use super::file::sha256;
use crate::facts::{Fact, Facts, HOST_STATE_DIR, Needs};

/// Returns the path of the record for the file at `path`. `hac_record` derives the same path.
fn record_path(path: &str) -> String {
    format!("{HOST_STATE_DIR}/provenance/{}", sha256(path))
}

pub(super) fn add_needs(path: &str, needs: &mut Needs) {
    needs.contents.insert(record_path(path));
}

/// Returns the recorded source of the file at `path`, or `None` if the file has no record or has changed
/// since. Fails if the record could not be read.
pub(super) fn recorded_source<'a>(path: &str, host: &'a Facts) -> Result<Option<&'a str>, String> {
    let record = match host.contents.get(&record_path(path)) {
        Some(Fact::Present(record)) => record,
        Some(Fact::Unreadable(why)) => return Err(why.clone()),
        Some(Fact::Absent) | None => return Ok(None),
    };
    let actual = host.hashes.get(path).and_then(Fact::present);
    let parts = record.trim_end().split_once(' ');
    Ok(parts.filter(|(hash, _)| actual.is_some_and(|actual| actual == hash)).map(|(_, source)| source))
}
