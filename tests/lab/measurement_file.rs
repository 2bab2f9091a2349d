//! The schema of `measurements.toml`, which holds the measurements of drills over several runs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The recorded measurements of all drills, by drill name.
pub(crate) type MeasurementsByDrill = BTreeMap<String, DrillMeasurements>;

/// The measurements from the recent runs of one drill.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DrillMeasurements {
    /// The date of the most recent run, such as 2026-12-22.
    pub(crate) last: String,
    /// The values of each measurement in seconds, newest last. `took` is the duration of the whole
    /// drill.
    pub(crate) seconds: BTreeMap<String, Vec<f64>>,
}
