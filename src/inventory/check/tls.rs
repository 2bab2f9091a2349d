//! The rule for `cluster.min_tls_version`.

use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::cluster::TlsVersion;

/// The service parameters that `cluster.min_tls_version` sets.
const PARAMETERS: [&str; 6] = [
    "postgres.parameters.ssl_min_protocol_version",
    "timescaledb.parameters.ssl_min_protocol_version",
    "pgbouncer.parameters.client_tls_protocols",
    "pgbouncer.parameters.server_tls_protocols",
    "redis.parameters.tls-protocols",
    "sentinel.parameters.tls-protocols",
];

/// Rejects a service parameter that would compete with a cluster-wide minimum of TLS 1.3.
pub(crate) fn competing_parameters(inventory: &Inventory) -> Vec<Problem> {
    if inventory.cluster.min_tls_version != TlsVersion::Tls13 {
        return Vec::new();
    }
    let problem = |path: &str| {
        inventory
            .problem("HAC-E264", path, format!("`{path}` conflicts with `cluster.min_tls_version`"))
            .also(inventory.span("cluster.min_tls_version"), "sets this parameter")
            .help("remove the parameter")
    };
    PARAMETERS.into_iter().filter(|path| inventory.is_written(path)).map(problem).collect()
}
