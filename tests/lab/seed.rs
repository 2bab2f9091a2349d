//! The seed of sampled and random cases.

use std::env;
use std::process::Command;

/// Returns `HACLUSTER_SEED`, or else a number derived from the commit, so that each commit tests other cases
/// and every run at one commit tests the same. A source archive has the seed 0.
pub(crate) fn seed() -> u64 {
    if let Some(seed) = chosen_seed() {
        return seed;
    }
    let head = Command::new("git").args(["-C", env!("CARGO_MANIFEST_DIR"), "rev-parse", "HEAD"]).output();
    let commit = head.map_or_default(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    commit.get(..7).and_then(|digits| u64::from_str_radix(digits, 16).ok()).unwrap_or(0)
}

pub(crate) fn chosen_seed() -> Option<u64> {
    let text = env::var("HACLUSTER_SEED").ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("HACLUSTER_SEED is a number, not '{text}'")))
}
