//! The exit statuses that have a special meaning in a probe's output.

/// The statuses of `timeout` when the time expired (124) and when it had to kill the command (137).
pub(crate) const TIMED_OUT: [i32; 2] = [124, 137];
/// The status of curl when its time limit expired.
pub(crate) const CURL_TIMED_OUT: i32 = 28;
/// The statuses of a completed lookup by `stat`, `sha256sum`, `dpkg-query` or a shell loop, where 1
/// means that some names do not exist. Any other status means that the lookup failed.
pub(crate) const LOOKUP_STATUSES: [i32; 2] = [0, 1];
/// The statuses of a completed lookup by `getent`, where 2 means that some names do not exist.
pub(crate) const GETENT_STATUSES: [i32; 2] = [0, 2];
/// The exit status with which a probe command reports that its file does not exist.
pub(crate) const NOT_FOUND_STATUS: i32 = 66;

/// Returns whether a health check that exited with `status` had no result in time.
pub(crate) fn is_timeout(status: i32) -> bool {
    TIMED_OUT.contains(&status) || status == CURL_TIMED_OUT
}
