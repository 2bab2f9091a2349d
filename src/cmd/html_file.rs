//! Writes HTML reports to files that only their owner can read.

use std::path::Path;

use crate::base::plain_file;
use crate::pipeline::saved;
use crate::report::error::{Failure, Reason};
use crate::report::markup::PAGE_PREFIX;

/// Returns the current time, formatted for display in a report.
pub(super) fn current_time_text() -> String {
    jiff::Timestamp::now().strftime("%Y-%m-%d %H:%M UTC").to_string()
}

/// Writes `page` to `path` atomically. An existing file is overwritten only if it is a hacluster
/// report.
pub(super) fn write_html(page: &str, path: &Path) -> Result<(), Failure> {
    let read_start = || plain_file::read_prefix(path, PAGE_PREFIX.len() as u64);
    if path.symlink_metadata().is_ok()
        && !read_start().is_ok_and(|old| old.starts_with(PAGE_PREFIX.as_bytes()))
    {
        let message = format!("refusing to overwrite {}: it is not a hacluster report", path.display());
        return Err(Failure::new(Reason::Usage, message).hint("choose another file with --html"));
    }
    saved::write_private_file(path, page)
        .map_err(|error| Failure::new(Reason::Internal, format!("cannot write {}: {error}", path.display())))
}
