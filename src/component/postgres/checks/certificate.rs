//! Rules for the keys that give PostgreSQL the user's own server certificate.

use crate::base::problem::Problem;
use crate::inventory::Inventory;

/// Each key of `[postgres]` with a key that it requires.
const REQUIREMENTS: [(&str, &str); 3] =
    [("tls_certificate", "tls_key"), ("tls_certificate", "tls_ca"), ("tls_key", "tls_certificate")];

pub(crate) fn missing_keys(inventory: &Inventory) -> Vec<Problem> {
    let is_set = |key: &str| inventory.is_written(&format!("postgres.{key}"));
    let problem = |(key, required): (&str, &str)| {
        let help = format!("add {required} = \"secret://{}\"", required.replace("tls_", "db-"));
        inventory
            .problem("HAC-E192", &format!("postgres.{key}"), format!("`{key}` requires `{required}`"))
            .help(help)
    };
    REQUIREMENTS.into_iter().filter(|(key, required)| is_set(key) && !is_set(required)).map(problem).collect()
}
