//! The probe that discovers a Patroni cluster or a standalone PostgreSQL server that hacluster did not set up.

use super::standalone::SERVER_FUNCTIONS;
use crate::base::node_package;
use crate::base::shell::quote;
use crate::inventory::product::postgres::existing::ExistingSettings;

/// Returns the read-only discovery script.
pub(crate) fn probe_script() -> String {
    format!(
        "{SERVER_FUNCTIONS}sql={}\nif find_server 5432; then query \"$sql\"; exit; fi\n\
         command -v python3 >/dev/null || exit 0\n{} \"$sql\"",
        quote(include_str!("settings.sql")),
        node_package::command("patroni.found", [])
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
