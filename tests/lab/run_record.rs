//! The files in `tests/lab/results`, each of which holds the latest result of every drill of one tier.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::command::Result;
use crate::lab::repository_root;
use crate::operator_dir::read;
use crate::tier::Tier;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RunRecord {
    pub drills: BTreeMap<String, DrillRecord>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    Passed,
    Failed,
    #[default]
    Skipped,
}

/// The outcome of one drill.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrillRecord {
    pub verdict: Verdict,
    /// The assertion that failed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub failure: String,
    /// The commit, followed by `+` if there were uncommitted changes.
    pub commit: String,
    /// The time at which the drill ended, such as `2026-12-22T09:30Z`.
    pub date: String,
    /// The seconds that it took to bring the hosts into the drill's start state.
    pub setup_seconds: f64,
    pub run_seconds: f64,
    pub cores: usize,
    /// The factor by which `HACLUSTER_LAB_SLOWER` multiplied the time limits.
    pub slowdown: u32,
    /// The samples of each named measurement, in seconds.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub measurements: BTreeMap<String, Vec<f64>>,
}

impl DrillRecord {
    /// Returns the failure as plain text for a cell of a Markdown table.
    pub fn failure_cell(&self) -> String {
        let escape = |letter: char| match letter {
            '\\' | '|' | '<' | '[' | ']' | '(' | '*' | '_' => format!("\\{letter}"),
            _ => letter.to_string(),
        };
        self.failure.chars().map(escape).collect()
    }
}

impl RunRecord {
    fn path(tier: Tier) -> PathBuf {
        let name = if tier == Tier::Soak { "soak" } else { "full" };
        repository_root().join(format!("tests/lab/results/{name}.toml"))
    }

    pub fn read(tier: Tier) -> Result<Self> {
        let path = Self::path(tier);
        toml::from_str(&read(&path)?).map_err(|error| format!("{}: {error}", path.display()))
    }

    /// Returns the newest result of each drill in either tier.
    pub fn newest() -> Result<Self> {
        let mut results = Vec::from_iter(Self::read(Tier::Full)?.drills);
        results.extend(Self::read(Tier::Soak)?.drills);
        results.sort_by(|(_, first), (_, second)| first.date.cmp(&second.date));
        Ok(Self { drills: results.into_iter().collect() })
    }

    /// Replaces the file atomically, so that an interruption loses no earlier result.
    pub fn write(&self, tier: Tier) -> Result {
        let (path, text) = (Self::path(tier), toml::to_string(self).map_err(|error| error.to_string())?);
        let temporary = path.with_extension("new");
        let written = fs::write(&temporary, text).and_then(|()| fs::rename(&temporary, &path));
        written.map_err(|error| format!("{}: {error}", path.display()))
    }
}
