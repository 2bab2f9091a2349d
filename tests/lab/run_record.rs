//! The schema of the files in `tests/lab/results`, each of which holds one run of one tier at one commit.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RunRecord {
    /// The commit, followed by a digest if there were uncommitted changes.
    pub(crate) source: String,
    /// The day on which the run ended, such as 2026-12-22.
    pub(crate) date: String,
    pub(crate) cores: usize,
    pub(crate) drills: BTreeMap<String, DrillRecord>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verdict {
    Passed,
    Failed,
    Skipped,
}

/// The outcome of one drill.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DrillRecord {
    pub(crate) verdict: Verdict,
    /// The seconds that it took to bring the hosts into the drill's start state.
    pub(crate) setup_seconds: f64,
    pub(crate) run_seconds: f64,
    /// The factor by which `HACLUSTER_LAB_SLOWER` multiplied the time limits.
    pub(crate) slowdown: u32,
    /// The samples of each named measurement, in seconds.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) measurements: BTreeMap<String, Vec<f64>>,
}

impl RunRecord {
    pub(crate) fn path(tier: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/lab/results/{tier}.toml"))
    }

    /// Returns a sentence about the run, for the generated pages.
    pub(crate) fn describe(&self) -> String {
        if self.drills.is_empty() {
            return "No run is recorded.".to_owned();
        }
        format!("That run ended on {}, and all test nodes shared {} CPU cores.", self.date, self.cores)
    }

    pub(crate) fn read(tier: &str) -> Result<Self, String> {
        let path = Self::path(tier);
        let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        toml::from_str(&text).map_err(|error| format!("{}: {error}", path.display()))
    }
}
