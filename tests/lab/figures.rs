//! Records the durations that drills measure in `figures.toml`, from which `docs/promises.md` is
//! generated.

use std::env;
use std::fs::{self, File, OpenOptions};

use crate::command::{Call, Result};
use crate::lab::{root, seconds};
use crate::runner::{Row, Verdict};
use crate::seen::Figures;
use crate::stage::Stage;

/// The number of runs that are kept for each measurement. Older runs measured an older version of
/// hacluster.
const MOST: usize = 9;

impl Stage {
    /// Records a measurement in seconds under the name that `tests/promises.toml` uses for it.
    ///
    /// `tests/promises.rs` searches the source text for calls of this method by name.
    pub fn figure(&mut self, name: &'static str, seconds: f64) {
        self.figures.push((name, seconds));
    }
}

/// Appends the measurements of a passed drill to `figures.toml` if `HACLUSTER_LAB_RECORD=1` is set.
pub fn record(row: &Row) -> Result {
    if row.verdict != Verdict::Passed || !env::var("HACLUSTER_LAB_RECORD").is_ok_and(|v| v == "1") {
        return Ok(());
    }
    let path = root().join("tests/lab/figures.toml");
    let failed = |error: std::io::Error| format!("{}: {error}", path.display());
    // Another lab may write to the file at the same time.
    let lock = OpenOptions::new().create(true).append(true).open(&path).map_err(failed)?;
    File::lock(&lock).map_err(failed)?;
    let text = fs::read_to_string(&path).map_err(failed)?;
    let mut all: Figures = toml::from_str(&text).map_err(|error| format!("{}: {error}", path.display()))?;
    let seen = all.entry(row.drill.name.to_owned()).or_default();
    let today = Call::new(seconds(5), ["date", "-u", "+%F"]).run()?.ok()?.stdout;
    today.trim().clone_into(&mut seen.last);
    for (name, measured) in [&[("took", row.took.as_secs_f64())][..], &row.figures].concat() {
        let runs = seen.seconds.entry(name.to_owned()).or_default();
        // One decimal place is enough because runs differ by more than that.
        runs.push((measured * 10.0).round() / 10.0);
        runs.drain(..runs.len().saturating_sub(MOST));
    }
    let text = toml::to_string(&all).map_err(|error| error.to_string())?;
    fs::write(&path, text).map_err(failed)
}
