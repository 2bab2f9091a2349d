//! Gives the suite's clients and monitors enough CPU time on a saturated machine.
//!
//! With automatic process groups, Linux divides the CPU equally among sessions. Every service of every host is a
//! session, whereas the whole suite is only one, so even starting `curl` can take seconds.

use std::fs;

const AUTOGROUP: &str = "/proc/self/autogroup";

/// Restores the session's nice value when it is dropped.
pub struct RaisedPriority(String);

impl RaisedPriority {
    /// Returns `None` if the kernel does not group processes by session.
    pub fn acquire() -> Option<Self> {
        let previous = fs::read_to_string(AUTOGROUP).ok()?.split_whitespace().last()?.to_owned();
        fs::write(AUTOGROUP, "-10").ok().map(|()| Self(previous))
    }
}

impl Drop for RaisedPriority {
    fn drop(&mut self) {
        if let Err(error) = fs::write(AUTOGROUP, &self.0) {
            eprintln!("cannot restore {AUTOGROUP}: {error}");
        }
    }
}
