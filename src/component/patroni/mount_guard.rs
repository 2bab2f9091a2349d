//! Protection for a data directory that is a mount point.

use crate::base::shell::quote;

const SCRIPT: &str = include_str!("mount_guard.sh");

/// Returns a command for a member's host that fails if clearing the data directory would delete
/// files that are not PostgreSQL's.
pub(crate) fn command() -> String {
    format!("sh -c {}", quote(&(super::local_function() + SCRIPT)))
}
