//! The releases. The integration tests and the lab drills share this file.

/// The commits of the releases, oldest first. Each has a directory in `tests/compat`.
pub(crate) const RELEASES: [&str; 5] = ["d008000", "112e3be", "9009f3a2", "c5a994d0", "eb791a2c"];
pub(crate) const LAST_RELEASE: &str = RELEASES[RELEASES.len() - 1];
