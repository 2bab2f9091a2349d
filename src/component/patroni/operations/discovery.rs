//! The probe that discovers a Patroni cluster or a standalone PostgreSQL server that hacluster did not set up.

use super::standalone::SERVER_FUNCTIONS;
use crate::base::shell::quote;
use crate::inventory::product::postgres::existing::ExistingSettings;

/// Python helpers that find the Patroni running on a host.
pub(crate) const RUNNING: &str = include_str!("running.py");
const DISCOVER: &str = include_str!("found.py");

/// Returns the read-only discovery script.
pub(crate) fn probe_script() -> String {
    format!(
        "{SERVER_FUNCTIONS}sql={}\nif find_server 5432; then query \"$sql\"; exit; fi\n\
         command -v python3 >/dev/null || exit 0\npython3 - \"$sql\" <<'LOOK'\n{RUNNING}{DISCOVER}\nLOOK",
        quote(include_str!("settings.sql"))
    )
}

/// Parses the script's output. Returns `None` if it found no server.
pub(crate) fn parse_output(output: &str) -> Result<Option<ExistingSettings>, String> {
    output
        .lines()
        .last()
        .map(|line| serde_json::from_str(line).map_err(|error| error.to_string()))
        .transpose()
}
