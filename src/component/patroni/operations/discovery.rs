//! The probe that discovers a Patroni installation that hacluster did not set up.

use crate::component::postgres::config::existing::ExistingSettings;

/// Python helpers that find the Patroni running on a host.
pub(crate) const RUNNING: &str = include_str!("running.py");
const DISCOVER: &str = include_str!("found.py");

/// Returns the read-only discovery script.
pub(crate) fn probe_script() -> String {
    format!("command -v python3 >/dev/null || exit 0\npython3 - <<'LOOK'\n{RUNNING}{DISCOVER}\nLOOK")
}

/// Parses the script's output. Returns `None` if it found no Patroni.
pub(crate) fn parse_output(output: &str) -> Result<Option<ExistingSettings>, String> {
    output
        .lines()
        .last()
        .map(|line| serde_json::from_str(line).map_err(|error| error.to_string()))
        .transpose()
}
