//! Writes HTML reports to files that only their owner can read.

use std::path::Path;

use super::saved;
use crate::error::{Failure, Reason};
use crate::plain_file;
use crate::report::markup::START;

/// Returns the current time, formatted for display in a report.
pub(super) fn now() -> String {
    jiff::Timestamp::now().strftime("%Y-%m-%d %H:%M UTC").to_string()
}

/// Writes `page` to `path` atomically. An existing file is overwritten only if it is a hacluster
/// report.
pub(super) fn write(page: &str, path: &Path) -> Result<(), Failure> {
    let old = || plain_file::start(path, START.len() as u64);
    if path.symlink_metadata().is_ok() && !old().is_ok_and(|old| old.starts_with(START.as_bytes())) {
        let message =
            format!("refusing to overwrite {}: it is not a hacluster report", path.display());
        return Err(Failure::new(Reason::Usage, message).hint("choose another file with --html"));
    }
    saved::put(path, page)
        .map_err(|error| Failure::new(Reason::Internal, format!("cannot write {}: {error}", path.display())))
}
