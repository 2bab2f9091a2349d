//! Owns how a run ends, for whoever tells people. Must not know how it ran.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use super::deed::Deed;
use crate::expand::Resource;

/// Why something was not begun, or not waited for.
pub(super) const STOPPED: &str = "the run was stopped before";

/// How a run ended. Pairs are ids and reasons.
#[derive(Debug, Default)]
pub struct Summary {
    pub run: String,
    pub changed: usize,
    /// What was done, by id.
    pub deeds: BTreeMap<String, Deed>,
    pub failed: Vec<(String, String)>,
    pub skipped: Vec<(String, String)>,
    /// How many of them each playbook has.
    pub skipped_of: BTreeMap<String, usize>,
    pub deferred: Vec<(String, String)>,
    /// Steps that still differ after they were applied: bugs, by name.
    pub left: Vec<String>,
    /// Some host that was to be changed does not answer, or not any more.
    pub unreachable: bool,
    pub interrupted: bool,
    /// What runs was left to the hosts.
    pub aborted: bool,
    pub millis: u64,
}

impl Summary {
    pub(super) fn skip(&mut self, step: &Resource, because: &str) {
        *self.skipped_of.entry(step.playbook.to_string()).or_default() += 1;
        self.skipped.push((step.id.to_string(), because.to_owned()));
    }

    /// Added, changed, removed: as the plan counts.
    pub fn counts(&self) -> [usize; 3] {
        let mut counts = [0; 3];
        self.deeds.values().for_each(|deed| counts[deed.slot()] += 1);
        counts
    }
}

/// Seconds since 1970.
pub fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_secs())
}
